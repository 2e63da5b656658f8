using System.CommandLine;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Proxies;

/// <summary><c>proxy list</c>: the registered proxies, and what the members find when they try them.</summary>
internal static class ProxyListVerb
{
    private static readonly string[] Columns = ["Address", "Endpoint", "HAProxy", "PgBouncer", "State", "Missing members"];

    public static Command Create(ClientOptionSet client, Terminal terminal)
    {
        Option<string> format = ListVerbs.FormatOption();
        var command = new Command("list", "List the proxies of the cluster, and whether they work") { format };
        command.SetAction(async (parsed, stop) =>
        {
            using ClusterClient cluster = client.Open(parsed);
            ClusterView view = await cluster.ReadAsync(stop);
            IReadOnlyList<ProxyInfo> proxies = (await cluster.Api.GetAsync("/state", stop)).Require<StateResponse>().Proxies ?? [];
            terminal.Output.Write(Render(view.Scope, proxies, ListVerbs.FormatOf(parsed.GetValue(format))));
            if (proxies.Count == 0)
                terminal.Error.WriteLine("The agent reports no proxy. To add one, run 'patroni-raft proxy setup' on its machine.");
        });
        return command;
    }

    private static string Render(string scope, IReadOnlyList<ProxyInfo> proxies, MemberFormat format)
    {
        SettingList tree = new([.. proxies.Select(static proxy => ApiJson.ToTree(proxy))]);
        List<IReadOnlyList<string>> rows =
        [
            .. proxies.Select(static proxy => new[]
            {
                proxy.Address, proxy.Endpoint, $"{proxy.Port}", $"{proxy.PoolerPort}", proxy.State, string.Join(", ", proxy.MissingMembers),
            }),
        ];
        return format switch
        {
            MemberFormat.Json => PythonJson.Write(tree) + "\n",
            MemberFormat.Yaml => YamlText.Block(tree) + "\n",
            MemberFormat.Tsv => string.Concat(rows.Prepend(Columns).Select(static row => string.Join('\t', row) + "\n")),
            _ => PrettyTable.Draw($" Proxies: {scope} ", [.. Columns.Select(static column => (column, Align.Left))], rows) + "\n",
        };
    }
}
