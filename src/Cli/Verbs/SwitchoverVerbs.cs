using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>switchover</c> and <c>failover</c>, with patronictl's questions in its order.</summary>
internal static class SwitchoverVerbs
{
    private static readonly TimeSpan ScheduleLimit = TimeSpan.FromSeconds(2);

    private sealed record Wish(string Action, string? ClusterName, string? Leader, string? Candidate, string? Scheduled, bool Force, string? Site)
    {
        public bool IsSwitchover => Action == "switchover";

        /// <summary>Whether the candidate may miss acknowledged commits.</summary>
        public bool AcceptsDataLoss { get; init; }
    }

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var leader = new Option<string?>("--leader", "--primary") { Description = "The name of the current leader" };
        var candidate = Candidate();
        var scheduled = new Option<string?>("--scheduled") { Description = "Timestamp of a scheduled switchover in unambiguous format (e.g. ISO 8601)" };
        var force = ClusterVerb.Force();
        var site = ClusterVerb.Site();
        var check = new Option<bool>("--check")
        {
            Description =
            "Dry run: check the preconditions and show warnings. Exit with 1 if the switchover would be refused"
        };
        var anyReplica = new Option<bool>("--make-synchronous")
        { Description = "Allow any healthy replica in synchronous mode: make the candidate a synchronous standby first" };
        var switchover = new Command("switchover", "Switchover to a replica")
            { name, ClusterVerb.Group(), site, leader, candidate, scheduled, force, check, anyReplica };
        switchover.SetAction((parsed, stop) =>
        {
            var wish = new Wish("switchover", parsed.GetValue(name), parsed.GetValue(leader),
                parsed.GetValue(candidate), parsed.GetValue(scheduled), parsed.GetValue(force), parsed.GetValue(site));
            if (parsed.GetValue(anyReplica)) return RunOperationAsync(client, parsed, terminal, wish, parsed.GetValue(check), stop);
            return parsed.GetValue(check) ? CheckAsync(client, parsed, terminal, wish, stop) : RunAsync(client, parsed, terminal, wish, stop);
        });
        root.Subcommands.Add(switchover);

        var failoverName = ClusterVerb.ClusterName();
        var failoverCandidate = Candidate();
        var failoverForce = ClusterVerb.Force();
        var failoverSite = ClusterVerb.Site();
        var loss = new Option<bool>("--accept-data-loss")
        {
            Description = "Allow a candidate that may lack acknowledged commits: a node that is not a synchronous standby, "
            + "is on an earlier timeline, was reverted or restored, was promoted manually, or waits for the WAL archive. "
            + "Without a leader, also a node with nofailover, or one that lacks WAL of a cleanly stopped primary"
        };
        var failover = new Command("failover", "Failover to a replica")
            { failoverName, ClusterVerb.Group(), failoverSite, failoverCandidate, failoverForce, loss };
        failover.SetAction((parsed, stop) => RunAsync(client, parsed, terminal, new Wish("failover", parsed.GetValue(failoverName), null,
            parsed.GetValue(failoverCandidate), null, parsed.GetValue(failoverForce), parsed.GetValue(failoverSite))
        { AcceptsDataLoss = parsed.GetValue(loss) }, stop));
        root.Subcommands.Add(failover);
    }

    private static async Task<int> CheckAsync(ClientOptionSet client, ParseResult parsed, Terminal terminal, Wish wish, CancellationToken cancellation)
    {
        var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, wish.ClusterName, cancellation);
        using var opened = cluster;
        return await SwitchoverCheck.RunAsync(cluster, view, wish.Leader, wish.Candidate, wish.Site, terminal, cancellation);
    }

    private static async Task<int> RunOperationAsync(
        ClientOptionSet client, ParseResult parsed, Terminal terminal, Wish wish, bool isCheck, CancellationToken cancellation)
    {
        if (wish.Scheduled is not (null or "now")) throw new CliException("--make-synchronous cannot be combined with --scheduled.", 2);
        var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, wish.ClusterName, cancellation);
        using var opened = cluster;
        return await OperationDisplay.StartAsync(cluster, view, SwitchoverParameters.Kind, new(wish.Candidate, wish.Site, wish.Leader),
            OperationParameters.Default.SwitchoverParameters, new(isCheck, wish.Force, $"switch over {view.Scope}", "switchover"), terminal, cancellation)
            is { } operation ? await OperationDisplay.WaitAsync(new(cluster), operation, terminal, cancellation) : 0;
    }

    private static Option<string?> Candidate() => new("--candidate") { Description = "The name of the candidate" };

    private static async Task<int> RunAsync(ClientOptionSet client, ParseResult parsed, Terminal terminal, Wish wish, CancellationToken cancellation)
    {
        var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, wish.ClusterName, cancellation);
        using var opened = cluster;
        terminal.Output.WriteLine("Current cluster topology");
        ClusterVerb.PrintMembers(view, terminal);
        if (view.HasNoQuorum)
        {
            throw new CliException($"The Raft group has no quorum, so no {wish.Action} is possible. "
                + "Start or reconnect the missing voters. If the voters are permanently lost, "
                + "see 'patroni-raft raft force-new-cluster'.");
        }

        wish = await AskAsynchronousAsync(cluster, Complete(wish, view, terminal), view, terminal, cancellation);

        var at = wish.IsSwitchover ? ClusterVerb.Scheduled(wish.Scheduled) : null;
        if (at is not null && view.IsPaused)
        {
            throw new CliException("Can't schedule switchover in the paused state");
        }

        if (!wish.IsSwitchover)
        {
            await TellPromiseAsync(cluster, wish, view, terminal, cancellation);
            await TellLossAsync(cluster, wish, terminal, cancellation);
        }

        await TellArchiveAsync(cluster, view, terminal, cancellation);
        await WarnOfCandidatesAsync(cluster, wish, view, terminal, cancellation);
        // A failover must not wait for a leader that may hang.
        if (wish.IsSwitchover
            && await SwitchoverCheck.UnloggedWarningAsync(cluster, view.Leader!, cancellation) is { } emptied)
            terminal.Error.WriteLine($"Warning: {emptied}.");
        Confirm(wish, view, at, terminal);
        if (!wish.Force) await new Confirmation(cluster, view, terminal).RequireUnchangedAsync(cancellation);
        return await SendAsync(cluster, wish, view, at, terminal, cancellation);
    }

    /// <summary>Says what is lost if the failover ends a wait for the operator, and whether it undoes a restore.</summary>
    private static async Task TellLossAsync(ClusterClient cluster, Wish wish, Terminal terminal, CancellationToken cancellation)
    {
        SituationInfo? now = (await cluster.Api.GetAsync("/explain?limit=0", cancellation)).As<ExplainResponse>()?.Now;
        if (now?.NextSteps?.FirstOrDefault(step => step.Member == wish.Candidate) is { Loss.Length: > 0 } chosen)
        {
            terminal.Notes.WriteLine($"This failover will {chosen.Purpose}: {chosen.Loss}.");
        }

        if (now?.NextSteps?.FirstOrDefault(static step => step.Revokes is not null) is { Revokes: var holder })
        {
            terminal.Error.WriteLine($"Warning: the failover waits for the lease of {holder}, which does not expire. "
                + $"Make sure that PostgreSQL is stopped on {holder}, and run 'patroni-raft raft expire {holder}'.");
        }

        if (now?.UndoneRestores?.FirstOrDefault(one => one.Member == wish.Candidate) is { } undone)
        {
            terminal.Error.WriteLine($"Warning: {undone.Message}");
        }
    }

    /// <summary>Says what a failover ends when the candidate promised a primary without quorum not to stand, and what may be lost by it.</summary>
    private static async Task TellPromiseAsync(ClusterClient cluster, Wish wish, ClusterView view, Terminal terminal, CancellationToken cancellation)
    {
        var candidate = view.Members.FirstOrDefault(m => m.Name == wish.Candidate);
        if (await cluster.StatusAsync(candidate, cancellation) is not { Raft.FailsafePromise: { } promise })
        {
            return;
        }

        var holder = promise.Holder;
        terminal.Notes.WriteLine(
            $"Failsafe mode: {holder} may still be running as primary without a quorum. "
                + $"The failover waits {promise.SecondsLeft} s for the failsafe acknowledgement of "
                + $"{wish.Candidate} to expire. {holder} will be fenced before then. "
                + $"Commits on {holder} that do not reach {wish.Candidate} will be lost.");
    }

    private static Wish Complete(Wish wish, ClusterView view, Terminal terminal)
    {
        var current = view.Leader is { } leader ? leader.Name : null;
        if (wish.IsSwitchover)
        {
            if (current is null)
            {
                throw new CliException("This cluster has no leader");
            }

            var standby = view.Leader!.Role == "standby_leader";
            wish = wish with { Leader = wish.Leader ?? (wish.Force ? current : terminal.Prompt(standby ? "Standby Leader" : "Primary", current)) };
            if (wish.Leader != current)
            {
                throw new CliException($"Member {wish.Leader} is not the leader of cluster {view.Scope}");
            }
        }

        if (wish is { Site: not null, Candidate: not null })
        {
            throw new CliException("--candidate and --site are mutually exclusive options", 2);
        }

        if (wish.Site is { } site && !view.Members.Any(m => m.Site == site))
        {
            throw new CliException($"Site {site} does not exist in cluster {view.Scope}");
        }

        var candidates =
            view.Members.Where(
                m => (m.Name != current || (wish.AcceptsDataLoss && wish.Candidate == current))
                    && (!ClusterView.NoFailover(m) || (wish.AcceptsDataLoss && current is null && !ClusterView.IsNonVoter(m)))
                    && (wish.Site is null || m.Site == wish.Site))
            .Select(ClusterView.Name).Order(StringComparer.Ordinal).ToList();
        if (candidates.Count == 0)
        {
            throw new CliException($"No candidates found to {wish.Action} to");
        }

        if (wish.Candidate is null && !wish.Force)
        {
            wish = wish with { Candidate = terminal.Prompt($"Candidate [{string.Join(", ", candidates.Select(c => $"'{c}'"))}]", "") };
        }

        Refuse(wish, view, current, candidates);
        if (wish.IsSwitchover && wish.Scheduled is null && !wish.Force)
        {
            var nextHour = DateTime.Now.AddHours(1).ToString("yyyy-MM-ddTHH:mm", CultureInfo.InvariantCulture);
            return wish with { Scheduled = terminal.Prompt($"When should the switchover take place (e.g. {nextHour} ) ", "now") };
        }

        return wish;
    }

    private static void Refuse(Wish wish, ClusterView view, string? current, List<string> candidates)
    {
        if (!wish.IsSwitchover && string.IsNullOrEmpty(wish.Candidate))
        {
            throw new CliException("Failover could be performed only to a specific candidate");
        }

        if (wish.Candidate is { Length: > 0 } candidate && !candidates.Contains(candidate))
        {
            throw new CliException(candidate == current
                ? $"Member {candidate} is already the leader of cluster {view.Scope}"
                : view.Members.Any(member => member.Name == candidate && ClusterView.IsNonVoter(member))
                    ? $"Member {candidate} is a non-voter and cannot be promoted. Set raft.voter to true on {candidate}, and reload its agent"
                    : $"Member {candidate} does not exist in cluster {view.Scope} or is tagged as nofailover");
        }
    }

    /// <summary>Who says yes to a node that may miss commits says it to their loss; --force alone does not.</summary>
    private static async Task<Wish> AskAsynchronousAsync(
        ClusterClient cluster, Wish wish, ClusterView view, Terminal terminal, CancellationToken cancellation)
    {
        if (wish.Force || wish.IsSwitchover || wish.AcceptsDataLoss) return wish;
        var synchronous = await SynchronousAsync(cluster, view, cancellation);
        if (synchronous.Count == 0 || synchronous.Contains(wish.Candidate!)) return wish;
        if (!terminal.Confirm($"Are you sure you want to failover to the asynchronous node {wish.Candidate}?"))
        {
            throw new CliException($"Aborting {wish.Action}");
        }

        return wish with { AcceptsDataLoss = true };
    }

    /// <summary>
    /// Who may have every acknowledged commit; nobody without synchronous mode. Those that are silent count: when the primary died together with its
    /// synchronous standby the others may lack the newest commits. So they may when it was alone, which the state tells and no member's role.
    /// </summary>
    private static async Task<IReadOnlyList<string>> SynchronousAsync(ClusterClient cluster, ClusterView view, CancellationToken cancellation)
    {
        var sync = (await cluster.Api.GetAsync("/state", cancellation)).As<StateResponse>()?.Sync;
        return sync?.Leader is { } leader
            ? [leader, .. (sync.SyncStandby ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries)]
            : [.. view.All.Where(m => m.Role is "sync_standby" or "quorum_standby").Select(ClusterView.Name)];
    }

    /// <summary>
    /// What waits for archive_command on the primary is archived late: whoever asks should know before.
    /// </summary>
    private static async Task TellArchiveAsync(ClusterClient cluster, ClusterView view, Terminal terminal, CancellationToken cancellation)
    {
        if (view.Leader is { } leader && await cluster.StatusAsync(leader, cancellation) is { Raft.ArchiveWaiting: > 1 and var waiting })
        {
            terminal.Error.WriteLine(
                $"Note: {waiting} WAL files are waiting for archive_command on {leader.Name}. "
                    + $"{leader.Name} will archive the remaining files in the background.");
        }
    }

    /// <summary>Warns of other collations and of missing logical slots. There is no extra question, because scripts answer the questions in order.</summary>
    private static async Task WarnOfCandidatesAsync(ClusterClient cluster, Wish wish, ClusterView view, Terminal terminal, CancellationToken cancellation)
    {
        List<string> candidates = wish.Candidate is { Length: > 0 } candidate
            ? [candidate]
            : [.. view.Members.Where(m => m != view.Leader && !ClusterView.NoFailover(m) && (wish.Site is null || m.Site == wish.Site))
                .Select(ClusterView.Name)];
        foreach (string warning in SwitchoverCheck.CollationWarnings(view, candidates)) terminal.Error.WriteLine($"Warning: {warning}.");
        if (view.Leader is not { } leader) return;
        var slots = await SlotSurvey.TakeAsync(cluster, view, cancellation);
        foreach (var sentence in SlotSurvey.LostFeeds(slots, leader.Name, candidates))
        {
            terminal.Error.WriteLine($"Warning: {sentence}");
        }
    }

    private static void Confirm(Wish wish, ClusterView view, DateTimeOffset? at, Terminal terminal)
    {
        if (wish.Force)
        {
            return;
        }

        var demoting = view.Leader is { } leader ? $", demoting current leader {leader.Name}" : "";
        if (at is { } time)
        {
            if (!terminal.Confirm($"Are you sure you want to schedule switchover of cluster {view.Scope} at {ClusterVerb.IsoFormat(time)}{demoting}?"))
            {
                throw new CliException($"Aborting scheduled {wish.Action}");
            }
        }
        else if (!terminal.Confirm($"Are you sure you want to {wish.Action} cluster {view.Scope}{demoting}?"))
        {
            throw new CliException($"Aborting {wish.Action}");
        }
    }

    private static async Task<int> SendAsync(ClusterClient cluster, Wish wish, ClusterView view, DateTimeOffset? at, Terminal terminal,
        CancellationToken cancellation)
    {
        var candidate = wish.Candidate is { Length: > 0 } named ? named : null;
        var target = view.Leader ?? view.Members.FirstOrDefault(m => m.Name == candidate);
        var node = target is null ? null : ClusterView.Api(target);
        var answer = await Busy.WhileAsync($"{wish.Action} in progress", () => wish.IsSwitchover
            ? cluster.Api.ChangeAsync(node, HttpMethod.Post, "/switchover",
                new SwitchoverRequest(candidate, candidate is null ? wish.Site : null, wish.Leader, at is { } time ? ClusterVerb.IsoFormat(time) : null),
                cancellation)
            : cluster.Api.ChangeAsync(node, HttpMethod.Post, "/failover",
                new FailoverRequest(candidate, AcceptDataLoss: wish.AcceptsDataLoss ? true : null), cancellation), terminal);
        if (answer.Code == ReplyCodes.HandoverUnknown)
            answer = await HandoverWait.ContinueAsync(cluster, answer, view.Leader?.Name, wish.IsSwitchover, terminal, cancellation);
        if (answer.Status is 200 or 202)
        {
            terminal.Output.WriteLine($"{ClusterVerb.Timestamp()} {answer.Body}");
            ClusterVerb.PrintMembers(await ReadAfterAsync(cluster, scheduled: answer.Status == 202, cancellation), terminal);
            return 0;
        }

        var result = answer.Code == ReplyCodes.HandoverUnknown ? "result unknown" : "failed";
        terminal.Output.WriteLine($"{char.ToUpperInvariant(wish.Action[0])}{wish.Action[1..]} {result}, details: {answer.Status}, {answer.Body}");
        if (wish.IsSwitchover && answer.Status == 412
            && view.Members.Any(m => m.Role == "replica" && (m.Name == candidate || (wish.Site is not null && m.Site == wish.Site)))
            && DynamicConfiguration.ReadAccepted(SettingJson.Write(await cluster.VisibleConfigAsync(cancellation))).SynchronousMode != SynchronousMode.Off)
            terminal.Error.WriteLine("To switch over to a replica that is not synchronous, add --make-synchronous.");
        return 1; // patronictl ends with 0 here; a script would take it for done.
    }

    /// <summary>The cluster after the change. Whichever node is asked may learn of a new schedule a moment after the one that took it.</summary>
    private static async Task<ClusterView> ReadAfterAsync(ClusterClient cluster, bool scheduled, CancellationToken cancellation)
    {
        var waited = Stopwatch.StartNew();
        while (true)
        {
            var view = await cluster.ReadAsync(cancellation);
            if (!scheduled || view.Document.ScheduledSwitchover is not null || waited.Elapsed > ScheduleLimit)
            {
                return view;
            }

            await Task.Delay(100, cancellation);
        }
    }
}
