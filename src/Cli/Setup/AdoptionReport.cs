using System.Diagnostics;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Names what an adoption cannot carry over, and compares the server before and after the takeover.</summary>
internal sealed class AdoptionReport(InstanceInventory before, PostgresSettings settings)
{
    public static readonly TimeSpan DatabasesLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ReloadLimit = TimeSpan.FromSeconds(30), ReloadPause = TimeSpan.FromMilliseconds(200);

    public IEnumerable<string> Forecast() =>
        [.. Planned().Select(static line => $"Under the agent, {line}."), .. before.Items.Select(LimitOf).OfType<string>()];

    /// <summary>The differences that the forecast did not name.</summary>
    public async Task<IEnumerable<string>> CompareAsync(CancellationToken cancellation)
    {
        for (long started = Stopwatch.GetTimestamp(); ; await Task.Delay(ReloadPause, cancellation))
        {
            (InstanceInventory? after, string? problem) = await InventoryReader.ReadAsync(settings, DatabasesLimit, cancellation);
            // The agent's postgresql.conf always sets this parameter.
            if (after?.Settings["primary_slot_name"].IsSet == true)
                return InventoryComparison.Differences(before, after.Without(IsOfAgent).Without(IsOfManagedTls)).Except(Planned());
            if (Stopwatch.GetElapsedTime(started) > ReloadLimit)
                return [$"the server was not compared: {problem ?? "it has not loaded the agent's configuration"}. Run 'patroni-raft doctor'"];
        }
    }

    private IReadOnlyList<string> Planned()
    {
        Dictionary<string, ServerSetting> planned = new(before.Settings, StringComparer.OrdinalIgnoreCase);
        foreach ((string name, string value) in settings.Parameters.SetItems(EnforcedParameters.Configured(settings, before.Major)))
            if (planned.TryGetValue(name, out ServerSetting? old)) planned[name] = old with { Value = value, IsSet = true };
        return InventoryComparison.Differences(before, before with { Settings = planned });
    }

    private bool IsOfManagedTls(InventoryItem item) => !before.Items.Contains(item) && (item.Kind == InventoryItem.File
        ? settings.HasManagedCertificate
        : item.Kind == InventoryItem.Rule && item.Name.Split(' ') is ["hostnossl", .., "reject"]);

    private bool IsOfAgent(InventoryItem item) => item.Kind == InventoryItem.Rule && !before.Items.Contains(item)
        && new[] { settings.Superuser, settings.Replication, settings.RewindCredentials }.Any(role => item.Name.Split(' ')[2] == role.Username);

    private string? LimitOf(InventoryItem item) => item.Kind switch
    {
        InventoryItem.Slot => $"The {item} stays on this node only. To keep it through a failover, see docs/settings.md.",
        InventoryItem.Unlogged => $"A switchover or failover empties the unlogged tables of the database {item.Database}, which has {item.Value}.",
        InventoryItem.Tablespace => $"The {item} needs the empty directory {item.Value} on every node that joins.",
        InventoryItem.File when settings.HasManagedCertificate && PlaceholderCertificate.Parameters.Contains(item.Name) => null,
        InventoryItem.File when before.Settings[item.Name].Value.Replace("FILE:", "", StringComparison.Ordinal) is ['/', ..] path =>
            $"{item.Name} names {path}. Provide that path on every node that joins.",
        _ => null,
    };
}
