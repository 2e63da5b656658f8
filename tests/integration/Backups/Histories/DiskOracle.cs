using System.IO.Enumeration;
using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups.Histories;

/// <summary>Checks that the commands since its creation have left nothing on the disk that they have not announced.</summary>
/// <param name="root">The directory of all nodes and tablespaces. It is also the product's HOME and TMPDIR.</param>
internal sealed class DiskOracle(string root)
{
    // The manual's files of the state directory, without those of a restore that is still in progress.
    private static readonly string[] StateFiles =
    [
        "pgpass",
        .. ManualTable.Read("contributing/files.md", "State directory")
            .Select(static row => ManualTable.Names(row[0])).Where(static names => !names.Contains("restored"))
            .SelectMany(static names => names).Select(static name => Regex.Replace(name.Split('/')[0], "[A-Z]+", "*")),
    ];

    private readonly string[] before = List(root);

    /// <param name="announcement">What the last command has printed. It may name the directories that it has kept.</param>
    public async Task CheckAsync(Printed? announcement = null)
    {
        string[] left = await FindAsync(announcement);
        Assert.True(left.Length == 0, $"These files stay unannounced: {string.Join(", ", left)}");
    }

    /// <inheritdoc cref="CheckAsync"/>
    public async Task<string[]> FindAsync(Printed? announcement)
    {
        string[] left = [];
        try
        {
            // An agent cleans up after it has reported the result, and its other work has short-lived files.
            await Wait.UntilAsync("the clean-up", () => (left = [.. List(root).Except(before).Where(IsUnannounced)]) is [], seconds: 30);
        }
        catch (TimeoutException)
        {
            return left;
        }
        return [];

        bool IsUnannounced(string path) =>
            !IsOfNode(Path.GetRelativePath(root, path)) && !Regex.IsMatch(announcement?.Output ?? "", Regex.Escape(path) + @"[.,]?\s");
    }

    private static bool IsOfNode(string path) => path.Split('/') switch
    {
        // Unlike the released binary, the tests' build has the diagnostic pipes of .NET.
        [var name] when Regex.IsMatch(name, "^(clr-debug-pipe|dotnet-diagnostic)-") => true,
        [var name] => Regex.IsMatch(name, @"^\w+(\.yml|\.yml\.log|-data|-data\.agent|-raft|-raft\.log)$|^\.s\.PGSQL\."),
        [_, var name] => StateFiles.Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, name)),
        _ => false,
    };

    /// <summary>The root, the state directories, and the files that pgBackRest spools or locks for a recovery.</summary>
    private static string[] List(string root) =>
    [
        .. Directory.GetFileSystemEntries(root),
        .. Directory.GetDirectories(root, "*-data.agent").SelectMany(Directory.GetFileSystemEntries),
        .. Directory.GetDirectories(root, "*-raft").Select(static raft => Path.Combine(raft, "pgbackrest")).Where(Directory.Exists)
            .SelectMany(static home => Directory.GetDirectories(home, "*-spool").Concat(Directory.GetDirectories(home, "*-lock")))
            .SelectMany(FilesIn),
    ];

    private static string[] FilesIn(string directory)
    {
        try
        {
            return Directory.GetFiles(directory, "*", SearchOption.AllDirectories);
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }
}
