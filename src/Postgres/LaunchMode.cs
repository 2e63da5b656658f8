namespace Patroni.Raft.Postgres;

/// <summary>How PostgreSQL is started.</summary>
public enum LaunchMode
{
    /// <summary>With standby.signal: it cannot become writable without a promotion.</summary>
    Standby,
    /// <summary>Writable as soon as it is up; needs a lease.</summary>
    Primary,
    /// <summary>Writable but reachable only through a private socket directory: bootstrap's start. Existing signal files are left alone.</summary>
    Private,
}
