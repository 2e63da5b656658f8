using System.CommandLine;
using Patroni.Raft.Agent.Configuration;

namespace Patroni.Raft.Cli.Client;

/// <summary>The options that say where the cluster is; they may stand before or behind the verb.</summary>
internal sealed class ClientOptionSet
{
    private readonly Option<string?> file = new("--config-file", "-c") { Description = "Configuration file", Recursive = true };

    private readonly Option<string?> addresses = new("--dcs-url", "--dcs", "-d")
    { Description = "REST API addresses of the nodes, as http://host:8008[,...]", Recursive = true };

    private readonly Option<bool> insecure = new("--insecure", "-k") { Description = "Allow connections to SSL sites without certs", Recursive = true };

    private readonly Option<string?> reason = new("--reason")
    { Description = "Reason for the change, shown by 'events --audit' and 'edit-config --history'", Recursive = true };

    public void AddTo(Command root)
    {
        root.Options.Add(file);
        root.Options.Add(addresses);
        root.Options.Add(insecure);
        root.Options.Add(reason);
    }

    /// <summary>The configuration of the node on this machine: that of an argument, of <c>-c</c>, or the one that is found.</summary>
    public ConfigurationRequest Node(ParseResult parsed, string? name, string? argument = null) =>
        ClusterDiscovery.OfProcess().FindNode(argument ?? parsed.GetValue(file), name);

    /// <summary>The value of <c>-c</c>.</summary>
    public string? ConfigFile(ParseResult parsed) => parsed.GetValue(file);

    /// <summary>The addresses of <c>-d</c>.</summary>
    public IReadOnlyList<Uri> Addresses(ParseResult parsed) => ClusterDiscovery.Addresses(parsed.GetValue(addresses) ?? "", parsed.GetValue(insecure));

    /// <summary>Opens the cluster for a command whose requests are all signed or need no credentials.</summary>
    public SignedClient OpenSigned(ParseResult parsed)
    {
        var options = new ClientOptions(parsed.GetValue(file), parsed.GetValue(addresses), parsed.GetValue(insecure));
        var client = new SignedClient(ClusterDiscovery.OfProcess().Find(options), options.Insecure);
        client.Api.ChangeReason = parsed.GetValue(reason) ?? "";
        return client;
    }

    /// <summary>Opens the cluster that the options point to.</summary>
    public ClusterClient Open(ParseResult parsed) => Open(parsed, parsed.GetValue(file));

    /// <summary>The same, with another file than that of <c>-c</c>.</summary>
    public ClusterClient Open(ParseResult parsed, string? file, IReadOnlyDictionary<string, string>? variables = null) =>
        Open(parsed, file, warning => parsed.InvocationConfiguration.Error.WriteLine("Warning: " + warning), null, variables);

    /// <summary>
    /// The same for somebody who asks again and again: an election of the group is not waited for, and nothing is written between what is drawn.
    /// </summary>
    public ClusterClient OpenToWatch(ParseResult parsed) => Open(parsed, parsed.GetValue(file), static _ => { }, TimeSpan.Zero);

    private ClusterClient Open(ParseResult parsed, string? file, Action<string> warn, TimeSpan? patience,
        IReadOnlyDictionary<string, string>? variables = null)
    {
        var options = new ClientOptions(file, parsed.GetValue(addresses), parsed.GetValue(insecure));
        var cluster = new ClusterClient(ClusterDiscovery.OfProcess(variables).Find(options), options.Insecure, warn)
        { ElectionPatience = patience ?? ClusterClient.UsualPatience };
        cluster.Api.ChangeReason = parsed.GetValue(reason) ?? "";
        return cluster;
    }
}
