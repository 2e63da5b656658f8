using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>
/// The last known address of each member's host name. HAProxy resolves a name only when it starts or reloads, and would
/// lose a member whose name does not resolve at that moment. The configuration therefore has the address as a fallback.
/// A new address also changes that file, which causes the reload that HAProxy needs.
/// </summary>
/// <param name="configurationFile">The configuration in effect, which has the former addresses.</param>
/// <param name="resolve">Looks up a name.</param>
internal sealed class HostAddresses(string configurationFile, Func<string, IPAddress[]> resolve)
{
    private const string Option = " init-addr libc,";

    /// <summary>One command renders the files several times, and must get the same text each time.</summary>
    private readonly Dictionary<string, string> options = [];

    /// <summary>The text that follows the port in a <c>server</c> line. It is empty for an IP address or an unknown name.</summary>
    public string OptionFor(string host)
    {
        if (IPAddress.TryParse(host, out _)) return "";
        if (!options.TryGetValue(host, out string? option)) options[host] = option = Choose(host) is { } address ? Option + address : "";
        return option;
    }

    private IPAddress? Choose(string host)
    {
        Match line = Regex.Match(DurableFile.TryRead(configurationFile) ?? "", $@" {Regex.Escape(host)}:\d+{Option}(\S+)");
        IPAddress? former = IPAddress.TryParse(line.Groups[1].Value, out IPAddress? parsed) ? parsed : null;
        try
        {
            // HAProxy cannot parse the scope of a link-local address. The order of the answers can change with each lookup.
            IPAddress[] found = [.. resolve(host).Where(static address => !address.IsIPv6LinkLocal)];
            return found.Length == 0 || found.Any(address => address.Equals(former)) ? former : found[0];
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return former;
        }
    }
}
