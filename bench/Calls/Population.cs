using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Bench.Calls;

/// <summary>Gives a running profile the databases, tables, roles, rules and files of its <see cref="Sizes"/>.</summary>
internal static class Population
{
    /// <summary>One transaction holds a lock on each of its new tables.</summary>
    private const int TablesPerTransaction = 100;

    /// <summary>Above the numbers that PostgreSQL gives to real relations.</summary>
    private const int FirstFile = 100_000_000;

    public static async Task AddAsync(ProductionProfile profile, Sizes sizes)
    {
        HarnessNode primary = await profile.PrimaryAsync();
        await primary.SqlAsync(string.Concat(Enumerable.Range(1, sizes.Roles).Select(static role => $"CREATE ROLE role{role} LOGIN;")));
        for (int database = 1; database <= sizes.Databases; database++)
        {
            await primary.SqlAsync($"CREATE DATABASE app{database}");
            await using var session = new NpgsqlConnection(primary.ConnectionString($"app{database}"));
            await session.OpenAsync();
            IEnumerable<int> tables = Enumerable.Range(0, sizes.Tables).Where(table => table % sizes.Databases == database - 1);
            foreach (int[] some in tables.Chunk(TablesPerTransaction))
                await session.SqlAsync(string.Concat(some.Select(static table => $"CREATE TABLE table{table} (id int PRIMARY KEY);")));
        }
        await AddRulesAsync(profile, primary, sizes);

        // Backups, clones and rewinds handle every file, whether or not a table owns it.
        Parallel.ForEach(profile.Nodes, node =>
        {
            for (int file = 0; file < sizes.Files; file++) File.Create($"{node.DataDirectory}/base/1/{FirstFile + file}").Dispose();
        });
        await ReplicaCheck.CatchUpAsync(primary, [.. profile.Nodes.Except([primary])], profile.Deadline);
        // The first measured shutdown would otherwise write all this.
        await Task.WhenAll(profile.Nodes.Select(static node => node.SqlAsync("CHECKPOINT")));
    }

    private static async Task AddRulesAsync(ProductionProfile profile, HarnessNode primary, Sizes sizes)
    {
        JsonNode configuration = (await primary.GetAsync("/config")).Json!;
        IEnumerable<string> present = configuration["postgresql"]!["pg_hba"]!.AsArray().Select(static rule => (string)rule!);
        IEnumerable<string> added = Enumerable.Range(0, sizes.Rules).Select(rule =>
            $"hostssl app{1 + (rule % sizes.Databases)} role{1 + (rule % sizes.Roles)} 172.16.{rule / 256 % 256}.{rule % 256}/32 scram-sha-256");
        var rules = new JsonArray([.. added.Concat(present).Select(static rule => JsonValue.Create(rule))]);
        await profile.PatchAsync($$"""{ "postgresql": { "pg_hba": {{rules.ToJsonString()}} } }""");
        await Wait.UntilAsync("the rules", async () => await primary.SqlAsync<long>("SELECT count(*) FROM pg_hba_file_rules") > sizes.Rules);
    }
}
