using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Runtime.InteropServices;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Doctor;

/// <summary><c>doctor --bundle</c>: one archive with every node's view of the cluster, and this node's configuration and agent log.</summary>
internal sealed class SupportBundle : IDisposable
{
    private const int LogBytes = 2 << 20, JournalLines = 10_000;
    private static readonly string[] OfEachNode = ["/patroni", "/cluster", "/state", "/raft/members", "/slots", "/metrics"];
    private static readonly string[] OfCluster = ["/config", "/history", "/explain", "/events", "/operations"];
    private readonly FileStream output;
    private readonly SortedDictionary<string, SettingValue> documents = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, string> texts = new(StringComparer.Ordinal);
    private readonly List<string> notes = [];
    private readonly Redactor redactor = new();
    private bool isWritten;

    /// <summary>Creates the file at once, so that a bad path fails before the checks.</summary>
    /// <exception cref="CliException">The file exists or cannot be created.</exception>
    public SupportBundle(string? path)
    {
        Path = SetupOptions.FullPath(path) ?? $"patroni-raft-bundle-{DateTime.UtcNow.ToString("yyyyMMdd-HHmmss", CultureInfo.InvariantCulture)}.tar.gz";
        try
        {
            output = new(Path, new FileStreamOptions
            { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException($"Cannot create {Path}: {ErrorText.OfFileAccess(error)}. Choose another path with --bundle FILE.");
        }
    }

    public string Path { get; }

    /// <summary>Collects what is available. about.txt lists what was not.</summary>
    public async Task WriteAsync(SignedClient cluster, Diagnosis diagnosis, Func<ConfigurationRequest> localNode, CancellationToken cancellation)
    {
        documents["doctor.json"] = ApiJson.ToTree(diagnosis.Findings);
        texts["doctor.txt"] = string.Join('\n', MemberChecks.Lines(diagnosis.Findings)) + "\n";
        (string Folder, Uri Node, string Route)[] sources =
        [
            .. diagnosis.Members.SelectMany(static member => OfEachNode.Select(route => ($"nodes/{Uri.EscapeDataString(member.Name).Replace(".", "%2E", StringComparison.Ordinal)}/", MemberChecks.Api(member), route))),
            .. diagnosis.Members.Count == 0 ? [] : OfCluster.Select(route => ("cluster/", cluster.Api.Nodes[0], route)),
        ];
        // The agent's log can quote values that an anonymous reader does not see.
        foreach (string route in diagnosis.Members.Count == 0 ? [] : (string[])["/config", "/config/history"])
        {
            if ((await cluster.Api.AskAsync(cluster.Api.Nodes[0], route, cancellation)).Answer is { IsSuccess: true, Json: { } values })
                redactor.Learn(values);
        }
        // The bundle leaves the site, so it should get the masks of an anonymous reader.
        cluster.Api.SignsReads = false;
        NodeReply[] replies = await Task.WhenAll(sources.Select(source => cluster.Api.AskAsync(source.Node, source.Route, cancellation)));
        foreach (((string folder, _, string route), NodeReply reply) in sources.Zip(replies))
        {
            string name = folder + route[1..].Replace('/', '-');
            if (reply.Answer is not { IsSuccess: true } answer)
                notes.Add($"{name} is missing: {(reply.Answer is null ? reply.Failure : $"HTTP {reply.Answer.Status}")}");
            else if (answer.Json is { } json) documents[name + ".json"] = json;
            else texts[name + ".txt"] = answer.Body;
        }
        await AddLocalNodeAsync(localNode, cancellation);
        texts["about.txt"] = $"patroni-raft {ProgramVersion.Current} on {RuntimeInformation.OSDescription}, {RuntimeInformation.OSArchitecture}\n"
            + $"Written at {DateTime.UtcNow:O}\n{string.Concat(notes.Select(static note => note + "\n"))}";
        Pack();
    }

    public void Dispose()
    {
        output.Dispose();
        if (!isWritten) File.Delete(Path);
    }

    private async Task AddLocalNodeAsync(Func<ConfigurationRequest> localNode, CancellationToken cancellation)
    {
        try
        {
            ConfigurationRequest request = localNode();
            if (ConfigurationLoader.Load(request).Configuration is not { } node)
            {
                notes.Add("The configuration and the log are missing, because the configuration is invalid or is not a node's.");
                return;
            }
            redactor.Learn(node.Document);
            // The agent's user can replace these files with links to files that only root may read.
            AgentUser user = AgentUser.Of(node);
            if (user.IsRoot && request.Path is { } file && user.Run(() => ConfigurationFiles.Read(file, [])) is null)
                throw new CliException($"the user {user.Name} cannot read {file}");
            documents["local/configuration.yml"] = MaskedDocument.Of(node.Document);
            texts["local/agent.log"] = await ReadLogAsync(node, request.Path, user, cancellation);
        }
        catch (Exception error) when (error is CliException or IOException or UnauthorizedAccessException)
        {
            notes.Add($"The configuration or the log is missing: {error.Message}");
        }
    }

    /// <summary>Only the agent's own lines are taken. PostgreSQL shares the stream, and its lines can contain queries and data.</summary>
    private static async Task<string> ReadLogAsync(NodeConfiguration node, string? file, AgentUser user, CancellationToken cancellation)
    {
        string Tail(string path) => user.Run(() => DurableFile.Tail(path, LogBytes));

        if (node.Log.Directory is { } directory) return Tail(System.IO.Path.Combine(directory, "patroni.log"));
        string log = file is not null && !File.Exists(AgentService.LogFileOf(node)) && AgentService.UnitOf(System.IO.Path.GetFullPath(file)) is { } unit
            ? (await HostProgram.RunAsync("journalctl", ["-u", unit, "-n", $"{JournalLines}", "-o", "cat"], TimeSpan.FromSeconds(30), cancellation)).Output
            : Tail(AgentService.LogFileOf(node));
        return string.Concat(log.Split('\n').Where(line => line.Contains($" [{node.Name}] ", StringComparison.Ordinal) || (node.Log.Json && line.StartsWith('{'))
            || line.StartsWith("Error: ", StringComparison.Ordinal)).Select(static line => line + "\n"));
    }

    private void Pack()
    {
        foreach (SettingValue document in documents.Values) redactor.Learn(document);
        using (var gzip = new GZipStream(output, CompressionLevel.Optimal, leaveOpen: true))
        using (var archive = new TarWriter(gzip, leaveOpen: true))
        {
            void Add(string name, string content) => archive.WriteEntry(
                new PaxTarEntry(TarEntryType.RegularFile, "patroni-raft-bundle/" + name) { DataStream = new MemoryStream(Encoding.UTF8.GetBytes(content)) });

            foreach ((string name, string text) in texts) Add(name, redactor.Redact(text));
            foreach ((string name, SettingValue document) in documents)
            {
                SettingValue redacted = redactor.Redact(document);
                Add(name, name.EndsWith(".yml", StringComparison.Ordinal) ? YamlText.Block(redacted) : SettingJson.Write(redacted) + "\n");
            }
        }
        DurableFile.Flush(output);
        isWritten = true;
    }
}
