using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <content>The one file that describes all nodes, as cluster.sample.json does.</content>
internal abstract partial class HarnessCluster<TNode>
{
    public const string ReplicationUser = "replicator";
    public const string SuperuserPassword = HarnessNode.SuperuserPassword;
    protected const string RaftSecret = "only-for-this-test-and-long-enough";

    public string File => Path.Combine(Root, "cluster.json");
    /// <summary>The cluster file's content.</summary>
    public JsonObject Document { get; } = Template(options);

    /// <summary>Writes <see cref="Document"/>; the nodes read it at their next start or reload.</summary>
    public void WriteFile()
    {
        // An agent that is starting must not read a truncated file.
        string temporary = $"{File}.{Guid.NewGuid():N}";
        System.IO.File.WriteAllText(temporary, Document.ToJsonString());
        System.IO.File.Move(temporary, File, overwrite: true);
    }

    /// <summary>Adds a node's section to the file; the node is started by the caller.</summary>
    protected TNode Add(TNode node, IEnumerable<string>? join = null)
    {
        nodes = [.. nodes, node];
        Document["nodes"]![node.Name] = node.Section(join);
        WriteFile();
        return node;
    }

    /// <summary>Forgets a node that left the cluster.</summary>
    public void DropNode(TNode node)
    {
        nodes = [.. nodes.Where(other => other != node)];
        (Document["nodes"] as JsonObject)!.Remove(node.Name);
        WriteFile();
    }

    private static JsonObject Template(HarnessOptions options) => (JsonObject)JsonNode.Parse($$"""
        {
          "scope": "{{options.Scope}}",
          "raft": { "password": "{{RaftSecret}}", "transport": "{{options.Transport}}" },
          "bootstrap": {
            "dcs": {
              "ttl": {{options.Ttl}}, "loop_wait": {{options.LoopWait}}, "retry_timeout": {{options.RetryTimeout}},
              "maximum_lag_on_failover": 104857600, "synchronous_mode": false,
              "postgresql": {
                "use_pg_rewind": true, "use_slots": true,
                "parameters": { "max_connections": 50, "shared_buffers": "16MB", "wal_keep_size": "128MB", "max_wal_size": "256MB" },
                "pg_hba": [ "local all all trust", "host all all 127.0.0.1/32 scram-sha-256", "host replication replicator 127.0.0.1/32 scram-sha-256" ]
              }
            },
            "initdb": [ { "encoding": "UTF8" }, { "locale": "C" }, "data-checksums" ]
          },
          "postgresql": {
            "bin_dir": "{{options.PostgresBinaries}}",
            "authentication": {
              "superuser": { "username": "postgres", "password": "{{SuperuserPassword}}" },
              "replication": { "username": "{{ReplicationUser}}", "password": "replicator-of-test" },
              "rewind": { "username": "rewind_user", "password": "rewind-of-test" }
            }
          },
          "nodes": {}
        }
        """)!;
}
