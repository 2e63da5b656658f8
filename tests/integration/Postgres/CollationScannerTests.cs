using Npgsql;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

public sealed class CollationScannerTests
{
    [Fact]
    public async Task Rounds_that_cannot_list_the_databases_are_not_checked()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("unlisted");
        int major = (await primary.ControlAsync()).MajorVersion;
        CollationScanner scanner = new();
        await using (NpgsqlConnection holder = await primary.ConnectAsync())
        {
            await using NpgsqlCommand take = new("BEGIN; LOCK pg_locks", holder);
            await take.ExecuteNonQueryAsync();
            Assert.Null(await scanner.ScanAsync(primary.Settings, major, default));
            Assert.True(await scanner.ScanAsync(primary.Settings, major, default) is { IsRead: false, Gap: not null });
        }
        await Wait.UntilAsync("a complete round",
            async () => await scanner.ScanAsync(primary.Settings, major, default) is { IsRead: true, Gap: null });
    }

    [Fact]
    public async Task Rounds_are_bounded_and_pass_over_broken_locked_and_dropped_databases()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("collated",
            static settings => settings with { Parameters = settings.Parameters.SetItem("autovacuum", "off") });
        int major = (await primary.ControlAsync()).MajorVersion;
        CollationScanner scanner = new();
        async Task<string[]> ScanAsync() =>
            [.. (await Wait.ForAsync("a round", () => scanner.ScanAsync(primary.Settings, major, default))).Mismatches.Select(static one => one.Name)];

        // Catalog rows without files stand for many databases that refuse the login.
        await primary.SqlAsync("CREATE DATABASE zoo TEMPLATE template0 ENCODING 'UTF8'");
        await primary.SqlAsync($"""
            INSERT INTO pg_database SELECT copy.* FROM pg_database d, generate_series(1, {DatabaseTour<string>.FirstVisits}) n,
              jsonb_populate_record(d, jsonb_build_object('oid', 900000 + n, 'datname', 'broken' || n)) copy WHERE d.datname = 'zoo'
            """);
        await using (NpgsqlConnection zoo = await primary.ConnectAsync("zoo"))
        {
            await using NpgsqlCommand create = new("""
                CREATE COLLATION public.used (PROVIDER = icu, LOCALE = 'de', VERSION = '1');
                CREATE COLLATION public.unused (PROVIDER = icu, LOCALE = 'de', VERSION = '1');
                CREATE TABLE public.t (name text); CREATE INDEX ON public.t (name COLLATE public.used)
                """, zoo);
            await create.ExecuteNonQueryAsync();
            Assert.Empty(await ScanAsync());
            Assert.False(scanner.IsSettled);
            await Wait.UntilAsync("the mismatch", async () => await ScanAsync() is ["used"]);
            await Wait.UntilAsync("a complete tour", async () => await ScanAsync() is ["used"] && scanner.IsSettled);
            Assert.Contains("ICU for locale de", (await Wait.ForAsync("a round", () => scanner.ScanAsync(primary.Settings, major, default))).Libraries.Keys);

            await using NpgsqlCommand take = new("BEGIN; LOCK pg_class", zoo);
            await take.ExecuteNonQueryAsync();
            Assert.Equal(["used"], await ScanAsync());
            Assert.Equal(0L, await primary.SqlAsync("SELECT count(*) FROM pg_locks WHERE NOT granted"));
        }
        await primary.SqlAsync("DROP DATABASE zoo");
        Assert.Empty(await ScanAsync());
    }
}
