using System.Globalization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Reads which signals a process catches.</summary>
internal static class SignalHandlers
{
    private const string Key = "SigCgt:";

    /// <summary>Whether the process is known to have no handler for a signal.</summary>
    internal static bool Lacks(int process, int signal) =>
        DurableFile.TryRead($"/proc/{process}/status")?.Split('\n').FirstOrDefault(IsMask) is { } line
        && ulong.TryParse(line.AsSpan(Key.Length), NumberStyles.HexNumber, null, out ulong caught)
        && (caught & (1UL << (signal - 1))) == 0;

    private static bool IsMask(string line) => line.StartsWith(Key, StringComparison.Ordinal);
}
