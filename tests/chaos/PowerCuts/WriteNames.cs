using System.Text.RegularExpressions;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>
/// Names the durable writes of one node as <c>FILE:STEP#COUNT</c>. Threads flush in varying order, so a count per file
/// finds the same write in another run, where a single count would not.
/// </summary>
internal sealed partial class WriteNames
{
    /// <summary>The two steps of an atomic replacement: the flush of the temporary file, and of the directory.</summary>
    public const string Content = ":content", Rename = ":rename";
    private const string Temporary = ".tmp";

    private readonly Dictionary<string, int> counts = [];
    private readonly Dictionary<string, string> replacing = [];
    private bool wasAppend;

    /// <summary>Null for what an idle node flushes too: heartbeats, disk probes, and repeated appends to the Raft log.</summary>
    public string? Of(Flush flush)
    {
        string file = Numbers().Replace(Path.GetFileName(flush.Path), "N");
        bool isAppend = file == "log-N.raft";
        if (file is "patroni.raft.owner" or "patroni.raft.probe" || (isAppend && wasAppend)) return null;
        wasAppend = isAppend;
        string name = replacing.Remove(flush.Thread, out string? replaced) ? replaced + Rename : $"{file}:{flush.Call}";
        if (file.EndsWith(Temporary, StringComparison.Ordinal))
            name = (replacing[flush.Thread] = file[..^Temporary.Length]) + Content;
        return $"{name}#{counts[name] = counts.GetValueOrDefault(name) + 1}";
    }

    [GeneratedRegex("[0-9a-fA-F]{8,}|[0-9]+")]
    private static partial Regex Numbers();
}
