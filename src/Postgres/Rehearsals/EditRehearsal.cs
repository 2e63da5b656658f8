using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Finds edits of configuration files that the next reload, restart or change of role would undo or bring into effect.</summary>
public static class EditRehearsal
{
    private const int NamedLines = 3;

    /// <summary>Reads the files. Without the server's facts, it is unknown what the server has loaded.</summary>
    public static IEnumerable<RehearsalFailure> Run(PostgresSettings settings, ServerFacts? server)
    {
        var files = new UserFiles(settings);
        var generated = new GeneratedFiles(settings);
        (string File, string Key, Func<string, string> Show)[] watched =
        [
            (files.Hba, "postgresql.pg_hba", WithoutOptions),
            (files.Ident, "postgresql.pg_ident", OnlyMapping),
            (files.Configuration, "postgresql.parameters", NameOfSetting),
        ];
        string[] edited = [];
        foreach ((string file, string key, Func<string, string> show) in watched)
        {
            (string[] added, string[] removed) = generated.FindEdit(file);
            if (added.Length + removed.Length == 0) continue;
            edited = [.. edited, file];
            string effect = added.Length > 0 ? $"removes {Quote(added.Select(show))}" : $"restores {Quote(removed.Select(show))}";
            yield return new(ProblemCodes.EditedFile, $"{file} was edited by hand, and the next reload or change of role "
                + $"{effect}; to keep the edit, make it in {key} with 'patroni-raft edit-config'. To discard it, run "
                + $"'patroni-raft reload CLUSTER MEMBER', which saves a copy in {generated.Edits}");
        }

        if (server is null) yield break;
        string rules = Path.Combine(settings.DataDir, server.NextStart["hba_file"]);
        if (edited.Contains(rules) || !HasChangedSince(rules, server.LoadedUtc)) yield break;
        yield return new(ProblemCodes.NotLoaded, $"{rules} has changed since PostgreSQL loaded it, so the next reload or change "
            + "of role can change which clients log in; check the file, and run SELECT pg_reload_conf() on this member");
    }

    /// <summary>A time in the future comes from a wrong clock, and no reload would end the report.</summary>
    private static bool HasChangedSince(string file, DateTime loadedUtc) =>
        File.GetLastWriteTimeUtc(file) is var written && written > loadedUtc && written < DateTime.UtcNow;

    /// <summary>A value can be a secret, and so can a line that was pasted by mistake.</summary>
    private static string NameOfSetting(string line) =>
        line.Split('=', 2, StringSplitOptions.TrimEntries) is [{ Length: > 0 } name, [not '=', ..]]
        && name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '_' or '.')
            ? name
            : "...";

    private static string OnlyMapping(string line) =>
        line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries) is { Length: 3 } words ? string.Join(' ', words) : "...";

    /// <summary>The options of an authentication method can have passwords.</summary>
    private static string WithoutOptions(string rule)
    {
        string[] words = rule.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        string[] shown = [.. words.TakeWhile(static word => !word.Contains('=', StringComparison.Ordinal))];
        bool isRule = words is ["local" or ['h', 'o', 's', 't', ..], ..];
        return !isRule ? "..." : string.Join(' ', shown) + (shown.Length < words.Length ? " ..." : "");
    }

    private static string Quote(IEnumerable<string> lines)
    {
        string[] all = [.. lines];
        return string.Join(", ", all.Take(NamedLines).Select(static line => $"\"{line}\""))
            + (all.Length > NamedLines ? $" and {all.Length - NamedLines} more lines" : "");
    }
}
