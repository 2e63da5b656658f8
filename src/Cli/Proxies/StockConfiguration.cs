using System.Text.RegularExpressions;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>What the configuration of a distribution's own unit serves.</summary>
/// <param name="IsUsed">Whether the operator has put it to use.</param>
/// <param name="Ports">The TCP ports that it listens on.</param>
internal sealed partial record StockConfiguration(bool IsUsed, IReadOnlyList<int> Ports)
{
    /// <summary>The addresses in the example that RHEL ships as haproxy.cfg.</summary>
    private static readonly string[] Example =
        ["*:5000", "127.0.0.1:4331", "127.0.0.1:5001", "127.0.0.1:5002", "127.0.0.1:5003", "127.0.0.1:5004"];

    public static StockConfiguration OfHaproxy(string text)
    {
        string[] binds = [.. Bind().Matches(text).Select(static bind => bind.Groups[1].Value)];
        IEnumerable<string> servers = Server().Matches(text).Select(static server => server.Groups[1].Value);
        int[] ports =
        [
            .. from bind in binds
               from range in PortRange().Matches(bind)
               let first = int.Parse(range.Groups[1].Value)
               let last = range.Groups[2].Success ? int.Parse(range.Groups[2].Value) : first
               from port in Enumerable.Range(first, Math.Max(0, last - first) + 1)
               select port,
        ];
        return new(binds.Length > 0 && !binds.Concat(servers).SequenceEqual(Example), ports);
    }

    public static StockConfiguration OfPgBouncer(string text) => new(
        Database().IsMatch(text),
        [ListenPort().Matches(text) is [.., var last] ? int.Parse(last.Groups[1].Value) : ProxyPlan.DefaultPoolerPort]);

    [GeneratedRegex(@"(?m)^[ \t]*bind[ \t]+(\S+)")]
    private static partial Regex Bind();

    [GeneratedRegex(@"(?m)^[ \t]*server[ \t]+\S+[ \t]+(\S+)")]
    private static partial Regex Server();

    [GeneratedRegex(":([0-9]{1,5})(?:-([0-9]{1,5}))?(?:,|$)")]
    private static partial Regex PortRange();

    [GeneratedRegex(@"(?m)^\s*%include|^\[databases\](\s|[;#].*\n)*[^\s;#\[]")]
    private static partial Regex Database();

    [GeneratedRegex(@"(?m)^[ \t]*listen_port[ \t]*=[ \t]*([0-9]{1,5})")]
    private static partial Regex ListenPort();
}
