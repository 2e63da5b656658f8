using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Places where settings stood in earlier versions of Patroni, which still reads them, and container images still write them. Each value moves to its
/// present place; where both are written the present one counts.
/// </summary>
internal static class OlderSpellings
{
    public static SettingMap Move(SettingMap document)
    {
        document = WithCredentials(document);
        if (document["postgresql"] is not SettingMap postgres)
        {
            return document;
        }

        if (document["name"] is null && postgres["name"] is { } name)
        {
            document = document.With("name", name);
        }

        return document.With("postgresql", WithAuthentication(postgres));
    }

    /// <summary>Reads <c>auth: 'user:password'</c> in the sections <c>restapi</c> and <c>ctl</c>.</summary>
    internal static SettingMap WithCredentials(SettingMap document) => WithCredentials(WithCredentials(document, "restapi"), "ctl");

    private static SettingMap WithCredentials(SettingMap document, string name)
    {
        SettingMap section = document.Section(name);
        if (section["auth"] is not SettingScalar pair || pair.Text.Split(':', 2) is not [var user, var password]) return document;
        SettingMap credentials = SettingMap.Empty.With("username", pair with { Text = user }).With("password", pair with { Text = password });
        return document.With(name, section.Without("auth").With("authentication", section["authentication"] ?? credentials));
    }

    /// <summary>Before there was an <c>authentication</c> section its users stood beside it, and one for pg_rewind switched that on.</summary>
    private static SettingMap WithAuthentication(SettingMap postgres)
    {
        if (postgres["authentication"] is not null)
        {
            return postgres;
        }

        var users = SettingMap.Empty;
        foreach (var (from, to) in new[] { ("pg_rewind", "superuser"), ("superuser", "superuser"), ("replication", "replication") })
        {
            if (postgres[from] is SettingMap user)
            {
                users = (users with { Line = user.Line, Source = user.Source }).With(to, user);
                postgres = postgres.Without(from);
                postgres = from == "pg_rewind" && postgres["use_pg_rewind"] is null
                    ? postgres.With("use_pg_rewind", new SettingScalar("true", SettingScalarKind.Boolean, user.Line, user.Source))
                    : postgres;
            }
        }

        return users.Entries.IsEmpty ? postgres : postgres.With("authentication", users);
    }
}
