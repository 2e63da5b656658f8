using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Shows in the data directory that this host uses it, and looks whether another does, on a thread of its own: a disk that hangs, fails or is full holds up
/// this thread and nothing else, and by itself changes nothing. Decides nothing; <see cref="DirectoryOwnership"/> does.
/// </summary>
public sealed partial class OwnerKeeper : IDisposable
{
    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(1);
    private readonly Func<string> dataDir;
    private readonly NodeName self;
    private readonly Action changed;
    private readonly ILogger<OwnerKeeper> log;
    private readonly Lock gate = new();
    private readonly ManualResetEventSlim ending = new(false, spinCount: 0);
    private readonly string machineId = MachineId();
    private volatile DirectoryOwnership current = DirectoryOwnership.Unknown;
    private string told = "";
    private volatile bool released;
    private Thread? thread;

    /// <summary>Prepares; touches nothing.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="self">This node.</param>
    /// <param name="changed">Called when something else may be done with the directory than before.</param>
    /// <param name="log">Log.</param>
    public OwnerKeeper(Func<string> dataDir, NodeName self, Action changed, ILogger<OwnerKeeper> log)
    {
        this.dataDir = dataDir;
        this.self = self;
        this.changed = changed;
        this.log = log;
    }

    /// <summary>Takes the directory for this agent alone, and says which other one on this machine has it; null when it is ours.</summary>
    public Func<string?> Alone { get; init; } = static () => null;

    /// <summary>Whether no heartbeat may be written now.</summary>
    public Func<bool> IsReadOnly { get; init; } = static () => false;

    /// <summary>What the last look found; waits for nothing.</summary>
    public DirectoryOwnership Current => current;

    /// <summary>Begins to look and to show.</summary>
    public void Start()
    {
        thread = new(Run) { IsBackground = true, Name = "owner" };
        thread.Start();
    }

    /// <summary>Looks now. Waits for the disk: not for the HA loop.</summary>
    public DirectoryOwnership Look()
    {
        lock (gate)
        {
            DirectoryOwnership before = current,
                next = before.Observe(BootClock.BootId, OwnerFile.Read(dataDir()), BootClock.NowMs) with { Neighbour = Alone() };
            current = next;
            if (next == before) return next;
            Tell(before, next);
            if (next.Problem != before.Problem || next.Taken != before.Taken) changed();
            return next;
        }
    }

    /// <summary>Ends it; a thread that hangs in the kernel is left behind.</summary>
    /// <param name="isStopped">Whether nothing of the instance is left, so that another host need not wait.</param>
    public void End(bool isStopped)
    {
        released = isStopped;
        ending.Set();
        thread?.Join(EndLimit);
        thread = null;
    }

    /// <inheritdoc/>
    public void Dispose() => End(isStopped: false);

    private void Run()
    {
        int pauseMs;
        do
        {
            if (Look().IsOwn) Show();
            pauseMs = current.Owner == DirectoryOwner.Own ? DirectoryOwnership.BeatIntervalMs : DirectoryOwnership.WatchIntervalMs;
        }
        while (!ending.Wait(pauseMs));
        if (released && Look().IsOwn) Show();
    }

    private void Show()
    {
        if (IsReadOnly()) return;
        try
        {
            OwnerFile.Write(dataDir(),
                new(BootClock.BootId, machineId, Environment.MachineName, self, BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)), released));
            told = "";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Full, read only or failing, which the probe of the disk judges. Without a sign another host is not kept away, and nothing else follows from it.
            if (told == ErrorText.Of(error)) return;
            told = ErrorText.Of(error);
            LogNotShown(ErrorText.Of(error));
        }
    }

    private void Tell(DirectoryOwnership before, DirectoryOwnership next)
    {
        if (next is { Taken: { } taken })
        {
            if (before.Taken is null) LogForeign(taken);
        }
        else if (next.Neighbour is { } neighbour)
        {
            if (before.Neighbour is null) LogWatched(neighbour);
        }
        else if (next.Owner == DirectoryOwner.Watched) LogWatched(next.Problem!);
        else if (next is { TakenFrom: { } from } && before.TakenFrom != from)
            LogTakenOver(from.Who, from.Released ? "stopped PostgreSQL and exited" : "no longer writes its heartbeat");
    }

    /// <summary>The identity of the machine (machine-id(5)); containers often have none.</summary>
    private static string MachineId()
    {
        try
        {
            return File.ReadAllText("/etc/machine-id").Trim();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    [LoggerMessage(Level = LogLevel.Critical, Message = "This node will not run PostgreSQL: {Reason}")]
    private partial void LogForeign(string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Reason}")]
    private partial void LogWatched(string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Taking over the data directory from {Who}, which {Why}")]
    private partial void LogTakenOver(string who, string why);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot write the heartbeat file in the data directory: {Reason}. "
        + "On shared storage, other hosts cannot detect that the directory is in use")]
    private partial void LogNotShown(string reason);
}
