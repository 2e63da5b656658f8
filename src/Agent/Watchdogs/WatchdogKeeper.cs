using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Agent.Watchdogs;

/// <summary>
/// Keeps the kernel's watchdog for the agent: started before PostgreSQL may become writable, kept alive by the HA loop while the lease leaves it
/// time, stopped once nothing is writable any more. An agent that hangs keeps nothing alive, so that the machine is reset before the lease is over.
/// </summary>
/// <param name="settings">The configuration in force.</param>
/// <param name="logger">Log.</param>
internal sealed partial class WatchdogKeeper(Func<WatchdogSettings> settings, ILogger<WatchdogKeeper> logger) : IDisposable
{
    private WatchdogDevice? device;
    private (int Wanted, int Actual) timeout;
    private string said = "";
    private (string Reason, long AtMs) refused = ("", 0);

    /// <summary>Whether a watchdog runs.</summary>
    public bool IsActive => device is not null;

    /// <summary>Why this node must not lead: a watchdog is required and cannot be used. Null when it may.</summary>
    public string? Problem(DynamicConfiguration dynamic, long nowMs)
    {
        WatchdogSettings wanted = settings();
        if (wanted.Mode != WatchdogMode.Required) return null;
        if (WatchdogRules.WhyUnusable(dynamic, wanted.SafetyMarginSeconds) is { } timing) return timing;
        if (device is not null) return null;
        if (!WatchdogDevice.IsUsable(wanted.Device)) return $"{wanted.Device} is missing or not writable";
        return Refusal(dynamic, nowMs);
    }

    private string? Refusal(DynamicConfiguration dynamic, long nowMs) =>
        refused.Reason.Length > 0 && WatchdogRules.IsStillRefused(dynamic, nowMs - refused.AtMs) ? refused.Reason : null;

    /// <summary>Starts it before PostgreSQL may become writable; the problem when it is required and could not be.</summary>
    public string? Activate(DynamicConfiguration dynamic)
    {
        WatchdogSettings wanted = settings();
        if (wanted.Mode == WatchdogMode.Off || device is not null) return null;
        string? problem = WatchdogRules.WhyUnusable(dynamic, wanted.SafetyMarginSeconds) ?? Open(wanted, dynamic);
        if (problem is null) return null;
        refused = (problem, BootClock.NowMs);
        Say(problem, wanted.Mode);
        return wanted.Mode == WatchdogMode.Required ? problem : null;
    }

    /// <summary>Once a turn of the HA loop.</summary>
    /// <param name="mayBeWritable">Whether PostgreSQL may be writable.</param>
    /// <param name="lease">The lease in force; in pause (unbounded) there is no watchdog.</param>
    /// <param name="dynamic">Dynamic settings.</param>
    public void Turn(bool mayBeWritable, HeldLease? lease, DynamicConfiguration dynamic)
    {
        WatchdogSettings wanted = settings();
        if (!WatchdogRules.IsNeeded(mayBeWritable, lease) || wanted.Mode == WatchdogMode.Off)
        {
            Disable();
            return;
        }
        if (lease is null) return;
        if (device is null && Refusal(dynamic, BootClock.NowMs) is not null) return;
        Activate(dynamic);
        if (device is null) return;
        int seconds = WatchdogRules.TimeoutSeconds(dynamic, wanted.SafetyMarginSeconds);
        if (WatchdogRules.MayChangeTimeout(lease, timeout.Wanted, seconds, BootClock.NowMs) && Adjust(wanted, dynamic) is { } problem)
        {
            Say(problem, wanted.Mode);
            return;
        }
        if (WatchdogRules.MayKeepAlive(lease, timeout.Actual, BootClock.NowMs) && device?.KeepAlive() is { } failure) Say(failure, wanted.Mode);
    }

    /// <summary>When the last moment comes at which it may be kept alive, CLOCK_BOOTTIME milliseconds; null when it does not run.</summary>
    public long? LastKeepAliveMs(HeldLease lease) => device is null ? null : lease.DeadlineMs - (timeout.Actual * 1000L);

    /// <summary>Lets it run without keepalives until the lease ends. A device that cannot wait so long is stopped, and the guard remains.</summary>
    public void CoverRestart(HeldLease? lease)
    {
        if (device is null || lease is null) return;
        int seconds = (int)((lease.DeadlineMs - BootClock.NowMs) / 1000) - 1;
        if (seconds > timeout.Actual && (device.SetTimeout(seconds).Seconds != seconds || device.KeepAlive() is not null)) Disable();
    }

    /// <summary>Stops it: nothing is writable any more.</summary>
    public void Disable()
    {
        if (device is not { } open) return;
        bool stops = open.CanBeDisabled;
        string? problem = open.Disable();
        device = null;
        if (problem is not null) LogProblem(problem);
        else if (!stops) LogCannotStop();
        else LogStopped();
    }

    /// <summary>Leaves it running if it runs: whoever may be writable still needs it.</summary>
    public void Dispose() => device?.Dispose();

    private string? Open(WatchdogSettings wanted, DynamicConfiguration dynamic)
    {
        (WatchdogDevice? open, string? error) = WatchdogDevice.Open(wanted.Device);
        if (open is null) return error;
        device = open;
        if (Adjust(wanted, dynamic) is { } problem) return problem;
        LogActive(wanted.Device, timeout.Actual);
        if (!open.CanBeDisabled) LogCannotStop();
        refused = ("", 0);
        said = "";
        return null;
    }

    /// <summary>Brings the timeout into force. A device that cannot have a safe one is closed again, and stopped where it can be.</summary>
    private string? Adjust(WatchdogSettings wanted, DynamicConfiguration dynamic)
    {
        int seconds = WatchdogRules.TimeoutSeconds(dynamic, wanted.SafetyMarginSeconds);
        (int actual, string? problem) = device!.SetTimeout(seconds);
        problem ??= WatchdogRules.WhyUnsafe(dynamic, wanted.SafetyMarginSeconds, actual);
        timeout = (seconds, actual);
        if (problem is null) return null;
        device.Disable();
        device = null;
        return problem;
    }

    private void Say(string problem, WatchdogMode mode)
    {
        if (said == problem) return;
        said = problem;
        if (mode == WatchdogMode.Required) LogRequired(problem);
        else LogWithout(problem);
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "The watchdog {Device} is active with a timeout of {Seconds} s")]
    private partial void LogActive(string device, int seconds);
    [LoggerMessage(Level = LogLevel.Information, Message = "The watchdog is disabled")]
    private partial void LogStopped();
    [LoggerMessage(Level = LogLevel.Warning, Message = "This watchdog cannot be disabled: it resets the machine when the "
        + "agent stops sending keepalives")]
    private partial void LogCannotStop();
    [LoggerMessage(Level = LogLevel.Error, Message = "watchdog.mode is required, but the watchdog is not usable: "
        + "{Problem}. This node cannot become the primary until you fix the device or change watchdog.mode")]
    private partial void LogRequired(string problem);
    [LoggerMessage(Level = LogLevel.Information, Message = "Continuing without the optional watchdog: {Problem}")]
    private partial void LogWithout(string problem);
    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot disable the watchdog, so it may reset this machine: {Problem}")]
    private partial void LogProblem(string problem);
}
