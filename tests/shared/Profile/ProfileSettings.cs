using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The settings of the profile that Patroni understands too.</summary>
internal static class ProfileSettings
{
    public const string ApiUser = "admin", ApiPassword = "only-for-the-production-profile";

    /// <summary>The same on all nodes.</summary>
    public static JsonObject Shared(ProfileOptions options)
    {
        JsonObject settings = JsonNode.Parse($$"""
            {
              "restapi": {
                "authentication": { "username": "{{ApiUser}}", "password": "{{ApiPassword}}" }
              },
              "bootstrap": {
                "dcs": {
                  "slots": {
                    "{{ProductionProfile.Slot}}": { "type": "logical", "database": "postgres", "plugin": "test_decoding" }
                  },
                  "postgresql": {
                    "use_pg_rewind": true,
                    "parameters": {
                      "wal_level": "logical", "max_wal_size": "256MB", "shared_buffers": "128MB",
                      "password_encryption": "scram-sha-256", "lc_messages": "C", "log_checkpoints": "on",
                      "log_min_messages": "log", "log_min_error_statement": "panic"
                    },
                    "pg_hba": [
                      "local all all trust", "hostssl all all all scram-sha-256",
                      "hostssl replication replicator all scram-sha-256"
                    ]
                  }
                }
              },
              "postgresql": {
                "authentication": {
                  "superuser": { "password": "{{HarnessNode.SuperuserPassword}}" }
                }
              }
            }
            """)!.AsObject();
        JsonNode dynamic = settings["bootstrap"]!["dcs"]!;
        dynamic.Merge(JsonNode.Parse(options.Dynamic)!);
        return settings;
    }

    /// <summary>What <c>init</c> and <c>backup setup</c> would configure, as far as Patroni knows it.</summary>
    public static JsonNode ByHand(TlsFiles tls, BackupArchive archive)
    {
        string verified = $$""" "sslmode": "verify-ca", "sslrootcert": "{{tls.Authority}}" """;
        return JsonNode.Parse($$"""
            {
              "restapi": { "certfile": "{{tls.Certificate}}", "keyfile": "{{tls.Key}}", "cafile": "{{tls.Authority}}" },
              "bootstrap": {
                "dcs": {
                  "synchronous_mode": "quorum",
                  "postgresql": {
                    "parameters": {
                      "ssl": "on", "ssl_cert_file": "{{tls.Certificate}}", "ssl_key_file": "{{tls.Key}}",
                      "archive_mode": "on", "archive_command": "{{archive.ArchiveCommand}}", "archive_timeout": 60
                    },
                    "recovery_conf": { "restore_command": "{{archive.RestoreCommand}}" }
                  }
                }
              },
              "postgresql": {
                "authentication": { "superuser": { {{verified}} }, "replication": { {{verified}} }, "rewind": { {{verified}} } }
              }
            }
            """)!;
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
