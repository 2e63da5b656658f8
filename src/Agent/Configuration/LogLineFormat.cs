using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// The form of a line: <c>log.format</c> as Patroni takes it, a text with <c>%(field)s</c> or, for JSON, a list of fields, each maybe with a name of its own.
/// </summary>
public sealed partial class LogLineFormat
{
    private static readonly ImmutableArray<Part> OwnText = Parts("%(asctime)s %(levelname)s [%(node)s] %(source)s: %(message)s")!.Value;
    private readonly ImmutableArray<Part> parts;
    private readonly LogTimeFormat times;

    private LogLineFormat(ImmutableArray<Part> parts, LogTimeFormat times) => (this.parts, this.times) = (parts, times);

    /// <summary>Reads <c>log.format</c> and <c>log.dateformat</c>; the problem says what to change.</summary>
    /// <param name="format">What was written; null takes the usual form.</param>
    /// <param name="dateFormat">What was written; null takes Python's form in a format of the user's, else the usual one.</param>
    /// <param name="json">Whether lines are JSON.</param>
    public static (LogLineFormat? Format, string Key, string? Problem) Read(SettingValue? format, string? dateFormat, bool json)
    {
        var times = format is not null ? LogTimeFormat.Python : json ? LogTimeFormat.Iso : LogTimeFormat.Plain;
        if (dateFormat is not null)
        {
            (var read, string? wrong) = LogTimeFormat.Read(dateFormat);
            if (read is null)
            {
                return (null, "dateformat", wrong);
            }

            times = read;
        }

        var parts = format switch
        {
            null => OwnText,
            SettingScalar text => Parts(text.Text),
            SettingList list when json && list.Items.Length > 0 => Fields(list),
            _ => null,
        };
        if (parts is null)
        {
            return (null, "format", json
                ? "must be text with fields such as %(message)s, or a list of fields, each a name or 'field: other name'"
                : "must be text with fields such as %(asctime)s %(levelname)s: %(message)s (a list needs log.type: json); a percent sign is written %%");
        }

        var unknown = parts.Value.FirstOrDefault(part => part.Field is { } field && !LogRecord.HasField(field));
        return unknown.Field is { } name
            ? (null, "format", $"'{name}' is not a log field; common fields are asctime, levelname, name, message, node and source")
            : (new(parts.Value, times), "format", null);
    }

    /// <summary>A plain line.</summary>
    public string Plain(LogRecord record)
    {
        var line = new StringBuilder();
        foreach (var part in parts)
        {
            line.Append(part.Field is { } field ? part.Show(record.Field(field, times)!) : part.Text);
        }

        return line.ToString();
    }

    /// <summary>A line of JSON.</summary>
    /// <param name="record">The event.</param>
    /// <param name="trace">Written as <c>exc_info</c>; null when nothing was thrown.</param>
    /// <param name="staticFields"><c>log.static_fields</c>, each as JSON.</param>
    public string Json(LogRecord record, string? trace, IEnumerable<KeyValuePair<string, string>> staticFields)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            foreach (var part in parts.Where(static part => part.Field is not null))
            {
                json.WritePropertyName(part.Text);
                switch (record.Field(part.Field!, times))
                {
                    case long number: json.WriteNumberValue(number); break;
                    case double number: json.WriteNumberValue(number); break;
                    case var text: json.WriteStringValue((string?)text); break;
                }
            }

            if (trace is not null)
            {
                json.WriteString("exc_info", trace);
            }

            foreach (var (name, value) in staticFields)
            {
                json.WritePropertyName(name);
                json.WriteRawValue(value);
            }

            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.ToArray());
    }

    /// <summary>The parts of a text; null when a percent sign begins nothing.</summary>
    private static ImmutableArray<Part>? Parts(string format)
    {
        var parts = ImmutableArray.CreateBuilder<Part>();
        var at = 0;
        foreach (Match match in Conversion().Matches(format))
        {
            var between = format[at..match.Index];
            if (between.Contains('%'))
            {
                return null;
            }

            parts.Add(new(between));
            parts.Add(match.Groups["field"] is { Success: true, Value: var field }
                ? new(field, field, match.Groups["flags"].Value, Number(match.Groups["width"]) ?? 0, Number(match.Groups["precision"]),
                    match.Groups["type"].Value[0])
                : new("%"));
            at = match.Index + match.Length;
        }

        parts.Add(new(format[at..]));
        return format[at..].Contains('%') ? null : parts.ToImmutable();
    }

    private static ImmutableArray<Part>? Fields(SettingList list)
    {
        var parts = ImmutableArray.CreateBuilder<Part>();
        foreach (var item in list.Items)
        {
            switch (item)
            {
                case SettingScalar field:
                    parts.Add(new(field.Text, field.Text));
                    break;
                case SettingMap map when map.Entries.All(static entry => entry.Value is SettingScalar):
                    parts.AddRange(map.Entries.Select(static entry => new Part(((SettingScalar)entry.Value).Text, entry.Key)));
                    break;
                default:
                    return null;
            }
        }

        return parts.ToImmutable();
    }

    private static int? Number(Group group) => group.Length is > 0 and < 4 ? int.Parse(group.Value, CultureInfo.InvariantCulture) : null;

    [GeneratedRegex(@"%(?:%|\((?<field>\w+)\)(?<flags>[-+ 0#]*)(?<width>[0-9]{0,3})(?:\.(?<precision>[0-9]{1,3}))?(?<type>[sdif]))",
        RegexOptions.CultureInvariant)]
    private static partial Regex Conversion();

    /// <summary>A piece of text, or a field with Python's conversion.</summary>
    private readonly record struct Part(string Text, string? Field = null, string Flags = "", int Width = 0, int? Precision = null, char Type = 's')
    {
        public string Show(object value)
        {
            var isNumber = Type != 's' && value is long or double;
            var text = (Type, value) switch
            {
                ('d' or 'i', double number) => ((long)number).ToString(CultureInfo.InvariantCulture),
                ('f', long or double) => Convert.ToDouble(value, CultureInfo.InvariantCulture).ToString("F" + (Precision ?? 6), CultureInfo.InvariantCulture),
                _ => Convert.ToString(value, CultureInfo.InvariantCulture)!,
            };
            text = Type == 's' && Precision is { } most && text.Length > most ? text[..most] : text;
            return Flags.Contains('-') ? text.PadRight(Width) : text.PadLeft(Width, isNumber && Flags.Contains('0') ? '0' : ' ');
        }
    }
}
