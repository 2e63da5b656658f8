namespace Patroni.Raft.Cli.Proxies;

/// <summary>Renders the systemd units of a proxy. systemd finds the programs in its fixed search path.</summary>
internal static class ProxyUnits
{
    public const string Directory = "/etc/systemd/system";

    private const string GlobalName = "global.conf";

    /// <summary>The settings of the HAProxy process, which all clusters of a host share.</summary>
    public static GeneratedFile HaproxyGlobal(string directory) => new(Path.Combine(directory, GlobalName), """
        global
            user haproxy
            group haproxy
            chroot /var/lib/haproxy
            # A new worker takes every member for healthy until its first check.
            max-spread-checks 10ms

        """);

    public static GeneratedFile Haproxy()
    {
        ProxyProgram program = ProxyProgram.Haproxy;
        string files = $"-f {program.Directory}/{GlobalName} -f {program.Directory}";
        return new($"{Directory}/{program.OwnUnit}.service", $"""
            [Unit]
            Description=HAProxy for Patroni.Raft
            Wants=network-online.target
            After=network-online.target

            [Service]
            Type=notify
            ExecStart=haproxy -Ws {files}
            ExecReload=haproxy -Ws -c -q {files}
            ExecReload=kill -USR2 $MAINPID
            KillMode=mixed
            SuccessExitStatus=143
            Restart=always
            RestartSec=1
            # HAProxy derives its global maxconn from this limit.
            LimitNOFILE=131072

            [Install]
            WantedBy=multi-user.target

            """);
    }

    public static GeneratedFile PgBouncer(string user)
    {
        ProxyProgram program = ProxyProgram.PgBouncer;
        return new($"{Directory}/{program.OwnUnit}.service", $"""
            [Unit]
            Description=PgBouncer for Patroni.Raft
            After=network.target {ProxyProgram.Haproxy.OwnUnit}.service

            [Service]
            Type=exec
            User={user}
            ExecStart=pgbouncer {program.Directory}/pgbouncer.ini
            ExecReload=kill -HUP $MAINPID
            # This signal lets running transactions finish, and does not wait for idle clients.
            KillSignal=SIGINT
            TimeoutStopSec=10
            Restart=always
            RestartSec=1
            LimitNOFILE=16384

            [Install]
            WantedBy=multi-user.target

            """);
    }
}
