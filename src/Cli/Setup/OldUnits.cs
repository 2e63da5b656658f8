using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Setup;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Retires the systemd units of an adopted or migrated server, while the server keeps running.</summary>
internal sealed class OldUnits(AgentUser user, string data, string configuration, bool isMigrated = false)
{
    // The unit is neither stopped nor masked, because that would also affect every service that requires it.
    // systemd deletes the PIDFile and the RuntimeDirectory of a unit that ends.
    private const string DropIn = """
        # patroni-raft manages this server. This unit must neither start nor stop it.
        [Unit]
        ConditionPathExists=!/
        [Service]
        Restart=no
        RestartForceExitStatus=
        ExecStop=
        ExecStopPost=
        KillMode=none
        PIDFile=
        RuntimeDirectoryPreserve=yes

        """;

    private const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const string Manual = "See 'Retire the old systemd unit' in docs/migration.md.";

    /// <summary>The units to retire. Changes nothing.</summary>
    /// <exception cref="CliException">This command cannot retire one of them.</exception>
    public async Task<ServerUnit[]> CheckAsync(CancellationToken cancellation)
    {
        ServerUnit[] units = await ServerUnit.FindAsync(data, configuration, cancellation)
            ?? throw Refusal("systemd does not answer, so the server's unit is unknown. Repeat the command with sudo when 'systemctl status' works.");
        // A general service that ran Patroni only contains the server until its next restart, and doctor says so.
        if (isMigrated) units = Array.FindAll(units, static unit => !unit.IsShared);
        if (Array.Find(units, static unit => unit.IsShared) is { } shared)
            throw Refusal($"it runs inside {shared.Name}, which can stop or restart it. Remove the server from that service, and start it with pg_ctl.");
        return user.IsRoot || units.Length == 0 ? units : throw Refusal($"{units[0].Name} can start or stop it. Repeat the command with sudo. {Manual}");
    }

    /// <exception cref="CliException">A unit can still act. All units are then as before.</exception>
    public async Task RetireAsync(Terminal terminal, CancellationToken cancellation)
    {
        ServerUnit[] units = await CheckAsync(cancellation);
        if (units.Length == 0) return;
        foreach (string file in units.Select(DropInOf))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            DurableFile.Write(file, DropIn, Readable);
        }
        await ExistingServer.MustAsync("systemctl", ["daemon-reload"], cancellation);
        if (await CheckAsync(cancellation) is [var remaining, ..])
        {
            foreach (ServerUnit unit in units) DurableFile.Delete(DropInOf(unit));
            await ExistingServer.MustAsync("systemctl", ["daemon-reload"], cancellation);
            throw Refusal($"{DropInOf(remaining)} had no effect. Remove the later drop-in that 'systemctl cat {remaining.Name}' shows. {Manual}");
        }
        foreach (ServerUnit unit in units) terminal.Output.WriteLine($"Wrote {DropInOf(unit)}, so {unit.Name} no longer starts or stops the server.");
    }

    private static string DropInOf(ServerUnit unit) => $"/etc/systemd/system/{unit.Name}.d/{ServerUnit.DropInName}";

    private CliException Refusal(string cause) =>
        new($"{(isMigrated ? "The server's unit was not retired" : "The server cannot be adopted")}: {cause}");
}
