using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The settings of the profile that Patroni understands too.</summary>
internal static class ProfileSettings
{
    public const string ApiUser = "admin", ApiPassword = "only-for-the-production-profile";

    /// <summary>The same on all nodes.</summary>
    public static JsonObject Shared(TlsFiles tls, BackupArchive archive, ProfileOptions options)
    {
        string verified = $$""" "sslmode": "verify-ca", "sslrootcert": "{{tls.Authority}}" """;
        JsonObject settings = JsonNode.Parse($$"""
            {
              "restapi": {
                "authentication": { "username": "{{ApiUser}}", "password": "{{ApiPassword}}" },
                "certfile": "{{tls.Certificate}}", "keyfile": "{{tls.Key}}", "cafile": "{{tls.Authority}}"
              },
              "bootstrap": {
                "dcs": {
                  "synchronous_mode": "quorum",
                  "slots": {
                    "{{ProductionProfile.Slot}}": { "type": "logical", "database": "postgres", "plugin": "test_decoding" }
                  },
                  "postgresql": {
                    "use_pg_rewind": true,
                    "parameters": {
                      "ssl": "on", "ssl_cert_file": "{{tls.Certificate}}", "ssl_key_file": "{{tls.Key}}",
                      "archive_mode": "on", "archive_command": "{{archive.ArchiveCommand}}", "archive_timeout": 60,
                      "wal_level": "logical", "max_wal_size": "256MB", "shared_buffers": "128MB",
                      "password_encryption": "scram-sha-256", "lc_messages": "C", "log_checkpoints": "on",
                      "log_min_messages": "log", "log_min_error_statement": "panic"
                    },
                    "recovery_conf": { "restore_command": "{{archive.RestoreCommand}}" },
                    "pg_hba": [
                      "local all all trust", "hostssl all all all scram-sha-256",
                      "hostssl replication replicator all scram-sha-256"
                    ]
                  }
                }
              },
              "postgresql": {
                "authentication": {
                  "superuser": { "password": "{{HarnessNode.SuperuserPassword}}", {{verified}} },
                  "replication": { {{verified}} },
                  "rewind": { {{verified}} }
                }
              }
            }
            """)!.AsObject();
        JsonNode dynamic = settings["bootstrap"]!["dcs"]!;
        // The workload of the chaos tests has no TLS.
        if (options.Network is { } network)
            dynamic["postgresql"]!["pg_hba"]!.AsArray().Add($"host all all {network.ClientAddress}/32 scram-sha-256");
        dynamic.Merge(JsonNode.Parse(options.Dynamic)!);
        return settings;
    }

    /// <summary>Different on each node.</summary>
    public static JsonObject Own(HarnessNode node) => new()
    {
        ["tags"] = new JsonObject { ["nofailover"] = !node.IsVoter, ["nosync"] = !node.IsVoter },
        ["postgresql"] = new JsonObject
        {
            ["parameters"] = new JsonObject
            {
                ["unix_socket_directories"] = node.Directory, ["logging_collector"] = "on",
                ["log_directory"] = Path.GetDirectoryName(PostgresLog(node)),
                ["log_filename"] = Path.GetFileName(PostgresLog(node)),
            },
        },
    };

    /// <summary>Outside the data directory, so that it survives a re-clone.</summary>
    public static string PostgresLog(HarnessNode node) => Path.ChangeExtension(node.Log, "postgres.log");
}
