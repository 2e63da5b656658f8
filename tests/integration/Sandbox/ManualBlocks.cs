using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The code blocks of a page of the manual.</summary>
internal static class ManualBlocks
{
    /// <summary>Omits the section on frameworks, whose blocks the package tests run as they stand.</summary>
    public static string[] Of(string page, string language) =>
    [
        .. Regex.Matches(Regex.Replace(Repository.Read($"docs/{page}"), @"(?ms)^## Frameworks$.*?^## ", ""),
                $"^```{language}\n(.*?)\n```$", RegexOptions.Singleline | RegexOptions.Multiline)
            .Select(static block => block.Groups[1].Value),
    ];
}
