using System.Runtime.InteropServices;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>What to start. Arguments are passed as they are: no shell is involved.</summary>
internal sealed record ChildSpec
{
    internal required string File { get; init; }
    internal IReadOnlyList<string> Arguments { get; init; } = [];
    /// <summary>
    /// Working directory, set before the program runs. For PostgreSQL's programs that write to a data directory it is that directory:
    /// so the scan finds it, by its <see cref="LaunchMark"/>, even when the agent that started it is gone.
    /// </summary>
    internal required string WorkingDirectory { get; init; }
    /// <summary>Added to our environment.</summary>
    internal IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();
    /// <summary>All of the environment, NAME=VALUE, instead of ours; null for ours with <see cref="Environment"/>.</summary>
    internal IReadOnlyList<string>? WholeEnvironment { get; init; }
    /// <summary>File that stdout and stderr are appended to; null gives a pipe, see <see cref="ChildProcess.Output"/>.</summary>
    internal string? LogFile { get; init; }
    /// <summary>Whether stdout and stderr are ours, instead of a log file or a pipe.</summary>
    internal bool SharesOutput { get; init; }
    /// <summary>What it reads from stdin; null for nothing.</summary>
    internal ReadOnlyMemory<byte>? Input { get; init; }
    /// <summary>How long <see cref="Tool"/> lets it run without progress; null for the limit of a user's command.</summary>
    internal ProgressLimit? Progress { get; init; }
    /// <summary>The data directory that a user's command writes to (<see cref="WriterMark"/>), or null.</summary>
    internal string? WritesTo { get; init; }

    /// <summary>Whether a success waits for the end of the output, because a part of a listing would be taken for the whole.</summary>
    internal bool NeedsAllOutput { get; init; }
    /// <summary>A further character that ends a line of output, for a program that prints a huge listing as one line.</summary>
    internal char LineEnd { get; init; } = '\n';
    /// <summary>The mark that it gets before it can read its <see cref="Input"/>, or null.</summary>
    internal ArchiveMark? Archives { get; init; }
    /// <summary>Runs after a failure, before <see cref="Tool"/> kills the marked processes that the program has left behind.</summary>
    internal Func<Task> BeforeKill { get; init; } = static () => Task.CompletedTask;
    /// <summary>Whether it gets the variables that Kubernetes sets, which kubectl and client libraries need.</summary>
    internal bool KeepsKubernetes { get; private init; }

    /// <summary>A user's command. It inherits the agent's working directory, as in Patroni.</summary>
    internal static ChildSpec OfUser(string file, IReadOnlyList<string> arguments) =>
        new() { File = ShellWords.Resolve(file), Arguments = arguments, WorkingDirectory = ".", KeepsKubernetes = true };
}

/// <summary>
/// A child in a session of its own (so that it outlives us, and so that it can be killed with all it started), with default
/// signal dispositions, stdin from /dev/null unless it is given something to read, and its exit noticed at once.
/// </summary>
internal sealed unsafe class ChildProcess : IDisposable
{
    private const short SpawnSetSigDef = 0x04, SpawnSetSigMask = 0x08, SpawnSetSid = 0x80;
    // posix_spawnattr_t, posix_spawn_file_actions_t and sigset_t are below this in glibc and musl.
    private const int OpaqueSize = 1024;

    private readonly ProcessWatch watch;

    private ChildProcess(ProcessWatch watch, FileStream? output)
    {
        this.watch = watch;
        Output = output;
    }

    internal int Pid => watch.Pid;
    internal ProcessWatch Watch => watch;
    internal Task<ProcessExit> Exited => watch.Exited;
    /// <summary>stdout and stderr together, when no log file was given.</summary>
    internal FileStream? Output { get; }

    /// <summary>Starts it; a string says why it could not be.</summary>
    internal static (ChildProcess? Child, string? Error) Start(ChildSpec spec)
    {
        if (Libc.Access(spec.File, Libc.XOk) != 0)
            return (null, $"cannot execute {PublicText.OfProgram(spec.File)}: {Libc.Describe(Libc.LastError)}");
        if (KernelSupport.Problem is { } unsupported) return (null, $"cannot start {spec.File}: {unsupported}");
        if (spec.WritesTo is not null) spec = WriterMark.Gate(spec);
        int* pipe = stackalloc int[2] { -1, -1 };
        if (spec is { LogFile: null, SharesOutput: false } && Libc.Pipe2(pipe, Libc.OCloexec) != 0)
            return (null, $"cannot create a pipe: {Libc.Describe(Libc.LastError)}");
        int* input = stackalloc int[2] { -1, -1 };
        if (spec.Input is not null && Libc.Pipe2(input, Libc.OCloexec) != 0)
        {
            string why = Libc.Describe(Libc.LastError);
            Close(pipe[0], pipe[1]);
            return (null, $"cannot create a pipe: {why}");
        }
        int pid;
        int error;
        void* attributes = NativeMemory.AllocZeroed(OpaqueSize), actions = NativeMemory.AllocZeroed(OpaqueSize), set = NativeMemory.AllocZeroed(OpaqueSize);
        byte** argv = Strings([spec.File, .. spec.Arguments]);
        byte** envp = Strings(spec.WholeEnvironment ?? MergedEnvironment(spec.Environment, spec.KeepsKubernetes));
        try
        {
            Libc.SpawnAttrInit(attributes);
            Libc.SpawnAttrSetFlags(attributes, SpawnSetSigDef | SpawnSetSigMask | SpawnSetSid);
            Libc.SigFillSet(set);
            Libc.SpawnAttrSetSigDefault(attributes, set);
            Libc.SigEmptySet(set);
            Libc.SpawnAttrSetSigMask(attributes, set);
            Libc.ActionsInit(actions);
            if (input[0] < 0) Libc.ActionsOpen(actions, 0, "/dev/null", Libc.ORdonly, 0);
            else Libc.ActionsDup2(actions, input[0], 0);
            if (spec.LogFile is { } log) Libc.ActionsOpen(actions, 1, log, Libc.OWronly | Libc.OCreat | Libc.OAppend, 0x180);
            else if (!spec.SharesOutput) Libc.ActionsDup2(actions, pipe[1], 1);
            if (!spec.SharesOutput) Libc.ActionsDup2(actions, 1, 2);
            // After sudo, the agent may have no right to enter its own working directory.
            if (spec.WorkingDirectory != ".") Libc.ActionsChdir(actions, spec.WorkingDirectory);
            Libc.PassRights(HostNetwork.PassedOn);
            _ = LaunchMark.Set();
            error = Libc.PosixSpawn(&pid, spec.File, actions, attributes, argv, envp);
            Libc.ActionsDestroy(actions);
            Libc.SpawnAttrDestroy(attributes);
        }
        finally
        {
            FreeStrings(argv);
            FreeStrings(envp);
            NativeMemory.Free(attributes);
            NativeMemory.Free(actions);
            NativeMemory.Free(set);
            Close(pipe[1], input[0]);
        }
        if (error == 0) DescriptorLimit.GiveBack(pid);
        ProcessWatch? watch = error == 0 ? ProcessWatch.TryOpen(pid) : null;
        if (watch is null)
        {
            Close(pipe[0], input[1]);
            return (null, $"cannot start {spec.File} in {spec.WorkingDirectory}"
                + (spec.LogFile is null ? "" : $" with output to {spec.LogFile}")
                + $": {Libc.Describe(error == 0 ? Libc.ESRCH : error)}");
        }
        FileStream? output = pipe[0] < 0 ? null
            : new FileStream(new Microsoft.Win32.SafeHandles.SafeFileHandle(pipe[0], ownsHandle: true), FileAccess.Read, bufferSize: 0);
        if (spec.WritesTo is { } directory) new WriterMark(directory).Set(pid);
        spec.Archives?.Set(pid);
        if (input[1] >= 0) Feed(input[1], spec.Input!.Value);
        return (new(watch, output), null);
    }

    /// <summary>Writes what the child reads, as fast as it reads it; one that ends before has had enough.</summary>
    private static void Feed(int pipe, ReadOnlyMemory<byte> input)
    {
        var stream = new FileStream(new Microsoft.Win32.SafeHandles.SafeFileHandle(pipe, ownsHandle: true), FileAccess.Write, bufferSize: 0);
        // Blocking writes do not belong on the thread pool.
        _ = Task.Factory.StartNew(() =>
        {
            using (stream)
            {
                try
                {
                    stream.Write(input.Span);
                }
                catch (IOException)
                {
                }
            }
        }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private static void Close(params ReadOnlySpan<int> ends)
    {
        foreach (int end in ends)
            if (end >= 0) Libc.Close(end);
    }

    /// <summary>Kills it and everything in its process group.</summary>
    internal void KillGroup(int signal = Libc.SigKill)
    {
        // The group's number is the child's; while the child is not reaped it cannot be anybody else's.
        if (!watch.Exited.IsCompleted) Libc.Kill(-Pid, signal);
    }

    public void Dispose()
    {
        Output?.Dispose();
        watch.Dispose();
    }

    private const string ArenaMax = "MALLOC_ARENA_MAX";

    /// <summary>Our environment without what is only for us, and with what is added.</summary>
    internal static List<string> MergedEnvironment(IReadOnlyDictionary<string, string> added, bool keepsKubernetes = false)
    {
        List<string> merged = [];
        // As in Patroni: how many arenas PostgreSQL's memory allocator may have, apart from the agent's own.
        if (Environment.GetEnvironmentVariable("PG_MALLOC_ARENA_MAX") is { Length: > 0 } arenas && !added.ContainsKey(ArenaMax))
            added = new Dictionary<string, string>(added) { [ArenaMax] = arenas };
        foreach (System.Collections.DictionaryEntry entry in Environment.GetEnvironmentVariables())
        {
            string name = (string)entry.Key;
            if (!added.ContainsKey(name) && !ChildEnvironment.IsHidden(name, keepsKubernetes))
                merged.Add($"{name}={entry.Value}");
        }
        merged.AddRange(added.Select(pair => $"{pair.Key}={pair.Value}"));
        return merged;
    }

    private static byte** Strings(IReadOnlyList<string> values)
    {
        byte** array = (byte**)NativeMemory.AllocZeroed((nuint)(values.Count + 1), (nuint)sizeof(byte*));
        for (int i = 0; i < values.Count; i++)
        {
            int length = Encoding.UTF8.GetByteCount(values[i]);
            array[i] = (byte*)NativeMemory.AllocZeroed((nuint)length + 1);
            Encoding.UTF8.GetBytes(values[i], new Span<byte>(array[i], length));
        }
        return array;
    }

    private static void FreeStrings(byte** array)
    {
        for (byte** item = array; *item != null; item++) NativeMemory.Free(*item);
        NativeMemory.Free(array);
    }
}
