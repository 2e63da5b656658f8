using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using static Patroni.Raft.Postgres.Upgrades.UpgradeLayout;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The server's configuration files, with all files that they include. Some paths in them cannot follow a directory that moves.</summary>
internal sealed partial class IncludedFiles
{
    private const int MostFiles = 1000;
    private readonly Dictionary<string, string> texts = [];
    private readonly PostgresSettings settings;

    public IncludedFiles(PostgresSettings settings)
    {
        this.settings = settings;
        var own = new UserFiles(settings);
        foreach (string file in new[] { own.Configuration, own.Present, own.Hba, own.Ident, Path.Combine(settings.DataDir, "postgresql.auto.conf") })
            Read(file);
    }

    /// <summary>Whether a directory must keep its path: a relative path leaves it, or a file that is not translated names it.</summary>
    public bool Pin(string directory, bool isData) => texts.Any(file =>
        (IsIn(directory, file.Key) && Targets(file.Value).Any(target => target is not ['/', ..] && !IsIn(directory, Resolve(target, file.Key))))
        || (isData && ParentDirectory().IsMatch(Inclusion().Replace(file.Value, "")))
        || (isData && !IsTranslated(file.Key) && Mention(directory).IsMatch(file.Value)));

    private bool IsTranslated(string file) => CarriedFiles.IsConfiguration(file) && new FileInfo(file).LinkTarget is null
        && (IsIn(settings.DataDir, file) || IsIn(settings.EffectiveConfigDir, file));

    private void Read(string file)
    {
        if (texts.Count >= MostFiles || texts.ContainsKey(file) || DurableFile.TryRead(file) is not { } text) return;
        texts[file] = Comment().Replace(text, "$1");
        foreach (string path in Targets(texts[file]).Select(target => Resolve(target, file)))
            Array.ForEach(Directory.Exists(path) ? Directory.GetFiles(path, "*.conf", new EnumerationOptions()) : [path], Read);
    }

    private static IEnumerable<string> Targets(string text) => Inclusion().Matches(text).Select(static match => match.Groups["path"].Value);

    private static string Resolve(string target, string file) => Path.GetFullPath(target, Path.GetDirectoryName(file)!);

    [GeneratedRegex("""(?:^[ \t]*include(?:_dir|_if_exists)?[ \t=]+|[ \t,]@)(?:['"](?<path>[^'"\n\0]+)|(?<path>[^\s,'"\0]+))""",
        RegexOptions.Multiline | RegexOptions.IgnoreCase)]
    private static partial Regex Inclusion();

    [GeneratedRegex(@"('[^'\n]*')|#.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"(?<![\w/.])\.\./")]
    private static partial Regex ParentDirectory();
}
