using System.Reflection;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The names of similar cases that one test runs.</summary>
internal interface ISeries
{
    /// <summary>Each name with its group. A sweep takes all cases of a group together.</summary>
    IEnumerable<(string Name, string Group)> Listed { get; }
}

/// <summary>Similar cases with stable names, such as <c>integration/drift/hba-deleted@primary</c>.</summary>
/// <param name="title">The second part of the names.</param>
/// <param name="all">Every case.</param>
/// <param name="nameOf">The rest of a name. By default, it is the text of the case.</param>
/// <param name="groupOf">By default, each case is its own group.</param>
internal sealed class Series<T>(string title, IEnumerable<T> all, Func<T, string>? nameOf = null, Func<T, string>? groupOf = null)
    : ISeries
{
    /// <summary>The cases of this run, in their given order. A test that was started by its name has at least the first.</summary>
    public T[] Chosen =>
        all.Where(one => Cases.IsChosen(NameOf(one))).ToArray() is var chosen && (chosen is not [] || Cases.AreRequested)
            ? chosen
            : [all.First()];

    public IEnumerable<(string Name, string Group)> Listed =>
        all.Select(one => (NameOf(one), groupOf is null ? NameOf(one) : $"{Cases.Suite}/{title}/{groupOf(one)}"));

    public string NameOf(T one) => $"{Cases.Suite}/{title}/{nameOf?.Invoke(one) ?? one!.ToString()}";
}

/// <summary>Marks a test that runs the chosen cases of a series. Other tests belong to the case that their class is.</summary>
/// <param name="field">A static field of the test's class, with a <see cref="Series{T}"/>.</param>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SeriesAttribute(string field) : Attribute
{
    public string Field { get; } = field;

    public ISeries Of(Type testClass) =>
        (ISeries)testClass.GetField(Field, BindingFlags.Static | BindingFlags.NonPublic | BindingFlags.Public)!.GetValue(null)!;
}
