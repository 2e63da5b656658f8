using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Numerics;

namespace Patroni.Raft.Cli.Parsing;

/// <summary>Options with values of a kind, refused in the words that patronictl's users know.</summary>
internal static class Values
{
    /// <summary>Accepts only these values; shown in the help and offered by completion.</summary>
    public static Option<T> OneOf<T>(this Option<T> option, params string[] values)
    {
        option.HelpName = $"[{string.Join('|', values)}]";
        option.CompletionSources.Add(values);
        option.Validators.Add(result =>
        {
            if (result.Tokens.FirstOrDefault(t => !values.Contains(t.Value)) is { } wrong)
            {
                result.AddError($"{Invalid(option)}: '{wrong.Value}' is not one of {string.Join(", ", values.Select(v => $"'{v}'"))}.");
            }
        });
        return option;
    }

    /// <summary>An option with a whole number.</summary>
    public static Option<int?> Integer(string name, string description)
    {
        var option = new Option<int?>(name) { Description = description, HelpName = "INTEGER" };
        option.CustomParser = result => int.TryParse(result.Tokens[0].Value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number : Refuse<int?>(result, $"{Invalid(option)}: '{result.Tokens[0].Value}' is not a valid integer.");
        return option;
    }

    /// <summary>A parser for whole numbers from 0. The library's own error would name a .NET type.</summary>
    public static Func<ArgumentResult, T?> WholeNumber<T>(string name) where T : struct, INumber<T>, IMinMaxValue<T> =>
        result => T.TryParse(result.Tokens[0].Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : Refuse<T?>(result, $"Invalid value for '{name}': '{result.Tokens[0].Value}' is not an integer from 0 to {T.MaxValue}.");

    /// <summary>An option with seconds, above 0 and at most a day.</summary>
    public static Option<double?> Seconds(string description, string name, params string[] aliases)
    {
        var option = new Option<double?>(name, aliases) { Description = description, HelpName = "FLOAT" };
        option.CustomParser = result => double.TryParse(result.Tokens[0].Value, NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
            ? number is > 0 and <= 86_400
                ? number
                : Refuse<double?>(result, $"{Invalid(option)}: {result.Tokens[0].Value} must be greater than 0 and at most 86400 seconds.")
            : Refuse<double?>(result, $"{Invalid(option)}: '{result.Tokens[0].Value}' is not a valid float.");
        return option;
    }

    /// <summary>An option with a length of time: 90s, 15m, 2h or 3d.</summary>
    public static Option<TimeSpan?> Age(string name, string description)
    {
        var option = new Option<TimeSpan?>(name) { Description = description, HelpName = "AGE" };
        option.CustomParser = result => AgeOf(result.Tokens[0].Value) is { } age && age > TimeSpan.Zero
            ? age : Refuse<TimeSpan?>(result, $"{Invalid(option)}: '{result.Tokens[0].Value}' is not a duration such as 90s, 15m, 2h or 3d.");
        return option;
    }

    /// <summary>90s, 15m, 2h or 3d; <c>null</c> for anything else.</summary>
    public static TimeSpan? AgeOf(string text) =>
        !int.TryParse(text.AsSpan(0, Math.Max(0, text.Length - 1)), NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? null : text[^1] switch
        {
            's' => TimeSpan.FromSeconds(number),
            'm' => TimeSpan.FromMinutes(number),
            'h' when number < TimeSpan.MaxValue.TotalHours - 1 => TimeSpan.FromHours(number),
            'd' when number < 100_000 => TimeSpan.FromDays(number),
            _ => null,
        };

    private static T? Refuse<T>(ArgumentResult result, string sentence)
    {
        result.AddError(sentence);
        return default;
    }

    private static string Invalid(Option option) =>
        $"Invalid value for {string.Join(" / ", option.Aliases.Append(option.Name).OrderBy(n => n.Length).Select(n => $"'{n}'"))}";
}
