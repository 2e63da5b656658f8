using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Client;

/// <content>The thread that keeps a guard: finds one, replaces it, starts another, and watches whether it lives.</content>
public sealed partial class GuardKeeper
{
    private void Keep()
    {
        while (!disposing.IsSet)
        {
            try
            {
                if (Find() is { } found)
                {
                    Serve(found);
                    continue;
                }
            }
            catch (Exception error)
            {
                // With this thread the agent would end, and its fence with it, just while there is no guard. What was missing, memory or a thread, is asked
                // for again.
                Lose($"cannot start or contact the guard: {ErrorText.Of(error)}");
            }
            disposing.Wait(RetryPause);
        }
    }

    private void Lose(string why)
    {
        lock (gate)
        {
            if (client is not null) missingSinceMs = BootClock.NowMs;
            client = null;
            problem = why;
        }
        connected.Reset();
    }

    private void Serve(GuardClient found)
    {
        lock (gate)
        {
            client = found;
            // What was told to another guard, or by another agent, counts for nothing.
            Say(found);
        }
        connected.Set();
        LogConnected(found.Pid, found.Welcome.IsArmed ? $"enforcing the lease of epoch {found.Welcome.ArmedUnder}" : "no lease to enforce yet");
        foreach (string note in found.Welcome.Notes) LogNote(note);
        TellReport(found.Welcome.Report);
        Changed?.Invoke();
        while (!found.WaitClosed(PingInterval))
        {
            if (disposing.IsSet || found.Ask(new GuardMessage.Ping(), PingLimit) is not null) continue;
            LogSilent(found.Pid);
            found.Kill();
        }
        Lose("the guard exited");
        if (disposing.IsSet) return;
        LogLost(found.Pid);
        Changed?.Invoke();
    }

    private (GuardClient? Client, int? SilentPid) Connect() => GuardClient.Connect(files.Socket, version, HelloLimit, OnFenced, LogSaid);

    private GuardClient? Find()
    {
        (GuardClient? found, int? silent) = Connect();
        if (silent is { } pid && pid != Environment.ProcessId)
        {
            LogSilent(pid);
            _ = Libc.Kill(pid, Libc.SigKill);
        }
        found ??= silent is null ? StartNew() : null;
        if (found is null) return null;
        if (found.Welcome.Version == 0) return Replace(found, "uses a different protocol version");
        return WhyOutdated(found) is { } why ? Replace(found, why) : found;
    }

    /// <summary>One that this agent started is never replaced: its program may have been replaced on the disk, and the next would be the same.</summary>
    private string? WhyOutdated(GuardClient found) =>
        found.Pid == ownPid ? null
        : found.Welcome.GuardVersion != version ? $"has version {found.Welcome.GuardVersion}"
        : HostNetwork.HasRights && !HostNetwork.HasRightsOf(found.Pid) ? "lacks the capabilities to manage the virtual IP"
        : null;

    /// <summary>A guard of another version goes as soon as nothing runs; until then one that can be talked to stays.</summary>
    private GuardClient? Replace(GuardClient found, string why)
    {
        // What it could not write to a file ends with it.
        TellReport(found.Welcome.Report);
        if (found.Welcome.Version != 0)
        {
            if (found.Ask(new GuardMessage.End(), PingLimit) is not { Refusal: null }) return found;
        }
        else if (InstanceProcesses.Scan(files.DataDir).IsEmpty) found.Kill();
        else
        {
            Complain($"the running guard (process {found.Pid}) {why}; the agent can replace the guard only while PostgreSQL is stopped");
            found.Dispose();
            return null;
        }
        LogReplaced(found.Pid, why);
        found.WaitClosed(PingLimit);
        found.Dispose();
        return null;
    }

    private GuardClient? StartNew()
    {
        if (files.Prepare() is { } reason)
        {
            Complain(reason);
            return null;
        }
        // It alone changes addresses. PostgreSQL, which it starts, and all that the agent starts get no such right.
        Libc.PassRights(HostNetwork.Rights);
        (ChildProcess? child, string? error) = ChildProcess.Start(new()
        {
            File = command.File,
            Arguments = [.. command.Arguments, GuardProgram.Verb, files.DataDir],
            WorkingDirectory = files.Directory,
            Environment = GuardCommand.Surroundings(Environment.SystemPageSize),
            LogFile = files.Log,
        });
        Libc.KeepRights(HostNetwork.Rights);
        if (child is null)
        {
            Complain(error!);
            return null;
        }
        ownPid = child.Pid;
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < StartLimit && !disposing.IsSet)
        {
            if (Connect() is { Client: { } found }) return found;
            if (child.Exited.Wait(ConnectPause))
            {
                string said = DurableFile.Tail(files.Log, 1024).Trim();
                // Another guard may be between lock and socket, on its way out, or elsewhere.
                if (child.Exited.Result.Code == GuardProgram.AlreadyGuarded)
                {
                    files.Follow();
                    if (BootClock.NowMs - missingSinceMs > ElsewhereMs)
                        Complain($"another guard holds {files.DataDir} but does not listen at {files.Socket}; waiting for "
                            + "that guard, because only one may run");
                }
                else Complain($"the guard exited ({child.Exited.Result}){(said.Length > 0 ? ": " + said : "")}");
                return null;
            }
        }
        if (disposing.IsSet) return null;
        LogSilent(child.Pid);
        child.KillGroup();
        Complain($"the guard did not respond within {StartLimit.TotalSeconds:F0} s");
        return null;
    }

    private void OnFenced(FenceFacts? report)
    {
        TellReport(report);
        Changed?.Invoke();
    }

    /// <summary>Takes a report that came by message; else the one in the file.</summary>
    private void TellReport(FenceFacts? told)
    {
        if ((told ?? files.ReadReport()) is not { } report) return;
        bool isNew;
        lock (gate)
        {
            isNew = fenced != report;
            fenced = report;
        }
        if (isNew) LogReport(report.Epoch, report.Killed, report.SignalledMs, report.Left, report.Reason);
    }

    private void Complain(string reason)
    {
        bool isNew;
        lock (gate)
        {
            isNew = problem != reason;
            problem = reason;
        }
        if (isNew) LogProblem(reason);
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Connected to the guard (process {Pid}): {State}")]
    private partial void LogConnected(int pid, string state);
    [LoggerMessage(Level = LogLevel.Warning, Message = "{Text}")]
    private partial void LogSaid(string text);
    [LoggerMessage(Level = LogLevel.Debug, Message = "The guard runs with reduced privileges: {Note}")]
    private partial void LogNote(string note);
    [LoggerMessage(Level = LogLevel.Warning, Message = "Lost the guard (process {Pid}). Starting a new guard")]
    private partial void LogLost(int pid);
    [LoggerMessage(Level = LogLevel.Warning, Message = "The guard (process {Pid}) does not respond. Killing and replacing the guard")]
    private partial void LogSilent(int pid);
    [LoggerMessage(Level = LogLevel.Information, Message = "Replacing the guard (process {Pid}), which {Why}")]
    private partial void LogReplaced(int pid, string why);
    [LoggerMessage(Level = LogLevel.Critical,
        Message = "The guard fenced PostgreSQL to prevent split brain (epoch {Epoch}): {Killed} processes killed within "
            + "{Ms} ms, {Left} still running ({Reason})")]
    private partial void LogReport(Epoch epoch, int killed, long ms, int left, string reason);
    [LoggerMessage(Level = LogLevel.Error, Message = "The guard is unavailable: {Reason}")]
    private partial void LogProblem(string reason);
}
