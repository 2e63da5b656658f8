using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Finds the parts of restored data that are damaged, or that depend on other systems which were not restored with them.</summary>
internal static class RestoreWarnings
{
    /// <summary>ALTER SUBSCRIPTION would need a connection to each database. It changes only this column of the shared catalog.</summary>
    internal const string DisableSubscriptions = "BEGIN READ WRITE; UPDATE pg_catalog.pg_subscription SET subenabled = false; COMMIT";

    /// <summary>Finds unusable databases and missing relation files in a server that was started privately.</summary>
    internal static async Task<List<string>> FindDamageAsync(string sockets, PostgresSettings settings, CancellationToken cancellation)
    {
        List<string> warnings = [];
        await using LocalServer server = LocalServer.InPrivate(sockets, settings);
        if (await EarlierStop.FindUnusableAsync(server, cancellation) is { } unusable)
        {
            warnings.Add($"In the restored data, {unusable} cannot be used. "
                + "If a DROP command had begun at the target, choose an earlier target");
        }
        RelationFiles files = await RelationFiles.CheckAsync(sockets, settings, cancellation);
        if (files.Damage is { } missing)
            warnings.Add($"The restored data lacks {missing}. If the backup lacks these files, start from an older backup");
        if (files.IsUnfinished) warnings.Add($"The data is restored{files.Remark}");
        return warnings;
    }

    /// <summary>Also finds subscriptions and prepared transactions, which matter once clients use the data.</summary>
    internal static async Task<List<string>> FindAllAsync(string sockets, PostgresSettings settings, CancellationToken cancellation)
    {
        List<string> warnings = await FindDamageAsync(sockets, settings, cancellation);
        await using LocalServer server = LocalServer.InPrivate(sockets, settings);
        // A publisher starts at its slot's confirmed position, even if the subscriber asks for an earlier one.
        if (await server.ScalarAsync("SELECT pg_catalog.string_agg(subname, ', ') FROM pg_catalog.pg_subscription", cancellation) is { Length: > 0 } names)
        {
            warnings.Add($"These subscriptions will skip the changes that they received after the restored time: {names}. "
                + "To resynchronize one, drop it, empty its tables, and create it again. DROP SUBSCRIPTION also drops the slot on the publisher, "
                + "so leave the subscription disabled if another cluster still uses that slot");
        }
        if (await server.ScalarAsync("SELECT pg_catalog.count(*)::text FROM pg_catalog.pg_prepared_xacts", cancellation) is not "0" and var count)
        {
            warnings.Add($"The restored data has prepared transactions ({count}), which hold locks. Their coordinator may have finished them since. "
                + "Commit or roll back those in pg_prepared_xacts");
        }
        return warnings;
    }
}
