using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.UnitTests.Manual;

/// <summary>The generated parts of the manual's pages. Each part lies between two HTML comments.</summary>
internal static partial class GeneratedMarkdown
{
    private const string End = "<!-- end of generated part -->";

    public static string Read(string path) => File.ReadAllText(Path.Combine(RepositoryFiles.Root, path));

    /// <summary>Fails when a part of a page is stale, or rewrites the part with <c>UPDATE_GOLDEN=1</c>.</summary>
    public static void MustBe(string page, string part, string content)
    {
        string text = Read(page), marker = $"<!-- generated: {part}. To update, run ReferencePageTests with UPDATE_GOLDEN=1. -->";
        int begin = text.IndexOf(marker, StringComparison.Ordinal);
        int end = begin < 0 ? -1 : text.IndexOf(End, begin, StringComparison.Ordinal);
        Assert.True(end > 0, $"{page} needs the lines {marker} and {End}");
        // Messages name pages by their path in the repository.
        string linked = PagePath().Replace(content.Trim('\n'), "[$1]($1$2)");
        RepositoryFiles.MustBe(page, $"{text[..begin]}{marker}\n\n{linked}\n\n{text[end..]}");
    }

    /// <summary>A table. The header and each row are cells separated by <c>" | "</c>.</summary>
    public static string Table(string header, IEnumerable<string> rows) =>
        $"| {header} |\n|{string.Concat(header.Split('|').Select(static _ => "---|"))}\n"
        + string.Concat(rows.Select(static row => $"| {row} |\n"));

    public static string Cell(string text) => text.Trim().Replace("|", "\\|").Replace("<", "&lt;").ReplaceLineEndings(" ");

    public static string Code(params IEnumerable<string> names) =>
        string.Join(", ", names.Where(static name => name.Length > 0).Select(static name => $"`{name}`"));

    [GeneratedRegex(@"\bdocs/([a-z-]+\.md)(#[\w-]+)?")]
    private static partial Regex PagePath();
}
