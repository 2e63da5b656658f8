using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>The primary outside of the cluster that a standby cluster follows: the section <c>standby_cluster</c> of the dynamic configuration.</summary>
public sealed record RemotePrimary
{
    /// <summary>PostgreSQL's default, which libpq takes where no port is given.</summary>
    public const int DefaultPort = 5432;

    /// <summary>The PostgreSQL parameter in which a promotion stores <see cref="SlotName"/>. PostgreSQL accepts any name with a dot.</summary>
    public const string SlotParameter = "patroni_raft.remote_slot";

    /// <summary>
    /// What stands for it where a member is named as the source of WAL. No node can have this name, because names of nodes have no slash.
    /// </summary>
    public static NodeName Name { get; } = new("remote/primary");

    /// <summary>The same, followed without <see cref="SlotName"/>, which another member may need by now.</summary>
    public static NodeName WithoutSlot { get; } = new("remote/primary/without-slot");

    /// <summary>Whether a source of WAL is it, with its slot or without.</summary>
    /// <param name="source">The source; null for none.</param>
    public static bool Is(NodeName? source) => source == Name || source == WithoutSlot;

    /// <summary>Its host, or several separated by commas, of which the writable one is followed; empty when WAL comes from an archive only.</summary>
    public string Host { get; private init; } = "";

    /// <summary>Its port, or one for each host, separated by commas; empty for PostgreSQL's default.</summary>
    public string Port { get; private init; } = "";

    /// <summary>The slot that keeps WAL there; null for none.</summary>
    public string? SlotName { get; private init; }

    /// <summary>By which methods the first member is copied from it; empty for pg_basebackup.</summary>
    public ImmutableArray<string> CreateReplicaMethods { get; private init; } = [];

    /// <summary>Fetches WAL from an archive, on every member; null for none.</summary>
    public string? RestoreCommand { get; private init; }

    /// <summary>Clears that archive, on every member; null for none.</summary>
    public string? ArchiveCleanupCommand { get; private init; }

    /// <summary>How long the standby leader waits before it applies a commit, as PostgreSQL writes it; null for not at all.</summary>
    public string? ApplyDelay { get; private init; }

    /// <summary>The servers by which it can be reached, in the order in which they are written.</summary>
    public ImmutableArray<(string Host, int Port)> Servers
    {
        get
        {
            string[] hosts = Split(Host), ports = Split(Port);
            return [.. hosts.Select((host, i) => (host, PortOf(ports.Length == 0 ? "" : ports[ports.Length == 1 ? 0 : Math.Min(i, ports.Length - 1)])))];
        }
    }

    /// <summary>Whether the section asks to follow somebody: Patroni's rule, any of the three keys.</summary>
    internal static bool IsAsked(SettingMap section) =>
        new[] { "host", "port", "restore_command" }.Any(key => SettingReader.Text(section[key]) is { Length: > 0 });

    internal static RemotePrimary? Read(SettingMap section) => !IsAsked(section) ? null : new()
    {
        Host = SettingReader.Text(section["host"]) ?? "",
        Port = SettingReader.Text(section["port"]) ?? "",
        // As Patroni: whatever is written becomes a name that PostgreSQL takes.
        SlotName = Given(section, "primary_slot_name") is { } slot ? SlotNames.Of(new(slot)) : null,
        CreateReplicaMethods = [.. SettingReader.Texts(section["create_replica_methods"]) ?? []],
        RestoreCommand = Given(section, "restore_command"),
        ArchiveCleanupCommand = Given(section, "archive_cleanup_command"),
        ApplyDelay = Given(section, "recovery_min_apply_delay"),
    };

    internal static string[] Split(string list) => list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static int PortOf(string text) => int.TryParse(text, out int port) ? port : DefaultPort;

    private static string? Given(SettingMap section, string key) => SettingReader.Text(section[key]) is { Length: > 0 } text ? text : null;
}
