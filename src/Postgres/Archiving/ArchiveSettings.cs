using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>Reads the settings by which a primary on this data directory archives, from all configuration files.</summary>
public static class ArchiveSettings
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    /// <summary>The value of <c>archive_mode</c>. An unreadable configuration counts as <c>on</c>, which keeps all files.</summary>
    public static async Task<string> ModeAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        try
        {
            return await ReadAsync(settings, "archive_mode", cancellation);
        }
        catch (IOException)
        {
            return "on";
        }
    }

    /// <summary>The value of a setting.</summary>
    /// <exception cref="IOException">The configuration cannot be read.</exception>
    public static async Task<string> ReadAsync(PostgresSettings settings, string name, CancellationToken cancellation)
    {
        // The files of a server that a full disk has stopped can still name a repository that was replaced since.
        bool isGenerated = name == "archive_command" && settings.Repository is not null;
        if ((isGenerated || settings.AsPrimary.Parameters.ContainsKey(name) || settings.AsReplica.Parameters.ContainsKey(name))
            && ServerFiles.Read(settings) is { } files
            && ServerLayers.Resolve(settings, files with { IsStandby = false }).GetValueOrDefault(name) is { } ofPrimary)
            return ofPrimary.Value;
        ToolResult result = await Tool.RunAsync(new()
        {
            File = settings.Binary("postgres"),
            Arguments = ["-D", settings.DataDir, $"--config_file={new ServerConfiguration(settings).ConfigurationFile}", "--log_min_messages=fatal", "-C", name],
            WorkingDirectory = "/",
            Environment = Tool.CLocale,
        }, Limit, null, cancellation);
        return result.IsSuccess ? result.Output.Trim() : throw new IOException($"cannot read the setting {name}: {result.Describe()}");
    }
}
