namespace Patroni.Raft.Tests.Shared;

/// <summary>The paths of a server certificate, of its key, and of the authority's certificate.</summary>
internal sealed record TlsFiles(string Certificate, string Key, string Authority);
