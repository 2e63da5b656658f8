using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

internal enum PlannedChange { Switchover, RestartStandby, RestartPrimary, RollingRestart, Reload }

/// <summary>What an operator has asked for. Any further disruption is a finding of the oracle.</summary>
/// <param name="Switchovers">The number of switchovers.</param>
/// <param name="Restarts">One entry for each start of PostgreSQL.</param>
internal sealed record Requested(int Switchovers, params HarnessNode[] Restarts)
{
    public static Requested Nothing { get; } = new(0);
}

/// <summary>The operator of a healthy profile. Every change must succeed, however long it takes.</summary>
internal sealed class PlannedChanges(ProductionProfile profile, Random random, Action<string> say)
{
    private int connections = 100, workMemory = 4096;

    /// <summary>Returns when the change is done and the cluster has settled.</summary>
    public async Task<Requested> MakeAsync(PlannedChange change)
    {
        HarnessNode primary = await profile.PrimaryAsync();
        HarnessNode[] standbys = [.. profile.Nodes.Where(node => node != primary)];
        random.Shuffle(standbys);
        Requested requested = await (change switch
        {
            PlannedChange.Switchover => SwitchOverAsync(primary, standbys.First(static node => node.IsVoter)),
            PlannedChange.RestartStandby => RestartAsync(standbys[0]),
            PlannedChange.RestartPrimary => RestartAsync(primary),
            PlannedChange.RollingRestart => RollAsync(primary),
            _ => ReloadAsync(),
        });
        await profile.SettleAsync();
        return requested;
    }

    private async Task<Requested> SwitchOverAsync(HarnessNode primary, HarnessNode candidate)
    {
        await ReplicaCheck.CatchUpAsync(primary, [candidate], profile.Deadline);
        int before = profile.Events.All.Count;
        bool Happened(string type) => profile.Events.All.Skip(before).Any(one => one.Type == type);
        ApiAnswer answer = await primary.AskForSwitchoverAsync(candidate, profile.Deadline);
        say($"{primary.Name} to {candidate.Name}: {answer.Status} {answer.Body}");
        // The response can come before a long switchover ends.
        await Wait.UntilAsync("the switchover to end", async () =>
        {
            await profile.Events.FetchAsync(primary);
            return !Happened("failover_requested") || Happened("failover_cleared") || Happened("leader_elected");
        }, profile.Deadline);
        if (await profile.SettleAsync() != primary) return new(1, primary);
        string? reason = profile.Events.All.Skip(before).LastOrDefault(static one => one.Type == "failover_cleared")?["reason"];
        throw new InvalidOperationException($"The switchover from {primary.Name} to {candidate.Name} failed: {reason} {answer}");
    }

    private async Task<Requested> RestartAsync(HarnessNode node)
    {
        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", new JsonObject(), profile.Deadline);
        say($"{node.Name}: {answer.Status} {answer.Body}");
        return answer.Status == 200
            ? new(0, node)
            : throw new InvalidOperationException($"The restart of {node.Name} failed: {answer}");
    }

    private async Task<Requested> RollAsync(HarnessNode primary)
    {
        await profile.SetParameterAsync("max_connections", ++connections);
        string[] command =
            [.. primary.Executable, "restart", ProductionProfile.Scope, "--rolling", "--drain", "1", "--force", "-c", primary.ClusterFile];
        Printed printed = await Product.RunProgramAsync(profile.Cluster.Root, command[0], command[1..], 2 * profile.Deadline);
        if (printed.ExitCode != 0) throw new InvalidOperationException($"The rolling restart failed: {printed.Error}{printed.Output}");
        await profile.ParameterAppliedAsync("max_connections", connections);
        return new(1, [.. profile.Nodes]);
    }

    private async Task<Requested> ReloadAsync()
    {
        await profile.SetParameterAsync("work_mem", ++workMemory);
        await profile.ParameterAppliedAsync("work_mem", workMemory);
        return Requested.Nothing;
    }
}
