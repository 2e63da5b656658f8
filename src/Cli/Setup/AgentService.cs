using System.Diagnostics;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Starts and stops the agent of one configuration file: with the packaged systemd unit, or else as a background process.</summary>
internal sealed class AgentService(string file, AgentUser user, Terminal terminal)
{
    public const string ConfigurationDirectory = "/etc/patroni-raft";
    private const int LogLines = 8;
    private static readonly TimeSpan CommandLimit = TimeSpan.FromSeconds(30), StopLimit = TimeSpan.FromSeconds(330), StartLimit = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan StatusLimit = TimeSpan.FromSeconds(5), AliveInterval = TimeSpan.FromSeconds(1);
    private int restartsBefore;

    public static bool HasSystemd => Directory.Exists("/run/systemd/system");

    private string? Unit => user.IsRoot ? UnitOf(file) : null;

    /// <summary>The unit that reads a file, or null if there is none.</summary>
    public static string? UnitOf(string file) => HasSystemd && Path.GetDirectoryName(file) == ConfigurationDirectory && Path.GetExtension(file) == ".yml"
        ? $"patroni-raft@{Path.GetFileNameWithoutExtension(file)}"
        : null;

    /// <summary>The log of an agent that runs in the background.</summary>
    public static string LogFileOf(NodeConfiguration node) => node.Raft.DataDirectory + ".log";

    /// <summary>The command that runs this program with the given arguments.</summary>
    public static string[] Self(params string[] arguments) => [GuardCommand.ThisProgram().File, .. GuardCommand.ThisProgram().Arguments, .. arguments];

    /// <summary>How the operator starts the agent.</summary>
    public string StartCommand => Unit is { } unit ? $"systemctl enable --now {unit}" : $"patroni-raft run {file}";

    /// <exception cref="CliException">systemd is running but lacks the unit.</exception>
    public async Task RequireUnitAsync(CancellationToken cancellation)
    {
        if (Unit is { } unit && !(await HostProgram.RunAsync("systemctl", ["cat", unit], CommandLimit, cancellation)).IsSuccess)
            throw new CliException("The systemd unit patroni-raft@.service is not installed. Install it as in docs/install.md, or use --no-start.");
    }

    /// <summary>Whether the agent will have the capabilities for a virtual IP. A unit gets them from <see cref="GrantCapabilitiesAsync"/>.</summary>
    public bool MayAssignAddresses => Unit is not null || user.Run(static () => HostNetwork.HasRights);

    /// <summary>Adds a drop-in with the capabilities for a virtual IP to the unit, if the node needs them and lacks them.</summary>
    public async Task GrantCapabilitiesAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        if (Unit is not { } unit || node.Vip.Addresses.IsEmpty) return;
        string[] arguments = ["show", "--property=AmbientCapabilities,CapabilityBoundingSet", "--value", unit];

        // Each of the two properties must list both capabilities.
        if ((await SystemctlAsync(arguments, CommandLimit, cancellation)).Split().Count(static name => name is "cap_net_admin" or "cap_net_raw") == 4) return;
        string dropIn = Path.Combine(Directory.CreateDirectory($"/etc/systemd/system/{unit}.service.d").FullName, "vip-capabilities.conf");
        DurableFile.Write(dropIn, "[Service]\nCapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW\nAmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n",
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        await SystemctlAsync(["daemon-reload"], CommandLimit, cancellation);
        terminal.Output.WriteLine($"Wrote {dropIn}, which lets the agent assign the virtual IP.");
    }

    /// <summary>Starts the agent unless it is running.</summary>
    /// <exception cref="CliException">systemd refuses.</exception>
    public async Task StartAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        bool isRunning = ProcessId() is not null;
        if (Unit is { } unit)
        {
            await SystemctlAsync(isRunning ? ["enable", unit] : ["enable", "--now", "--no-block", unit], CommandLimit, cancellation);
            restartsBefore = await RestartsAsync(unit, cancellation);
            if (!isRunning) terminal.Output.WriteLine($"Started the service {unit}.");
        }
        else if (!isRunning)
        {
            string log = LogFileOf(node);
            if (!Path.Exists(log)) Verbs.GenerateOptions.WriteNew(log, "");
            // The agent's user can edit the configuration, and so could name another user's log.
            if (DurableFile.LengthOf(log) == 0) user.Own(log);
            await user.DoAsync(() => Task.Run(() => HostProgram.Start(Self("run", file), log, user.Variables), cancellation));
            terminal.Error.WriteLine($"Warning: The agent runs in the background as process {ProcessId()}, and logs to {log}. SIGTERM stops it. "
                + "Nothing restarts it after a crash or a reboot, "
                + $"because that needs systemd, root and a file in {ConfigurationDirectory}. Have a service manager run '{StartCommand}'.");
        }
    }

    /// <summary>Replaces this process with the agent.</summary>
    /// <param name="sponsors">The REST APIs that replace <c>raft.join</c> for this run, or null.</param>
    /// <exception cref="IOException">Always, because a success does not return.</exception>
    public void BecomeAgent(IEnumerable<Uri>? sponsors = null)
    {
        terminal.Output.Flush();
        Dictionary<string, string> variables = new(ConfigurationRequest.ProcessEnvironment());
        foreach ((string name, string value) in user.Variables) variables[name] = value;
        if (sponsors is not null)
            variables["PATRONI_RAFT_JOIN"] = string.Join(',', sponsors.Select(static url => $"'{url.GetLeftPart(UriPartial.Authority)}'"));
        user.Become();
        Directory.SetCurrentDirectory("/");
        throw HostCalls.Execute(Self("run", file), variables.Select(static variable => $"{variable.Key}={variable.Value}"));
    }

    /// <exception cref="CliException">The agent does not stop.</exception>
    public async Task StopAsync(CancellationToken cancellation)
    {
        if (Unit is { } unit) await SystemctlAsync(["stop", unit], StopLimit, cancellation);
        if (ProcessId() is { } running) HostCalls.Terminate(running);
        for (var patience = new Patience(StopLimit, terminal); ProcessId() is { } id;)
            await patience.PauseAsync($"the agent (process {id}) is stopping", "Stop it, and repeat the command.", cancellation);
    }

    /// <summary>Waits until the node serves in its role. A clone may take any time while it makes progress.</summary>
    /// <param name="node">The node.</param>
    /// <param name="mustStream">Whether a running replica must also stream.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="CliException">The agent has exited, or the node made no progress.</exception>
    public async Task<StatusResponse> WaitUntilReadyAsync(NodeConfiguration node, bool mustStream, CancellationToken cancellation)
    {
        using SignedClient client = SignedClient.Of(node);
        var patience = new Patience(StartLimit, terminal);
        var sinceAlive = Stopwatch.StartNew();
        HashSet<string> jobs = [];
        while (true)
        {
            (ApiAnswer? answer, string failure) = await client.Api.TrySendAsync(client.Api.Nodes[0], HttpMethod.Get, "/patroni", null, StatusLimit, cancellation);
            StatusResponse? status = answer?.As<StatusResponse>();
            if (status is not null && IsReady(status, mustStream)) return status;
            if (status?.Raft?.Removed == true) throw new CliException($"{node.Name} was removed from the cluster. Run 'patroni-raft join --replace'.");
            // A job that fails and begins again repeats its texts.
            string? job = status?.Raft?.Job;
            if (job is not null && jobs.Add(job)) patience.NoteProgress();
            if (status is null && sinceAlive.Elapsed >= AliveInterval)
            {
                await RequireRunningAsync(node, cancellation);
                sinceAlive.Restart();
            }
            await patience.PauseAsync(
                status?.Raft?.Note ?? job ?? (status?.Raft?.Reason is { Length: > 0 } reason ? reason : answer is null ? failure : "the agent is starting"),
                $"The agent keeps trying. See {(Unit is { } unit ? $"'journalctl -u {unit}'" : LogFileOf(node))}."
                    + (status?.Raft?.Peers == 2 ? TwoVotersAdvice(node) : ""), cancellation);
        }
    }

    private static string TwoVotersAdvice(NodeConfiguration node) => $" {node.Name} is one of two voters, so stopping its agent stops all writes. "
        + $"To give this node up, first run 'patroni-raft raft remove {node.Name}' on the other node.";

    private static bool IsReady(StatusResponse status, bool mustStream) => status.Raft is { Leader.Value: not null, Removed: not true } raft
        && (raft.Witness == true || (status is { State: "running", ClusterUnlocked: not true }
            && (!mustStream || status.Role is "primary" or "standby_leader" || status.ReplicationState == "streaming")));

    private async Task RequireRunningAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        if (Unit is null ? ProcessId() is not null : await RestartsAsync(Unit, cancellation) < restartsBefore + 2) return;
        string log = Unit is null
            ? user.Run(() => DurableFile.Tail(LogFileOf(node), 8192))
            : (await HostProgram.RunAsync("journalctl", [$"_SYSTEMD_UNIT={Unit}.service", "-n", $"{LogLines}", "-o", "cat"], CommandLimit, cancellation)).Output;
        throw new CliException($"The agent exited. Correct the cause, and repeat the command. The end of its log:\n  "
            + string.Join("\n  ", log.TrimEnd().Split('\n').TakeLast(LogLines)));
    }

    private int? ProcessId() => Directory.EnumerateDirectories("/proc").Select(Path.GetFileName).Where(static name => name!.All(char.IsAsciiDigit))
        .Where(id => DurableFile.TryRead($"/proc/{id}/cmdline")?.Split('\0') is [.., "run" or "witness", var path, ""]
            && (path == file || (!Path.IsPathRooted(path) && WorkingDirectoryOf(id!) is { } start && Path.GetFullPath(path, start) == file)))
        // An agent in a container can be visible here, and have another file under the same path.
        .Where(id => DurableFile.TryRead($"/proc/{id}/root{file}") is not { } its || its == DurableFile.TryRead(file))
        .Select(static id => (int?)int.Parse(id!)).FirstOrDefault();

    private static string? WorkingDirectoryOf(string process)
    {
        try
        {
            return new DirectoryInfo($"/proc/{process}/cwd").LinkTarget;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static async Task<int> RestartsAsync(string unit, CancellationToken cancellation) =>
        int.TryParse(await SystemctlAsync(["show", "--property=NRestarts", "--value", unit], CommandLimit, cancellation), out int count) ? count : 0;

    /// <exception cref="CliException">The command fails.</exception>
    public static async Task<string> SystemctlAsync(string[] arguments, TimeSpan limit, CancellationToken cancellation)
    {
        ToolResult result = await HostProgram.RunAsync("systemctl", arguments, limit, cancellation);
        return result.IsSuccess ? result.Output : throw new CliException($"'systemctl {string.Join(' ', arguments)}' failed: {result.Describe()}");
    }
}
