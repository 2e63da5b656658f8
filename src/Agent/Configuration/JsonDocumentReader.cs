using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>JSON files to <see cref="SettingValue"/> with line numbers, which <see cref="JsonDocument"/> does not keep.</summary>
internal ref struct JsonDocumentReader
{
    private readonly ReadOnlySpan<byte> bytes;
    private readonly string source;
    private Utf8JsonReader reader;
    private string? duplicateKey;
    private long counted;
    private int line = 1;

    private JsonDocumentReader(ReadOnlySpan<byte> bytes, string source)
    {
        this.bytes = bytes;
        this.source = source;
        reader = new Utf8JsonReader(bytes, new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip });
    }

    /// <summary>Reads one JSON object.</summary>
    public static SettingMap? Read(string text, string source, ICollection<ConfigurationProblem> problems)
    {
        var reader = new JsonDocumentReader(Encoding.UTF8.GetBytes(text), source);
        try
        {
            if (LineOfExcess(reader) is { } excess)
            {
                problems.Add(new("", $"is too large: more than {ConfigurationFiles.MaxValues} values; check that this is the right file",
                    ConfigurationProblemKind.OutOfRange, excess, source));
                return null;
            }

            reader.reader.Read();
            var value = reader.Value();
            reader.reader.Read(); // Throws on anything behind the object.
            if (value is SettingMap map)
            {
                return map;
            }

            problems.Add(new("", $"must be an object of settings, not {value.Describe()}", ConfigurationProblemKind.WrongType, value.Line, source));
        }
        catch (JsonException) when (reader.duplicateKey is { } key)
        {
            problems.Add(new("", $"the key '{key}' appears twice in one object; remove one of the two",
                ConfigurationProblemKind.Syntax, reader.line, source));
        }
        catch (JsonException e)
        {
            var (message, at) = JsonMistakes.Explain(reader.bytes, (int)(e.LineNumber ?? 0) + 1);
            problems.Add(new("", message, ConfigurationProblemKind.Syntax, at, source));
        }
        catch (InvalidOperationException)
        {
            problems.Add(new("", "is not valid JSON: a \\u escape is half of a surrogate pair", ConfigurationProblemKind.Syntax, reader.line, source));
        }

        return null;
    }

    /// <summary>Counts the values on a copy of the reader, before any takes memory; null when they are within the limit.</summary>
    private static int? LineOfExcess(JsonDocumentReader copy)
    {
        for (var values = 0; copy.reader.Read();)
        {
            if (copy.reader.TokenType is JsonTokenType.PropertyName or JsonTokenType.EndObject or JsonTokenType.EndArray) continue;
            if (++values > ConfigurationFiles.MaxValues) return copy.Line();
        }

        return null;
    }

    private SettingValue Value()
    {
        var line = Line();
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                return Map(line);
            case JsonTokenType.StartArray:
                var items = ImmutableArray.CreateBuilder<SettingValue>();
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    items.Add(Value());
                }

                return new SettingList(items.ToImmutable(), line, source);
            case JsonTokenType.String:
                return new SettingScalar(reader.GetString()!, SettingScalarKind.Text, line, source);
            case JsonTokenType.Number:
                return new SettingScalar(Encoding.UTF8.GetString(reader.ValueSpan), SettingScalarKind.Number, line, source);
            case JsonTokenType.True:
                return new SettingScalar("true", SettingScalarKind.Boolean, line, source);
            case JsonTokenType.False:
                return new SettingScalar("false", SettingScalarKind.Boolean, line, source);
            default:
                return new SettingNull(line, source);
        }
    }

    private SettingMap Map(int line)
    {
        var entries = ImmutableArray.CreateBuilder<SettingEntry>();
        var names = new HashSet<string>(StringComparer.Ordinal);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var key = reader.GetString()!;
            var keyLine = Line();
            if (!names.Add(key))
            {
                duplicateKey = key;
                throw new JsonException();
            }

            reader.Read();
            entries.Add(new(key, Value(), keyLine));
        }

        return new SettingMap(entries.ToImmutable(), line, source);
    }

    private int Line()
    {
        var at = reader.TokenStartIndex;
        line += bytes[(int)counted..(int)at].Count((byte)'\n');
        counted = at;
        return line;
    }
}
