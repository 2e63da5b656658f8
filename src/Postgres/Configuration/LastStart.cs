using System.Collections.Immutable;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// What PostgreSQL started with last, wherever it was written, as far as a start judges it. Whether there is memory for shared_buffers, a file for hba_file or
/// a cipher for ssl_ciphers is known only once it is started with them, and then it must not stay down for that.
/// </summary>
internal sealed class LastStart(PostgresSettings settings)
{
    // Beside those that hold from start to end, all of which a start judges: what a reload takes, or leaves as it was, and a start ends with. Others would do
    // harm with a former value, be it for a second: for whom commits wait, how much WAL is kept.
    private static readonly ImmutableHashSet<string> Others = ImmutableHashSet.Create(StringComparer.OrdinalIgnoreCase, "ssl", "log_directory", "log_filename",
        "log_file_mode", "log_destination", "min_wal_size", "max_wal_size", "db_user_namespace", "oauth_validator_libraries");

    /// <summary>The names of the files in the state directory.</summary>
    internal const string ParametersFileName = "started-with", RulesFileName = "loaded-pg_hba.conf";

    private string Parameters => Path.Combine(settings.StateDirectory, ParametersFileName);
    private string Rules => Path.Combine(settings.StateDirectory, RulesFileName);

    /// <summary>Whether a start may fail for a parameter that the server takes when it reads its files. Names with a dot are of extensions.</summary>
    /// <param name="name">The parameter.</param>
    /// <param name="held">Those that hold from start to end.</param>
    internal static bool IsJudged(string name, ImmutableHashSet<string> held) =>
        !EnforcedParameters.IsAgentOnly(name)
        && (held.Contains(name) || Others.Contains(name) || name.StartsWith("ssl_", StringComparison.OrdinalIgnoreCase) || name.Contains('.'));

    /// <summary>Notes the parameters.</summary>
    internal void Keep(IEnumerable<KeyValuePair<string, string>> parameters) => Write(Parameters, Conninfo.Format(parameters));

    /// <summary>
    /// Notes what a running server has. Of what it took at a reload nobody knows whether it would start with it: there the last start counts.
    /// </summary>
    /// <param name="running">Parameters that hold from start to end.</param>
    internal void KeepRunning(IReadOnlyDictionary<string, string> running) => Keep((Then() ?? ServerParameters.None).SetItems(running));

    /// <summary>The names that are noted.</summary>
    internal IEnumerable<string> Names => Then()?.Keys ?? [];

    /// <summary>
    /// What was otherwise then, by name: the value that PostgreSQL had, or null for its default. Empty when nothing was, or when nobody noted it.
    /// </summary>
    /// <param name="parameters">What it has now.</param>
    /// <param name="held">Those that hold from start to end.</param>
    internal ImmutableSortedDictionary<string, string?> Differences(IReadOnlyDictionary<string, string> parameters, ImmutableHashSet<string> held)
    {
        if (Then() is not { } then) return ImmutableSortedDictionary<string, string?>.Empty;
        return parameters.Keys.Union(then.Keys, StringComparer.OrdinalIgnoreCase)
            .Where(name => IsJudged(name, held) && parameters.GetValueOrDefault(name) != then.GetValueOrDefault(name))
            .ToImmutableSortedDictionary(static name => name, name => then.GetValueOrDefault(name), StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>pg_hba.conf as PostgreSQL loaded it last; null when nobody noted it. One line that it cannot read makes the whole file void.</summary>
    internal string? AccessRules
    {
        get => DurableFile.TryRead(Rules);
        set => Write(Rules, value!);
    }

    private ImmutableSortedDictionary<string, string>? Then() =>
        DurableFile.TryRead(Parameters) is { } text && Conninfo.Parse(text) is { } read ? ServerParameters.Of(read) : null;

    private static void Write(string file, string text)
    {
        try
        {
            DurableFile.WriteIfChanged(file, text);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It runs; what is missing is a help for another day.
        }
    }
}
