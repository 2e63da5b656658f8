using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Generation;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// A node's file of Patroni's with a section <c>raft</c> in the place of its store, and without <see cref="DebianScripts"/>.
/// Everything else stays as people wrote it, comments and order included. Where that cannot be (JSON, several files, aliases
/// into the section that goes) the same settings are written anew. Pure.
/// </summary>
public static class StoreExchange
{
    private const int RaftPort = 7008;
    private const string Raft = "raft";

    /// <summary>Keys that Patroni's own, former Raft has in common with this one. Its directory holds another log.</summary>
    private static readonly string[] Common = ["self_addr", "bind_addr", "partner_addrs", "password"];

    /// <summary>The sections of a file that say where Patroni keeps the cluster's state.</summary>
    /// <param name="old">Patroni's file.</param>
    public static IReadOnlyList<string> StoresOf(SettingMap old) => [.. old.Entries.Select(static entry => entry.Key).Where(IsStore)];

    /// <summary>The new section, with <see cref="ConfigurationTemplate.ToDo"/> where only people know the value.</summary>
    /// <param name="old">Patroni's file.</param>
    /// <param name="environment">Settings of PATRONI_* variables, which win.</param>
    /// <param name="others">Hosts of the other nodes; <c>null</c> when they are not known.</param>
    /// <param name="directory">Directory of the replicated log.</param>
    public static SettingMap SectionOf(SettingMap old, SettingMap environment, IReadOnlyList<string>? others, string directory)
    {
        SettingMap former = old.Section(Raft);
        string self = HostOf(old.Merge(environment).Section("restapi")) is { } host ? Address(host) : ConfigurationTemplate.ToDo;
        // Nodes that share a host need ports that nobody can guess.
        string[] partners = [.. (others ?? []).Select(Address)];
        bool areKnown = others is not null && !partners.Contains(self) && partners.Distinct().Count() == partners.Length;
        SettingMap section = SettingMap.Empty
            .With("self_addr", Text(self))
            .With("partner_addrs", new SettingList([.. (areKnown ? partners : [ConfigurationTemplate.ToDo]).Select(Text)]))
            .With("data_dir", Text(directory));
        foreach (string key in Common)
        {
            if (former[key] is { } value) section = section.With(key, value);
        }

        return section.Merge(environment.Section(Raft));
    }

    /// <summary>The new file.</summary>
    /// <param name="text">Patroni's file as it was written; <c>null</c> when it is several.</param>
    /// <param name="old">The same as settings.</param>
    /// <param name="section">The new section.</param>
    public static string Exchange(string? text, SettingMap old, SettingMap section) =>
        YamlEdit.Apply(text is null ? null : Edit(text, old, section), Exchanged(DebianScripts.Without(old), section));

    private static bool IsStore(string key) => key == Raft || LocalConfigurationSchema.ForeignStores.Contains(key, StringComparer.Ordinal);

    private static SettingMap Exchanged(SettingMap old, SettingMap section)
    {
        IReadOnlyList<string> stores = StoresOf(old);
        return stores.Count == 0 ? old.With(Raft, section) : old with
        {
            Entries = [.. old.Entries.Where(entry => !IsStore(entry.Key) || entry.Key == stores[0])
                .Select(entry => entry.Key == stores[0] ? new SettingEntry(Raft, section, entry.KeyLine) : entry)],
        };
    }

    private static string? Edit(string text, SettingMap old, SettingMap section)
    {
        string[] lines = text.ReplaceLineEndings("\n").Split('\n');
        string[] block = ["# The Raft group. Use the same password on all nodes.",
            .. YamlText.Block(SettingMap.Empty.With(Raft, section)).TrimEnd('\n').Split('\n')];
        List<string> result = [];
        int at = 0;
        foreach (SettingEntry store in old.Entries.Where(static entry => IsStore(entry.Key)).OrderBy(static entry => entry.KeyLine))
        {
            int begin = store.KeyLine - 1;
            if (begin < at) return null;
            result.AddRange(lines[at..begin]);
            if (at == 0) result.AddRange(block);
            at = EndOf(lines, old, begin);
        }

        if (at == 0) return $"{text.TrimEnd()}\n\n{string.Join('\n', block)}\n";
        result.AddRange(lines[at..]);
        return string.Join('\n', result);
    }

    /// <summary>The line behind a section: comments and empty lines before the next one belong to that.</summary>
    private static int EndOf(string[] lines, SettingMap old, int begin)
    {
        int end = old.Entries.Select(static entry => entry.KeyLine - 1).Where(line => line > begin).DefaultIfEmpty(lines.Length).Min();
        while (end > begin + 1 && (lines[end - 1].Trim().Length == 0 || lines[end - 1][0] == '#')) end--;
        return end;
    }

    private static string? HostOf(SettingMap api) =>
        Endpoint.TryParse(SettingReader.Text(api["connect_address"] ?? api["listen"]), out string host, out _)
        && !host.Contains(',', StringComparison.Ordinal) && !new HostPort(host, RaftPort).IsWildcard ? host : null;

    private static string Address(string host) => new HostPort(host, RaftPort).ToString();

    private static SettingScalar Text(string text) => new(text, SettingScalarKind.Text);
}
