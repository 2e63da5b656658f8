using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>
/// The life of a production cluster up to the loss of all its nodes. The seed decides the order and the variants of
/// the steps. Every restore, drill and rebuild goes to a time in the reported window, and is compared with the rows.
/// </summary>
internal sealed class BackupHistory(SetupCluster cluster, Random random)
{
    private const string AllRows = "SELECT coalesce(string_agg(id::text, ' ' ORDER BY id), '') FROM rows";

    // pgBackRest would read a damaged file three times, with pauses of 15 s.
    private readonly string[] repository = [Path.Combine(cluster.Root, "repository"), "--option", "job-retry=0"];

    // The number of draws for a target depends on the clock, and must not change the steps.
    private readonly Random targets = new(random.Next());
    private readonly RowHistory rows = new();
    private readonly List<string> log = [];
    private readonly List<(long EndedMs, long ResumedMs, string Timeline)> abandoned = [];
    private SetupNode primary = cluster["a"], standby = cluster["b"];
    private (long StartMs, long EndMs)[] window = [];
    private string timeline = "1";
    private bool hasSecondWriter, lacksWal;

    private string BackupDirectory => Path.Combine(repository[0], "backup/main");

    public async Task RunAsync()
    {
        await FormAsync();
        Func<Task>[] repeatable = [FailOverAsync, SwitchOverAsync, RestoreAsync, BackUpAsync];
        Func<Task>[] steps =
            [BackUpAsync, FailOverAsync, RestoreAsync, DrillAsync, ExpireAsync, DamageAsync, repeatable[random.Next(repeatable.Length)]];
        random.Shuffle(steps);
        foreach (Func<Task> step in steps)
        {
            await WriteAsync();
            Note(step.Method.Name);
            await step();
        }
        await WriteAsync();
        CheckCoverage(await ReadWindowAsync());
        foreach (SetupNode node in new[] { standby, primary, cluster["w"] }) await node.CrashAsync();

        (long start, long end) = window[targets.Next(window.Length)];
        long edge = random.Next(2) == 0 ? start : end;
        foreach (long target in new[] { rows.IsKnownAt(edge) ? edge : DrawTarget(), DrawTarget() })
            await (await RebuildAsync(target)).CrashAsync();
    }

    public override string ToString() => string.Join('\n', log);

    private static string Text(long unixMs) => $"{DateTimeOffset.FromUnixTimeMilliseconds(unixMs):yyyy-MM-dd HH:mm:ss.fff}+00";

    private void Note(string text) => log.Add($"{Text(RowHistory.NowMs)} {text}");

    private async Task FormAsync()
    {
        string token = SetupCluster.TokenIn(await cluster.MustAsync(
            ["init", "main", "--production", .. primary.WitnessOptions, "--port", $"{primary.Port}", "--bin-dir", SmallSegmentBinaries()]));
        // This database is a third of the files of each backup.
        await primary.SqlAsync("ALTER DATABASE template0 IS_TEMPLATE false");
        await primary.SqlAsync("DROP DATABASE template0");
        await primary.SqlAsync("CREATE TABLE rows (id int)");
        // Only the steps decide when the cluster archives a segment.
        await cluster.SetAsync(primary, "postgresql.parameters.archive_timeout=0");
        await cluster.MustAsync(["join", token, .. standby.Options]);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["w"].WitnessOptions]);
        await cluster.SetUpAsync(primary, ["--retention", $"{random.Next(2, 4)}", "--repo", .. repository]);
    }

    /// <summary>A history completes dozens of nearly empty segments, and every recovery reads them again.</summary>
    private string SmallSegmentBinaries()
    {
        string directory = Directory.CreateDirectory(Path.Combine(cluster.Root, "bin")).FullName, initdb = Path.Combine(directory, "initdb");
        foreach (string program in Directory.GetFiles(Product.PostgresBinaries).Where(static path => Path.GetFileName(path) != "initdb"))
            File.CreateSymbolicLink(Path.Combine(directory, Path.GetFileName(program)), program);
        File.WriteAllText(initdb, $"#!/bin/sh\nexec '{Product.PostgresBinaries}/initdb' \"$@\" --wal-segsize=1\n");
        File.SetUnixFileMode(initdb, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return directory;
    }

    private async Task WriteAsync()
    {
        for (int count = random.Next(1, 4); count > 0; count--)
        {
            string? sentMs = await primary.SqlAsync(
                $"INSERT INTO rows VALUES ({rows.NextRow}) RETURNING floor(1000 * extract(epoch FROM clock_timestamp()))::int8");
            Note($"row {rows.NextRow}");
            rows.Inserted(long.Parse(sentMs!));
        }
    }

    private async Task BackUpAsync() => await cluster.BackupAsync(primary, random.Next(2) == 0 ? ["now"] : ["now", "--full"]);

    private async Task FailOverAsync()
    {
        await standby.IsQuorumStandbyAsync();
        // The crash races with the archiving of this segment.
        if (random.Next(2) == 0) await primary.SqlAsync("SELECT 1 FROM pg_switch_wal()");
        await primary.CrashAsync();
        await ChangeRolesAsync();
        await WriteAsync();
        standby.Start();
        await standby.IsQuorumStandbyAsync();
    }

    private async Task SwitchOverAsync()
    {
        await standby.IsQuorumStandbyAsync();
        await cluster.MustAsync("switchover", "-c", primary.File, "--candidate", standby.Name, "--force");
        await ChangeRolesAsync();
        await standby.IsQuorumStandbyAsync();
    }

    private Task ChangeRolesAsync()
    {
        (primary, standby) = (standby, primary);
        return Wait.UntilAsync($"the promotion of {primary.Name}", async () => (await primary.GetAsync("/primary")).Status == 200);
    }

    private async Task RestoreAsync()
    {
        await ReadWindowAsync();
        long target = DrawTarget();
        Note($"restore to {Text(target)}");
        await cluster.MustAsync("restore", "-c", primary.File, "--to", Text(target), "--force");
        await WriteAsync();
        await cluster.MustAsync("restore", "-c", primary.File, "--accept", "--force");

        string former = Directory.GetDirectories(cluster.Root, Path.GetFileName(primary.Data) + ".before-restore-*").Max()!;
        long stoppedMs = new DateTimeOffset(File.GetLastWriteTimeUtc(Path.Combine(former, "global/pg_control"))).ToUnixTimeMilliseconds();
        rows.Restored(stoppedMs, target);
        abandoned.Add((stoppedMs, RowHistory.NowMs, timeline));
        await CheckRowsAsync(primary, target);
        await WriteAsync();
        await primary.RunAsync("the backup after the restore", run =>
            (long)run["started_unix_ms"]! > stoppedMs && $"{run["kind"]} {run["status"]}" == "full succeeded");
        await standby.IsQuorumStandbyAsync();
    }

    /// <summary>Some drills follow the recipe for a disaster to its end, and write to the repository of the idle original.</summary>
    private async Task DrillAsync()
    {
        await ReadWindowAsync();
        SetupNode drill = await RebuildAsync(DrawTarget());
        if (random.Next(3) == 0)
        {
            Note("the drill writes to the repository");
            string[] backups = Directory.GetDirectories(BackupDirectory);
            await drill.SqlAsync("UPDATE rows SET id = -id; INSERT INTO rows VALUES (0)");
            await cluster.BackupAsync(drill, ["setup", "--force", "--retention", "1", "--repo", .. repository]);
            await cluster.RefusedAsync("expire_inherited", "backup", "expire", "--keep", "1", "--force", "-c", drill.File);
            Assert.All(backups, static backup => Assert.True(Directory.Exists(backup), $"the drill has expired {backup}"));
            hasSecondWriter = true;
        }
        await drill.CrashAsync();
    }

    private async Task ExpireAsync()
    {
        string[] expire = ["backup", "expire", "--keep", $"{random.Next(1, 3)}", "--force", "-c", primary.File];
        if (hasSecondWriter) await cluster.RefusedAsync("another cluster", expire);
        else Note((await cluster.MustAsync(expire)).Output.Trim());
    }

    /// <summary>Loses any WAL segment, or flips a bit in a differential backup.</summary>
    private async Task DamageAsync()
    {
        // With a second writer, the next backup can be a full backup without a predecessor to fall back to.
        lacksWal = random.Next(2) == 0 || hasSecondWriter;
        double place = random.NextDouble();
        if (lacksWal)
        {
            await ReadWindowAsync();
            string[] segments = [.. Directory.GetFiles(repository[0], new string('?', 24) + "-*.lz4", SearchOption.AllDirectories).Order()];
            string lost = segments[(int)(place * segments.Length)];
            Note($"{lost} is lost");
            File.Delete(lost);
        }
        await cluster.BackupAsync(primary, "now");
        if (lacksWal) return;
        string bundle = Directory.GetFiles(Path.Combine(Directory.GetDirectories(BackupDirectory, "*D").Max()!, "bundle")).Min()!;
        Note($"a bit flips in {bundle}");
        BackupSteps.FlipBit(bundle, (int)(place * new FileInfo(bundle).Length));
    }

    /// <summary>Archives all WAL, and returns the repository as <c>backup list</c> shows it.</summary>
    private async Task<JsonNode> ReadWindowAsync()
    {
        timeline = $"{Convert.ToInt32((await primary.ArchiveRowAsync())[..8], 16)}";
        JsonNode listed = await cluster.ListAsync(primary);
        window = [.. listed["window"]!.AsArray().Select(static period => ((long)period!["start_unix_ms"]!, (long)period["end_unix_ms"]!))];
        Note($"timeline {timeline}, window {string.Join(", ", window.Select(static period => $"{Text(period.StartMs)} to {Text(period.EndMs)}"))}");
        Assert.NotEmpty(window);
        return listed;
    }

    /// <summary>A window that is too small would make the rebuilds succeed trivially. A period begins with a whole second.</summary>
    private void CheckCoverage(JsonNode listed)
    {
        long[] ends =
            [.. listed["backups"]!.AsArray().Where(static backup => (bool)backup!["is_current"]!).Select(static backup => (long)backup!["ended_unix_ms"]!)];
        foreach (long commit in rows.SurvivingCommits.Where(time => time >= (lacksWal ? ends[^1] : ends[0]) + 1000))
        {
            if (abandoned.Exists(restore => restore.EndedMs < commit && commit < restore.ResumedMs + 1000)) continue;
            Assert.True(window.Any(period => period.StartMs <= commit && commit <= period.EndMs), $"the window lacks {Text(commit)}");
        }
    }

    private long DrawTarget()
    {
        while (true)
        {
            (long start, long end) = window[targets.Next(window.Length)];
            long target = targets.NextInt64(start, end + 1);
            if (rows.IsKnownAt(target)) return target;
        }
    }

    private async Task<SetupNode> RebuildAsync(long target)
    {
        SetupNode copy = cluster[$"copy{log.Count}"];
        Note($"{copy.Name} is rebuilt to {Text(target)}");
        string[] init = ["init", "main", "--to", Text(target), .. copy.Options, "--from-repo", .. repository];
        if (hasSecondWriter)
        {
            await cluster.RefusedAsync("Two clusters", init);
            init = [.. init, "--timeline", abandoned.Find(restore => target < restore.EndedMs).Timeline ?? timeline];
        }
        await cluster.MustAsync(init);
        await CheckRowsAsync(copy, target);
        return copy;
    }

    private async Task CheckRowsAsync(SetupNode node, long target) =>
        Assert.Equal(string.Join(' ', rows.At(target)), await node.SqlAsync(AllRows));
}
