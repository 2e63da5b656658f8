using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The dynamic configuration that <c>init</c> gives a new cluster, and <c>harden</c> a running one.</summary>
internal static class Profile
{
    /// <summary>
    /// The settings of the agents, which an adopted server gets too. The lease is the shortest that outlasts a snapshot
    /// which freezes the primary's disk for 7 s: it must cover the freeze, <c>loop_wait</c> and a margin of 0.5 s.
    /// </summary>
    public static SettingMap Cluster { get; } = DefaultReplication.Profile.Merge(
        Map(("ttl", Number(9)), ("loop_wait", Number(1)), ("primary_recovery_timeout", Number(15))));

    /// <summary>
    /// Makes crash recovery flush each file system once, instead of every file. PostgreSQL can do that from version 14,
    /// and Linux reports the write errors of syncfs() from version 5.8.
    /// </summary>
    public static SettingMap FastCrashRecovery(int major) => major >= 14 && Environment.OSVersion.Version >= new Version(5, 8)
        ? Parameters(("recovery_init_sync_method", Text("syncfs")))
        : SettingMap.Empty;

    /// <summary>The settings of a server that has none of its own, as an adopted or a restored one has.</summary>
    public static SettingMap EmptyServer()
    {
        const int UsualWorkers = 8, OtherWorkers = 4;
        // The number of workers must agree between the members, so the first node decides it.
        int workers = Environment.ProcessorCount + OtherWorkers;
        SettingMap settings = Tuning.Merge(Keepalives).Merge(StandbyQueries);
        return workers > UsualWorkers ? settings.Merge(Parameters(("max_worker_processes", Number(workers)))) : settings;
    }

    /// <summary>Lets each member derive its memory, WAL and worker parameters.</summary>
    public static SettingMap Tuning => Map(("auto_tune", Flag(true)));

    /// <summary>Ends the session of a lost client host after two minutes, which frees its locks. Linux waits two hours.</summary>
    public static SettingMap Keepalives => Parameters(
        ("tcp_keepalives_idle", Number(60)), ("tcp_keepalives_interval", Number(10)), ("tcp_keepalives_count", Number(6)));

    /// <summary>
    /// Lets a dump finish on a standby. The feedback keeps vacuum from removing rows that the dump needs. It is sent every
    /// second, because an idle standby holds back vacuum until its next message. The delay is for the lock with which vacuum
    /// truncates a table, and stays short, because a failover must replay the WAL that has waited.
    /// </summary>
    public static SettingMap StandbyQueries => Parameters(
        ("hot_standby_feedback", Text("on")), ("wal_receiver_status_interval", Text("1s")),
        ("max_standby_streaming_delay", Text("1min")));

    private static SettingMap Parameters(params (string, SettingValue)[] parameters) =>
        Map(("postgresql", Map(("parameters", Map(parameters)))));
}
