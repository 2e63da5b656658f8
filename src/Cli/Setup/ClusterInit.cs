using System.Net;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Backups;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The arguments that only <c>init</c> has.</summary>
internal sealed record InitRequest(string Scope, bool Adopts, string? Dsn, string? Locale);

/// <summary><c>init</c>: prepares the first node, starts its agent, and prints the join command.</summary>
internal sealed class ClusterInit(Machine machine, InitRequest request, RecoveryChoice? recovery)
{
    private readonly Terminal terminal = machine.Terminal;
    private readonly string file = machine.FileOf(request.Scope);
    private AdoptionReport? report;

    private AgentService Service => field ??= new(file, machine.User, terminal);

    /// <exception cref="CliException">The node cannot be set up. The command can be repeated.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        SetupChoices choices = machine.Choices;
        bool isNew = !Path.Exists(file), needsRestart = false;
        if (!isNew && recovery is not null)
            throw new CliException($"{file} exists, so nothing was restored. To start that node, omit --from-repo. To go back in time, use 'patroni-raft restore'.");
        if (choices.Start == StartMode.Service) await Service.RequireUnitAsync(cancellation);
        if (isNew) needsRestart = await PrepareAsync(cancellation);
        NodeConfiguration node = machine.Load(file, request.Scope);
        if (!isNew && HostChecks.IsFirstStart(node))
        {
            throw new CliException($"{file} exists, but the Raft directory {node.Raft.DataDirectory} is empty. If this node has lost its disk, "
                + "run 'patroni-raft join --replace TOKEN'. To create another cluster, move the file away first.");
        }
        terminal.Output.WriteLine(isNew ? $"Wrote {file}, which contains the passwords." : $"{node.Name} is already set up in {file}.");
        switch (choices.Start)
        {
            case StartMode.None:
                terminal.Output.WriteLine($"Start the agent with '{Service.StartCommand}'. Then run 'patroni-raft token' for further nodes.");
                return;
            case StartMode.Foreground:
                // Only the running agent can record a token, and this process is about to become that agent.
                if (choices.TokenFile is { } path) HostProgram.Start(AgentService.Self("token", "-c", file, "--token-file", path), null, new Dictionary<string, string>());
                Service.BecomeAgent();
                return;
        }
        await Service.StartAsync(node, cancellation);
        StatusResponse status = await Service.WaitUntilReadyAsync(node, mustStream: false, cancellation);
        terminal.Output.WriteLine($"{node.Name} is running as {(node.IsWitness ? "a witness" : status.Role)} of the cluster {node.Scope}. "
            + $"The console is at {node.RestApi.Url}/ui/.");
        foreach (string line in report is null ? [] : await machine.User.RunAsync(() => report.CompareAsync(cancellation)))
            terminal.Error.WriteLine($"Warning: After the adoption, {line}.");
        if (needsRestart || status.PendingRestart == true)
        {
            terminal.Output.WriteLine((needsRestart ? "PostgreSQL must restart before other nodes join." : "Some settings take effect at the next restart.")
                + $" When that is convenient, run: sudo patroni-raft restart {node.Scope} {node.Name} -c {file}");
        }
        if (isNew || status.Raft!.Peers < 3 || choices.TokenFile is not null) await InviteAsync(node, cancellation);
    }

    /// <summary>Checks everything, then creates the node. Returns whether an adopted server must restart.</summary>
    private async Task<bool> PrepareAsync(CancellationToken cancellation)
    {
        Machine.RefuseVariables();
        using var draft = new Draft(file, machine.User);
        string address = await AddressAsync(cancellation);
        int port = machine.Choices.Port ?? NodePlan.DefaultPort, raftPort = machine.Choices.RaftPort ?? NodePlan.DefaultRaftPort;
        Task<IPAddress?> calling = FormerMembership.FindCallerAsync(address, raftPort, cancellation);
        ExistingServer? existing = await machine.FindExistingAsync(port, cancellation);
        bool adopts = request.Adopts || (recovery is null && existing is { IsUnused: false } && !machine.Choices.StopsExisting && machine.CanAsk
            && terminal.Confirm($"The {existing} uses port {port}. Adopt it as the primary of the new cluster?"));
        Adoption? adoption = adopts ? await Adoption.ReadAsync(machine, request.Dsn, cancellation) : null;
        ExistingServer? inTheWay = adopts ? null : machine.AllowStop(existing, port, "--adopt to make it the primary, ");
        using RepositorySource? source = recovery is null ? null : new(recovery, request.Scope, machine.User);
        Installation? postgres = adopts ? null : await machine.FindPostgresAsync(source is null ? null : await source.ChooseAsync(cancellation), cancellation);
        NodePlan plan = await machine.PlanAsync(request.Scope, address, postgres, port, NodePlan.DefaultApiPort, raftPort);
        if (adoption is not null) plan = plan with { Postgres = adoption.Plan };

        if (await calling is { } caller)
        {
            throw new CliException($"A Raft group at {caller} is calling {plan.At(raftPort)}, so this machine is still a member of a cluster. "
                + "'init' would create a second, empty primary. To rejoin, run 'patroni-raft join --replace TOKEN'. "
                + "To leave that cluster, run 'patroni-raft raft remove' there first.");
        }

        // An interrupted run may have used its secrets already, for the roles of an adopted server.
        SettingMap? saved = ConfigurationFiles.Parse(draft.Text, "", []) is { } earlier && earlier.Find("raft.password") is not null ? earlier : null;
        SettingMap secrets = saved ?? (adoption is null ? NodeFile.NewSecrets() : await machine.User.RunAsync(() => adoption.NewSecretsAsync(cancellation)));
        SettingMap shared = adoption?.Settings(plan, secrets) ?? NewCluster(plan);
        // The node names itself, so that an empty Raft directory never becomes a second cluster.
        string text = NodeFile.Render(plan, [plan.Addresses.ApiUrl], source?.AddSettings(shared.Merge(secrets)) ?? shared.Merge(secrets));
        NodeConfiguration node = await machine.ValidateAsync(text, isPostgresPortHeld: inTheWay is not null);
        if (saved is null && !HostChecks.IsFirstStart(node))
            throw new CliException($"{plan.RaftDirectory} contains the Raft log of an earlier node. Restore that node's configuration file, move the directory away, or use --raft-dir.");

        if (adoption is not null) report = await adoption.ReviewAsync(machine, node, cancellation);
        draft.Save(SettingJson.Write(secrets));
        await machine.PrepareAsync(node, inTheWay, cancellation);
        await machine.CreateRaftLogAsync(node, formsGroup: true);
        if (adoption is not null) await machine.User.DoAsync(() => adoption.CreateRolesAsync(node, cancellation));
        if (adoption is not null) await adoption.Units(machine.User).RetireAsync(terminal, cancellation);
        if (adoption is not null && await machine.FindExistingAsync(plan.Postgres!.Port, cancellation) is { } adopted)
            await adopted.DisableAsync(isAdopted: true, cancellation);
        if (source is not null) await source.RestoreAsync(node, terminal, cancellation);
        draft.Commit(text);
        terminal.Output.WriteLine(adoption is null
            ? $"Creating {plan.Name} at {address}, with PostgreSQL {postgres!.Major} in {plan.Postgres!.DataDirectory}."
            : $"Adopting the PostgreSQL in {plan.Postgres!.DataDirectory} as {plan.Name} at {address}.");
        return adoption?.NeedsRestart(plan) == true;
    }

    private SettingMap NewCluster(NodePlan plan)
    {
        string data = plan.Postgres!.DataDirectory, locale = request.Locale ?? NodeFile.DefaultLocale;
        if (!Machine.IsEmpty(data))
            throw new CliException($"{data} is not empty, and is not changed. To take over its data, start that server and use --adopt. Otherwise choose an empty --data-dir.");
        if (!HostCalls.HasLocale(locale)) throw new CliException($"--locale: {locale} is not installed. 'locale -a' lists the installed locales.", 2);
        return NodeFile.NewCluster(locale);
    }

    private async Task<string> AddressAsync(CancellationToken cancellation)
    {
        if (machine.Choices.Address is { } given)
        {
            await AddressChoice.RequireLocalAsync(given, cancellation);
            return given;
        }
        string[] candidates = AddressChoice.Candidates();
        return candidates.Length > 0
            ? machine.Choose("This machine has several addresses", "--address", candidates)
            : throw new CliException("This machine has no network address. For a cluster on this machine alone, use --address 127.0.0.1.", 2);
    }

    private async Task InviteAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        using SignedClient client = SignedClient.Of(node);
        string token = await TokenIssuer.IssueAsync(client, TokenIssuer.DefaultLifetime, TokenIssuer.DefaultUses, isPatient: true, terminal, cancellation);
        if (machine.Choices.TokenFile is { } path)
        {
            TokenIssuer.Write(path, token);
            terminal.Output.WriteLine($"Wrote a join token for two nodes to {path}. It is valid for one hour.");
            return;
        }
        terminal.Output.WriteLine("\nThe cluster needs three nodes to survive a failure. Within one hour, run this on two more machines.\n"
            + (machine.Choices.File is null ? "" : "Add --file for a configuration outside /etc/patroni-raft. ")
            + $"On a third machine without PostgreSQL, add --witness.\n\n  sudo patroni-raft join {token}\n");
    }
}
