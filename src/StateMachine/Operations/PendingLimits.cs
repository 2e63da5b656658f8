using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// The parameters that wait for a restart of one member. A standby needs at least the primary's values of five limits, so the
/// direction in which they change decides the order of restarts.
/// </summary>
/// <param name="Raised">The limits that will be higher.</param>
/// <param name="Lowered">The limits that will be lower.</param>
/// <param name="Others">All other pending parameters.</param>
public sealed record PendingLimits(ImmutableArray<string> Raised, ImmutableArray<string> Lowered, ImmutableArray<string> Others)
{
    private static readonly ImmutableArray<string> Limits =
        ["max_connections", "max_locks_per_transaction", "max_prepared_transactions", "max_wal_senders", "max_worker_processes"];

    /// <summary>All pending parameters.</summary>
    public ImmutableArray<string> All => [.. Raised, .. Lowered, .. Others];

    /// <summary>Reads <see cref="State.MemberReport.PendingRestartJson"/>.</summary>
    public static PendingLimits Of(string json) => Of(json.Length == 0 ? null : SettingJson.ParseObject(json, new List<ConfigurationProblem>()));

    /// <summary>Reads a map from parameter names to <c>old_value</c> and <c>new_value</c>.</summary>
    public static PendingLimits Of(SettingMap? pending)
    {
        ILookup<int, string> names = (pending?.Entries ?? [])
            .ToLookup(static entry => Direction(entry.Key, entry.Value as SettingMap), static entry => entry.Key);
        return new([.. names[1]], [.. names[-1]], [.. names[0]]);
    }

    private static int Direction(string name, SettingMap? change) =>
        Limits.Contains(name) && SettingReader.Integer(change?["old_value"]) is { } before && SettingReader.Integer(change?["new_value"]) is { } after
            ? Math.Sign(after - before)
            : 0;
}
