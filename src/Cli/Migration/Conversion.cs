using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>Writes the file of a migrated node, so that the node needs no later edit.</summary>
internal static class Conversion
{
    /// <summary>Returns a notice for each setting that was removed, corrected or added.</summary>
    /// <param name="request">The new file, which must not exist, and the environment.</param>
    /// <param name="text">Patroni's file with the section <c>raft</c>.</param>
    /// <param name="environment">The settings of the PATRONI_* variables.</param>
    /// <exception cref="CliException">The file cannot be written.</exception>
    public static IReadOnlyList<string> Write(ConfigurationRequest request, string text, SettingMap environment)
    {
        // Only the agent's loader knows which settings count, and it reads secrets relative to the file.
        string target = request.Path!;
        GenerateOptions.WriteNew(target, text);
        ConfigurationResult first = ConfigurationLoader.Load(request);
        SettingMap written = ConfigurationFiles.Parse(text, target, [])!;
        if (first.Configuration is not null) written = EffectiveFile.Of(written, first);
        string? password = first.Configuration?.Raft.Password ?? SettingReader.Text(written.Find("raft.password"));
        Addition[] additions =
        [
            .. new[]
            {
                MissingLogins.OfRestApi(written.Merge(environment), password),
                first.Configuration is { } node ? MissingLogins.OfRewind(written, node) : null,
            }.OfType<Addition>(),
        ];
        File.Delete(target);
        GenerateOptions.WriteNew(target, YamlEdit.Apply(text, additions.Aggregate(written, static (map, one) => map.Merge(one.Settings))));
        if (Environment.IsPrivilegedProcess) Account.Find("postgres")?.Own(target);

        // The line numbers have changed, and so has the text of a notice that remains.
        ConfigurationResult second = ConfigurationLoader.Load(request);
        IEnumerable<string> gone = first.Configuration is null ? [] : Unplaced(first).Except(Unplaced(second));
        return [.. gone.Select(static notice => $"{notice} [corrected in the new file]"), .. additions.Select(static one => one.Notice)];
    }

    private static IEnumerable<string> Unplaced(ConfigurationResult read) =>
    [
        .. read.Notices.Except(read.Warnings.Select(static warning => warning.ToString())),
        .. read.Warnings.Select(static warning => (warning with { Source = null }).ToString()),
    ];
}
