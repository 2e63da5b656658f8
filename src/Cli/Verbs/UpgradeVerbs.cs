using System.CommandLine;
using System.Globalization;
using System.Text.Json.Serialization.Metadata;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Operations;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>upgrade</c>, <c>upgrade rollback</c> and <c>upgrade finish</c>.</summary>
internal static class UpgradeVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var to = new Option<string?>("--to") { Description = "The new major version, such as 18", HelpName = "VERSION" };
        var reserve = new Option<string?>("--reserve") { Description = "The standby that keeps the old version for a rollback", HelpName = "MEMBER" };
        var noReserve = new Option<bool>("--no-reserve") { Description = "Upgrade every standby at once. Only a backup then leads back" };
        var binDir = new Option<string?>("--bin-dir")
        {
            Description = "The directory of the new programs on every member, if it is not the usual one",
            HelpName = "DIR"
        };
        var timeout = new Option<string?>("--timeout") { Description = "How long each step may take (default: 30min without progress)", HelpName = "SECONDS" };
        var (name, check, force) = (ClusterVerb.ClusterName(), OperationDisplay.Check(), ClusterVerb.Force());

        async Task<int> RunAsync<T>(ParseResult parsed, string kind, T parameters, JsonTypeInfo<T> json, string question, CancellationToken cancellation)
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), cancellation);
            using var opened = cluster;
            var operations = new OperationClient(cluster);
            OperationDisplay.Plan(await operations.StartAsync(view, kind, parameters, json, isCheck: true, cancellation), terminal);
            if (kind == UpgradeParameters.Kind)
            {
                terminal.Output.WriteLine("Checking every member:");
                var checks = await operations.StartAsync(view, UpgradeParameters.CheckKind, parameters, json, isCheck: false, cancellation);
                await OperationDisplay.WaitAsync(operations, checks.Operation!, terminal, cancellation);
            }
            if (parsed.GetValue(check)) return 0;
            if (!parsed.GetValue(force) && !await new Confirmation(cluster, view, terminal)
                .AskAsync($"Are you sure you want to {string.Format(null, question, view.Scope)}?", cancellation))
                throw new CliException("Aborted");

            OperationInfo operation = (await operations.StartAsync(view, kind, parameters, json, isCheck: false, cancellation)).Operation!;
            terminal.Output.WriteLine($"{OperationText.Title(operation)} started, and continues if you interrupt this command. "
                + $"To follow it again, run: patroni-raft operation wait {operation.Id}");
            return await OperationDisplay.WaitAsync(operations, operation, terminal, cancellation);
        }

        var rollback = new Command("rollback", "Return to the old version on the reserve standby. Every write since the upgrade is lost")
            { name, check, force };
        rollback.SetAction((parsed, stop) => RunAsync(parsed, UpgradeRollbackParameters.Kind, new(), OperationParameters.Default.UpgradeRollbackParameters,
            "roll back the upgrade of {0}, and lose those writes", stop));
        var finish = new Command("finish", "Upgrade the reserve standby, and delete the data of the version that is not in effect") { name, check, force };
        finish.SetAction((parsed, stop) => RunAsync(parsed, UpgradeFinishParameters.Kind, new(), OperationParameters.Default.UpgradeFinishParameters,
            "finish the upgrade of {0}", stop));

        var upgrade = new Command("upgrade", "Upgrade the cluster to a new major version of PostgreSQL")
            { name, to, check, reserve, noReserve, binDir, timeout, force, rollback, finish };
        upgrade.SetAction((parsed, stop) =>
        {
            if (!int.TryParse(parsed.GetValue(to), NumberStyles.None, CultureInfo.InvariantCulture, out int major))
                throw new CliException("Name the new major version, as in 'upgrade --to 18', or use 'upgrade rollback' or 'upgrade finish'.");
            var goal = new UpgradeParameters(major, parsed.GetValue(reserve), parsed.GetValue(noReserve), parsed.GetValue(binDir));
            return RunAsync(parsed, UpgradeParameters.Kind, goal with { Timeout = RestartVerb.Seconds(parsed, timeout) },
                OperationParameters.Default.UpgradeParameters, $"upgrade {{0}} to PostgreSQL {major}", stop);
        });
        root.Subcommands.Add(upgrade);
    }
}
