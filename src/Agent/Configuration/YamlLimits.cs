using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Checks depth and size on the parser's events, before a tree is built. A tree takes a stack frame for each level and
/// hundreds of bytes for each value. An alias counts as everything that it repeats.
/// </summary>
internal static class YamlLimits
{
    public const int MaxDepth = 64;

    /// <exception cref="YamlException">A limit is exceeded, or the text is not YAML.</exception>
    public static void Check(Parser parser)
    {
        var open = new Stack<(NodeEvent Start, long Values, long Characters, bool IsKey)>();
        var anchors = new Dictionary<AnchorName, (long Values, long Characters)>();
        long values = 0, characters = 0;
        bool isKey = false;
        while (parser.MoveNext())
        {
            ParsingEvent next = parser.Current!;
            switch (next)
            {
                case Scalar scalar:
                    values += isKey ? 0 : 1;
                    characters += scalar.Value.Length;
                    if (!scalar.Anchor.IsEmpty) anchors[scalar.Anchor] = (1, scalar.Value.Length);
                    break;
                case AnchorAlias alias:
                    var repeated = anchors.GetValueOrDefault(alias.Value, (Values: 1, Characters: 0));
                    (values, characters) = (values + repeated.Values, characters + repeated.Characters);
                    break;
                case NodeEvent start:
                    if (open.Count >= MaxDepth) throw TooDeep(next.Start, next.End);
                    open.Push((start, values++, characters, isKey));
                    isKey = false;
                    break;
                case MappingEnd or SequenceEnd:
                    var ended = open.Pop();
                    if (!ended.Start.Anchor.IsEmpty) anchors[ended.Start.Anchor] = (values - ended.Values, characters - ended.Characters);
                    isKey = ended.IsKey;
                    break;
            }

            // Keys and values alternate in a map.
            isKey = !isKey && open.TryPeek(out var parent) && parent.Start is MappingStart;
            if (values > ConfigurationFiles.MaxValues) throw TooMany(next.Start, next.End);
            if (characters > ConfigurationText.MaxBytes)
                throw new YamlContentException(next.Start, next.End, "is too large: aliases (*name) expand to more than 4 MiB; use fewer aliases");
        }
    }

    public static YamlContentException TooDeep(Mark start, Mark end) =>
        new(start, end, $"values are nested deeper than {MaxDepth} levels; reduce the nesting");

    public static YamlContentException TooMany(Mark start, Mark end) => new(start, end,
        $"is too large: more than {ConfigurationFiles.MaxValues} values, each counted as often as an alias (*name) repeats it; "
            + "check that this is the right file");
}
