using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>Checks that the agent would return as the same member after a crash or a reboot.</summary>
internal static class AgentRehearsal
{
    public static RehearsalFailure? Run(ConfigurationStore store) =>
        (WhyNoRaftLog(store.Current.Raft.DataDirectory) ?? WhyNoConfiguration(store)) is { } cause
            ? new(ProblemCodes.AgentFiles, $"the agent might not rejoin the cluster after a restart, because {cause}")
            : null;

    private static string? WhyNoRaftLog(string directory) =>
        DirectoryAccess.WhyNotWritten(directory) is { } denied ? $"{denied}; correct the owner and the mode"
        : File.Exists(Path.Combine(directory, "meta.raft")) && Directory.EnumerateFiles(directory, "log-*.raft").Any() ? null
        : $"files of the Raft log in {directory} were deleted; stop the agent, and run 'patroni-raft join --replace'";

    private static string? WhyNoConfiguration(ConfigurationStore store)
    {
        string source = store.Current.Source;
        // A pipe can be read only once.
        if (source.StartsWith("/dev/fd/", StringComparison.Ordinal) || source.StartsWith("/proc/", StringComparison.Ordinal)
            || (File.Exists(source) && RegularFile.SizeOf(source) is null)) return null;
        // The mistake is not quoted, because problems are public and the file has secrets.
        if (store.ReadNext() is not { } next)
            return $"{source} is missing, unreadable or invalid; correct the file, and check it with 'patroni-raft --validate-config {source}'";
        NodeConfiguration running = store.Current;
        if (ChangedIdentity(running, next) is { } identity)
        {
            string finish = identity.EndsWith("data_dir", StringComparison.Ordinal)
                ? "stop the service, copy the directory while it is stopped, and start the service"
                : "finish the change and restart the agent";
            return $"{source} has another {identity}; undo the edit, or {finish}";
        }
        return ChangedAccess(running, next) is { } access
            ? $"{source} has a change of {access} that is not in effect; undo the edit, or run 'patroni-raft reload CLUSTER MEMBER'"
            : null;
    }

    private static string? ChangedIdentity(NodeConfiguration running, NodeConfiguration next) =>
        next.Name != running.Name ? "name"
        : next.Scope != running.Scope ? "scope"
        : next.Raft.DataDirectory != running.Raft.DataDirectory ? "raft.data_dir"
        : next.Postgresql?.DataDirectory != running.Postgresql?.DataDirectory
            && next.Postgresql?.AsConfigured.DataDirectory != running.Postgresql?.AsConfigured.DataDirectory ? "postgresql.data_dir"
        : null;

    /// <summary>The other rehearsals try only the values in effect.</summary>
    private static string? ChangedAccess(NodeConfiguration running, NodeConfiguration next)
    {
        static string? Text(NodeConfiguration node, string path) => node.Document.Find(path) is { } value ? SettingJson.Write(value) : null;

        string[] paths = ["raft.password", "raft.self_addr", "postgresql.authentication", "postgresql.listen", "postgresql.bin_dir"];
        return paths.FirstOrDefault(path => Text(running, path) != Text(next, path));
    }
}
