namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /unlogged-tables</c>.</summary>
public sealed record UnloggedTablesResponse(
    [Doc("Each table as database.schema.table.")] IReadOnlyList<string> Tables,
    [Doc("The databases that have unlogged relations, but could not be read.")] IReadOnlyList<string> UnreadDatabases)
{
    private const int Named = 50;

    /// <summary>The warning for a plan that moves the primary. Null without unlogged tables.</summary>
    public string? Warning()
    {
        string[] all = [.. Tables, .. UnreadDatabases.Select(static database => $"those of the database {database}")];
        string more = all.Length > Named ? $", and {all.Length - Named} more, which GET /unlogged-tables lists" : "";
        return all.Length == 0 ? null
            : $"the change of the primary empties these unlogged tables: {string.Join(", ", all.Take(Named))}{more}. "
                + "To keep the rows of a table, first run ALTER TABLE ... SET LOGGED";
    }
}
