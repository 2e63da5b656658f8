using System.Collections.Immutable;
using System.Text;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>
/// For whom PostgreSQL lets a commit wait: any <paramref name="Count"/> of the standbys. A value of <c>synchronous_standby_names</c> (PostgreSQL manual,
/// 20.6.1).
/// </summary>
/// <param name="Standbys">The standbys, sorted by name.</param>
/// <param name="Count">How many of them must have a commit; 0 when none has to.</param>
public sealed record SyncNames(ImmutableArray<NodeName> Standbys, int Count)
{
    /// <summary>The name that no standby has, which Patroni uses too: whoever waits for it waits until the names change.</summary>
    public const string Placeholder = "__patroni_strict_sync_replica_placeholder__";

    /// <summary>No commit waits.</summary>
    public static SyncNames None { get; } = new([], 0);

    /// <summary>Every commit waits until the names change.</summary>
    public static SyncNames Blocked { get; } = new([new(Placeholder)], 1);

    /// <summary>Whether nothing can be acknowledged.</summary>
    public bool IsBlocked => Standbys is [var only] && only.Value == Placeholder;

    /// <summary>
    /// The value as PostgreSQL reads it. Names are always quoted: unquoted ones may be words of the grammar, or be folded. Where all must answer the form is
    /// that of priorities, on which <see cref="Synchronous.SyncPlan"/> relies when the names shrink to one.
    /// </summary>
    public override string ToString()
    {
        if (Standbys.IsEmpty) return "";
        var text = new StringBuilder();
        if (Standbys.Length > 1) text.Append(Count == Standbys.Length ? "" : "ANY ").Append(Count).Append(" (");
        text.AppendJoin(',', Standbys.Select(static name => $"\"{ApplicationNames.Of(name).Replace("\"", "\"\"", StringComparison.Ordinal)}\""));
        return text.Append(Standbys.Length > 1 ? ")" : "").ToString();
    }

    /// <summary>Reads a value that <see cref="ToString"/> wrote; null for any other, which somebody else wrote.</summary>
    /// <param name="value">The value.</param>
    /// <param name="members">The members whose aliases (<see cref="ApplicationNames"/>) are turned back into names. Any other alias stays as it is.</param>
    public static SyncNames? Parse(string value, IEnumerable<NodeName>? members = null)
    {
        if (value.Length == 0) return None;
        var names = ImmutableArray.CreateBuilder<NodeName>();
        int open = value[0] == '"' ? 0 : value.IndexOf('(') + 1;
        for (int at = open; at < value.Length && value[at] == '"'; at++)
        {
            int end = at + 1;
            while (end < value.Length && (value[end] != '"' || (end + 1 < value.Length && value[end + 1] == '"'))) end += value[end] == '"' ? 2 : 1;
            if (end >= value.Length) return null;
            string written = value[(at + 1)..end].Replace("\"\"", "\"", StringComparison.Ordinal);
            names.Add((members ?? []).FirstOrDefault(member => ApplicationNames.Of(member) == written, new(written)));
            at = end + 1;
            if (at >= value.Length || value[at] != ',') break;
        }
        string head = value[..open].Replace("ANY ", "", StringComparison.Ordinal).TrimEnd('(', ' ');
        int count = 1;
        if (open > 0 && !int.TryParse(head, System.Globalization.NumberStyles.None, System.Globalization.CultureInfo.InvariantCulture, out count)) return null;
        var read = new SyncNames(names.ToImmutable(), count);
        return read.ToString() == value ? read : null;
    }

    /// <summary>Equal when the standbys and the count are.</summary>
    public bool Equals(SyncNames? other) => other is not null && Count == other.Count && Standbys.AsSpan().SequenceEqual(other.Standbys.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => (Standbys.Length * 31) + Count;
}
