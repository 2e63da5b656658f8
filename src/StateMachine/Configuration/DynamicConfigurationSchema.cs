using static Patroni.Raft.StateMachine.Configuration.SettingSchemas;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>Every key of the dynamic configuration (<c>GET /config</c>, <c>bootstrap.dcs</c>) as data.</summary>
public static class DynamicConfigurationSchema
{
    private const SettingPlaces Dynamic = SettingPlaces.Dynamic;

    /// <summary>Default of maximum_lag_on_failover in bytes.</summary>
    public const long DefaultMaximumLagOnFailover = 1_048_576;

    private static SettingSchema Slot(string key) => Section(key, "A permanent slot. The value 0 instead of a map declares a physical slot.",
    [
        Choice("type", "Slot type. A logical slot needs wal_level: logical.", ["physical", "logical"], "physical", Dynamic),
        Of("database", SettingType.Text, "Database of a logical slot.", places: Dynamic),
        Of("plugin", SettingType.Text, "Output plugin of a logical slot.", places: Dynamic),
        Choice("cluster_type", "Keep the slot only in a primary cluster, or only in a standby cluster.", ["primary", "standby"], "both", Dynamic),
    ], Dynamic) with
    { ScalarToo = true };

    private static SettingSchema Slots(string key, string description) =>
        new(key, SettingType.Map, description) { Places = Dynamic, UserKeys = Slot("*") };

    /// <summary>The whole dynamic configuration.</summary>
    public static SettingSchema Root { get; } = new("", SettingType.Map, "The dynamic configuration.")
    {
        Children =
        [
            Ranged("ttl", SettingType.Duration, "Duration of the leader lease. Values below 3 s are raised to 3 s.", 0, LeaseTimings.MaxMs, "10", Dynamic),
            Ranged("loop_wait", SettingType.Duration, "Maximum time between two iterations of the HA loop. At least 0.5 s, and lowered if needed to fit into ttl.", 0,
                LeaseTimings.MaxMs, "2", Dynamic),
            Ranged("retry_timeout", SettingType.Duration,
                "How long the agent retries a failing operation. At least 1 s, and lowered if needed to fit into ttl.", 0, LeaseTimings.MaxMs,
                "3", Dynamic),
            Ranged("maximum_lag_on_failover", SettingType.Bytes, "A replica with more replication lag is not promoted automatically.", 0, null, "1048576", Dynamic),
            Ranged("maximum_lag_on_syncnode", SettingType.Bytes, "A synchronous standby with more replication lag is replaced. 0 or -1 disables the check.", -1, null, "-1",
                Dynamic),
            Ranged("max_timelines_history", SettingType.Integer, "Number of timeline history entries to keep. 0 keeps all.", 0, int.MaxValue, "0", Dynamic),
            Ranged("primary_start_timeout", SettingType.Duration,
                "How long a crashed primary may take to restart before a failover to an eligible replica. 0 fails over immediately.", 0, LeaseTimings.MaxMs, "300",
                Dynamic),
            Ranged("master_start_timeout", SettingType.Duration, "Older spelling of primary_start_timeout.", 0, LeaseTimings.MaxMs, "", Dynamic),
            Ranged("primary_stop_timeout", SettingType.Duration,
                "With synchronous_mode: how long the primary may take to stop before PostgreSQL is killed. Otherwise, or with 0, only a stop without progress is ended.", 0,
                LeaseTimings.MaxMs, "0", Dynamic),
            Ranged("master_stop_timeout", SettingType.Duration, "Older spelling of primary_stop_timeout.", 0, LeaseTimings.MaxMs, "", Dynamic),
            Ranged("primary_stall_timeout", SettingType.Duration,
                "How long a primary may run without serving clients before a standby takes over. The default is ttl, but at least 15 s. 0 only reports the stall.",
                0, LeaseTimings.MaxMs, "", Dynamic),
            Ranged("primary_recovery_timeout", SettingType.Duration,
                "With synchronous_mode: how long the primary's crash recovery may take before a ready synchronous standby takes over. "
                    + "With 0, only primary_start_timeout applies.",
                0, LeaseTimings.MaxMs, "0", Dynamic),
            Ranged("primary_race_backoff", SettingType.Duration, "Maximum delay of a leader election while WAL from the old primary is still arriving.",
                0, LeaseTimings.MaxMs, "0", Dynamic),
            Choice("synchronous_mode", "Synchronous replication managed by the cluster. A new cluster sets it.",
                ["quorum"], "off", Dynamic, type: SettingType.BooleanOrChoice),
            Choice("synchronous_mode_strict",
                "Block commits while no synchronous standby is available. A new cluster sets auto, which blocks them only if it has two standbys.",
                ["auto"], "off", Dynamic, type: SettingType.BooleanOrChoice),
            Of("synchronous_fast_failover", SettingType.Boolean, "Obsolete. The agents remove the key, and refuse to turn it on.", "off", Dynamic)
                with { NoEffect = "remove the key, and set a low ttl for a fast failover" },
            Ranged("synchronous_node_count", SettingType.Integer, "Number of synchronous standbys.", 1, 1000, "1", Dynamic),
            Choice("synchronous_cross_site", "Which sites provide the synchronous standbys, relative to the primary's site.",
                ["any", "local_only", "remote_only", "prefer_local", "prefer_remote", "balanced"], "any", Dynamic),
            Of("preferred_site", SettingType.Text, "The site to which the primary returns by a switchover. Unset, the primary stays where it is.",
                places: Dynamic),
            Ranged("preferred_site_delay", SettingType.Duration,
                "How long a replica in preferred_site must be healthy before the return. Each return within 24 hours doubles the delay.",
                0, LeaseTimings.MaxMs, "300", Dynamic),
            Of("failsafe_mode", SettingType.Boolean, "Keep the primary running without a Raft quorum while all members confirm its leadership.", "off", Dynamic),
            Of("check_timeline", SettingType.Boolean, "Never elect a member automatically that has not reached the latest timeline.", "off", Dynamic),
            Of("auto_tune", SettingType.Boolean,
                "Derive the memory, WAL and worker parameters from each node's machine, and log more. Every other setting wins.",
                "off", Dynamic),
            Of("pause", SettingType.Boolean, "Cluster pause: disables automatic failover.", "off", Dynamic),
            Of("cluster_stopped", SettingType.Boolean,
                "Keep PostgreSQL stopped on all members, without a failover. Set by stop-cluster, and removed by start-cluster.", "off", Dynamic),
            Section("standby_cluster", "Follow a primary outside this cluster.",
            [
                Of("host", SettingType.Text, "Host of the remote primary. With a comma-separated list, the standby leader follows the writable host.", places: Dynamic),
                Of("port", SettingType.Text, "Port of the remote primary, or a comma-separated list with a port for each host.", "5432", Dynamic),
                Of("primary_slot_name", SettingType.Text, "Replication slot on the remote primary. The operator must create the slot.", places: Dynamic),
                Of("create_replica_methods", SettingType.TextList, "Methods for cloning the first member from the remote primary. Define the methods in the postgresql section.",
                    "basebackup", Dynamic),
                Of("restore_command", SettingType.Text, "Command that fetches WAL from an archive, on every member.", places: Dynamic),
                Of("archive_cleanup_command", SettingType.Text, "Command that removes old WAL from the archive, on every member.", places: Dynamic),
                Of("recovery_min_apply_delay", SettingType.Scalar, "Replay delay of the standby leader, in PostgreSQL's format, for example 5min.",
                    places: Dynamic),
            ], Dynamic),
            Ranged("member_slots_ttl", SettingType.Duration, "How long the slot of an absent member is kept. 0 drops the slot immediately.", 0, LeaseTimings.MaxMs * 365,
                "30min", Dynamic),
            Slots("slots", "Permanent replication slots. These slots exist on every node that can be promoted, and survive a failover."),
            Slots("permanent_slots", "Older spelling of slots."),
            Slots("permanent_replication_slots", "Older spelling of slots."),
            new("ignore_slots", SettingType.List, "Slots that the agent never drops.")
            {
                Places = Dynamic,
                Item = Section("*", "A slot is ignored if all given keys match.",
                [
                    Of("name", SettingType.Text, "Name of the slot.", places: Dynamic),
                    Choice("type", "Slot type.", ["physical", "logical"], "", Dynamic),
                    Of("database", SettingType.Text, "Database of a logical slot.", places: Dynamic),
                    Of("plugin", SettingType.Text, "Output plugin.", places: Dynamic),
                ], Dynamic),
            },
            Choice(
                "logical_slots",
                "A leader election prefers candidates with ready copies of all logical slots. 'preferred' only breaks ties. 'required' also outranks more WAL, "
                    + "within maximum_lag_on_failover.",
                ["preferred", "required"], "preferred", Dynamic),
            Of("manage_synchronized_standby_slots", SettingType.Boolean,
                "With synchronous_mode, from PostgreSQL 17 on: manage synchronized_standby_slots even without a permanent logical slot.", "off", Dynamic),
            Of("manage_subscriptions", SettingType.Boolean,
                "With synchronous_mode: set synchronous_commit = on for every subscription, "
                    + "so that a failover loses none of its rows.",
                "off", Dynamic),
            Of("drop_unknown_slots", SettingType.Boolean, "Drop every slot that is neither a member's nor permanent nor ignored, as Patroni does.", "off",
                Dynamic),
            BackupSettings.Schema,
            PostgresqlSchema.Section,
        ],
    };
}
