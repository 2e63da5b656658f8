using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>Signals that the parent process left ignored. The runtime installs no handler for such a signal.</summary>
public static class InheritedSignals
{
    /// <summary>Undoes <c>nohup</c>, so that a handler for SIGHUP can be registered.</summary>
    public static void AcceptHangUp() => Libc.RestoreDefault(Libc.SigHup);

    /// <summary>
    /// Lets child processes start with the default action for SIGPIPE. The runtime ignores that signal, and an ignored
    /// signal stays ignored in a child. A handler is reset there, and <c>getpid</c> serves as a handler that does nothing.
    /// </summary>
    public static void PassDefaultPipeSignal() =>
        Libc.Handle(Libc.SigPipe, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));
}
