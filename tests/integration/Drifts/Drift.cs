namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>An entry of catalog.txt, which explains the keys.</summary>
internal sealed record Drift(string Name, ILookup<string, string> Lines)
{
    private static readonly string[] Keys = ["on", "alone", "do", "reports", "holds", "repaired", "event", "undo"];

    public static string Folder => Path.Combine(Api.Repository.Root, "tests/integration/Drifts");

    public string[] Places => (Lines["on"].SingleOrDefault() ?? "primary standby").Split(' ');

    /// <summary>The steps of a key. Each drift has its own place for a saved file.</summary>
    public IEnumerable<string> Steps(string key) => Lines[key].Select(step => step[0] == '@' ? step : $"KEPT=$HOST/{Name}; {step}");

    public static Drift[] ReadCatalog() =>
    [
        .. from block in File.ReadAllText(Path.Combine(Folder, "catalog.txt")).Split("\n\n")
           let lines = block.Split('\n').Where(static line => line is [not '#', ..]).ToArray()
           where lines.Length > 0
           select new Drift(lines[0], lines.Skip(1).Select(Parse).ToLookup(static pair => pair.Key, static pair => pair.Value)),
    ];

    private static (string Key, string Value) Parse(string line) =>
        line.Trim().Split(": ", 2) is [var key, var value] && Keys.Contains(key)
            ? (key, value)
            : throw new FormatException($"catalog.txt has an unknown key in: {line}");
}
