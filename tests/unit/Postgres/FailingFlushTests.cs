using System.Runtime.InteropServices;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>A disk that takes writes into the page cache and fails when they are flushed: the kernel is made to answer so for one thread.</summary>
public sealed class FailingFlushTests : IDisposable
{
    private const int Eio = 5, Einval = 22, Enospc = 28;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly string directory = Directory.CreateTempSubdirectory("flush").FullName;

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Theory]
    [InlineData(Eio)]
    [InlineData(Enospc)]
    public void What_is_not_on_disk_does_not_replace_what_is(int error)
    {
        string path = Path.Combine(directory, "promise");
        DurableFile.Write(path, "former");
        Exception? thrown = WhileFlushesFail(error, () => Record.Exception(() => DurableFile.Write(path, "next")));
        Assert.Equal(error, Assert.IsType<IOException>(thrown).HResult);
        Assert.Equal("former", File.ReadAllText(path));
    }

    [Fact]
    public void What_moves_to_another_file_system_stays_until_it_is_on_disk_there()
    {
        string from = Path.Combine("/dev/shm", Path.GetFileName(directory)), to = Path.Combine(directory, "segment");
        File.WriteAllText(from, "WAL");
        try
        {
            Assert.IsType<IOException>(WhileFlushesFail(Eio, () => Record.Exception(() => DurableFile.Move(from, to))));
            Assert.True(File.Exists(from));
            DurableFile.Move(from, to);
            Assert.Equal((false, "WAL"), (File.Exists(from), File.ReadAllText(to)));
        }
        finally
        {
            File.Delete(from);
        }
    }

    [Fact]
    public void The_copy_of_the_configuration_stays_as_it_was()
    {
        Assert.Null(DynamicConfigurationCache.Write(directory, """{"ttl":30}"""));
        Assert.NotNull(WhileFlushesFail(Eio, () => DynamicConfigurationCache.Write(directory, """{"ttl":40}""")));
        Assert.Contains("30", DynamicConfigurationCache.Read(directory).Json);
    }

    [Fact]
    public void A_sign_of_life_that_other_hosts_cannot_see_is_a_failure()
    {
        Directory.CreateDirectory(Path.Combine(directory, "pg_dynshmem"));
        Assert.IsType<IOException>(WhileFlushesFail(Eio, () => Record.Exception(() => OwnerFile.Write(directory, new("b", "m", "h", new("a"), 1, false)))));
    }

    [Fact]
    public void The_probe_finds_the_disk_failing()
    {
        using var ended = new SemaphoreSlim(0);
        using DiskProbe probe = WhileFlushesFail(Eio, () => new DiskProbe(() => [directory], () => ended.Release()));
        Assert.True(ended.Wait(Patience));
        Assert.Contains(DiskProbe.FileName, probe.Latest.Error);
    }

    [Fact]
    public void The_good_probe_after_a_failed_one_is_not_missed()
    {
        string blocked = Directory.CreateDirectory(Path.Combine(directory, DiskProbe.FileName)).FullName;
        using var well = new ManualResetEventSlim();
        using var probe = new DiskProbe(() => [directory], () =>
        {
            if (Directory.Exists(blocked)) Directory.Delete(blocked);
            else well.Set();
        });
        Assert.True(well.Wait(Patience));
    }

    [Fact]
    public void What_has_no_disk_below_it_needs_no_flush()
    {
        using FileStream file = File.Create(Path.Combine(directory, "file"));
        Assert.Null(WhileFlushesFail(Einval, () => Record.Exception(() => DurableFile.Flush(file))));
    }

    /// <summary>On a thread of its own: the filter stays with a thread, and with those that it starts (seccomp(2)).</summary>
    private static T WhileFlushesFail<T>(int error, Func<T> work)
    {
        T result = default!;
        bool isFiltered = false;
        var thread = new Thread(() =>
        {
            if (isFiltered = FailFlushes((uint)error)) result = work();
        });
        thread.Start();
        thread.Join();
        Assert.True(isFiltered, "the kernel takes no seccomp filter");
        return result;
    }

    private static bool FailFlushes(uint error)
    {
        const int noNewPrivileges = 38, setSeccomp = 22, filterMode = 2;
        const ushort load = 0x20, jumpIfEqual = 0x15, answer = 0x06;
        (uint fsync, uint fdatasync) = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? (82u, 83u) : (74u, 75u);
        Instruction[] code = GC.AllocateArray<Instruction>(5, pinned: true);
        code[0] = new(load, 0, 0, 0);
        code[1] = new(jumpIfEqual, 2, 0, fsync);
        code[2] = new(jumpIfEqual, 1, 0, fdatasync);
        code[3] = new(answer, 0, 0, 0x7fff0000);
        code[4] = new(answer, 0, 0, 0x00050000 | error);
        nint[] program = [code.Length, Marshal.UnsafeAddrOfPinnedArrayElement(code, 0)];
        bool isSet = Prctl(noNewPrivileges, 1, null, 0, 0) == 0 && Prctl(setSeccomp, filterMode, program, 0, 0) == 0;
        GC.KeepAlive(code);
        return isSet;
    }

    private readonly record struct Instruction(ushort Code, byte IfTrue, byte IfFalse, uint Value);

    [DllImport("libc", EntryPoint = "prctl")]
    private static extern int Prctl(int option, nint second, nint[]? third, nint fourth, nint fifth);
}
