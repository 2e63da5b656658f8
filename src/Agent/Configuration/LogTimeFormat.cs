using System.Globalization;
using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The form of times in the log, with the letters of strftime as Python's logging takes them. Names of days and months are English.</summary>
public sealed class LogTimeFormat
{
    private const string Letters = "YmdHMSybBaApIzZjfTFDRsenctxXuG%";
    private readonly string pattern;

    private LogTimeFormat(string pattern) => this.pattern = pattern;

    /// <summary>2026-01-31 12:00:00.123</summary>
    public static LogTimeFormat Plain { get; } = new("%F %T.%G");

    /// <summary>2026-01-31 12:00:00,123: what Python writes when nothing else is asked for.</summary>
    public static LogTimeFormat Python { get; } = new("%F %T,%G");

    /// <summary>2026-01-31T12:00:00.123+00:00</summary>
    public static LogTimeFormat Iso { get; } = new("%FT%T.%G%u");

    /// <summary>Reads <c>log.dateformat</c>; the problem names what cannot be written.</summary>
    public static (LogTimeFormat? Format, string? Problem) Read(string pattern)
    {
        for (var i = 0; i < pattern.Length; i++)
        {
            if (pattern[i] != '%')
            {
                continue;
            }

            if (++i == pattern.Length || !Letters.Contains(pattern[i]) || pattern[i] is 'u' or 'G')
            {
                return (null, $"'%{(i < pattern.Length ? pattern[i] : "")}' is not a supported strftime code; a common format is %Y-%m-%d %H:%M:%S %z");
            }
        }

        return (new(pattern), null);
    }

    /// <summary>A time in this form.</summary>
    public string Write(DateTimeOffset time)
    {
        var text = new StringBuilder(pattern.Length + 16);
        for (var i = 0; i < pattern.Length; i++)
        {
            text.Append(pattern[i] == '%' ? Part(pattern[++i], time) : pattern[i].ToString());
        }

        return text.ToString();
    }

    private static string Part(char letter, DateTimeOffset time) => letter switch
    {
        'Y' => Net(time, "yyyy"),
        'm' => Net(time, "MM"),
        'd' => Net(time, "dd"),
        'H' => Net(time, "HH"),
        'M' => Net(time, "mm"),
        'S' => Net(time, "ss"),
        'y' => Net(time, "yy"),
        'b' => Net(time, "MMM"),
        'B' => Net(time, "MMMM"),
        'a' => Net(time, "ddd"),
        'A' => Net(time, "dddd"),
        'p' => Net(time, "tt"),
        'I' => Net(time, "hh"),
        'z' => Net(time, "zzz").Replace(":", "", StringComparison.Ordinal),
        'u' => Net(time, "zzz"),
        'Z' => TimeZoneName.At(time),
        'j' => time.DayOfYear.ToString("000", CultureInfo.InvariantCulture),
        'f' => Net(time, "ffffff"),
        'G' => Net(time, "fff"),
        'T' or 'X' => Net(time, "HH:mm:ss"),
        'F' => Net(time, "yyyy-MM-dd"),
        'D' or 'x' => Net(time, "MM/dd/yy"),
        'R' => Net(time, "HH:mm"),
        's' => time.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture),
        'e' => time.Day.ToString(CultureInfo.InvariantCulture).PadLeft(2),
        'c' => $"{Net(time, "ddd MMM")} {time.Day,2} {Net(time, "HH:mm:ss yyyy")}",
        'n' => "\n",
        't' => "\t",
        _ => "%",
    };

    // A single letter would be taken for a standard format.
    private static string Net(DateTimeOffset time, string format) =>
        time.ToString(format.Replace("/", "'/'", StringComparison.Ordinal), CultureInfo.InvariantCulture);
}
