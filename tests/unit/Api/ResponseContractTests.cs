using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Json.Schema;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.Api.Routing;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api.OpenApi;
using Patroni.Raft.UnitTests.Releases;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The handlers agree with the records and the schemas that the route table names.</summary>
public sealed class ResponseContractTests
{
    [Fact]
    public void A_key_that_is_left_out_when_null_is_not_required_by_the_reader()
    {
        JsonPropertyInfo[] keys = [.. typeof(StateResponse).Assembly.GetTypes()
            .Where(static type => !type.ContainsGenericParameters && !type.IsByRefLike)
            .Select(static type => ApiJsonContext.Default.GetTypeInfo(type)).SelectMany(static type => type?.Properties ?? [])];

        Assert.Contains(keys, static key => key.DeclaringType == typeof(ProxyInfo));
        Assert.Empty(keys.Where(static key => key is { IsRequired: true, IsGetNullable: true } && !ContractSchemas.WritesNull(key))
            .Select(static key => $"{key.DeclaringType.Name}.{key.Name}"));
    }

    [Fact]
    public async Task Every_response_matches_its_record_and_its_schema()
    {
        using var release = new Release("d1a476e");
        var step = new OperationStep("clone", 1000) { Node = new("node1"), Tasks = [new(new("node1"), TaskKind.Reclone)] };
        var state = (await release.StatesAsync())[^1] with { Operations = [new(7, "reinit", """{"member": "node1"}""", 5, default, new("", "", "", ""), step)] };
        await using ApiFixture api = await ApiFixture.StartAsync();
        long operation = api.Node.Cluster.Upgraded().Accept(new StartOperation("reinit", """{"member": "node1"}""", step, 0, null)).Index;
        JsonObject description = OpenApiGenerator.Document();
        var routes = RouteTable.All.Where(static route => route.Methods is ["GET"] && route.Responses[0].Contract is not null)
            .Select(route => (route.Path, Contract: route.Responses[0].Contract!, Schema: SchemaOf(description, route.Path))).ToList();
        var served = new HashSet<string>();
        foreach (NodeSnapshot snapshot in NodeSituations.In(state).Concat(NodeSituations.Rare(state)))
        {
            api.Node.Snapshot = snapshot;
            api.Node.Remote = NodeSituations.RemoteAnswerFor(snapshot);
            foreach ((string path, Type contract, JsonSchema schema) in routes)
            {
                if (await api.SendAsync("GET", path.Replace("{id}", $"{operation}")) is not (200, var text)) continue;
                served.Add(path);
                var type = ApiJsonContext.Default.Options.GetTypeInfo(contract);
                JsonNode? sent = JsonNode.Parse(text), read = JsonSerializer.SerializeToNode(JsonSerializer.Deserialize(text, type), type);
                Assert.True(JsonNode.DeepEquals(sent, read), $"GET {path} does not match {contract.Name}: {text}");
                Assert.True(schema.Evaluate(JsonElement.Parse(text)).IsValid, $"GET {path} does not match its schema: {text}");
            }
        }
        // These routes need a real agent. Setup.QuickStartTests reads them with the same records.
        Assert.Equal(["/raft/inventory", "/raft/keys/{fingerprint}"], routes.Select(static route => route.Path).Except(served));
    }

    /// <summary>Some handlers read their keys one by one, to refuse a request in Patroni's order and words.</summary>
    [Theory]
    [InlineData("POST", "/switchover", """{"leader": "node0"}""")]
    [InlineData("POST", "/failover", """{"candidate": "node1"}""")]
    [InlineData("POST", "/restart", "{}")]
    [InlineData("POST", "/reinitialize", "{}")]
    [InlineData("POST", "/fence/{member}", "{}")]
    [InlineData("POST", "/failsafe", """{"name": "node0"}""")]
    [InlineData("DELETE", "/cluster", "{}")]
    public async Task Handler_checks_every_key_of_its_request_record(string method, string path, string valid)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        Type contract = RouteTable.All.Single(route => route.Path == path && route.Methods.Contains(method)).Body!.Value.Contract;
        foreach (var key in ApiJsonContext.Default.Options.GetTypeInfo(contract).Properties)
        {
            JsonNode body = JsonNode.Parse(valid)!;
            body[key.Name] = new JsonArray();
            (int status, string text) = await api.SendAsync(method, path.Replace("{member}", "node1"), body.ToJsonString());
            Assert.True(status == 400 && !text.StartsWith("Unknown", StringComparison.Ordinal), $"{key.Name}: {status} {text}");
        }
    }

    [Fact]
    public void Deep_configuration_and_broken_text_can_be_served()
    {
        string deep = string.Concat(Enumerable.Repeat("""{"a": """, 64)) + "1.50" + new string('}', 64);
        var history = new ConfigHistoryResponse([new(1, null, new(Reason: "cut \ud83d"), ApiJson.ParseTree(deep))]);
        string text = Encoding.ASCII.GetString(ApiJson.ToBytes(history));
        Assert.Contains(deep, text);
        Assert.Equal(text, Encoding.ASCII.GetString(PythonJsonWriter.Format(text)));
        Assert.NotNull(ApiJson.Read<ConfigHistoryResponse>(text));
    }

    /// <summary>The response schema of a path, with OpenAPI's <c>nullable</c> translated to JSON Schema.</summary>
    private static JsonSchema SchemaOf(JsonObject description, string path)
    {
        static JsonNode? Translate(JsonNode? node) => node switch
        {
            // OpenAPI 3.0.3: nullable adds null to the type in the same object, and lifts no other constraint.
            JsonObject keys when keys.ContainsKey("nullable") => Copy(keys.Where(static key => key.Key != "nullable")
                .Select(static key => key.Key == "type" ? new(key.Key, new JsonArray((string)key.Value!, "null")) : key)),
            JsonObject keys => Copy(keys),
            _ => node?.DeepClone(),
        };
        static JsonObject Copy(IEnumerable<KeyValuePair<string, JsonNode?>> keys) =>
            new(keys.Select(static key => KeyValuePair.Create(key.Key, Translate(key.Value))));

        JsonNode schema = Translate(description["paths"]![path]!["get"]!["responses"]!["200"]!["content"]!["application/json"]!["schema"])!;
        schema["$defs"] = Translate(description["components"]!["schemas"]);
        return JsonSchema.FromText(schema.ToJsonString().Replace("#/components/schemas/", "#/$defs/"));
    }
}
