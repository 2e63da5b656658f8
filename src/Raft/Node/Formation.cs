using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// The first formation: a group begins only when every initial member answers, is empty and wants the same members. Later
/// nobody may come in with an empty log as if the group were new: such a voter could elect a leader that misses what
/// the lost log had acknowledged.
/// </summary>
internal sealed partial class Formation(
    EndPoint self, ImmutableArray<EndPoint> initial, Guid incarnation, RaftTransport transport, RaftSecurity security, PeerRequestClient client, ILogger logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ReportEvery = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan WarnAfter = TimeSpan.FromMinutes(10);

    /// <summary>The members that the formation is waiting for, in a sentence.</summary>
    public string Reason { get; private set; } = "waiting for the other initial members of the Raft group";

    /// <summary>Waits for all, then tells the incarnations that formed the group.</summary>
    /// <exception cref="RaftStartException">A group exists and this node was not part of its formation, or members are configured differently.</exception>
    public async Task<ImmutableArray<Guid>> WaitAsync(CancellationToken cancellation)
    {
        var started = Environment.TickCount64;
        long? lastReport = null;
        while (true)
        {
            var answers = await Task.WhenAll(initial.Where(member => !member.Equals(self)).Select(member => AskAsync(member, cancellation)));
            if (answers.Length > 0 && answers.All(answer => answer.IsStranger))
            {
                throw PeerTrust.Refusal(answers.Select(answer => answer.Member), security);
            }

            var missing = new List<string>();
            foreach (var (member, facts, error, _) in answers)
            {
                if (facts is null)
                {
                    missing.Add($"{RaftAddress.Format(member)} ({error})");
                    continue;
                }

                if (Judge(member, facts) is { } formation)
                {
                    return formation;
                }
            }

            if (missing.Count == 0)
            {
                return [.. answers.Select(answer => answer.Facts!.Incarnation).Append(incarnation)];
            }

            Reason = $"waiting for {string.Join(", ", missing)}; a new Raft group forms when all {initial.Length} agents are running";
            if (lastReport is null || Environment.TickCount64 - lastReport > ReportEvery.TotalMilliseconds)
            {
                lastReport = Environment.TickCount64;
                // Operators start the agents one after another, so a missing member is normal at first.
                var isTrouble = answers.Any(answer => answer.IsStranger) || lastReport - started > WarnAfter.TotalMilliseconds;
                LogWaiting(logger, isTrouble ? LogLevel.Warning : LogLevel.Information, initial.Length, string.Join(", ", missing));
            }

            await Task.Delay(RetryDelay, cancellation);
        }
    }

    /// <summary>The formation to take part in, if the member began already; null to go on.</summary>
    private ImmutableArray<Guid>? Judge(EndPoint member, NodeFacts facts)
    {
        var name = RaftAddress.Format(member);
        if (facts.HasLog)
        {
            return facts.Formation.Contains(incarnation)
                ? facts.Formation
                : throw new RaftStartException(
                    RaftStartFailure.DirectoryLost,
                    $"{name} already belongs to a Raft group ({facts.Identity.ClusterId}), but the Raft directory of this "
                        + $"node ({RaftAddress.Format(self)}) is empty. If the directory was lost, run `patroni-raft raft "
                        + "remove` for this node on a healthy node, then start this node with raft.join.");
        }

        if (!facts.Self.Equals(member))
        {
            throw new RaftStartException(
                RaftStartFailure.Configuration,
                $"The node at {name} has raft.self_addr {RaftAddress.Format(facts.Self)}. Use the same address in "
                    + "raft.partner_addrs on this node.");
        }

        if (!facts.Initial.ToHashSet().SetEquals(initial))
        {
            throw new RaftStartException(
                RaftStartFailure.Configuration,
                $"The initial Raft members differ: {name} has {Text(facts.Initial)}, but this node has {Text(initial)}. "
                    + "raft.self_addr and raft.partner_addrs must give the same set on all nodes.");
        }

        if (facts.WantedTransport != transport.Name)
        {
            throw new RaftStartException(
                RaftStartFailure.Configuration,
                $"{name} uses the transport {facts.WantedTransport}, but this node uses {transport}: raft.transport must "
                    + "be the same on all nodes.");
        }

        return null;
    }

    private async Task<(EndPoint Member, NodeFacts? Facts, string Error, bool IsStranger)> AskAsync(EndPoint member, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(TimeSpan.FromSeconds(2));
        try
        {
            return (member, await client.GetFactsAsync(member, timeout.Token), string.Empty, false);
        }
        catch (Exception e) when (e is IOException or SocketException || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            return (member, null, Describe(e), PeerTrust.IsStranger(e));
        }
    }

    private static string Describe(Exception error) => error.GetBaseException() switch
    {
        _ when PeerTrust.IsStranger(error) => "authentication failed; compare scope and raft.password or raft.tls",
        SocketException { SocketErrorCode: SocketError.ConnectionRefused } => "not listening yet",
        OperationCanceledException => "timed out",
        _ => ErrorText.Of(error),
    };

    private static string Text(ImmutableArray<EndPoint> members) => string.Join(", ", members.Select(RaftAddress.Format).Order(StringComparer.Ordinal));

    [LoggerMessage(Message = "A new Raft group forms when all {Count} agents are running; "
        + "still waiting for {Missing}")]
    private static partial void LogWaiting(ILogger logger, LogLevel level, int count, string missing);
}
