using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// <c>packaging/kubernetes.yml</c>: each pod is told a configuration that the program takes, and every name in it leads to something. Whether Kubernetes takes
/// it was seen by hand, as docs/automation.md says.
/// </summary>
public sealed class ManifestTests : IDisposable
{
    private const string File = "packaging/kubernetes.yml";
    private readonly string directory = Directory.CreateTempSubdirectory("k").FullName;
    private readonly string text = Repository.Read(File);
    private readonly JsonObject[] objects = [.. Parse(Repository.Read(File)).Select(static document => (JsonObject)document!)];

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public async Task Every_pod_is_told_a_configuration_that_the_program_takes()
    {
        JsonNode container = Pod("StatefulSet")["containers"]![0]!;
        string configuration = Path.Combine(directory, "main.yml"), shown = (string)Find("ConfigMap", "main")["data"]!["main.yml"]!;
        await System.IO.File.WriteAllTextAsync(configuration, shown);
        string[] nodes = [.. ((JsonObject)Parse(shown).Single()!["nodes"]!).Select(static node => node.Key)];
        int replicas = int.Parse((string)Find("StatefulSet", "main")["spec"]!["replicas"]!);
        Assert.Equal(Enumerable.Range(0, nodes.Length).Select(static i => $"main-{i}"), nodes);
        // Who is not there from the beginning joins, or the others would wait for it.
        Assert.Equal(
            replicas, shown.Split('\n')
                .Count(static line => line.Contains("self_addr", StringComparison.Ordinal) && !line.Contains("join", StringComparison.Ordinal)));
        // The Secret, as the command at the top of the manifest makes it.
        foreach (Match key in Regex.Matches(text, @"--from-literal=(\w+)="))
            await System.IO.File.WriteAllTextAsync(Path.Combine(directory, key.Groups[1].Value), "a-secret-that-is-long-enough-for-everybody");
        string secrets = (string)container["volumeMounts"]!.AsArray().Single(static mount => (string?)mount!["name"] == "secrets")!["mountPath"]!;
        foreach (string node in nodes)
        {
            ProcessStartInfo start = Product.Prepare(directory, Product.Executable[0],
            [
                .. Product.Executable[1..], "--validate-config", configuration, "--ignore-listen-port", "--set",
                $"postgresql.bin_dir={Product.PostgresBinaries}",
                "--set", $"postgresql.data_dir={directory}/data", "--set", $"raft.data_dir={directory}/raft",
            ]);
            foreach ((string name, string value) in Variables(container, node)) start.Environment[name] = value.Replace(secrets, directory);
            Printed said = await Shell.ToEndAsync(start, "", Wait.Seconds);
            Assert.True(said.ExitCode == 0 && said.Output.Contains($"configuration of {node} is valid", StringComparison.Ordinal),
                $"{node}: {said.Output}{said.Error}");
        }

        string proxy = Path.Combine(directory, "haproxy.cfg");
        await System.IO.File.WriteAllTextAsync(proxy, (string)Find("ConfigMap", "main-proxy")["data"]!["haproxy.cfg"]!);
        await Shell.MustAsync("env", "NAMESPACE=default", "haproxy", "-c", "-f", proxy);
    }

    [Fact]
    public void New_clusters_get_utf8_and_commands_in_a_pod_have_the_api_user()
    {
        JsonNode file = Parse((string)Find("ConfigMap", "main")["data"]!["main.yml"]!).Single()!;
        Assert.Contains(file["bootstrap"]!["initdb"]!.AsArray().OfType<JsonObject>(), static option => (string?)option["encoding"] == "UTF8");
        Assert.Contains("\nENV LANG=C.UTF-8\n", Repository.Read("packaging/Containerfile"), StringComparison.Ordinal);
        Assert.Equal((string?)file["restapi"]!["authentication"]!["username"],
            Variables(Pod("StatefulSet")["containers"]![0]!, "main-0")["PATRONI_RESTAPI_USERNAME"]);
    }

    [Fact]
    public void PostgreSQL_version_comes_from_the_image()
    {
        Assert.DoesNotContain("/usr/lib/postgresql", text);
        Assert.Contains("\nENV PATH=/usr/lib/postgresql/${POSTGRES}/bin:", Repository.Read("packaging/Containerfile"));
    }

    [Fact]
    public void Every_name_leads_to_something()
    {
        foreach (JsonObject workload in objects.Where(static one => one["spec"]?["template"] is not null))
        {
            JsonNode pod = workload["spec"]!["template"]!["spec"]!, container = pod["containers"]![0]!;
            JsonArray claims = workload["spec"]!["volumeClaimTemplates"] as JsonArray ?? [];
            string[] volumes = [.. ((JsonArray)pod["volumes"]!).Select(static volume => (string)volume!["name"]!),
                .. claims.Select(static claim => (string)claim!["metadata"]!["name"]!)];
            Assert.All((JsonArray)container["volumeMounts"]!, mount => Assert.Contains((string)mount!["name"]!, volumes));
            Assert.All(((JsonArray)pod["volumes"]!).Select(static volume => (string?)volume!["configMap"]?["name"]).OfType<string>(),
                name => Find("ConfigMap", name));
            string[] ports = [.. ((JsonArray)container["ports"]!).Select(static port => (string)port!["name"]!)];
            foreach (string probe in (string[])["readinessProbe", "livenessProbe", "startupProbe"])
                if ((container[probe]?["httpGet"] ?? container[probe]?["tcpSocket"])?["port"] is { } port) Assert.Contains((string)port!, ports);

            JsonNode labels = workload["spec"]!["template"]!["metadata"]!["labels"]!;
            JsonObject[] services = [.. objects.Where(one => (string)one["kind"]! == "Service" && JsonNode.DeepEquals(one["spec"]!["selector"], labels))];
            Assert.NotEmpty(services);
            Assert.All(
                services.SelectMany(static service => (JsonArray)service["spec"]!["ports"]!).Select(static port => (string?)port!["targetPort"])
                    .OfType<string>(), target => Assert.Contains(target, ports));
        }

        // The members' names are those that the headless service gives.
        Assert.Equal("None", (string?)Find("Service", (string)Find("StatefulSet", "main")["spec"]!["serviceName"]!)["spec"]!["clusterIP"]);
        Assert.Contains($"secret generic {Pod("StatefulSet")["volumes"]!.AsArray().Select(static one => one!["secret"]?["secretName"]).OfType<JsonNode>().Single()} ",
            text, StringComparison.Ordinal);
        Assert.Contains($"--uid {Pod("StatefulSet")["securityContext"]!["runAsUser"]} ", Repository.Read("packaging/Containerfile"), StringComparison.Ordinal);
    }

    /// <summary>With parallel pod management, a rolling update deletes the highest pod without looking at the others or at the disruption budget.</summary>
    [Fact]
    public void Changed_template_deletes_no_pod_and_evictions_take_one_at_a_time()
    {
        Assert.Equal("OnDelete", (string?)Find("StatefulSet", "main")["spec"]!["updateStrategy"]?["type"]);
        Assert.Equal("1", (string?)Find("PodDisruptionBudget", "main")["spec"]!["maxUnavailable"]);
    }

    /// <summary>What Kubernetes makes of the variables of a container.</summary>
    private static Dictionary<string, string> Variables(JsonNode container, string pod)
    {
        Dictionary<string, string> all = [];
        foreach (JsonNode? variable in (JsonArray)container["env"]!)
        {
            string value = (string?)variable!["valueFrom"]?["fieldRef"]?["fieldPath"] == "metadata.name" ? pod : (string)variable["value"]!;
            foreach ((string name, string known) in all) value = value.Replace($"$({name})", known, StringComparison.Ordinal);
            all.Add((string)variable["name"]!, value);
        }
        return all;
    }

    private JsonNode Pod(string kind) => objects.Single(one => (string)one["kind"]! == kind)["spec"]!["template"]!["spec"]!;

    private JsonObject Find(string kind, string name) => objects.Single(one => (string)one["kind"]! == kind && (string)one["metadata"]!["name"]! == name);

    private static IEnumerable<JsonNode?> Parse(string yaml)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(yaml));
        return [.. stream.Documents.Select(static document => Of(document.RootNode))];
    }

    /// <summary>Every value as text.</summary>
    private static JsonNode? Of(YamlNode node) => node switch
    {
        YamlMappingNode map => new JsonObject(map.Children.Select(static pair => KeyValuePair.Create(((YamlScalarNode)pair.Key).Value!, Of(pair.Value)))),
        YamlSequenceNode list => new JsonArray([.. list.Children.Select(Of)]),
        _ => ((YamlScalarNode)node).Value,
    };
}
