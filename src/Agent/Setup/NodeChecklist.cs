using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The items of the production checklist that an agent checks on its own machine.</summary>
public static class NodeChecklist
{
    private const int LowestFreePercent = 10;
    private const UnixFileMode ForOthers = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.GroupWrite;

    private static readonly (string Name, string Code)[] DurabilitySettings =
        [("fsync", ProblemCodes.Durability), ("full_page_writes", ProblemCodes.FullPageWrites)];

    /// <summary>Checks the agent's machine and configuration. Reads the disks, so it can block.</summary>
    public static IEnumerable<Finding> OfMachine(NodeConfiguration node)
    {
        string[] notices = [.. node.Notices.Where(static notice => !LocalNotices.IsAboutFirstConfiguration(notice))];
        if (notices.Length == 0) yield return new("configuration", Ok, "no setting of the configuration file is ignored");
        foreach (string notice in notices) yield return new("configuration", Warning, notice);
        if (node.Tls is { IsRotating: true })
        {
            yield return new("ca-rotation", Warning,
                "the old CA is still trusted; give every client the output of 'patroni-raft tls show', then run 'patroni-raft tls rotate-ca --finish'");
        }
        if (File.Exists(node.Source))
        {
            yield return Of("file-mode", "other users cannot read the configuration file", Warning,
                (File.GetUnixFileMode(node.Source) & ForOthers) == 0 ? null : $"other users can read or change {node.Source}; set its mode to 0600");
        }
        // Not among the cluster's conditions, which any client can read.
        foreach (string path in PublishedPasswords.OfPostgres(node))
        {
            yield return new("authentication", Failed,
                $"{path} comes from a sample, and PostgreSQL listens for other machines; see 'Change passwords' in docs/security.md");
        }
        IEnumerable<string> directories = new[] { node.Raft.DataDirectory, node.Postgresql?.DataDirectory }.OfType<string>().Where(Directory.Exists);
        foreach (Finding finding in directories.Select(OfStorage).Distinct()) yield return finding;
    }

    /// <summary>Checks that only the agent can start and stop PostgreSQL. Null stands for a systemd that cannot be queried.</summary>
    public static IEnumerable<Finding> OfUnits(ServerUnit[]? units) => units is null
        ? [NotChecked("postgres-unit", "systemctl fails for the agent's user")]
        : units.Select(static unit => new Finding("postgres-unit", unit is { IsInUse: true, IsShared: false } ? Failed : Warning, unit.IsShared
                ? $"PostgreSQL runs inside {unit.Name}; make sure that this service does not start it, and run 'patroni-raft restart CLUSTER MEMBER'"
                : $"{unit.Name} can stop PostgreSQL, or start a fenced primary; see 'Retire the old systemd unit' in docs/migration.md"))
            .DefaultIfEmpty(new("postgres-unit", Ok, "no other systemd unit can start or stop PostgreSQL"));

    /// <summary>Checks that Debian's client programs reach the server, in its version.</summary>
    public static async Task<Finding> OfClientsAsync(PgWrapper wrapper, int major, CancellationToken cancellation) =>
        Of("client-programs", "psql and pg_dump reach the managed server in its version", Warning,
            await wrapper.WhyMissedAsync(major, cancellation) is { } cause
                ? $"for user {Environment.UserName}, {cause}; to use the managed server, make '{wrapper.Entry(major)}' the first line of "
                    + wrapper.UserFile
                : null);

    /// <summary>Checks the settings of a running PostgreSQL.</summary>
    public static IEnumerable<Finding> OfServer(ServerInventory server)
    {
        bool IsOn(string name) => server.Settings[name] != "off";

        yield return Of("durability", "fsync and full_page_writes are on", Failed,
            OfDurability(server) is [_, ..] risks ? string.Join("; ", risks.Select(static risk => risk.Message)) : null);
        yield return Of("checksums", "data checksums are on, and no page has failed them", Warning, server.DamagedDatabases is [_, ..] damaged
            ? $"pages of {string.Join(", ", damaged)} have failed their checksums; check the disk, and re-clone this member with 'patroni-raft reinit CLUSTER MEMBER' "
                + "(switch over first if it is the leader)"
            : IsOn("data_checksums") ? null
            : IsOn("wal_log_hints") ? $"data checksums are off, so corruption can go unnoticed; see {DataFormat.Procedure}"
            : "data checksums and wal_log_hints are off, so pg_rewind cannot work; turn wal_log_hints on and restart");
        yield return Of("postgres-authentication", "pg_hba.conf has no weak rule, and no password is stored as MD5", Warning,
            server.WeakRules.Count > 0 ? $"pg_hba.conf admits other hosts with trust or a clear text password in line {string.Join(", ", server.WeakRules)}"
            : server.InvalidRules is [_, ..] invalid
                ? $"PostgreSQL cannot load pg_hba.conf, so older rules are in force and a restart would fail; correct line {string.Join(", ", invalid)}"
            : server.Md5Roles > 0 ? $"{server.Md5Roles} roles have MD5 passwords; set them again with password_encryption = scram-sha-256"
            : null);
    }

    /// <summary>One problem for each setting that lets a crash corrupt the data.</summary>
    internal static MemberProblem[] OfDurability(ServerInventory server) =>
    [
        .. from setting in DurabilitySettings
           where server.Settings[setting.Name] == "off"
           select new MemberProblem(setting.Code, $"{setting.Name} is off, so a crash can corrupt the data; turn it on where "
               + "'patroni-raft show-config --effective' shows it"),
    ];

    internal static Finding OfStorage(string directory)
    {
        try
        {
            var drive = new DriveInfo(directory);
            long percent = 100 * drive.AvailableFreeSpace / Math.Max(drive.TotalSize, 1);
            return Of("storage", "the disks are persistent and have free space", Warning,
                drive.TotalSize > 0 && percent < LowestFreePercent ? $"the file system of {directory} has only {percent} % free space"
                : drive.DriveFormat is "tmpfs" or "ramfs" or "overlay" or "overlayfs" ? $"{directory} is on {drive.DriveFormat}; use a persistent file system"
                : null);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new("storage", Failed, $"{directory} cannot be examined: {ErrorText.Of(error)}");
        }
    }
}
