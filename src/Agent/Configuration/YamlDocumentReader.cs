using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.RepresentationModel;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// YAML to <see cref="SettingValue"/> with line numbers. Plain scalars resolve as PyYAML does (YAML 1.1: on/off and
/// yes/no are booleans), because that is how existing patroni.yml files were read until now.
/// </summary>
internal static partial class YamlDocumentReader
{
    private const string TextTag = "tag:yaml.org,2002:str";

    // Explaining a mistake takes several times the memory of the text.
    private const int LongestExplained = 1024 * 1024;

    /// <summary>Reads one document that must be a map; problems carry the line.</summary>
    public static SettingMap? Read(string text, string source, ICollection<ConfigurationProblem> problems)
    {
        var parser = new Parser(new StringReader(text));
        try
        {
            YamlLimits.Check(parser);
            var stream = new YamlStream();
            stream.Load(new DistinctScalars(new Parser(new StringReader(text))));
            // A --- with nothing after it begins an empty document.
            var documents = stream.Documents.Where(static one => one.RootNode is not YamlScalarNode { Value: null or "" }).ToList();
            if (documents.Count > 1)
            {
                problems.Add(new("", "contains more than one YAML document; remove the '---' line between the documents", ConfigurationProblemKind.Syntax,
                    Line(documents[1].RootNode), source));
                return null;
            }

            var root = documents.Count == 0 ? new SettingNull(0, source) : new Expansion(text, source).Convert(documents[0].RootNode, 0);
            if (root is SettingMap map)
            {
                return map;
            }

            problems.Add(new("", root is SettingNull ? "is empty" : $"must be a map of settings, not {root.Describe()}",
                ConfigurationProblemKind.WrongType, root.Line, source));
        }
        catch (YamlContentException e)
        {
            problems.Add(new("", e.Message, ConfigurationProblemKind.Syntax, (int)e.Start.Line, source));
        }
        // Where a bracket is open at the end, the parser has only an invalid operation to tell of.
        catch (Exception e) when (e is YamlException or InvalidOperationException or ArgumentException)
        {
            var line = e is YamlException yaml ? (int)yaml.Start.Line : 0;
            var mistake = e.GetType() == typeof(YamlException) || text.Length > LongestExplained ? null
                : YamlMistakes.Explain(text, e.Message, line, (int)(parser.Current?.End.Line ?? 0), source);
            problems.Add(
                mistake ?? new("", "is not valid YAML: " + YamlMistakes.Translate(e), ConfigurationProblemKind.Syntax, line, source));
        }

        return null;
    }

    /// <summary>Gives each scalar a tag of its own. The library then accepts a key that appears twice, as PyYAML does.</summary>
    private sealed class DistinctScalars(Parser parser) : IParser
    {
        private int count;

        public ParsingEvent? Current { get; private set; }

        public bool MoveNext()
        {
            bool hasNext = parser.MoveNext();
            Current = parser.Current is Scalar { Tag.IsEmpty: true } one
                ? new Scalar(one.Anchor, $"tag:{++count}", one.Value, one.Style, one.IsPlainImplicit, one.IsQuotedImplicit, one.Start, one.End)
                : parser.Current;
            return hasNext;
        }
    }

    /// <summary>The values of one document, counted as they are made.</summary>
    private sealed class Expansion(string text, string source)
    {
        private int values;

        public SettingValue Convert(YamlNode node, int depth)
        {
            if (depth > YamlLimits.MaxDepth)
            {
                throw YamlLimits.TooDeep(node.Start, node.End);
            }

            if (++values > ConfigurationFiles.MaxValues)
            {
                throw YamlLimits.TooMany(node.Start, node.End);
            }

            return node switch
            {
                YamlMappingNode map => ConvertMap(map, depth),
                YamlSequenceNode list => new SettingList([.. list.Children.Select(c => Convert(c, depth + 1))], Line(node), source),
                YamlScalarNode scalar => ConvertScalar(scalar, source) with { PrecedesHash = scalar.Style == ScalarStyle.Plain && PrecedesHash(scalar.End) },
                _ => throw new YamlContentException(node.Start, node.End, "has an unsupported YAML construct; use maps, lists and single values"),
            };
        }

        /// <summary>Comments have a blank behind their sign, mostly.</summary>
        private bool PrecedesHash(Mark end)
        {
            var rest = text.AsSpan((int)Math.Min(end.Index, text.Length));
            rest = rest.TrimStart(" \t");
            return rest is ['#', not (' ' or '\t' or '\r' or '\n' or '#' or '!'), ..];
        }

        private SettingMap ConvertMap(YamlMappingNode map, int depth)
        {
            var own = new OrderedDictionary<string, SettingEntry>(StringComparer.Ordinal);
            var merged = new SettingMap([], Line(map), source);
            foreach (var (key, value) in map.Children)
            {
                if (key is not YamlScalarNode { Value: { } name } scalar)
                {
                    throw new YamlContentException(key.Start, key.End, "has a list or map as a key; put values such as {{name}} in quotes");
                }

                if (name == "<<" && scalar.Style == ScalarStyle.Plain)
                {
                    merged = MergeKey(merged, Convert(value, depth + 1), key);
                }
                else
                {
                    own[name] = new(name, Convert(value, depth + 1) with { Replaces = own.GetValueOrDefault(name).Value }, Line(key));
                }
            }

            // YAML merge keys are shallow and never override the map's own keys.
            return merged with { Entries = [.. merged.Entries.Where(entry => !own.ContainsKey(entry.Key)), .. own.Values] };
        }
    }

    private static SettingMap MergeKey(SettingMap into, SettingValue value, YamlNode at)
    {
        var maps = value switch
        {
            SettingMap one => [one],
            SettingList list when list.Items.All(i => i is SettingMap) => list.Items.Cast<SettingMap>(),
            _ => throw new YamlContentException(at.Start, at.End, "'<<' needs a map or a list of maps"),
        };
        var names = into.Entries.Select(static entry => entry.Key).ToHashSet(StringComparer.Ordinal);
        return into with { Entries = [.. into.Entries, .. maps.SelectMany(static map => map.Entries).Where(entry => names.Add(entry.Key))] };
    }

    private static SettingValue ConvertScalar(YamlScalarNode node, string source)
    {
        var text = node.Value ?? "";
        // A password like !x or &x is a name for YAML, with nothing behind it.
        var isNothing = text.Length == 0 && node.Style == ScalarStyle.Plain;
        if ((node.Tag.IsLocal && (!node.Tag.IsNonSpecific || isNothing)) || (!node.Anchor.IsEmpty && isNothing))
        {
            throw new SyntaxErrorException(node.Start, node.End, $"{(node.Anchor.IsEmpty ? node.Tag.Value : "&" + node.Anchor.Value)} is not known here");
        }

        if (!node.Tag.IsEmpty && node.Tag.Value == TextTag)
        {
            return new SettingScalar(text, SettingScalarKind.Text, Line(node), source);
        }

        if (node.Style != ScalarStyle.Plain)
        {
            return new SettingScalar(text, SettingScalarKind.Text, Line(node), source);
        }

        return Plain(text, Line(node), source);
    }

    /// <summary>What an unquoted scalar means.</summary>
    public static SettingValue Plain(string text, int line, string source) => text switch
    {
        "" or "~" or "null" or "Null" or "NULL" => new SettingNull(line, source),
        _ when Boolean().IsMatch(text) => new SettingScalar(text, SettingScalarKind.Boolean, line, source),
        _ when Number().IsMatch(text) => new SettingScalar(text, SettingScalarKind.Number, line, source),
        _ => new SettingScalar(text, SettingScalarKind.Text, line, source),
    };

    private static int Line(YamlNode node) => (int)node.Start.Line;

    [GeneratedRegex("^(?:yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF)$", RegexOptions.CultureInvariant)]
    private static partial Regex Boolean();

    [GeneratedRegex(@"^[-+]?(?:0x[0-9a-fA-F]+|[0-9]+(?:\.[0-9]*)?(?:[eE][-+]?[0-9]+)?|\.[0-9]+)$", RegexOptions.CultureInvariant)]
    private static partial Regex Number();
}
