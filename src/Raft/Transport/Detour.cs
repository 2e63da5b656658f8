using System.Net;

namespace Patroni.Raft.Raft.Transport;

/// <summary>The way from a non-voter to a Raft leader that it cannot reach directly.</summary>
/// <param name="Leader">The Raft leader.</param>
/// <param name="Via">The voter that passes requests on.</param>
internal sealed record Detour(EndPoint Leader, EndPoint Via);
