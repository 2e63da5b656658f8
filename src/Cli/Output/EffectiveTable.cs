using Patroni.Raft.Agent.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>The table of <c>show-config --effective</c>. A long value continues in rows without a name.</summary>
public static class EffectiveTable
{
    /// <summary>The width of the output to a file or a pipe.</summary>
    public const int DefaultWidth = 140;

    private const int Frame = 10, WidestSource = 28, NarrowestValue = 24;

    /// <summary>Draws the table. It exceeds the width only if the names leave too little room for the values.</summary>
    public static string Draw(string node, IReadOnlyList<EffectiveSetting> settings, int width)
    {
        string[][] sources = [.. settings.Select(static setting => Wrap(SourceOf(setting), WidestSource))];
        int taken = Frame + settings.Max(static setting => setting.Path.Length)
            + sources.SelectMany(static lines => lines).Max(static line => line.Length);
        List<IReadOnlyList<string>> rows = [];
        foreach ((EffectiveSetting setting, string[] source) in settings.Zip(sources))
        {
            string[] value = Wrap(setting.Value, Math.Max(NarrowestValue, width - taken));
            for (int line = 0; line < Math.Max(value.Length, source.Length); line++)
                rows.Add([line == 0 ? setting.Path : "", value.ElementAtOrDefault(line) ?? "", source.ElementAtOrDefault(line) ?? ""]);
        }
        return PrettyTable.Draw($" {node} ", [("Setting", Align.Left), ("Value", Align.Left), ("Source", Align.Left)], rows);
    }

    private static string SourceOf(EffectiveSetting setting) =>
        setting.Origin.ToString().ToLowerInvariant() + (setting.Note.Length > 0 ? $" ({setting.Note})" : "");

    /// <summary>A space begins the next line, because the padding would hide it. The lines thus add up to the exact text.</summary>
    private static string[] Wrap(string text, int width)
    {
        List<string> lines = [];
        foreach (string line in text.Split('\n'))
        {
            string rest = line;
            while (rest.Length > width)
            {
                int end = width;
                while (end > 0 && !(rest[end] == ' ' ? rest[end - 1] != ' ' : rest[end - 1] == ',')) end--;
                if (end == 0) end = char.IsLowSurrogate(rest[width]) ? width - 1 : width;
                lines.Add(rest[..end]);
                rest = rest[end..];
            }
            lines.Add(rest);
        }
        return [.. lines];
    }
}
