using System.Text.Json.Nodes;
using static Patroni.Raft.Bench.Calls.CallRow;

namespace Patroni.Raft.Bench.Calls;

/// <summary>The calls that change nothing.</summary>
internal static class ReadingRows
{
    private const int CommandRepetitions = 3, RequestRepetitions = 11;
    private const string LastNode = "node4", AddedRule = "172.16.0.0";

    /// <summary>The agents' background work, which every other row includes.</summary>
    public static CallRow Idle { get; } = new("(nothing, for 5 s)", Holds(static cluster => cluster.Primary.IsPrimaryAsync()))
    {
        Work = static async _ =>
        {
            await Task.Delay(TimeSpan.FromSeconds(5));
            return "";
        },
    };

    public static CallRow[] Commands { get; } =
    [
        Reads("help", "switchover"),
        Reads("version main", LastNode),
        Reads("completion bash", "complete"),
        Reads("completion fish", "complete"),
        Reads("completion zsh", "compdef"),
        Reads("status", LastNode),
        Reads("list", LastNode),
        Reads("topology", LastNode),
        Reads("explain", "PRIMARY"),
        Reads("events", LastNode),
        Reads("history", "TL"),
        Reads("slots", ProductionProfile.Slot),
        Reads("archive", "PRIMARY"),
        Reads("check cluster_has_leader", "OK"),
        Reads("dsn", "host="),
        Reads("query", "role1") with { Elsewhere = QueryRoles },
        Reads("show-config", AddedRule),
        Reads("show-config --effective", AddedRule),
        Reads("edit-config --history", "pg_hba"),
        Reads("secrets", LastNode),
        Reads("tls show", "BEGIN CERTIFICATE"),
        Reads("raft members", LastNode),
        Reads("raft status", LastNode),
        Reads("raft password", "\n"),
        Reads("dr status", "main") with { HasFindings = true },
        Reads("harden --check", "\n") with { HasFindings = true },
        Reads("switchover --check --candidate STANDBY", "STANDBY"),
        Reads("doctor", LastNode) with { HasFindings = true, Repetitions = 1, Routes = ["POST /raft/inspection"] },
        new("doctor --bundle FILE", Holds(static cluster => Task.FromResult(File.Exists(cluster.Fill("FILE"))))) { HasFindings = true },
    ];

    /// <summary>A row for each GET without a parameter, so that a new route is timed without a change here.</summary>
    public static IEnumerable<CallRow> Routes(Catalogue catalogue, IEnumerable<string> omitted)
    {
        string[] checks = catalogue.HealthChecks;
        string[] health = [.. catalogue.Routes.Where(route => checks.Contains(Catalogue.PathOf(route)))];
        yield return new($"({health.Length} health checks, one after another)", Prints("GET /primary 200"))
        {
            Work = cluster => CheckHealthAsync(cluster.Primary, health), Repetitions = RequestRepetitions, Routes = health,
        };
        foreach (string route in catalogue.Routes.Except(health).Except(omitted))
        {
            if (!route.StartsWith("GET ", StringComparison.Ordinal) || route.Contains('{')) continue;
            yield return Request(route, status: route == "GET /failsafe" ? 502 : 200) with { Repetitions = RequestRepetitions };
        }
        yield return Request("POST /config/check", """{ "loop_wait": 2 }""") with { Repetitions = RequestRepetitions };
    }

    /// <summary>A request to the primary that must get this status.</summary>
    public static CallRow Request(string route, string? body = null, int status = 200) =>
        new(route, static (_, output) => Task.FromResult(output.Length > 0))
        {
            Routes = [route],
            Work = async cluster => await SendAsync(cluster.Primary, route, body is null ? null : JsonNode.Parse(cluster.Fill(body))) is var answer
                && answer.Status == status ? answer.Body : throw new InvalidOperationException($"{answer}"),
        };

    private static CallRow Reads(string line, string printed) => new(line, Prints(printed)) { Repetitions = CommandRepetitions };

    private static (HarnessNode, string[]) QueryRoles(CallCluster cluster) =>
        (cluster.Primary, ["-c", cluster.Primary.ClusterFile, "query", "--command", "SELECT rolname FROM pg_roles"]);

    private static async Task<string> CheckHealthAsync(HarnessNode node, string[] routes)
    {
        List<string> results = [];
        foreach (string route in routes)
        {
            ApiAnswer answer = await SendAsync(node, route, null);
            results.Add(answer.Status is 200 or 503 ? $"{route} {answer.Status}" : throw new InvalidOperationException($"{route}: {answer}"));
        }
        return string.Join('\n', results);
    }

    private static Task<ApiAnswer> SendAsync(HarnessNode node, string route, JsonNode? body) =>
        Rest.SendAsync(HttpMethod.Parse(route.Split(' ')[0]), node.ApiUrl + Catalogue.PathOf(route), body, ProductionProfile.Patience);
}
