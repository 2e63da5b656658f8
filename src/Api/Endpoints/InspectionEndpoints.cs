using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>POST /raft/inspection</c>: the checks of <c>join</c> and <c>doctor</c> that must run on a member.</summary>
internal static class InspectionEndpoints
{
    private const int MostProbes = 300;
    private static readonly TimeSpan CheckLimit = TimeSpan.FromSeconds(45), ProfileLimit = TimeSpan.FromSeconds(10);

    public static async Task Post(HttpContext context, ApiContext api)
    {
        RequestRecord.Omit(context);
        if (await RequestFields.ReadTypedAsync<InspectionRequest>(context) is { } request)
            await Reply.Json(context, await InspectAsync(api, request, context.RequestAborted));
    }

    public static async Task<InspectionResponse> InspectAsync(ApiContext api, InspectionRequest request, CancellationToken cancellation)
    {
        long now = api.Options.Clock.GetUtcNow().ToUnixTimeMilliseconds();
        NodeSnapshot snapshot = api.View.Snapshot;
        ClusterState state = snapshot.State;
        Task<IReadOnlyDictionary<string, string>> probes = ReachProbe.FailuresAsync((request.Probes ?? []).OfType<string>().Take(MostProbes), cancellation);
        Task<Finding[]> afterFailure = request.Full && api.Node is ILocalNode own
            ? FailureChecklist.RunAsync(own, state, snapshot.Self, cancellation)
            : Task.FromResult<Finding[]>([]);
        Task<ProfileFacts?> profile = (request.Full || request.Profile == true) && api.Node is ILocalNode asked
            ? InTimeAsync(() => ProfileFacts.ReadAsync(asked, state, cancellation), ProfileLimit, null, cancellation)
            : Task.FromResult<ProfileFacts?>(null);
        bool isReserve = state.Upgrade?.KeptReserve == snapshot.Self;
        (ServerInventory? server, Finding[] findings) =
            request.Full && api.Node is ILocalNode node ? await CheckInTimeAsync(node, isReserve, CheckLimit, cancellation) : (null, []);
        IReadOnlyList<string>? plain = request.PlainClients == true && api.Node is ILocalNode { Postgres: { } postgres }
            ? await PlainClients.ReadAsync(postgres, state.Members.Keys, cancellation)
            : null;
        string[] voters = [.. api.Node.RaftMembers.Select(static voter => voter.Address)];
        return new(
            snapshot.Self.Value, VoterAgent.Version, RuntimeInformation.OSArchitecture.ToString(), now,
            [.. state.Peers.Values.Select(peer => AddressesOf(peer, state, voters))], await probes, [.. findings, .. await afterFailure],
            state.Leader?.Value, state.SystemIdentifier == 0 ? null : $"{state.SystemIdentifier}", server,
            api.Node is ILocalNode local ? MachineNeeds.Of(local.Configuration, local.Postgres) : null, plain, await profile);
    }

    private static NodeAddresses AddressesOf(Peer peer, ClusterState state, string[] voters) => new(
        peer.Name.Value, peer.RaftAddress, peer.ApiUrl, peer.Kind == PeerKind.Witness, !peer.IsNonVoter,
        state.Members.GetValueOrDefault(peer.Name) is { Report: { State: PostgresState.Running, Host.Length: > 0 } report }
            ? new HostPort(report.Host, report.Port).ToString()
            : null,
        LeftBehind: state.Generation > 1 && !peer.IsNonVoter && voters.Length > 0 && !voters.Contains(peer.RaftAddress));

    internal static Task<(ServerInventory?, Finding[])> CheckInTimeAsync(
        ILocalNode node, bool isReserve, TimeSpan limit, CancellationToken cancellation)
    {
        Finding late = Finding.NotChecked(
            "machine", $"the checks did not finish within {limit.TotalSeconds} s; a disk or PostgreSQL may hang", Finding.Failed);
        return InTimeAsync(() => CheckAsync(node, isReserve, cancellation), limit, (null, [late]), cancellation);
    }

    /// <summary>The work gets a thread of its own, because a read from a hung disk cannot be cancelled.</summary>
    private static async Task<T> InTimeAsync<T>(Func<Task<T>> work, TimeSpan limit, T ifLate, CancellationToken cancellation)
    {
        try
        {
            return await Task.Run(work, cancellation).WaitAsync(limit, cancellation);
        }
        catch (TimeoutException)
        {
            return ifLate;
        }
    }

    private static async Task<(ServerInventory?, Finding[])> CheckAsync(ILocalNode node, bool isReserve, CancellationToken cancellation)
    {
        List<Finding> findings = [.. NodeChecklist.OfMachine(node.Configuration), await TlsChecklist.OfApiAsync(node.Configuration, cancellation)];
        if (node.Postgres is not { } settings) return (null, [.. findings]);
        findings.AddRange(NodeChecklist.OfUnits(await ServerUnit.FindAsync(settings.DataDir, settings.EffectiveConfigDir, cancellation)));
        if (isReserve) return (null, [.. findings, Finding.NotChecked("postgres", "the reserve of a major upgrade stays stopped")]);
        (ServerInventory? server, VisitFailure? problem) = await ServerInventory.ReadAsync(settings, cancellation);
        if (problem is { IsUnfinished: true })
            return (null, [.. findings, Finding.NotChecked("postgres", $"{problem.Cause}; {problem.NextStep}", Finding.Failed)]);
        if (server is null)
            return (null, [.. findings, new("postgres", Finding.Failed, $"the agent cannot query PostgreSQL: {ErrorText.Of(problem!.Error!)}")]);
        string programs = Path.GetDirectoryName(settings.Binary("postgres")) ?? "";
        findings.AddRange(await Installation.ReadAsync(programs, cancellation) is { } installed
            ? InstallationChecks.Run(installed, server)
            : [Finding.NotChecked("postgres-version", $"postgres cannot be run in {programs}")]);
        if (PgWrapper.Of(settings) is { } wrapper)
            findings.Add(await NodeChecklist.OfClientsAsync(wrapper, server.Version / 10_000, cancellation));
        return (server, [.. findings, .. NodeChecklist.OfServer(server), await TlsChecklist.OfServerAsync(node.Configuration, settings, cancellation)]);
    }
}
