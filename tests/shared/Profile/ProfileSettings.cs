using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>What the profile adds to the files of <c>init</c> and <c>join</c>.</summary>
internal static class ProfileSettings
{
    public const string ApiUser = "admin", ApiPassword = "only-for-the-production-profile";

    /// <summary>The passwords that the harness knows.</summary>
    public static JsonObject Logins() => JsonNode.Parse($$"""
        {
          "restapi": { "authentication": { "username": "{{ApiUser}}", "password": "{{ApiPassword}}" } },
          "postgresql": { "authentication": { "superuser": { "password": "{{HarnessNode.SuperuserPassword}}" } } }
        }
        """)!.AsObject();

    /// <summary>The same on all nodes.</summary>
    public static JsonObject Shared(ProfileOptions options)
    {
        JsonObject settings = JsonNode.Parse($$"""
            {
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
              }
            }
            """)!.AsObject();
        JsonNode dynamic = settings["bootstrap"]!["dcs"]!;
        dynamic.Merge(JsonNode.Parse(options.Dynamic)!);
        settings.Merge(Logins());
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
