using System.Collections.Immutable;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <content>What PostgreSQL had when it started last, and the files of a start that goes back to it.</content>
public sealed partial class ServerConfiguration
{
    private readonly StandIn standInRules = new(settings, "pg_hba.conf"), standInAutomatic = new(settings, "postgresql.auto.conf");
    // By name, the value or null for the default, while PostgreSQL is started with what it had; null else.
    private ImmutableSortedDictionary<string, string?>? former;

    /// <summary>PostgreSQL has started with what is in its files.</summary>
    public async Task KeepStartedAsync(CancellationToken cancellation = default)
    {
        ImmutableHashSet<string> held = await HeldAsync(cancellation);
        if (this.written is not { } written || held.IsEmpty) return;
        LastStart last = new(settings);
        last.Keep(InForce(written).Where(pair => LastStart.IsJudged(pair.Key, held)));
        if (ReadRules() is { } rules) last.AccessRules = rules;
    }

    /// <summary>Notes pg_hba.conf if PostgreSQL, which runs, could load it: from then on a start can go back to it.</summary>
    /// <param name="commands">Asks it.</param>
    /// <param name="limit">Longest time for its answer.</param>
    /// <param name="cancellation">Ends it.</param>
    public async Task KeepRulesAsync(IRunningConfiguration commands, TimeSpan limit, CancellationToken cancellation = default)
    {
        LastStart last = new(settings);
        if (ReadRules() is not { } rules || rules == last.AccessRules) return;
        // Whoever wrote it anew meanwhile may have written something else.
        if (await commands.ReadLoadableRulesAsync(limit, cancellation) == RulesFile && ReadRules() == rules) last.AccessRules = rules;
    }

    private string RulesFile => Path.Combine(settings.EffectiveConfigDir, (written ?? settings).Parameters.GetValueOrDefault("hba_file", HbaFile));

    private string? ReadRules() => DurableFile.TryRead(RulesFile);

    /// <summary>PostgreSQL runs, whoever started it: it can go back to what it has.</summary>
    /// <param name="commands">Asks it.</param>
    /// <param name="limit">Longest time for its answer; without one all stays as it was noted.</param>
    /// <param name="cancellation">Ends it.</param>
    public async Task KeepRunningAsync(IRunningConfiguration commands, TimeSpan limit, CancellationToken cancellation = default)
    {
        ImmutableHashSet<string> held = await HeldAsync(cancellation);
        if (held.IsEmpty) return;
        LastStart last = new(settings);
        string[] names = [.. InForce(written ?? settings).Keys.Union(last.Names, StringComparer.OrdinalIgnoreCase).Where(held.Contains)];
        if (await commands.ReadParametersAsync(names, limit, cancellation) is not { } running) return;
        last.KeepRunning(running);
        await KeepRulesAsync(commands, limit, cancellation);
    }

    /// <summary>What PostgreSQL gets from its files.</summary>
    private ImmutableSortedDictionary<string, string> InForce(PostgresSettings written) => ServerLayers.Plain(Layered(written));

    private SortedDictionary<string, LayeredValue> Layered(PostgresSettings written) => ServerLayers.Lasting(
        MachineTuning.In(DurableFile.TryRead(ConfigurationFile) ?? ""),
        new(files.Own, ServerParameters.Of(ValuesOf(own)).RemoveRange(["hba_file", "ident_file"]),
            ServerParameters.Of(ValuesOf(automatic))),
        written.Parameters);

    // The command line wins over all of them.
    private static IEnumerable<KeyValuePair<string, string>> ValuesOf(UserFileVerdict? file) =>
        file is null ? [] : UserFileTrial.ValuesIn(file.Corrected ?? file.Text).Where(static pair => !EnforcedParameters.Contains(pair.Key));

    private Task<ImmutableHashSet<string>> HeldAsync(CancellationToken cancellation) =>
        ParameterTrial.HeldNamesAsync(settings.Binary("postgres"), cancellation);

    /// <summary>
    /// PostgreSQL did not start with its files: the next ones have what a start judges as it was at the last one, wherever it is written, and the access rules
    /// that were loaded last. Null when all that was the same. <see cref="TakeConfigured"/> must follow.
    /// </summary>
    /// <param name="failure">What PostgreSQL said.</param>
    /// <param name="cancellation">Ends it.</param>
    public async Task<FormerStart?> TakeFormerAsync(string failure, CancellationToken cancellation = default)
    {
        if (this.written is not { } written) return null;
        ImmutableHashSet<string> held = await HeldAsync(cancellation);
        LastStart last = new(settings);
        ImmutableSortedDictionary<string, string> now = InForce(written);
        ImmutableSortedDictionary<string, string?> then = last.Differences(now, held);
        // The agent itself would look for PostgreSQL at the new place.
        if (settings.UseUnixSocket || settings.UseUnixSocketReplication) then = then.Remove("unix_socket_directories");
        string rulesFile = RulesFile, rules = ReadRules() ?? "";
        var obstacles = ImmutableArray.CreateBuilder<StartObstacle>();
        foreach (string name in then.Keys) obstacles.Add(new(name, now.GetValueOrDefault(name), WhereIs(name, written)));
        former = then;
        if (!then.ContainsKey("hba_file") && last.AccessRules is { } loaded && Try(() => standInRules.Take(rulesFile, loaded)))
            obstacles.Add(new(Path.GetFileName(rulesFile), rules, rulesFile));
        Try(() => DurableFile.ReadOrNull(AutomaticFile) is { } text && standInAutomatic.Take(AutomaticFile, UserFileTrial.Without(text, then.Keys)));
        return obstacles.Count == 0 ? null : FormerStart.Of(obstacles.ToImmutable(), held, failure);
    }

    /// <summary>Puts a file in the place of another; where that cannot be written PostgreSQL may start with the others all the same.</summary>
    private static bool Try(Func<bool> take)
    {
        try
        {
            return take();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>The file of people's own by which a parameter has its value; null when it is configured, or a default.</summary>
    private string? WhereIs(string name, PostgresSettings written) => Layered(written).GetValueOrDefault(name)?.Layer switch
    {
        ServerLayer.AlterSystem => AutomaticFile,
        ServerLayer.OwnFile => files.Own,
        _ => null,
    };

    /// <summary>
    /// The next files have everything as configured: whatever kept PostgreSQL from starting may have been mended. Returns whether people's own files are as
    /// they left them only now, so that a PostgreSQL that runs must be told.
    /// </summary>
    public bool TakeConfigured()
    {
        former = null;
        return GiveBackFiles();
    }

    private bool GiveBackFiles()
    {
        try
        {
            return standInRules.GiveBack() | standInAutomatic.GiveBack();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Tried again before anything else is written.
            return false;
        }
    }

    private PostgresSettings WithFormer(PostgresSettings own)
    {
        if (this.former is not { } former) return own;
        ImmutableSortedDictionary<string, string> parameters = own.Parameters.RemoveRange(former.Keys)
            .SetItems(former.Where(static former => former.Value is not null).Select(static former => KeyValuePair.Create(former.Key, former.Value!)));
        return own with
        {
            Parameters = parameters,
            // The rules that were loaded last are in their file.
            PgHba = [],
            UnixSocketDirectories = former.TryGetValue("unix_socket_directories", out string? sockets)
                ? [.. (sockets ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)] : own.UnixSocketDirectories,
        };
    }
}
