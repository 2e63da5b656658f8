using System.IO.Enumeration;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Tells which cases this run has. tests/cases/README.md describes the names, and how a run is planned.</summary>
internal static class Cases
{
    private static readonly string[]? Requested = Environment.GetEnvironmentVariable("TEST_CASES") switch
    {
        null or "" => null,
        ['/', ..] and var file => File.ReadAllLines(file),
        var patterns => patterns.Split(' '),
    };

    private static readonly HashSet<string> Names = [.. Requested ?? []];
    private static readonly string[] Patterns = [.. Names.Where(static name => name.AsSpan().ContainsAny('*', '?'))];

    private static readonly string[][] Table =
    [
        .. from line in File.ReadLines(Path.Combine(AppContext.BaseDirectory, "cases.txt"))
           where line is [not '#', ..]
           select line.Split(' ', StringSplitOptions.RemoveEmptyEntries),
    ];

    /// <summary>The first part of every name in this assembly, such as <c>integration</c>.</summary>
    public static string Suite { get; } = RootNamespace.Split('.')[^1].Replace("Tests", "").ToLowerInvariant();

    public static bool AreRequested => Requested is not null;

    private static string RootNamespace => typeof(Cases).Assembly.GetName().Name!;

    public static string NameOf(Type testClass) => $"{Suite}/{testClass.FullName![(RootNamespace.Length + 1)..]}";

    /// <summary>Without TEST_CASES, a run has the cases of CI.</summary>
    public static bool IsChosen(string name) => Requested is null
        ? RowOf(name) is not ["sweep", ..]
        : Names.Contains(name) || Patterns.Any(pattern => Matches(pattern, name));

    /// <summary>The usual seconds of a case, or 0 if the table does not have it.</summary>
    public static double SecondsOf(string name) => RowOf(name) is [_, var seconds, _] ? double.Parse(seconds) : 0;

    private static string[]? RowOf(string name) => Array.Find(Table, row => Matches(row[2], name));

    private static bool Matches(string pattern, string name) => FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false);
}
