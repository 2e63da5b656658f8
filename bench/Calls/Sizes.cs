using System.Globalization;

namespace Patroni.Raft.Bench.Calls;

/// <summary>What a cluster has in addition to the production profile.</summary>
/// <param name="Databases">Databases.</param>
/// <param name="Tables">Tables in all of these databases, each with a primary key.</param>
/// <param name="Roles">Roles with a login.</param>
/// <param name="Rules">Lines of pg_hba.conf.</param>
/// <param name="Files">Empty relation files in one database.</param>
/// <param name="Wal">Archived WAL segments.</param>
/// <param name="Backups">Full backups.</param>
internal sealed record Sizes(int Databases, int Tables, int Roles, int Rules, int Files, int Wal, int Backups)
{
    public static Sizes Usual { get; } = new(Databases: 2, Tables: 200, Roles: 100, Rules: 50, Files: 1000, Wal: 5000, Backups: 10);

    public Sizes Times(int factor) =>
        new(Databases * factor, Tables * factor, Roles * factor, Rules * factor, Files * factor, Wal * factor, Backups * factor);

    /// <summary>Applies a list such as <c>files=50000,roles=1000</c>.</summary>
    /// <exception cref="ArgumentException">A name is unknown, or a number is invalid.</exception>
    public Sizes With(string? changes) => (changes?.Split(',') ?? []).Aggregate(this, static (sizes, change) => sizes.WithOne(change));

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{Databases:N0} databases, {Tables:N0} tables, {Roles:N0} roles, {Rules:N0} `pg_hba` rules, {Files:N0} further files, "
        + $"{Wal:N0} archived segments and {Backups:N0} backups");

    private Sizes WithOne(string change)
    {
        if (change.Split('=') is not [var name, var text] || !int.TryParse(text, CultureInfo.InvariantCulture, out int count) || count < 1)
            throw new ArgumentException($"The size {change} must have the form NAME=N, and N must be at least 1.");
        return name switch
        {
            "databases" => this with { Databases = count },
            "tables" => this with { Tables = count },
            "roles" => this with { Roles = count },
            "rules" => this with { Rules = count },
            "files" => this with { Files = count },
            "wal" => this with { Wal = count },
            "backups" => this with { Backups = count },
            _ => throw new ArgumentException($"There is no size {name}. Choose from: databases, tables, roles, rules, files, wal, backups."),
        };
    }
}
