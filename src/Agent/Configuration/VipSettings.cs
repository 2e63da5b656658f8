using System.Collections.Immutable;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The section <c>vip</c>: addresses that are always where the primary is.</summary>
internal static class VipSettings
{
    internal static AddressList From(SettingMap section) =>
        new(NodeConfigurationReader.Text(section, "interface") ?? "", [.. TextsOf(section).Select(VirtualAddress.Parse).OfType<VirtualAddress>().Distinct()]);

    /// <summary>What cannot work, whatever machine it is.</summary>
    internal static void Check(SettingMap document, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        SettingMap section = document.Section("vip");
        if (section["addresses"] is not { } at) return;
        void Refuse(string message, ConfigurationProblemKind kind) => problems.Add(new("vip.addresses", message, kind, at.Line, at.Source));
        foreach (string text in TextsOf(section))
        {
            if (VirtualAddress.Parse(text) is not { } address)
            {
                Refuse($"'{text}' must be an address with a prefix length, such as 10.0.0.100/24 or 2001:db8::100/64", ConfigurationProblemKind.WrongType);
                continue;
            }
            string host = address.Address.ToString();
            // It would be taken away from the node wherever that is not primary.
            foreach (string path in (ReadOnlySpan<string>)["postgresql.connect_address", "postgresql.listen", "restapi.connect_address", "restapi.listen",
                "raft.self_addr", "raft.bind_addr"])
                if (Endpoint.TryParse(SettingReader.Text(document.Find(path)), out string own, out _) && own == host)
                    Refuse($"{host} is this node's own address ({path}): choose an unused address", ConfigurationProblemKind.Conflict);
            if (!Answers(document, address))
                notices.Add(
                    $"vip.addresses: PostgreSQL listens on {SettingReader.Text(document.Find("postgresql.listen"))} and does not accept connections on {host}; set "
                        + $"postgresql.listen: '*:5432', unless a pooler or proxy listens on that address");
        }
        if (section["addresses"] is not null && TextsOf(section).Length == 0) Refuse("is empty; add an address, or remove the vip section", ConfigurationProblemKind.Missing);
    }

    private static bool Answers(SettingMap document, VirtualAddress address) =>
        !Endpoint.TryParse(SettingReader.Text(document.Find("postgresql.listen")), out string hosts, out _)
        || hosts.Split(',', StringSplitOptions.TrimEntries)
            .Any(host => host == "*" || host == (address.IsV6 ? "::" : "0.0.0.0") || host == address.Address.ToString());

    /// <summary>The addresses as they are written; one text with commas is a list too.</summary>
    private static ImmutableArray<string> TextsOf(SettingMap section) => [.. NodeConfigurationReader.SplitTexts(section["addresses"])];
}
