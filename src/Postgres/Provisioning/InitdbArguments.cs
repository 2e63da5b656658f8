using Patroni.Raft.Postgres.Configuration;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// The options of initdb. Unless <c>bootstrap.initdb</c> says otherwise, a new cluster has data checksums, and admits
/// no login without a password or a matching system user.
/// </summary>
public static class InitdbArguments
{
    private const string Checksums = "data-checksums", NoChecksums = "no-data-checksums";
    private static readonly string[] ReservedOptions = ["pgdata", "nosync", "pwfile", "sync-only", "version"];

    /// <summary>The setting with which the cluster cannot be created, and the cause; or null.</summary>
    public static (string Path, string Reason)? WhyRefused(PostgresSettings settings)
    {
        if (settings.InitdbOptions.FirstOrDefault(option => ReservedOptions.Contains(option.Name)
            || (option.Name == "username" && option.Value != settings.Superuser.Username)) is { } reserved)
            return ("bootstrap.initdb", $"option '{reserved.Name}' is set by the agent; remove it");
        if (!settings.In(isReplica: false).PgHba.IsEmpty || settings.Parameters.ContainsKey("hba_file")) return null;
        bool IsChosen(bool isLocal) =>
            settings.InitdbOptions.Any(option => option.Name == "auth" || option.Name == (isLocal ? "auth-local" : "auth-host"));
        bool admitsSuperuser = IsChosen(settings.UseUnixSocket) || (settings.UseUnixSocket && IsAdmittedAsPeer(settings));
        string? role = settings.Superuser.Password is null && !admitsSuperuser ? "superuser"
            : settings.Replication.Password is null && !IsChosen(isLocal: false) ? "replication"
            : null;
        return role is null ? null : ($"postgresql.authentication.{role}.password",
            "is missing, and the default rules of a new cluster ask for it; set a password, or write postgresql.pg_hba");
    }

    /// <summary>The defaults, and then the operator's options, because initdb uses the last value of an option.</summary>
    internal static IEnumerable<string> Of(PostgresSettings settings, int major)
    {
        string password = settings.Parameters.GetValueOrDefault("password_encryption") == "md5" ? "md5" : "scram-sha-256";
        yield return $"--username={settings.Superuser.Username}";
        yield return $"--auth-host={password}";
        yield return $"--auth-local={(IsAdmittedAsPeer(settings) || settings.Superuser.Password is null ? "peer" : password)}";
        if (!settings.InitdbOptions.Any(static option => option.Name is Checksums or NoChecksums)) yield return $"--{Checksums}";
        // Before version 18, initdb has no checksums by default, and no option to turn them off.
        foreach (ToolOption option in settings.InitdbOptions.Where(option => option.Name != NoChecksums || major >= 18))
            yield return option.ToString();
    }

    /// <summary>Whether peer authentication admits all logins that the agent makes through the Unix socket.</summary>
    private static bool IsAdmittedAsPeer(PostgresSettings settings) => !settings.UseUnixSocketReplication
        && (!settings.UseUnixSocket || settings.Superuser.Username == Environment.UserName);
}
