namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>Words about settings that are accepted and can have no effect, or another one than meant, for whoever wrote them.</summary>
public static class SettingNotices
{
    /// <summary>A sentence for every written setting that has no effect, and for passwords that only look like text.</summary>
    /// <param name="schema">Schema of the document.</param>
    /// <param name="document">What was written.</param>
    /// <param name="path">Dotted path of the document; empty for a whole one.</param>
    public static IEnumerable<string> WithoutEffect(SettingSchema schema, SettingMap document, string path = "")
    {
        foreach (var entry in document.Entries)
        {
            if (entry.Value is SettingNull || schema.Known(entry.Key) is not { } child)
            {
                continue;
            }

            var at = path.Length == 0 ? entry.Key : path + "." + entry.Key;
            foreach (var option in child.OfAgent.Intersect(Options(entry.Value)))
            {
                yield return $"{at}: the option '{option}' has no effect: the agent controls this option";
            }

            if (child.NoEffect.Length > 0)
            {
                yield return $"{at} has no effect: {child.NoEffect}";
            }
            else if (child.Type == SettingType.Secret && entry.Value is SettingScalar { Kind: SettingScalarKind.Number, Line: > 0 and var line })
            {
                yield return $"{at} in line {line} is a number without quotes; put it in quotes, because YAML can change numbers such as 0123";
            }
            else if (child.Type == SettingType.Secret && entry.Value is { PrecedesHash: true, Line: var cut })
            {
                yield return $"{at} in line {cut} ends before the #, which starts a comment in YAML; put it in quotes if the # is part of the value";
            }
            else if (entry.Value is SettingMap below)
            {
                foreach (var notice in WithoutEffect(child, below, at))
                {
                    yield return notice;
                }
            }
        }
    }

    /// <summary>A notice as a header of an answer carries it: one line of ASCII.</summary>
    public static string ForHeader(string notice) => string.Concat(notice.Select(static c => c is >= ' ' and <= '~' ? c : '?'));

    private static IEnumerable<string> Options(SettingValue value) => value switch
    {
        SettingMap map => map.Entries.Select(static entry => entry.Key),
        SettingList list => list.Items.SelectMany(Options),
        SettingScalar option => [option.Text.Split('=', 2)[0]],
        _ => [],
    };
}
