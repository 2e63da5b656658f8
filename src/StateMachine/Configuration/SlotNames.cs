using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>Names of the members' physical replication slots.</summary>
public static class SlotNames
{
    private const int MaximumLength = 63;
    private static readonly ConditionalWeakTable<string, string> Mapped = [];

    /// <summary>
    /// The slot of a member, mapped as Patroni does: lower case; dash and point become an underscore; any other character outside
    /// [a-z0-9_] becomes <c>u</c> and its code point in decimal, four digits at least; cut after 63. Two names can give one slot.
    /// </summary>
    public static string Of(NodeName member) => PermanentSlot.IsName(member.Value) ? member.Value : Mapped.GetValue(member.Value, Map);

    private static string Map(string member)
    {
        StringBuilder name = new();
        foreach (Rune rune in member.ToLowerInvariant().EnumerateRunes())
        {
            if (rune.IsAscii && (char.IsAsciiLetterLower((char)rune.Value) || char.IsAsciiDigit((char)rune.Value) || rune.Value == '_'))
                name.Append((char)rune.Value);
            else if (rune.Value is '-' or '.') name.Append('_');
            else name.Append(CultureInfo.InvariantCulture, $"u{rune.Value:D4}");
        }
        return name.Length > MaximumLength ? name.ToString(0, MaximumLength) : name.ToString();
    }

    /// <summary>No names.</summary>
    public static ImmutableSortedSet<string> None { get; } = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);
}
