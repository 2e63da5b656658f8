using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// <c>patroni.dynamic.json</c> in the data directory: a copy of the dynamic configuration, which seeds a new group that
/// adopts this directory. Replaced by rename, so that a reader sees the old or the new content whole.
/// </summary>
public static class DynamicConfigurationCache
{
    /// <summary>Name of the file.</summary>
    public const string FileName = Postgres.Directories.DataDirectory.DynamicConfigurationFile;

    /// <summary>
    /// The cached configuration; <c>null</c> without a problem when there is no file, and with one when it is unreadable, invalid, or asks for what is not
    /// built (<see cref="UnsupportedSettings"/>): a cluster that replicated synchronously must not be taken over as one that does not.
    /// </summary>
    public static (string? Json, ConfigurationProblem? Problem) Read(string dataDirectory, List<ConfigurationProblem>? warnings = null)
    {
        var path = Path.Combine(dataDirectory, FileName);
        try
        {
            if (!File.Exists(path))
            {
                return (null, null);
            }

            var json = File.ReadAllText(path);
            List<ConfigurationProblem> ignored = [];
            // Patroni stores whatever it is given.
            if (SettingJson.ParseObject(json, []) is { } stored && IgnoredSettings.OfDynamic(stored, ignored) is var used && !ReferenceEquals(used, stored))
                json = SettingJson.Write(used);
            warnings?.AddRange(ignored.Select(warning => warning with { Source = path }));
            var (read, problems) = DynamicConfiguration.Parse(json);
            var problem = read is null ? problems[0] : UnsupportedSettings.OfDynamic(read.Document).FirstOrDefault();
            return problem is null ? (json, null) : (null, problem with { Source = path });
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return (null, new("", "cannot be read: " + ErrorText.OfFileAccess(e), ConfigurationProblemKind.Syntax, 0, path));
        }
    }

    /// <summary>
    /// Writes the file; a problem is reported and harmless, since the replicated log is what counts. The directory is not synced
    /// for the same reason: after a power loss the older copy may be back.
    /// </summary>
    public static ConfigurationProblem? Write(string dataDirectory, string json)
    {
        var path = Path.Combine(dataDirectory, FileName);
        var temporary = path + ".tmp"; // One writer, DynamicConfigurationWriter. A leftover of a crash is simply overwritten.
        try
        {
            File.Delete(temporary);
            using (var stream = new FileStream(temporary, new FileStreamOptions
            {
                Mode = FileMode.CreateNew, Access = FileAccess.Write, Share = FileShare.None, UnixCreateMode = DataFileMode.Of(dataDirectory),
            }))
            {
                stream.Write(Encoding.UTF8.GetBytes(json));
                DurableFile.Flush(stream);
            }

            File.Move(temporary, path, overwrite: true);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return new("", "cannot be written: " + ErrorText.OfFileAccess(e), ConfigurationProblemKind.Syntax, 0, path);
        }
    }
}
