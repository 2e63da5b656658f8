using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>A systemd unit, other than the agent's, that can start or stop the server of a data directory.</summary>
/// <param name="Name">The name of the unit.</param>
/// <param name="IsInUse">Whether the unit is active or enabled, so that it acts without an operator.</param>
/// <param name="IsShared">Whether the unit is a general service that merely contains the postmaster, such as supervisord.</param>
public sealed partial record ServerUnit(string Name, bool IsInUse, bool IsShared)
{
    /// <summary>The name of the drop-in that retires a unit. It sorts after override.conf.</summary>
    public const string DropInName = "zz-patroni-raft.conf";
    private const string Properties =
        "--property=Id,LoadState,ActiveState,UnitFileState,MainPID,User,ExecStart,ExecStop,Environment,EnvironmentFiles,Restart,KillMode,DropInPaths";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    /// <summary>Finds the units of a server. Needs no privileges. Returns null if systemd runs but cannot be queried.</summary>
    public static async Task<ServerUnit[]?> FindAsync(string data, string configuration, CancellationToken cancellation)
    {
        if (!Directory.Exists("/run/systemd/system")) return [];
        string[] places = [Resolve(data), Resolve(configuration)];
        string postmaster = $"{PostmasterPidFile.Read(data)?.Pid}";
        // After a crash, the process id in the file can belong to any other service.
        string? holder = Resolve($"/proc/{postmaster}/cwd") == places[0] ? UnitOf(postmaster) : null, own = UnitOf("self");
        Dictionary<string, string> debian = await DebianUnitsAsync(places[0], cancellation);
        // A pattern matches only loaded units, and systemd unloads a unit that is disabled and inactive.
        ToolResult files = await HostProgram.RunAsync("systemctl", ["list-unit-files", "--no-legend", "--full", "*postgres*"], Limit, cancellation);
        ToolResult loaded = await HostProgram.RunAsync("systemctl", ["show", "--property=Id", "--value", "--all", "*.service"], Limit, cancellation);
        if (!loaded.IsSuccess) return null;
        IEnumerable<string> names = ListedUnit().Matches($"{files.Output}\n{loaded.Output}").Select(static name => name.Value).Union(debian.Keys)
            .Where(name => name != own && !name.StartsWith("patroni-raft@", StringComparison.Ordinal));
        List<ServerUnit> found = [];
        // The captured output of a program has a limit.
        foreach (string[] some in names.Chunk(20))
        {
            ToolResult shown = await HostProgram.RunAsync("systemctl", ["show", Properties, "--", .. some], Limit, cancellation);
            if (!shown.IsSuccess) return null;
            found.AddRange(shown.Output.Split("\n\n").Select(unit => Judge(unit, places, holder, postmaster, debian)).OfType<ServerUnit>());
        }
        return [.. found.Distinct()];
    }

    private static ServerUnit? Judge(string shown, string[] places, string? holder, string postmaster, Dictionary<string, string> debian)
    {
        ILookup<string, string> values = shown.Split('\n').Select(static line => line.Split('=', 2)).ToLookup(static pair => pair[0], static pair => pair[^1]);
        string Value(string property) => string.Join(' ', values[property]);
        string name = Value("Id"), start = debian.GetValueOrDefault(name, "");
        bool isActive = Value("ActiveState") is not ("inactive" or "failed"), holds = isActive && name == holder;
        if (!isActive && (Value("LoadState") != "loaded" || start == "disabled")) return null;
        bool hasDropIn = Value("DropInPaths").Contains(DropInName, StringComparison.Ordinal);
        if (hasDropIn && (Value("Restart"), Value("KillMode"), Value("ExecStop")) is ("no", "none", "")) return null;

        IEnumerable<string> texts = values["EnvironmentFiles"].Select(static file => DurableFile.TryRead(file.Split(' ')[0]) ?? "")
            .Append(Value("ExecStart")).Append(Value("Environment"));
        bool NamesServer(string text) => AbsolutePath().Matches(text).Any(path => places.Contains(Resolve(path.Value)));
        bool isDedicated = start.Length > 0
            || (holds && (Value("MainPID") == postmaster || Value("User") == "postgres" || name.Contains("postgres", StringComparison.Ordinal)))
            || (ServerStart().IsMatch(Value("ExecStart")) && texts.Any(NamesServer));
        return isDedicated || holds ? new(name, isActive || start == "auto" || Value("UnitFileState") == "enabled", !isDedicated) : null;
    }

    /// <summary>The units of Debian's clusters with this data directory, each with the word in its start.conf.</summary>
    private static async Task<Dictionary<string, string>> DebianUnitsAsync(string data, CancellationToken cancellation)
    {
        Dictionary<string, string> units = [];
        foreach (string line in (await HostProgram.RunAsync("pg_lsclusters", ["--no-header"], Limit, cancellation)).Output.Split('\n'))
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [var version, var name, _, _, _, var its, ..] || Resolve(its) != data) continue;
            Match start = StartWord().Match(DurableFile.TryRead($"/etc/postgresql/{version}/{name}/start.conf") ?? "");
            units[$"postgresql@{version}-{name}.service"] = start.Success ? start.Groups[1].Value : "auto";
        }
        return units;
    }

    private static string Resolve(string path) => Libc.RealPath(path) ?? path;

    internal static string? UnitOf(string process) =>
        ControlGroup().Match(DurableFile.TryRead($"/proc/{process}/cgroup") ?? "") is { Success: true } group ? group.Groups[1].Value : null;

    [GeneratedRegex(@"^(?:0::|\d+:name=systemd:).*/([^/\n]+\.service)$", RegexOptions.Multiline)]
    private static partial Regex ControlGroup();

    [GeneratedRegex(@"^\S*[^@\s]\.service\b", RegexOptions.Multiline)]
    private static partial Regex ListedUnit();

    [GeneratedRegex(@"bin/(?:postgres|postmaster) |pg_ctl [^;]*start ")]
    private static partial Regex ServerStart();

    [GeneratedRegex("""/[^\s;"']+""")]
    private static partial Regex AbsolutePath();

    [GeneratedRegex(@"^[ \t]*(\w+)", RegexOptions.Multiline)]
    private static partial Regex StartWord();
}
