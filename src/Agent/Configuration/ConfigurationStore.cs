using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// The configuration in force. <see cref="Reload"/> (SIGHUP, POST /reload) reads everything again; on any problem the one in force stays.
/// </summary>
public sealed class ConfigurationStore(ConfigurationRequest request, NodeConfiguration first)
{
    private readonly Lock reloading = new();
    private readonly SettingMap started = first.Document;
    private volatile NodeConfiguration current = first;

    /// <summary>The configuration in force.</summary>
    public NodeConfiguration Current => current;

    /// <summary>Raised with a configuration that came into force by a reload.</summary>
    public event Action<NodeConfiguration>? Reloaded;

    /// <summary>Raised when the effect of managed TLS has changed.</summary>
    public event Action? TlsChanged;

    /// <summary>The configuration that a start would read now, or null if it is invalid. Changes nothing.</summary>
    public NodeConfiguration? ReadNext() => ConfigurationLoader.Load(request).Configuration;

    /// <summary>Reads everything again; identity, directories, the API's port and the Raft group keep their values until a restart, with a notice.</summary>
    /// <param name="check">Further problems of what was read; with any the configuration in force stays.</param>
    public ConfigurationResult Reload(Func<NodeConfiguration, IReadOnlyList<ConfigurationProblem>>? check = null)
    {
        lock (reloading)
        {
            var read = ConfigurationLoader.Load(request);
            if (read.Configuration is not { } next)
            {
                return read;
            }

            if (check?.Invoke(next) is { Count: > 0 } problems)
            {
                return new(null, problems, read.Notices);
            }

            var old = current;
            var notices = read.Notices.ToList();
            // A change between a password, certificates and no protection needs a restart.
            bool takesPasswords = old.Raft.Password is not null && next.Raft.Password is not null;
            var passwords = takesPasswords ? next.Raft : old.Raft;
            foreach (var path in new[] { "name", "scope", "namespace", "raft", "restapi.listen", "restapi.request_queue_size", "postgresql.data_dir",
                "restapi.listen_localhost", "postgresql.config_dir", "postgresql.config_base_name" })
            {
                if (!Same(NeedingRestart(started, path, takesPasswords), NeedingRestart(next.Document, path, takesPasswords)))
                {
                    notices.Add($"{path} changed; this takes effect when the agent is restarted"
                        + (path == "postgresql.data_dir" ? ". Copy the data only while the service is stopped" : ""));
                }
            }

            next = next with
            {
                Name = old.Name,
                Scope = old.Scope,
                IsWitness = old.IsWitness,
                Namespace = old.Namespace,
                Raft = old.Raft with { IsVoter = next.Raft.IsVoter, Password = passwords.Password, SecondPassword = passwords.SecondPassword },
                RestApi = next.RestApi with { Listen = old.RestApi.Listen, IsHttps = old.RestApi.IsHttps },
                Postgresql = next.Postgresql?.AsConfigured is { } p && old.Postgresql?.AsConfigured is { } was
                    ? (p with { DataDirectory = was.DataDirectory, ConfigDirectory = was.ConfigDirectory, ConfigBaseName = was.ConfigBaseName })
                        .After(old.Postgresql.Upgrade)
                    : old.Postgresql,
                Notices = [.. notices],
            };
            current = next = next.With(old.Tls);
            Reloaded?.Invoke(next);
            return new(next, [], notices);
        }
    }

    /// <summary>Puts the directories and the archive settings of a major upgrade into effect.</summary>
    internal void Apply(UpgradeRecord record)
    {
        lock (reloading) current = current with { Postgresql = current.Postgresql!.After(record) };
    }

    /// <summary>Puts a change of managed TLS into effect.</summary>
    internal void Apply(ManagedTls tls)
    {
        if (current.Tls == tls) return;
        lock (reloading) current = current.With(tls);
        TlsChanged?.Invoke();
    }

    private static SettingValue? NeedingRestart(SettingMap document, string path, bool takesPasswords)
    {
        if (path != "raft") return document.Find(path);
        string[] reloaded = takesPasswords ? ["voter", "password", "password_file", "second_password", "second_password_file"] : ["voter"];
        return reloaded.Aggregate(document.Section(path), static (raft, key) => raft.Without(key));
    }

    private static bool Same(SettingValue? a, SettingValue? b) =>
        (a is null && b is null) || (a is not null && b is not null && SettingJson.Write(a) == SettingJson.Write(b));
}
