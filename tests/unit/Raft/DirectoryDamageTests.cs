using System.Net;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.NonVoters;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>Properties of generated Raft directories under generated damage to any of their files.</summary>
public sealed class DirectoryDamageTests : LogTestBase, IDisposable
{
    private const int Histories = 60, Damages = 40;
    private static readonly EndPoint Address = RaftAddress.Parse("127.0.0.1:1");
    private readonly string path = Directory.CreateTempSubdirectory("damage").FullName;

    public void Dispose() => Directory.Delete(path, recursive: true);

    [Fact]
    public async Task Damage_to_one_file_is_refused_or_loses_no_entry_and_no_vote()
    {
        for (int seed = 0; seed < Histories; seed++)
        {
            var random = new Random(seed);
            FaultDisk disk = await GrowAsync(random);
            string expected = await DescribeAsync(Copy(disk));
            for (int round = 0; round < Damages; round++)
            {
                FaultDisk damaged = Copy(disk);
                string damage = Damage(damaged, random);
                await using LogStore? log = OpenUnlessRefused(damaged);
                Assert.True(log is null || Describe(log) == expected, $"seed {seed}: {damage}");
            }
        }
    }

    [Fact]
    public async Task Damage_to_several_files_after_a_power_loss_never_founds_or_shrinks_a_group()
    {
        for (int seed = 0; seed < Histories; seed++)
        {
            var random = new Random(seed);
            FaultDisk disk = await GrowAsync(random);
            await using LogStore intact = Open(Copy(disk));
            for (int round = 0; round < Damages; round++)
            {
                FaultDisk damaged = disk.AfterPowerLoss(random);
                string damage = $"{Damage(damaged, random)}, {Damage(damaged, random)}";
                await using LogStore? log = OpenUnlessRefused(damaged);
                Assert.True(log is null || log.Configuration.Index == intact.Configuration.Index, $"seed {seed}: {damage}");
            }
        }
    }

    [Fact]
    public async Task Founder_refuses_a_damaged_segment_of_an_earlier_version()
    {
        var content = new ByteWriter();
        var body = new ByteWriter();
        var header = new SegmentHeader(2, 0, 0, 0, new(1, Self), 0, Group(1));
        content.Raw(header.Encode());
        RecordCodec.Entry(body, 1, NoOp(1));
        RecordCodec.Entry(body, 2, Members(1, Trio));
        RecordCodec.Frame(content, content.Length, body.Written);
        var disk = new FaultDisk();
        disk.Create(header.FileName).Write(0, content.Written);
        await using (LogStore intact = Open(Copy(disk))) Assert.Equal(2, intact.LastIndex);

        disk.Damage(header.FileName, static bytes => [.. bytes[..^1], (byte)~bytes[^1]]);
        Assert.Throws<LogDamagedException>(() => Open(disk));
    }

    /// <summary>A node founds a group alone, as with <c>init</c>. It then adds members, takes snapshots and restarts.</summary>
    private async Task<FaultDisk> GrowAsync(Random random)
    {
        var disk = new FaultDisk();
        new NodeMeta(Guid.Empty, Address, true, default, []).Write(disk);
        LogStore.Create(disk, Group(1));
        using (NodeDirectory directory = NodeDirectory.Open(path, disk)) directory.NoteName("node1");
        if (random.Next(4) == 0) NonVoterMark.Requested.Save(disk);
        if (random.Next(4) == 0) GenerationMark.Save(disk, 2);
        for (int starts = random.Next(1, 4); starts > 0; starts--)
        {
            await using LogStore log = Open(disk, new(RetainedBytes: random.Next(400)));
            for (int step = 0, steps = random.Next(8); step < steps; step++)
            {
                long term = log.Term.Term;
                await ((step == 0 ? 0 : random.Next(8)) switch
                {
                    0 => log.OpenTermAsync(),
                    1 or 2 => log.AppendOwnAsync(Members(term, Group(log.Configuration.Members.Members.Count + 1))),
                    3 => log.CompactAsync(log.LastIndex, term, "state"u8.ToArray(), default),
                    _ => log.AppendOwnAsync(Command(term, new string('x', random.Next(1, 300)))),
                });
            }
        }
        // The reserved zeros would attract nearly all the damage.
        disk.Damage(Segment(disk), static bytes => [.. bytes.Take(bytes.AsSpan().TrimEnd((byte)0).Length + 32)]);
        return disk;
    }

    private static string Damage(FaultDisk disk, Random random)
    {
        string name = disk.List()[random.Next(disk.List().Count)];
        int kind = random.Next(6), offset = random.Next(disk.ReadAll(name).Length);
        if (kind == 0 || disk.ReadAll(name).Length == 0)
        {
            disk.Remove(name);
            return $"{name} removed";
        }
        disk.Damage(name, bytes =>
        {
            if (kind == 1) return bytes[..offset];
            if (kind == 2) bytes.AsSpan(offset).Clear();
            else if (kind == 3) random.NextBytes(bytes.AsSpan(offset, Math.Min(512, bytes.Length - offset)));
            else bytes[offset] ^= (byte)(1 << random.Next(8));
            return bytes;
        });
        return $"damage {kind} to {name} at {offset}";
    }

    /// <summary>Reads the files in the order in which a starting node does.</summary>
    private LogStore? OpenUnlessRefused(FaultDisk disk)
    {
        try
        {
            using NodeDirectory directory = NodeDirectory.Open(path, disk);
            NodeMeta? meta = directory.ReadMeta(Address);
            Assert.True(meta is { HasLog: true }, "The directory passes for that of a new node.");
            directory.CheckName("node1");
            GenerationMark.Load(disk, meta.Identity);
            NonVoterMark.Load(disk);
            return Open(disk);
        }
        catch (Exception error) when (error is RaftStartException or LogDamagedException)
        {
            return null;
        }
    }

    /// <summary>The files after the kernel has written its cache back.</summary>
    private static FaultDisk Copy(FaultDisk disk)
    {
        var copy = new FaultDisk();
        foreach (string name in disk.List()) copy.Create(name).Write(0, disk.ReadAll(name));
        return copy;
    }
}
