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
        await RepeatAsync($"the removal of {node.Name}", async () =>
        {
            Printed removal = await production.CommandAsync(AnotherNode(), "raft", "remove", node.Name, "--force");
            Printed members = await production.CommandAsync(AnotherNode(), "raft", "members");
            bool isGone = members.ExitCode == 0 && !members.Output.Contains(node.RaftAddress, StringComparison.Ordinal);
            return (isGone, removal);
        });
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
            return (join.ExitCode == 0, join);
        });
        production.Release(node);
    }

    private ChaosNode AnotherNode() => production.Present.First(other => other != node);
}
