using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The settings that differ from node to node.</summary>
/// <param name="Scope">The name of the cluster.</param>
/// <param name="Name">The name of the node.</param>
/// <param name="Address">The host part of all its addresses.</param>
/// <param name="ApiPort">The port of the REST API.</param>
/// <param name="RaftPort">The Raft port.</param>
/// <param name="RaftDirectory">raft.data_dir.</param>
/// <param name="Postgres">Null for a witness.</param>
internal sealed record NodePlan(string Scope, string Name, string Address, int ApiPort, int RaftPort, string RaftDirectory, PostgresPlan? Postgres)
{
    public const int DefaultPort = 5432, DefaultApiPort = 8008, DefaultRaftPort = 7008;

    /// <summary>The node's <c>site</c>, or null.</summary>
    public string? Site { get; init; }

    public string At(int port) => new HostPort(Address, port).ToString();

    public NodeAddresses Addresses => new(Name, At(RaftPort), $"http://{At(ApiPort)}", Postgres is null, true, Postgres is null ? null : At(Postgres.Port));
}

/// <summary>The PostgreSQL of a new node.</summary>
/// <param name="Port">Its port.</param>
/// <param name="BinDirectory">postgresql.bin_dir.</param>
/// <param name="DataDirectory">postgresql.data_dir.</param>
/// <param name="SocketDirectory">Replaces the default directory of the Unix socket, if the agent may not write there.</param>
internal sealed record PostgresPlan(int Port, string BinDirectory, string DataDirectory, string? SocketDirectory);
