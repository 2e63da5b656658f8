using Patroni.Raft.ChaosTests.Cluster;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>
/// A standby returns on an empty machine, by the procedures of docs/membership.md. A command that the loss of a host
/// interrupts or refuses is repeated, as the manual says.
/// </summary>
internal sealed class MachineRenewal(ProductionCluster production, ChaosNode node)
{
    private const int Seconds = 240;

    public async Task ReplaceAsync()
    {
        await RetireAsync();
        await JoinAsync("--replace");
    }

    public async Task RemoveAndJoinAsync()
    {
        await RetireAsync();
        await ChangeGroupAsync("remove", node.Name, isMemberAfterwards: false);
        await JoinAsync();
    }

    private static async Task RepeatAsync(string what, Func<Task<(bool IsDone, Printed Printed)>> attempt)
    {
        (bool IsDone, Printed? Printed) last = default;
        try
        {
            await Wait.UntilAsync(what, async () => (last = await attempt()).IsDone, Seconds);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}: {last.Printed}", e);
        }
    }

    private async Task RetireAsync()
    {
        production.KeepStopped(node);
        await ProductionCluster.StopAsync(node);
        node.Reboot();
        Directory.Delete(node.RaftDirectory, recursive: true);
        Directory.Delete(node.DataDirectory, recursive: true);
    }

    private async Task JoinAsync(params string[] options)
    {
        bool mustBeAdded = false;
        await RepeatAsync($"the join of {node.Name}", async () =>
        {
            Printed token = await production.CommandAsync(AnotherNode(), "token");
            if (token.ExitCode != 0) return (false, token);
            string[] command =
            [
                .. node.Prefix, .. node.Executable, "join", .. options, token.Output.Trim(), "--no-start",
                "--file", node.ClusterFile,
            ];
            Printed join = await Product.RunProgramAsync(production.Cluster.Root, command[0], command[1..], Seconds);
            // With --no-start, the node that ran init is told to take this further step.
            mustBeAdded = join.Output.Contains($"raft add {node.RaftAddress}", StringComparison.Ordinal);
            return (join.ExitCode == 0, join);
        });
        production.Release(node);
        if (mustBeAdded) await ChangeGroupAsync("add", node.RaftAddress, isMemberAfterwards: true);
    }

    /// <summary>The answer of the command may be lost with a host, so the list of members decides.</summary>
    private Task ChangeGroupAsync(string verb, string argument, bool isMemberAfterwards) =>
        RepeatAsync($"raft {verb} {argument}", async () =>
        {
            Printed change = await production.CommandAsync(AnotherNode(), "raft", verb, argument, "--force");
            Printed members = await production.CommandAsync(AnotherNode(), "raft", "members");
            bool isMember = members.Output.Contains(node.RaftAddress, StringComparison.Ordinal);
            return (members.ExitCode == 0 && isMember == isMemberAfterwards, change);
        });

    private ChaosNode AnotherNode() => production.Present.First(other => other != node);
}
