namespace Patroni.Raft.Bench;

/// <summary>Where the programs are. Patroni's paths are empty if the mode does not measure Patroni.</summary>
internal sealed record Workplace(string PostgresBin, string PatroniRaft, string Patroni, string Etcd)
{
    public string Program(string name) => Path.Combine(PostgresBin, name);
}
