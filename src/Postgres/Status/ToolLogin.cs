using Patroni.Raft.Postgres.Configuration;

namespace Patroni.Raft.Postgres.Status;

/// <summary>The agent's own login to the local server, for a program that takes no connection string.</summary>
internal sealed class ToolLogin : IDisposable
{
    private readonly string passFile;

    /// <param name="settings">The instance.</param>
    /// <param name="role">The role that the sessions assume, or null.</param>
    /// <param name="purpose">Names the password file. Only one login may use it at a time.</param>
    public ToolLogin(PostgresSettings settings, string? role = null, string purpose = "upgrade")
    {
        passFile = Path.Combine(settings.StateDirectory, $"{purpose}-pgpass");
        PassFile.Write(passFile, [new(LocalServer.RunningAddress(settings, settings.Superuser), settings.Superuser)]);
        Environment = settings.Superuser.Options.Where(static option => option.Key.StartsWith("ssl", StringComparison.Ordinal))
            .ToDictionary(static option => "PG" + option.Key.ToUpperInvariant(), static option => option.Value);
        Environment["PGPASSFILE"] = passFile;
        Environment["PGOPTIONS"] = OptionsOf(settings.DataDir)
            + (role is null || role == settings.Superuser.Username ? "" : $" -c role={LocalServer.Escape(role)}");
    }

    /// <summary>The variables of libpq.</summary>
    public Dictionary<string, string> Environment { get; }

    /// <summary>
    /// The options of a session. In a large schema, the catalog queries reach the cost at which JIT compilation begins. pg_dump also
    /// plans a join for every relation, and the cost estimate of a merge join reads the ends of the indexes each time.
    /// </summary>
    public static string OptionsOf(string dataDir) => SessionOptions.OfSuperuser(dataDir) + " -c jit=off -c enable_mergejoin=off";

    public void Dispose() => File.Delete(passFile);
}
