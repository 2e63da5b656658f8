using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Generation;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// <c>--generate-config</c> and <c>--generate-sample-config</c>: a node's first configuration file; <c>--json-schema</c>: what may stand in it.
/// </summary>
internal sealed class GenerateOptions
{
    private readonly Option<string?> running = FileOption("--generate-config",
        "Generate a configuration from the running PostgreSQL server given by --dsn or the PG* variables");
    private readonly Option<string?> sample = FileOption("--generate-sample-config",
        "Generate a sample configuration for a new cluster");
    private readonly Option<string?> dsn = new("--dsn")
    { Description = "With --generate-config: connection string of the running PostgreSQL server", HelpName = "DSN" };

    private readonly Option<string?> schema = new("--json-schema")
    {
        Description = "Print the JSON Schema of the configuration file (local, the default) or of the dynamic configuration",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public void AddTo(RootCommand root)
    {
        schema.OneOf("local", "dynamic");
        root.Options.Add(running);
        root.Options.Add(sample);
        root.Options.Add(dsn);
        root.Options.Add(schema);
    }

    /// <summary>Does what was asked for; <c>null</c> when it was not.</summary>
    /// <exception cref="CliException">PostgreSQL cannot be asked, or the file cannot be written.</exception>
    public async Task<int?> RunAsync(ParseResult parsed, Terminal terminal, CancellationToken cancellation)
    {
        if (parsed.GetResult(schema) is not null)
        {
            terminal.Output.Write(parsed.GetValue(schema) == "dynamic" ? JsonSchemaDocument.OfCluster() : JsonSchemaDocument.OfNode());
            return 0;
        }

        if (parsed.GetResult(sample) is not null)
        {
            return Write(ConfigurationTemplate.Sample(Context(), EnvironmentSettings()), parsed.GetValue(sample), [], terminal);
        }

        if (parsed.GetResult(running) is null)
        {
            return null;
        }

        var (target, problem) = ClientTarget.Read(parsed.GetValue(dsn), ConfigurationRequest.ProcessEnvironment(), Environment.UserName);
        if (target is null)
        {
            throw new CliException(problem, 2);
        }

        var (instance, refusal) = await RunningInstance.ReadAsync(target, cancellation);
        if (instance is null)
        {
            throw new CliException(refusal);
        }

        List<string> notes = [.. instance.Notes];
        notes.AddRange(instance.PendingRestart.Select(static name => $"A new value of {name} waits for a restart. The file has the running value."));
        if (target.User.Password is null)
        {
            notes.Add(
                $"No password was given for {target.User.Username}. Set postgresql.authentication.superuser.password, "
                    + "unless pg_hba.conf lets the agent connect without a password.");
        }

        if (instance.InRecovery)
        {
            notes.Add("This PostgreSQL server is a standby. Start the agent on the primary first. "
                + "This node can then join with its data, or clone the primary.");
        }

        if (instance.ReplicationRoles.IsEmpty)
        {
            notes.Add("No replication role exists. Run: CREATE ROLE replicator REPLICATION LOGIN PASSWORD '...'");
        }

        return Write(ConfigurationTemplate.Of(instance, target, Context(), EnvironmentSettings()), parsed.GetValue(running), notes, terminal);
    }

    private static Option<string?> FileOption(string name, string description) =>
        new(name) { Description = description + ". Without FILE, write to standard output", HelpName = "FILE", Arity = ArgumentArity.ZeroOrOne };

    private static SettingMap EnvironmentSettings()
    {
        var problems = new List<ConfigurationProblem>();
        var variables = EnvironmentVariables.Read(ConfigurationRequest.ProcessEnvironment(), problems, new List<string>());
        return problems.Count == 0 ? variables : throw new CliException(string.Join('\n', problems));
    }

    private static GenerationContext Context()
    {
        var name = Dns.GetHostName();
        IPAddress? address = null;
        try
        {
            address = Dns.GetHostAddresses(name).OrderBy(a => a.AddressFamily != AddressFamily.InterNetwork).FirstOrDefault();
        }
        catch (SocketException)
        {
            // A machine whose own name does not resolve: loopback is a beginning.
        }

        var text = address is null ? "127.0.0.1" : address.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{address}]" : address.ToString();
        return new(name, text, Directory.Exists("/usr/lib/postgresql")
            ? Directory.EnumerateDirectories("/usr/lib/postgresql").Select(d => Path.Combine(d, "bin")).Where(d => File.Exists(Path.Combine(d, "postgres")))
                .Order(StringComparer.Ordinal).LastOrDefault()
            : null, RaftPassword.Generate());
    }

    private static int Write(string text, string? file, List<string> notes, Terminal terminal)
    {
        var problems = new List<ConfigurationProblem>();
        if (ConfigurationFiles.Parse(text, "generated", problems) is { } document)
        {
            notes.AddRange(ConfigurationTemplate.Unfinished(document).Select(path => $"Replace {ConfigurationTemplate.ToDo} in {path}."));
        }

        if (file is null)
        {
            terminal.Output.Write(text);
        }
        else
        {
            WriteNew(file, text);
            terminal.Output.WriteLine($"Wrote {file}. Check the file with: patroni-raft --validate-config {file}");
            if (OwnerNote(file) is { } owner) notes.Add(owner);
        }

        foreach (var note in notes)
        {
            terminal.Error.WriteLine("Note: " + note);
        }

        return 0;
    }

    /// <summary>What root has to do with a file that only its owner may read; <c>null</c> for everybody else.</summary>
    private static string? OwnerNote(string file) => Environment.IsPrivilegedProcess
        ? $"{file} is owned by root, so the agent cannot read the file. Run: chown postgres: {file}"
        : null;

    /// <summary>Writes a configuration, which holds passwords. It never replaces a file that somebody wrote.</summary>
    /// <exception cref="CliException">There is one, or none can be written.</exception>
    internal static void WriteNew(string file, string text)
    {
        if (file.Length == 0) throw new CliException("The path of the output file is empty.", 2);
        var existed = Path.Exists(file);
        try
        {
            using var stream = new FileStream(file,
                new FileStreamOptions
                { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
            stream.Write(System.Text.Encoding.UTF8.GetBytes(text));
            DurableFile.Flush(stream);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CliException(existed
                ? $"{file} already exists. Remove the file, or choose another path."
                : $"Cannot write the configuration file: {ErrorText.Of(e)}. Check the directory and its permissions.");
        }
    }
}
