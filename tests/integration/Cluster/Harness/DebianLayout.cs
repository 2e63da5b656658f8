namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A node as pg_createconfig_patroni and pg_createcluster of Debian set it up, below the test's directory.</summary>
internal static class DebianLayout
{
    /// <summary>Creates a placeholder certificate in a directory.</summary>
    public static Task PrepareAsync(string root) => Shell.MustAsync("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes",
        "-subj", "/CN=localhost", "-out", $"{root}/ssl-cert-snakeoil.pem", "-keyout", $"{root}/ssl-cert-snakeoil.key");

    /// <summary>The lines with which pg_createcluster selects the placeholder.</summary>
    public static string PlaceholderLines(string root) =>
        $"ssl = on\nssl_cert_file = '{root}/ssl-cert-snakeoil.pem'\nssl_key_file = '{root}/ssl-cert-snakeoil.key'\n";

    /// <summary>
    /// Writes PostgreSQL's configuration directory and the clone script, and returns Patroni's file. The file has the
    /// settings of Debian's template, and some that Patroni ignores.
    /// </summary>
    public static string Write(TestCluster cluster, TestNode node, int etcdPort)
    {
        string etc = Directory.CreateDirectory($"{node.Directory}/etc/conf.d").Parent!.FullName, script = $"{node.Directory}/pg_clonecluster_patroni";
        File.WriteAllText($"{etc}/postgresql.conf",
            $"data_directory = '{node.DataDirectory}'\n{PlaceholderLines(cluster.Root)}shared_buffers = 16MB\n"
            + $"unix_socket_directories = '{cluster.Root}'\ninclude_dir = 'conf.d'\n");
        File.WriteAllText($"{etc}/pg_hba.conf", "local all all trust\n");
        File.WriteAllText($"{etc}/pg_ident.conf", "");
        File.WriteAllText(script, $$"""
            #!/bin/sh
            for word; do case $word in --datadir=*) data=${word#*=} ;; --connstring=*) source=${word#*=} ;; esac; done
            exec '{{cluster.PostgresBinaries}}/pg_basebackup' --pgdata "$data" -X stream --checkpoint fast --dbname="$source"

            """);
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return $$"""
            scope: sales
            namespace: "/postgresql-common/"
            name: {{node.Name}}
            managed_by: ansible

            etcd3:
              hosts: 127.0.0.1:{{etcdPort}}

            restapi:
              listen: 127.0.0.1:{{node.ApiPort}}
              connect_address: 127.0.0.1:{{node.ApiPort}}
            #  authentication:
            #    username: username

            bootstrap:
              # The test's own clients log in with a password.
              post_init: {{cluster.PostgresBinaries}}/psql -c "ALTER ROLE postgres PASSWORD '{{TestCluster.SuperuserPassword}}'"
              initdb: [data-checksums, locale: C, encoding: UTF8]
              dcs:
                ttl: 30
                loop_wait: 10
                retry_timeout: 10
                check_timeline: true
                synchronous_mode: true
                standby_cluster: false
                postgresql:
                  use_pg_rewind: true
                  use_slots: true
                  parameters:
                    password_encryption: scram-sha-256
                  pg_hba:
                  - local all all trust
                  - host all postgres 127.0.0.1/32 md5
                  - host replication all 127.0.0.1/32 md5

            postgresql:
              create_replica_method:
                - pg_clonecluster
              pg_clonecluster:
                command: {{script}}
              listen: 127.0.0.1:{{node.PostgresPort}}
              connect_address: 127.0.0.1:{{node.PostgresPort}}
              use_unix_socket: true
              data_dir: {{node.DataDirectory}}
              bin_dir: {{cluster.PostgresBinaries}}
              config_dir: {{etc}}
              pgpass: {{node.Directory}}/pgpass
              authentication:
                replication:
                  username: {{TestCluster.ReplicationUser}}
                  password: replicator-of-test
                superuser:
                  username: postgres
              parameters:
                unix_socket_directories: {{cluster.Root}}
                max_connections: 200

            """;
    }
}
