namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>A file or a directory of the server from which a rewind or a clone copies.</summary>
/// <param name="Path">Relative to the data directory.</param>
/// <param name="Size">The bytes that are copied.</param>
/// <param name="TablespaceLocation">The target of a link in pg_tblspc; otherwise empty.</param>
/// <param name="IsDirectory">Also true for a link to a directory.</param>
internal sealed record SourceFile(string Path, long Size, string TablespaceLocation, bool IsDirectory);
