using System.Diagnostics;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres.Guard;

public sealed class GuardProtocolTests
{
    private static readonly GuardMessage[] Messages =
    [
        new GuardMessage.Hello(1, 3, "1.2.3+abc"),
        new GuardMessage.Lease(new(new(2, 77), 123_456, false), true) { Id = 5 },
        new GuardMessage.Lease(null, false) { Id = 6 },
        new GuardMessage.Promote(new(new(2, 77), new TimelineId(4), new("node1"), new Incarnation(99))) { Id = 8 },
        new GuardMessage.Addresses(new(2, 77), AddressList.None) { Id = 7 },
        new GuardMessage.Addresses(null, AddressList.None) { Id = 7 },
        new GuardMessage.End { Id = 9 },
        new GuardMessage.Ping { Id = 10 },
        new GuardMessage.Done(10, null, 4711),
        new GuardMessage.Done(11, "the lease is over; ü", 0),
        new GuardMessage.Fenced(),
        new GuardMessage.Said("the place was lost; ü"),
    ];

    private static readonly FenceFacts Facts = new(new(2, 7), 1_000, "its lease ended", 20, 3, 40, 0);

    public static TheoryData<int> Each => [.. Enumerable.Range(0, Messages.Length)];

    [Theory]
    [MemberData(nameof(Each))]
    public void A_message_comes_out_as_it_went_in_also_with_what_a_later_version_appended(int index)
    {
        byte[] bytes = GuardCodec.Encode(Messages[index]);
        Assert.Equal(Messages[index], GuardCodec.Decode(bytes));
        Assert.Equal(Messages[index], GuardCodec.Decode([.. bytes, 1, 2, 3]));
    }

    [Fact]
    public void Orders_and_greetings_with_lists_come_out_as_they_went_in()
    {
        var order = new LaunchOrder(new(LaunchMode.Primary, new(1, 5), ["--port=5432", ""]), "/bin/postgres", "/log", ["A=1", "B=x y"]);
        LaunchOrder read = Assert.IsType<GuardMessage.Launch>(GuardCodec.Decode(GuardCodec.Encode(new GuardMessage.Launch(order) { Id = 7 }))).Order;
        Assert.True(order.Request.Options.SequenceEqual(read.Request.Options));
        Assert.True(order.Environment.SequenceEqual(read.Environment));
        Assert.Equal((order.Request.Mode, order.Request.Epoch, order.ServerBinary, order.LogFile),
            (read.Request.Mode, read.Request.Epoch, read.ServerBinary, read.LogFile));
        AddressList list = new("eth0", [VirtualAddress.Parse("10.0.0.100/24")!, VirtualAddress.Parse("2001:db8::100/64")!]);
        byte[] bytes = GuardCodec.Encode(new GuardMessage.Addresses(new(1, 5), list));
        GuardMessage.Addresses addresses = Assert.IsType<GuardMessage.Addresses>(GuardCodec.Decode(bytes));
        Assert.Equal(new Epoch(1, 5), addresses.Under);
        Assert.Equal(list, addresses.List);
        var welcome = new GuardMessage.Welcome(1, "v", true, new(1, 5), 42, 99, ["a", "b"]);
        GuardMessage.Welcome back = Assert.IsType<GuardMessage.Welcome>(GuardCodec.Decode(GuardCodec.Encode(welcome)));
        Assert.True(welcome.Notes.SequenceEqual(back.Notes));
        Assert.Equal(welcome with { Notes = [] }, back with { Notes = [] });
    }

    /// <summary>A guard that lives on beside a newer agent says less; what it leaves out is not made up.</summary>
    [Fact]
    public void Lease_and_report_come_by_message_and_are_missing_in_messages_of_the_first_version()
    {
        var welcome = new GuardMessage.Welcome(2, "v", true, new(1, 5), 42, 99, [], new(new(1, 5), 42, true), Facts);
        byte[] bytes = GuardCodec.Encode(welcome);
        GuardMessage.Welcome back = Assert.IsType<GuardMessage.Welcome>(GuardCodec.Decode(bytes));
        Assert.Equal((welcome.Held, welcome.Report), (back.Held, back.Report));
        int appended = bytes.Length - GuardCodec.Encode(welcome with { Held = null, Report = null }).Length;
        Assert.True(appended > 0);
        // A flag and an empty text are all that the second version appends to a welcome without either.
        byte[] first = GuardCodec.Encode(welcome with { Held = null, Report = null })[..^2];
        GuardMessage.Welcome old = Assert.IsType<GuardMessage.Welcome>(GuardCodec.Decode(first));
        Assert.Equal((99, null, null), (old.PostmasterPid, old.Held, old.Report));
        Assert.Equal(new GuardMessage.Fenced(Facts), GuardCodec.Decode(GuardCodec.Encode(new GuardMessage.Fenced(Facts))));
    }

    [Theory]
    [MemberData(nameof(Each))]
    public void A_message_that_was_cut_anywhere_is_no_message(int index)
    {
        byte[] bytes = GuardCodec.Encode(Messages[index]);
        for (int length = 0; length < bytes.Length; length++) Assert.Null(GuardCodec.Decode(bytes.AsSpan(0, length)));
    }

    [Fact]
    public void Noise_is_no_message_and_never_an_exception()
    {
        var random = new Random(4);
        byte[] noise = new byte[64];
        for (int i = 0; i < 20_000; i++)
        {
            random.NextBytes(noise);
            noise[0] = (byte)(i % 16);
            GuardCodec.Decode(noise);
        }
        Assert.Null(GuardCodec.Decode([99, 1, 2]));
    }

    [Fact]
    public void A_lease_comes_back_from_its_file_only_whole_and_on_the_same_boot()
    {
        HeldLease lease = new(new(3, 1234), 987_654, true);
        string text = LeaseFile.Format(lease, "boot");
        Assert.Equal(lease, LeaseFile.Parse(text, "boot"));
        Assert.Null(LeaseFile.Parse(text, "another boot"));
        Assert.Null(LeaseFile.Parse("", "boot"));
        for (int i = 0; i < text.Length; i++)
        {
            Assert.Null(LeaseFile.Parse(text[..i], "boot"));
            Assert.Null(LeaseFile.Parse(text[..i] + (text[i] == '7' ? '8' : '7') + text[(i + 1)..], "boot"));
        }
    }

    [Fact]
    public void A_lease_file_is_replaced_removed_and_read_again()
    {
        string data = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        var files = new GuardFiles(data);
        Assert.Null(files.Prepare());
        try
        {
            var file = new LeaseFile(data);
            Assert.Null(file.Read());
            Assert.True(file.Write(new(new(1, 2), 100, false)));
            Assert.True(file.Write(new(new(1, 3), 200, false)));
            Assert.Equal(new HeldLease(new(1, 3), 200, false), file.Read());
            Assert.True(file.Write(null));
            Assert.Null(file.Read());
            Assert.InRange(files.Socket.Length, 1, 107);
        }
        finally
        {
            files.Remove();
        }
    }

    /// <summary>A full file system takes nothing away from a file that is overwritten where it is.</summary>
    [Fact]
    public void A_lease_is_overwritten_in_place_and_a_torn_write_leaves_the_one_before() => InPlace((data, files) =>
    {
        var file = new LeaseFile(data);
        HeldLease before = new(new(1, 3), 100, false), after = new(new(1, 3), 200, false);
        Assert.True(file.Write(before));
        FileIdentity? identity = Libc.Identify(files.Lease);
        long length = new FileInfo(files.Lease).Length;
        byte[] one = File.ReadAllBytes(files.Lease);
        Assert.True(file.Write(after));
        byte[] two = File.ReadAllBytes(files.Lease);
        Assert.Equal((identity, length), (Libc.Identify(files.Lease), two.LongLength));
        Assert.Equal(after, file.Read());

        // The second write got only so far.
        int[] written = [.. Enumerable.Range(0, two.Length).Where(i => one[i] != two[i])];
        foreach (int end in written)
        {
            File.WriteAllBytes(files.Lease, [.. two[..end], .. one[end..]]);
            Assert.Equal(before, file.Read());
        }
        // It ends, and is not brought back by the end being torn.
        File.WriteAllBytes(files.Lease, two);
        Assert.True(file.Write(null));
        Assert.Null(file.Read());
        Assert.True(file.Write(before));
        Assert.Equal(before, file.Read());
    });

    [Fact]
    public void A_lease_of_the_form_without_slots_is_read_and_overwritten() => InPlace((data, files) =>
    {
        HeldLease old = new(new(1, 3), 100, true), lease = new(new(1, 3), 200, false);
        File.WriteAllText(files.Lease, LeaseFile.Format(old, BootClock.BootId));
        var file = new LeaseFile(data);
        Assert.Equal(old, file.Read());
        Assert.True(file.Write(lease));
        Assert.Equal(lease, file.Read());
    });

    [Fact]
    public void A_lost_directory_is_made_anew_when_a_lease_is_written() => InPlace((data, files) =>
    {
        var file = new LeaseFile(files);
        HeldLease lease = new(new(1, 3), 100, false);
        Assert.True(file.Write(lease));
        Directory.Delete(files.Directory, true);
        Assert.True(file.Write(lease));
        Assert.Equal("", file.Problem);
        Assert.Equal(lease, new LeaseFile(data).Read());
    });

    /// <summary>What cannot be written is said, and nothing that promises more may be left.</summary>
    [Fact]
    public void A_lease_that_cannot_be_written_leaves_none_that_lasts_longer() => InPlace((data, files) =>
    {
        var file = new LeaseFile(files);
        Directory.CreateDirectory(files.Lease);
        Assert.False(file.Write(new(new(1, 3), 100, false)));
        Assert.NotEqual("", file.Problem);
        Directory.Delete(files.Lease);
        Assert.True(file.Write(new(new(1, 3), 100, false)));
        Assert.Equal("", file.Problem);
    });

    /// <summary>
    /// Anybody may make directories in /dev/shm: neither are they trusted nor do they keep an agent from starting, and all find the same other place.
    /// </summary>
    [Fact]
    public void A_place_that_somebody_else_has_taken_is_left_alone_and_another_is_found_by_all()
    {
        string data = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        var files = new GuardFiles(data);
        string taken = files.Directory;
        Directory.CreateDirectory(taken);
        try
        {
            File.SetUnixFileMode(taken, (UnixFileMode)0b111_111_111);
            Assert.Null(files.Prepare());
            Assert.NotEqual(taken, files.Directory);
            Assert.True(Libc.IsPrivateDirectory(files.Directory));
            Assert.Equal(files.Directory, new GuardFiles(data).Directory);
            Assert.Empty(Directory.EnumerateFileSystemEntries(taken));
        }
        finally
        {
            files.Remove();
            Directory.Delete(taken, true);
        }
    }

    /// <summary>Nobody else can fill the unit's directory, or take a name in it.</summary>
    [Fact]
    public void The_units_runtime_directory_comes_before_what_everybody_may_write_to()
    {
        List<string> parents = GuardPlaces.Parents("/run/one:/run/two/");
        Assert.Equal(["/run/one", "/run/two"], parents[..2]);
        Assert.Equal("/tmp", parents[^1]);
        Assert.Equal(parents[2..], GuardPlaces.Parents(null));
    }

    [Fact]
    public void Every_path_to_a_data_directory_leads_to_one_place_and_one_lock() => InPlace((data, files) =>
    {
        Directory.CreateDirectory(data);
        string link = data + ".link";
        File.CreateSymbolicLink(link, data);
        try
        {
            Assert.Null(files.Prepare());
            Assert.Equal(files.Directory, new GuardFiles(link).Directory);
            Assert.False(InstanceLock.IsHeld(data));
            InstanceLock first = new(), second = new();
            Assert.True(first.TryTakeDirectory(data));
            Assert.True(first.TryTakeDirectory(link));
            Assert.False(second.TryTakeDirectory(link));
            Assert.True(InstanceLock.IsHeld(link));
            // Another directory of that name is another instance: whoever asks first has it.
            Directory.Move(data, data + ".old");
            Directory.CreateDirectory(data);
            Assert.True(second.TryTakeDirectory(link));
            Assert.False(first.TryTakeDirectory(data));
        }
        finally
        {
            File.Delete(link);
            Directory.Delete(data, true);
            Directory.Delete(data + ".old", true);
        }
    });

    /// <summary>A program that is started in the moment of a look has the descriptor of that look until it runs.</summary>
    [Fact]
    public void A_look_leaves_no_lock_with_programs_that_are_started_meanwhile() => InPlace((data, _) =>
    {
        Directory.CreateDirectory(data);
        int directory = Libc.Open(data, Libc.ORdonly | Libc.OCloexec, 0);
        Thread starts = new(static () =>
        {
            for (int i = 0; i < 100; i++)
            {
                using Process program = Process.Start("/bin/sh", ["-c", ":"]);
                program.WaitForExit();
            }
        })
        { IsBackground = true };
        starts.Start();
        while (starts.IsAlive)
        {
            Assert.False(InstanceLock.IsHeld(data));
            Assert.Equal(0, Libc.TryLock(directory));
            Libc.Unlock(directory);
        }
        Libc.Close(directory);
        Directory.Delete(data);
    });

    /// <summary>Whatever path leads there, and also from a container, which shares the directory and not the place.</summary>
    [Fact]
    public void One_agent_has_a_data_directory_and_a_second_one_is_told_who() => InPlace((data, files) =>
    {
        Directory.CreateDirectory(Path.Combine(data, "pg_dynshmem"));
        Assert.Null(AgentLock.WhoHas(data));
        AgentLock first = new(files), second = new(new(data));
        Assert.Null(first.Take());
        Assert.Null(first.Take());
        OwnerFile.Write(data, new(BootClock.BootId, "", "h", new("node1"), 1, false));
        Assert.Contains("the agent of node1", AgentLock.WhoHas(data));
        Assert.Contains("the agent of node1", second.Take());
        // A clone brings another directory, and the lock goes with it.
        Directory.Move(data, data + ".old");
        Directory.CreateDirectory(Path.Combine(data, "pg_dynshmem"));
        Assert.Null(first.Take());
        Directory.Delete(files.Directory, true);
        Assert.NotNull(new AgentLock(new(data)).Take());
        Directory.Delete(data, true);
        Directory.Delete(data + ".old", true);
    });

    private static void InPlace(Action<string, GuardFiles> test)
    {
        string data = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        var files = new GuardFiles(data);
        Assert.Null(files.Prepare());
        try
        {
            test(data, files);
        }
        finally
        {
            files.Remove();
        }
    }
}
