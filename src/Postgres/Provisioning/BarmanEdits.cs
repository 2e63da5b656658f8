using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// <c>barman recover</c> comments out <c>archive_command</c> and sets it to <c>false</c>. In postgresql.auto.conf that
/// overrides the cluster's configuration, so the server would archive nothing as a primary.
/// </summary>
public static partial class BarmanEdits
{
    /// <summary>Gives a replica the command that its backup had.</summary>
    public static void UndoForReplica(string dataDir) => Replace(dataDir, "$1");

    /// <summary>A new cluster gets its configured command, because the backup's writes to another cluster's archive.</summary>
    internal static void UndoForNewCluster(string dataDir) => Replace(dataDir, "");

    private static void Replace(string dataDir, string replacement)
    {
        string path = Path.Combine(dataDir, "postgresql.auto.conf");
        if (DurableFile.ReadOrNull(path) is { } text && Edit().IsMatch(text))
            DurableFile.Write(path, Edit().Replace(text, replacement), DataFileMode.Of(dataDir));
    }

    [GeneratedRegex(@"^#BARMAN#([ \t]*archive_command\b.*\n)archive_command = '?false'?\n", RegexOptions.Multiline)]
    private static partial Regex Edit();
}
