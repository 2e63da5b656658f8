using System.Globalization;
using System.Text;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>
/// The <c>application_name</c> under which a member streams. The standby's <c>primary_conninfo</c>, the primary's <c>synchronous_standby_names</c> and every
/// search in pg_stat_replication use this one mapping. It depends on the member's name alone, and must be the same in every version of the agent.
/// </summary>
public static class ApplicationNames
{
    /// <summary>PostgreSQL truncates a longer value (NAMEDATALEN - 1), but does not truncate the names in <c>synchronous_standby_names</c>.</summary>
    private const int MaximumLength = 63;
    private const int HashDigits = 16;

    // PostgreSQL's replication clients use these names unless they are given another one.
    private static readonly string[] OfPostgresClients = ["walreceiver", "pg_basebackup", "pg_receivewal", "pg_recvlogical"];

    /// <summary>
    /// The member's own name, as in Patroni, if PostgreSQL takes it literally. Otherwise an alias: the beginning of the name, a slash and a hash of the whole
    /// name. A member name cannot contain a slash, so an alias is never another member's name. An alias maps to itself.
    /// </summary>
    public static string Of(NodeName member)
    {
        string name = member.Value;
        if (IsTakenLiterally(name)) return name;
        string prefix = string.Concat(name.Take(MaximumLength - HashDigits - 1).Select(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '.' ? c : '_'));
        return string.Create(CultureInfo.InvariantCulture, $"{prefix}/{StableHash.Of(Encoding.UTF8.GetBytes(name)):x16}");
    }

    /// <summary>Whether PostgreSQL takes a connection for this member. It ignores case, even in quoted names (syncrep.c, SyncRepGetStandbyPriority).</summary>
    public static bool Matches(NodeName member, string applicationName) => Of(member).Equals(applicationName, StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether PostgreSQL cannot tell the connections of two different members apart.</summary>
    public static bool Collide(NodeName one, NodeName other) => one != other && Matches(one, Of(other));

    /// <summary>Whether a backup or a foreign standby with default settings would confirm commits in this member's place.</summary>
    public static bool IsOfPostgresClient(NodeName member) => Array.Exists(OfPostgresClients, name => Matches(member, name));

    /// <summary>
    /// Bytes outside printable ASCII become <c>?</c> before PostgreSQL 16 and <c>\xNN</c> from 16 on (pg_clean_ascii). <c>*</c> matches every standby, even
    /// in quotes. A standby that matches the placeholder would release the commits that strict mode blocks.
    /// </summary>
    private static bool IsTakenLiterally(string name) =>
        name.Length <= MaximumLength && !name.AsSpan().ContainsAnyExceptInRange(' ', '~') && name != "*"
        && (name == SyncNames.Placeholder || !name.Equals(SyncNames.Placeholder, StringComparison.OrdinalIgnoreCase));
}
