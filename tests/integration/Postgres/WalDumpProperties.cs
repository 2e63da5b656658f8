using System.Globalization;
using System.Text.RegularExpressions;
using FsCheck;
using FsCheck.Fluent;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The agent and pg_waldump find the same end in real WAL that is cut at any position that can be flushed.</summary>
public sealed partial class WalDumpProperties
{
    private const ulong PageBytes = 8192, SegmentBytes = 1 << 20;

    [Fact]
    public async Task End_of_wal_is_that_of_pg_waldump()
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("a", static settings => settings with
        {
            InitdbOptions = [.. settings.InitdbOptions, new("wal-segsize", "1")],
        });
        ControlData control = await server.ControlAsync();
        await server.SqlAsync("SELECT pg_create_physical_replication_slot('all_wal', true)::text");
        ulong first = await PositionAsync(server);
        foreach (ulong unit in new[] { PageBytes, SegmentBytes })
        {
            foreach (int overhang in new[] { -24, -16, -8, 0, 8, 16, 24, 20_000 })
            {
                await EndRecordAtAsync(server, unit, overhang);
                await EndRecordAtAsync(server, unit, overhang);
                await server.SqlAsync("SELECT pg_switch_wal()::text");
            }
        }
        await server.StopAsync(StopMode.Fast);
        string source = Path.Combine(server.Settings.DataDir, "pg_wal"), cutData = Path.Combine(server.Root, "cut");
        ulong[] starts = Dump(source, first);
        ulong[] ends = [.. starts.Skip(1).Select(WithoutHeader)];
        Assert.Contains(ends, static end => end % SegmentBytes == 40 + 8);

        Gen<(int From, ulong Cut)> cases =
            from record in Gen.Choose(1, ends.Length - 1)
            from earlier in Gen.Choose(1, 4)
            from isInside in Gen.Elements(false, true)
            let page = (ends[record] - 1) / PageBytes * PageBytes
            // The rest of a segment after a switch record is never flushed on its own.
            let cut = isInside && page > starts[record] && !IsSwitch(record) ? page : ends[record]
            select (Math.Max(0, record - earlier), cut);
        Check.One(Config.QuickThrowOnFailure.WithReplay(1, 3).WithMaxTest(300).WithQuietOnSuccess(true),
            Prop.ForAll(cases.ToArbitrary(), one =>
            {
                Lsn from = new(ends[one.From]);
                CopyUpTo(source, Path.Combine(cutData, "pg_wal"), starts[one.From], one.Cut);
                ulong complete = ends[Array.IndexOf(starts, Dump(Path.Combine(cutData, "pg_wal"), starts[one.From])[^1])];
                Assert.Equal(new(complete), LocalWal.Readable(cutData, control, new(new(1), from), default, long.MaxValue, default).Wal.End);
                // Only the pages of an incomplete record may follow the last record of pg_waldump.
                Assert.Equal(new(Math.Max(complete, one.Cut)), new WalFiles(cutData, control).EndAfter(from));
            }));

        bool IsSwitch(int record) => ends[record] % SegmentBytes == 0 && starts[record] % SegmentBytes < SegmentBytes - 24;
    }

    /// <summary>Writes records until one ends that many bytes after the header at the next multiple of a unit.</summary>
    private static async Task EndRecordAtAsync(TestInstance server, ulong unit, int overhang)
    {
        // The record's header, the header of its data, and the message's header and prefix.
        const int overhead = 24 + 5 + 24 + 2;
        ulong at = await PositionAsync(server), boundary = (at + (2 * PageBytes) + unit) / unit * unit;
        ulong pages = ((boundary - 1) / PageBytes) - (at / PageBytes), segments = ((boundary - 1) / SegmentBytes) - (at / SegmentBytes);
        long bytes = (long)(boundary - at - (pages * 24) - (segments * 16)) + overhang - overhead;
        await server.SqlAsync($"SELECT pg_logical_emit_message(false, 'p', repeat('x', {bytes}))::text");
    }

    private static async Task<ulong> PositionAsync(TestInstance server) =>
        Lsn.Parse((string)(await server.SqlAsync("SELECT pg_current_wal_insert_lsn()::text"))!).Value;

    /// <summary>A record that fills its page ends at the boundary, and the next one begins after the header.</summary>
    private static ulong WithoutHeader(ulong start) =>
        start % SegmentBytes == 40 ? start - 40 : start % PageBytes == 24 && start % SegmentBytes != 24 ? start - 24 : start;

    private static void CopyUpTo(string source, string target, ulong from, ulong cut)
    {
        if (Directory.Exists(target)) Directory.Delete(target, recursive: true);
        Directory.CreateDirectory(target);
        for (ulong start = from / SegmentBytes * SegmentBytes; start <= cut; start += SegmentBytes)
        {
            string name = Divergence.SegmentName(new(1), new(start), (int)SegmentBytes);
            byte[] segment = File.ReadAllBytes(Path.Combine(source, name));
            segment.AsSpan((int)Math.Min(cut - start, SegmentBytes)).Clear();
            File.WriteAllBytes(Path.Combine(target, name), segment);
        }
    }

    /// <summary>Where the complete records begin. Without a last file, pg_waldump would wait for the next one.</summary>
    private static ulong[] Dump(string directory, ulong from)
    {
        string first = Divergence.SegmentName(new(1), new(from), (int)SegmentBytes);
        string last = Directory.GetFiles(directory, "0*").Max(StringComparer.Ordinal)!;
        Printed dump = Shell.RunAsync(Path.Combine(Product.PostgresBinaries, "pg_waldump"),
            ["-s", $"{new Lsn(from)}", Path.Combine(directory, first), last]).GetAwaiter().GetResult();
        return [.. RecordStart().Matches(dump.Output)
            .Select(static match => ulong.Parse(match.Groups[1].Value, NumberStyles.HexNumber, CultureInfo.InvariantCulture))];
    }

    [GeneratedRegex(", lsn: 0/([0-9A-F]{8}),")]
    private static partial Regex RecordStart();
}
