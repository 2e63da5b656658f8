using System.Net;
using System.Text;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The section <c>tls</c> of a node's file.</summary>
public static class TlsSettings
{
    /// <summary>What <see cref="IsName"/> accepts, in words.</summary>
    public const string NameRule = "an ASCII host name or an IP address, without a port";

    /// <summary>The certificate that a node needs for all of its addresses.</summary>
    public static CertificateOrder OrderOf(NodeConfiguration node)
    {
        string?[] names =
        [
            "localhost", "127.0.0.1", "::1", Dns.GetHostName(), node.RestApi.ConnectAddress.Host, node.RestApi.Listen.Host,
            node.Postgresql?.ConnectAddress.Host, node.Postgresql?.ProxyAddress?.Host, .. node.Postgresql?.ListenHosts ?? [],
            .. node.Vip.Addresses.Select(static vip => vip.Address.ToString()), .. NodeConfigurationReader.SplitTexts(node.Document.Find("tls.names")),
            EndpointOf(node),
        ];
        return new(
            [.. names.OfType<string>().Where(IsName).Select(static name => name.ToLowerInvariant()).Distinct()],
            SettingReader.Milliseconds(node.Document.Find("tls.certificate_lifetime")) is { } ms ? TimeSpan.FromMilliseconds(ms) : TimeSpan.FromDays(90));
    }

    /// <summary>The one address for clients: <c>tls.endpoint</c>, or else the first virtual IP. Null if there is neither.</summary>
    public static string? EndpointOf(NodeConfiguration node) =>
        SettingReader.Text(node.Document.Find("tls.endpoint")) ?? VirtualIpOf(node);

    /// <summary>The first virtual IP, or null.</summary>
    public static string? VirtualIpOf(NodeConfiguration node) => node.Vip.Addresses.FirstOrDefault()?.Address.ToString();

    internal static void Check(SettingMap document, ICollection<ConfigurationProblem> problems)
    {
        if (document.Find("tls.names") is { } names) CheckNames("tls.names", names, NodeConfigurationReader.SplitTexts(names));
        if (document.Find("tls.endpoint") is SettingScalar endpoint) CheckNames("tls.endpoint", endpoint, [endpoint.Text]);

        void CheckNames(string key, SettingValue at, IEnumerable<string> values)
        {
            foreach (string name in values.Where(static name => !IsName(name)))
                problems.Add(new(key, $"'{name}' must be {NameRule}", ConfigurationProblemKind.WrongType, at.Line, at.Source));
        }
    }

    /// <summary>Whether a certificate can contain this name.</summary>
    public static bool IsName(string name) =>
        name.Length < 254 && Ascii.IsValid(name) && !new HostPort(name, 0).IsWildcard && Uri.CheckHostName(name) != UriHostNameType.Unknown
        && !name.Split('.').Any(static label => label.StartsWith('-') || label.EndsWith('-'));
}
