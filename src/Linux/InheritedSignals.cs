namespace Patroni.Raft.Linux;

/// <summary>Signals that the parent process left ignored. The runtime installs no handler for such a signal.</summary>
public static class InheritedSignals
{
    /// <summary>Undoes <c>nohup</c>, so that a handler for SIGHUP can be registered.</summary>
    public static void AcceptHangUp() => Libc.RestoreDefault(Libc.SigHup);
}
