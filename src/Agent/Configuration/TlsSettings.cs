using System.Net;
using System.Text;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The section <c>tls</c> of a node's file.</summary>
public static class TlsSettings
{
    /// <summary>The certificate that a node needs for all of its addresses.</summary>
    public static CertificateOrder OrderOf(NodeConfiguration node)
    {
        string?[] names =
        [
            "localhost", "127.0.0.1", "::1", Dns.GetHostName(), node.RestApi.ConnectAddress.Host, node.RestApi.Listen.Host,
            node.Postgresql?.ConnectAddress.Host, node.Postgresql?.ProxyAddress?.Host, .. node.Postgresql?.ListenHosts ?? [],
            .. node.Vip.Addresses.Select(static vip => vip.Address.ToString()), .. NodeConfigurationReader.SplitTexts(node.Document.Find("tls.names")),
        ];
        return new(
            [.. names.OfType<string>().Where(IsName).Select(static name => name.ToLowerInvariant()).Distinct()],
            SettingReader.Milliseconds(node.Document.Find("tls.certificate_lifetime")) is { } ms ? TimeSpan.FromMilliseconds(ms) : TimeSpan.FromDays(90));
    }

    internal static void Check(SettingMap document, ICollection<ConfigurationProblem> problems)
    {
        if (document.Find("tls.names") is not { } at) return;
        foreach (string name in NodeConfigurationReader.SplitTexts(at).Where(static name => !IsName(name)))
            problems.Add(new("tls.names", $"'{name}' must be an ASCII host name or an IP address, without a port", ConfigurationProblemKind.WrongType, at.Line, at.Source));
    }

    private static bool IsName(string name) =>
        name.Length < 254 && Ascii.IsValid(name) && !new HostPort(name, 0).IsWildcard && Uri.CheckHostName(name) != UriHostNameType.Unknown
        && !name.Split('.').Any(static label => label.StartsWith('-') || label.EndsWith('-'));
}
