using System.Text.RegularExpressions;

namespace Patroni.Raft.UnitTests;

/// <summary>
/// The dependencies between namespaces, read from source text. A file depends on a namespace that it imports or writes out in full,
/// and on an enclosing namespace if it names a type of that namespace, because C# needs no directive for that.
/// </summary>
internal sealed partial class NamespaceGraph
{
    /// <summary>For each namespace, the namespaces that it depends on, each with the first file that does.</summary>
    private readonly SortedDictionary<string, SortedDictionary<string, string>> edges = new(StringComparer.Ordinal);

    public NamespaceGraph(IEnumerable<(string Path, string Text)> sources)
    {
        var files = sources.OrderBy(static source => source.Path, StringComparer.Ordinal)
            .Select(static source => (source.Path, Namespace: Declaration().Match(source.Text).Groups[1].Value, Code: NotCode().Replace(source.Text, "")))
            .Where(static file => file.Namespace.Length > 0).ToArray();
        ILookup<string, string> types = files
            .SelectMany(static file => TopLevelType().Matches(file.Code).Select(type => (file.Namespace, Name: type.Groups[1].Value)))
            .ToLookup(static type => type.Namespace, static type => type.Name);
        foreach (var file in files) edges.TryAdd(file.Namespace, new(StringComparer.Ordinal));
        foreach ((string path, string own, string code) in files)
        {
            HashSet<string> names = [.. DottedName().Matches(Declaration().Replace(code, "")).Select(static name => name.Value)];
            HashSet<string> firstWords = [.. names.Select(static name => name.Split('.')[0])];
            IEnumerable<string> written = names.Select(name => Prefixes(name).FirstOrDefault(edges.ContainsKey)).OfType<string>();
            IEnumerable<string> enclosing = Prefixes(own).Where(outer => types[outer].Any(firstWords.Contains));
            foreach (string other in written.Concat(enclosing).Where(other => other != own)) edges[own].TryAdd(other, path);
        }
    }

    public IReadOnlyCollection<string> Namespaces => edges.Keys;

    /// <summary>The shortest cycle through each dependency that is on one. Each line is one dependency and a file that has it.</summary>
    public IEnumerable<string> Cycles() =>
        edges.SelectMany(from => from.Value.Keys.Select(to => ShortestPath(to, from.Key))).OfType<string[]>().Select(Describe).Distinct();

    private string[]? ShortestPath(string start, string end)
    {
        HashSet<string> seen = [start];
        Queue<string[]> paths = new([[start]]);
        while (paths.TryDequeue(out string[]? path))
        {
            if (path[^1] == end) return path;
            foreach (string next in edges[path[^1]].Keys.Where(seen.Add)) paths.Enqueue([.. path, next]);
        }
        return null;
    }

    /// <summary>Begins at the least name, so that a cycle has the same text from whichever dependency it was found.</summary>
    private string Describe(string[] cycle)
    {
        int first = Array.IndexOf(cycle, cycle.Min(StringComparer.Ordinal));
        string[] closed = [.. cycle[first..], .. cycle[..(first + 1)]];
        return string.Join('\n', closed.Zip(closed[1..], (from, to) => $"{from} -> {to} ({edges[from][to]})"));
    }

    /// <summary>A.B.C, A.B and A.</summary>
    private static IEnumerable<string> Prefixes(string name)
    {
        for (int length = name.Length; length > 0; length = name.LastIndexOf('.', length - 1)) yield return name[..length];
    }

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Declaration();

    /// <summary>Comments and plain string literals. Interpolated strings stay, because they contain code.</summary>
    [GeneratedRegex("""(?<=^|\s)//.*|(?<![$"'])"(?:[^"\\\n]|\\.)*"(?!")""", RegexOptions.Multiline)]
    private static partial Regex NotCode();

    [GeneratedRegex(@"^(?:[a-z]+ )*(?:class|struct|interface|enum|record) ([A-Z]\w*)", RegexOptions.Multiline)]
    private static partial Regex TopLevelType();

    [GeneratedRegex(@"(?<![\w.])[A-Z]\w*(?:\.\w+)*")]
    private static partial Regex DottedName();
}
