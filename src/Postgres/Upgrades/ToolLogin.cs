using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The agent's own login to the local server, for a program that takes no connection string.</summary>
internal sealed class ToolLogin : IDisposable
{
    private readonly string passFile;

    public ToolLogin(PostgresSettings settings)
    {
        passFile = Path.Combine(settings.StateDirectory, "upgrade-pgpass");
        PassFile.Write(passFile, [new(LocalServer.RunningAddress(settings, settings.Superuser), settings.Superuser)]);
        Environment = settings.Superuser.Options.Where(static option => option.Key.StartsWith("ssl", StringComparison.Ordinal))
            .ToDictionary(static option => "PG" + option.Key.ToUpperInvariant(), static option => option.Value);
        Environment["PGPASSFILE"] = passFile;
    }

    /// <summary>The variables of libpq.</summary>
    public Dictionary<string, string> Environment { get; }

    public void Dispose() => File.Delete(passFile);
}
