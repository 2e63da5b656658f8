using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Migration;

/// <summary>Settings that <c>migrate</c> adds to a file, and what the operator must know about them.</summary>
internal sealed record Addition(SettingMap Settings, string Notice);

/// <summary>The logins that <c>init</c> would write and a Patroni file often lacks. Only a node's file can have them.</summary>
internal static class MissingLogins
{
    private const int PasswordBytes = 24;

    /// <summary>
    /// Credentials for a REST API without an access rule, or null. Every node derives the same password from the Raft
    /// password. Local scripts of root and postgres keep working without it.
    /// </summary>
    /// <param name="merged">The file with the environment's settings.</param>
    /// <param name="raftPassword">The Raft password, or null.</param>
    public static Addition? OfRestApi(SettingMap merged, string? raftPassword)
    {
        SettingMap api = merged.Section("restapi");
        bool hasRule = (api["authentication"] ?? api["auth"] ?? api["allowlist"]) is not null
            || SettingReader.Boolean(api["allowlist_include_members"]) == true
            || SettingReader.Text(api["verify_client"])?.ToLowerInvariant() is "optional" or "required";
        // The command line and the agents would send the credentials of the section ctl instead.
        bool hasOtherLogin = (merged.Find("ctl.authentication") ?? merged.Find("ctl.auth")) is not null;
        if (hasRule || hasOtherLogin || raftPassword is not { Length: > 0 }) return null;
        byte[] derived = HMACSHA256.HashData(Encoding.UTF8.GetBytes(raftPassword), "restapi.authentication"u8);
        SettingMap login = Map(("username", Text("admin")), ("password", Text(Base64Url.EncodeToString(derived.AsSpan(0, PasswordBytes)))));
        return new(Map(("restapi", Map(("authentication", login), ("trust_local_users", Flag(true))))),
            "restapi.authentication is new, and equal on all nodes. The console and clients on other machines need it for changes");
    }

    /// <summary>
    /// A login for pg_rewind if the superuser cannot log in from another member, as in Debian's template; or null. The
    /// replication role can already read every file, so it gains no access, and the cluster needs no further password.
    /// </summary>
    public static Addition? OfRewind(SettingMap written, NodeConfiguration node)
    {
        if (node.Postgresql is not { Rewind: null, Superuser.Password: null } local
            || written.Find("postgresql.authentication.replication") is not SettingMap login
            || (login["password"] ?? login["password_file"]) is null || login["username"] is null) return null;
        HbaRules rules = HbaRules.Parse([DurableFile.TryRead(Path.Combine(local.ConfigDirectory, "pg_hba.conf")) ?? ""]);
        // This node's address stands for those of the other members.
        IPAddress? address = IPAddress.TryParse(local.ConnectAddress.Host, out IPAddress? parsed) ? parsed : null;
        HbaLogin From(string user, string? database) => new(user, database, IsLocal: false, address, MayUseTls: true);
        HbaLogin superuser = From(local.Superuser.Username, local.Database);
        if (rules.Problem is not null || !rules.NeedsPassword(superuser)) return null;

        string role = local.Replication.Username;
        string notice = $"postgresql.authentication.rewind is new, because {superuser.User} has no password for pg_rewind. "
            + $"Once for the cluster, run on the primary, in the database {local.Database}: {RewindTrial.GrantTo(role)}";
        if (address is null || rules.WhyRefused(From(role, local.Database)) is not null)
        {
            notice += $" Then add this rule to pg_hba, with the members' network: host {local.Database} {role} NETWORK "
                + (rules.MethodFor(From(role, null)) ?? "md5");
        }
        return new(Map(("postgresql", Map(("authentication", Map(("rewind", login)))))), notice);
    }
}
