using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Setup;

/// <summary>What a member's settings need from a machine. It contains no secret, so <c>join</c> gets it before the token is used.</summary>
/// <param name="Programs">Each program, with a setting that names it.</param>
/// <param name="VipInterface">The interface of the virtual IP addresses.</param>
/// <param name="Watchdog">The device of a required watchdog.</param>
/// <param name="Wildcard">The wildcard address on which the member's PostgreSQL listens.</param>
public sealed record MachineNeeds(IReadOnlyDictionary<string, string> Programs, string? VipInterface = null, string? Watchdog = null, string? Wildcard = null)
{
    private const string OnEvent = "on_event.command";

    /// <summary>The first virtual IP. A joining machine finds its own interface by this address.</summary>
    public string? VipAddress { get; init; }

    /// <summary>The directory of the WAL archive in a mounted backup repository.</summary>
    public string? ArchiveDirectory { get; init; }

    /// <summary>The needs of a node. Without the settings in effect, only its file counts.</summary>
    public static MachineNeeds Of(NodeConfiguration node, PostgresSettings? settings = null)
    {
        Dictionary<string, string> programs = [];
        void Add(string key, string? program) => _ = program?.Contains('=') == false && programs.TryAdd(program, key);

        Add(OnEvent, Executable.ProgramOf(node.OnEvent?.Command));
        if (node.Postgresql is not { ListenHosts: var hosts }) return new(programs);
        settings ??= AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        // The managed repository's method is not one of the operator's, although it can have the same name.
        if (settings.Repository?.ReplicaMethod is { } managed && settings.CreateReplicaMethods.Contains(managed))
            Add("backup.repository", Executable.ProgramOf(managed.Command));
        foreach ((string key, string? command) in UserCommands.Of(settings).Append(("postgresql.pre_promote", settings.PrePromote)))
            Add(key, Executable.ProgramOf(command));
        var parameters = settings.Parameters.Concat(settings.AsPrimary.Parameters).Concat(settings.AsReplica.Parameters).Concat(settings.RecoveryConf);
        foreach ((string name, string script) in parameters.Where(static one => one.Key.EndsWith("_command", StringComparison.Ordinal)))
            foreach (string program in Executable.ProgramsOfScript(script)) Add(name, program);
        return new(programs, node.Vip.Addresses.IsEmpty ? null : node.Vip.Interface, node.Watchdog.Mode == WatchdogMode.Required ? node.Watchdog.Device : null,
            hosts.Any(static host => host is "*" or "::") ? "*" : hosts.FirstOrDefault(static host => host == "0.0.0.0"))
        {
            VipAddress = node.Vip.Addresses.FirstOrDefault()?.ToString(),
            ArchiveDirectory = settings.Repository is { } repository ? RepositoryRehearsal.ArchiveDirectory(repository) : null,
        };
    }

    /// <summary>The part that a witness inherits.</summary>
    public MachineNeeds ForWitness() => new(Programs.Where(static program => program.Value == OnEvent).ToDictionary());
}
