using System.Collections.Immutable;
using System.Globalization;

namespace Patroni.Raft.StateMachine.Reasons;

/// <summary>One kind of <see cref="Grounds"/>: its code for the state, its sentence for people. The types of its values are checked where it is used.</summary>
internal abstract class GroundsKind
{
    private readonly string code;

    protected GroundsKind(string code, string sentence)
    {
        this.code = code;
        Why.Add(code, sentence);
    }

    protected Grounds Make(params ImmutableArray<string> values) => new(code, values);

    protected static string Text<T>(T value) => Convert.ToString(value, CultureInfo.InvariantCulture) ?? "";
}

internal sealed class Plain(string code, string sentence) : GroundsKind(code, sentence)
{
    private Grounds? only;

    public Grounds Of() => only ??= Make();
}

internal sealed class With<T>(string code, string sentence) : GroundsKind(code, sentence)
{
    public Grounds Of(T value) => Make(Text(value));
}

internal sealed class With<T1, T2>(string code, string sentence) : GroundsKind(code, sentence)
{
    public Grounds Of(T1 first, T2 second) => Make(Text(first), Text(second));
}

internal sealed class With<T1, T2, T3>(string code, string sentence) : GroundsKind(code, sentence)
{
    public Grounds Of(T1 first, T2 second, T3 third) => Make(Text(first), Text(second), Text(third));
}

internal sealed class With<T1, T2, T3, T4>(string code, string sentence) : GroundsKind(code, sentence)
{
    public Grounds Of(T1 first, T2 second, T3 third, T4 fourth) => Make(Text(first), Text(second), Text(third), Text(fourth));
}

internal sealed class WithAll(string code, string sentence) : GroundsKind(code, sentence)
{
    public Grounds Of(ImmutableArray<string> values) => Make(values);
}
