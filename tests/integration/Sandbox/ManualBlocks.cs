using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The code blocks of a page of the manual.</summary>
internal static class ManualBlocks
{
    public static string[] Of(string page, string language) =>
    [
        .. Regex.Matches(Repository.Read($"docs/{page}"), $"^```{language}\n(.*?)\n```$", RegexOptions.Singleline | RegexOptions.Multiline)
            .Select(static block => block.Groups[1].Value),
    ];
}
