using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Derives the settings of PostgreSQL from one ordered table of layers. Pure. <see cref="ServerLayers"/> then adds the role and
/// the operator's files, and <see cref="SettingSources"/> tells which layer has decided each value.
/// </summary>
public static class SettingsResolver
{
    /// <summary>Each layer gets the result of the earlier ones, beginning with <see cref="AgentSettings.AsConfigured"/>.</summary>
    private static readonly (string Name, Func<PostgresSettings, SettingInputs, PostgresSettings> Apply)[] Layers =
    [
        ("standby_cluster", WithRemoteArchive),
        ("backup setup", WithRepository),
        ("managed TLS", WithTls),
        ("major upgrade", static (settings, inputs) =>
            inputs.Node.Postgresql!.Upgrade.AwaitedHook is { } change ? WithoutArchive(settings, change.To) : settings),
        ("standby leader", static (settings, inputs) =>
            inputs.Facts.IsStandbyLeader && settings.AsStandbyLeader is { } leading ? settings with { AsReplica = leading } : settings),
        ("former standby_cluster", static (settings, inputs) =>
            WithRecovery(settings, "restore_command", inputs.Facts.FormerRestoreCommand)),
        ("logical slots", static (settings, inputs) => settings with { SendsCascadeFeedback = inputs.Facts.SendsCascadeFeedback }),
    ];

    /// <summary>The settings after all layers.</summary>
    /// <param name="inputs">The inputs.</param>
    /// <param name="configured">Replaces the configured settings, to predict the effect of a change.</param>
    /// <exception cref="InvalidOperationException">The node is a witness.</exception>
    public static PostgresSettings Resolve(SettingInputs inputs, PostgresSettings? configured = null) =>
        Stages(inputs, configured ?? AgentSettings.AsConfigured(inputs.Node, inputs.Dynamic)).Last().Settings;

    /// <summary>The settings after each layer.</summary>
    internal static IEnumerable<(string Layer, PostgresSettings Settings)> Stages(SettingInputs inputs, PostgresSettings settings)
    {
        foreach (var (name, apply) in Layers) yield return (name, settings = apply(settings, inputs));
    }

    /// <summary>Every member of a standby cluster may lead it, and gets its archive's commands.</summary>
    private static PostgresSettings WithRemoteArchive(PostgresSettings settings, SettingInputs inputs)
    {
        settings = WithRecovery(settings, "restore_command", inputs.Dynamic.Remote?.RestoreCommand);
        return WithRecovery(settings, "archive_cleanup_command", inputs.Dynamic.Remote?.ArchiveCleanupCommand);
    }

    private static PostgresSettings WithRepository(PostgresSettings settings, SettingInputs inputs)
    {
        (NodeConfiguration node, DynamicConfiguration dynamic, ClusterFacts facts) = inputs;
        if (dynamic.Backup.Repository is not { } name) return settings;
        var repository = new BackupRepository(name, node.Raft.DataDirectory, node.Scope);
        // The dynamic configuration overrides base_parameters, so an adopted command that was given up does not return.
        const string Archiver = "archive_command";
        if (!dynamic.Postgresql.Parameters.ContainsKey(Archiver) && settings.Parameters.GetValueOrDefault(Archiver)
            == SettingReader.Text(node.Postgresql!.Document.Section(EffectivePostgres.BaseParameters)[Archiver]))
        {
            settings = settings with { Parameters = settings.Parameters.Remove(Archiver) };
        }
        settings = repository.AddTo(settings);
        const string Methods = "create_replica_methods";
        if (!facts.ClonesFromBackup || (node.Postgresql!.Document[Methods] ?? dynamic.Postgresql.Document[Methods]) is not null)
            return settings;
        // Options of pg_basebackup can place WAL and tablespaces, which pgBackRest would not know of.
        return settings.CreateReplicaMethods is [{ IsBaseBackup: true, Options.IsEmpty: true } fallback]
            ? settings with { CreateReplicaMethods = [repository.ReplicaMethod, fallback] }
            : settings;
    }

    private static PostgresSettings WithTls(PostgresSettings settings, SettingInputs inputs) =>
        inputs.Node.Tls?.Apply(settings, inputs.Dynamic.IsStandbyCluster)
        ?? (inputs.Facts.HasLostTlsFiles ? ManagedTls.RejectPlainLogins(settings) : settings);

    /// <summary>Until the hook has prepared the archive for the version in effect, PostgreSQL keeps its WAL and restores none.</summary>
    private static PostgresSettings WithoutArchive(PostgresSettings settings, int major)
    {
        string[] archiving = major >= 15 ? ["archive_command", "archive_library"] : ["archive_command"];
        RoleSettings Without(RoleSettings role) => role == RoleSettings.None ? role : role with { Parameters = role.Parameters.RemoveRange(archiving) };
        return settings with
        {
            Parameters = settings.Parameters.SetItems(archiving.Select(static name => KeyValuePair.Create(name, ""))),
            RecoveryConf = settings.RecoveryConf.SetItem("restore_command", "").SetItem("archive_cleanup_command", ""),
            AsPrimary = Without(settings.AsPrimary),
            AsReplica = Without(settings.AsReplica),
        };
    }

    private static PostgresSettings WithRecovery(PostgresSettings settings, string name, string? value) =>
        value is null ? settings : settings with { RecoveryConf = settings.RecoveryConf.SetItem(name, value) };
}
