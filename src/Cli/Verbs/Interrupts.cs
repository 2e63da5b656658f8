using System.Runtime.InteropServices;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>Catches the first of some signals, so that a command can cancel its request before it exits. A second signal ends the process.</summary>
internal sealed class Interrupts : IDisposable
{
    private readonly TaskCompletionSource received = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PosixSignalRegistration[] registrations;

    public Interrupts(PosixSignal[] signals) =>
        registrations = [.. signals.Select(signal => PosixSignalRegistration.Create(signal, context => context.Cancel = received.TrySetResult()))];

    public Task Received => received.Task;

    public void Dispose()
    {
        foreach (var registration in registrations) registration.Dispose();
    }
}
