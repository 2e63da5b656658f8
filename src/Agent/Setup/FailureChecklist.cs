using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The items of the production checklist that tell what a crash of this node would lead to.</summary>
public static class FailureChecklist
{
    /// <summary>The check of pg_rewind.</summary>
    public const string Rejoining = "rejoining";
    private const string Service = "service", Cancelled = "cancelled-commits";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(40);

    /// <summary>Runs the checks at the same time. A check that hangs gives a warning.</summary>
    public static Task<Finding[]> RunAsync(ILocalNode node, ClusterState state, NodeName self, CancellationToken cancellation)
    {
        async Task<Finding> InTimeAsync(string check, Func<Task<Finding>> run)
        {
            try
            {
                return await BackgroundJobs.OffloadAsync(run).WaitAsync(Limit, cancellation);
            }
            catch (Exception error) when (error is TimeoutException or IOException)
            {
                return NotChecked(check, "a disk or a server fails or hangs; run 'patroni-raft list'");
            }
        }

        List<Task<Finding>> checks = [InTimeAsync(Service, () => OfServiceAsync(cancellation))];
        if (node.Postgres is { } settings && state.Members.GetValueOrDefault(self) is { Report.State: PostgresState.Running })
        {
            checks.Add(InTimeAsync(Rejoining, () => OfRewindAsync(settings, state, self, cancellation)));
            checks.Add(InTimeAsync(Cancelled, () => Task.FromResult(OfLog(settings))));
        }
        return Task.WhenAll(checks);
    }

    internal static Finding OfUnit(AgentUnit? unit) => Of(Service, "systemd starts the agent after a reboot and after a crash", Warning, unit switch
    {
        null => "systemctl shows no system unit for the agent; make sure that something restarts it after a crash and after a reboot",
        { StartsAtBoot: false } => $"{unit.Name} does not start after a reboot; run 'systemctl enable {unit.Name}'",
        { Restarts: false } => $"{unit.Name} does not restart after a crash; set Restart=always with 'systemctl edit {unit.Name}'",
        _ => null,
    });

    private static async Task<Finding> OfServiceAsync(CancellationToken cancellation) =>
        (Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST") ?? Environment.GetEnvironmentVariable("SUPERVISOR_ENABLED")) is null
            ? OfUnit(await AgentUnit.FindAsync(cancellation))
            : new(Service, Ok, "Kubernetes or supervisord runs the agent; the restart policy is not checked");

    private static async Task<Finding> OfRewindAsync(PostgresSettings settings, ClusterState state, NodeName self, CancellationToken cancellation)
    {
        // A replica is rewound from the leader, and the leader from its successor.
        Member? source = Takeover.Assess(state, TakeoverPurpose.AutomaticFailover).Verdicts.Select(static one => one.Member)
            .Prepend(state.Leader is { } leader ? state.Members.GetValueOrDefault(leader) : null)
            .FirstOrDefault(member => member is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running } && member.Name != self);
        string? obstacle = await RewindTrial.FindObstacleAsync(settings, source is null ? null : new(source.Report.Host, source.Report.Port), cancellation);
        return source is null
            ? Of(Rejoining, "pg_rewind is installed and enabled; no other member runs to test the login", Warning, obstacle)
            : Of(Rejoining, "pg_rewind can log in to another member and read its files", Warning,
                obstacle is null ? null : $"pg_rewind would fail with {source.Name} as the leader: {obstacle}");
    }

    private static Finding OfLog(PostgresSettings settings) =>
        CancelledCommits.Count(settings.DataDir, Path.Combine(settings.StateDirectory, "postgresql.log"), DateTime.Now.AddDays(-1)) switch
        {
            null => NotChecked(Cancelled, "the agent has no log file of this PostgreSQL", Ok),
            0 => new(Cancelled, Ok, "the PostgreSQL log shows no cancelled commit in the last day"),
            var count => new(Cancelled, Warning, $"cancelled commits in the last day: {count}; {CancelledCommits.Advice}"),
        };
}
