using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli;

/// <summary>The size limits of <c>init</c>, <c>join</c>, <c>token</c> and <c>doctor</c>. docs/production.md lists them.</summary>
internal static class InputLimits
{
    private const int NameBytes = 255, PathBytes = 4095, OtherBytes = 65_536, LongestQuote = 300;

    /// <summary>Why an argument of a setup command is too long, or null.</summary>
    public static string? WhyRefused(ParseResult parsed) => parsed.CommandResult.Command.Name is not ("init" or "join" or "token" or "doctor") ? null
        : (from result in parsed.RootCommandResult.Children.Concat(parsed.CommandResult.Children)
           let name = (result as OptionResult)?.Option.Name ?? (result as ArgumentResult)?.Argument.Name
           where name is not null
           from token in result.Tokens
           select WhyRefused(name, token.Value)).FirstOrDefault(static reason => reason is not null);

    public static string Brief(string value) => value.Length > LongestQuote ? ConfigurationProblem.Shorten(value, 80) : value;

    /// <summary>Shortens the long arguments that a refusal quotes.</summary>
    public static string Brief(string message, ParseResult parsed) => parsed.Tokens.Where(static token => token.Value.Length > LongestQuote)
        .Aggregate(message, static (text, token) => text.Replace(token.Value, Brief(token.Value), StringComparison.Ordinal));

    /// <exception cref="CliException">The input is too long.</exception>
    public static string ReadToken(TextReader input, string source)
    {
        char[] buffer = new char[OtherBytes + 1];
        int length = input.ReadBlock(buffer, 0, buffer.Length);
        return length <= OtherBytes ? new(buffer, 0, length)
            : throw new CliException($"{source} exceeds the limit of {OtherBytes} bytes. Pass only the output of 'patroni-raft token'.", 2);
    }

    private static string? WhyRefused(string name, string value)
    {
        bool isPath = name is "--bin-dir" or "--data-dir" or "--raft-dir" or "--file" or "--token-file" or "--config-file" or "--bundle";
        int limit = isPath ? PathBytes : name is "--name" or "--address" or "--locale" or "--site" ? NameBytes : OtherBytes;
        if (Encoding.UTF8.GetByteCount(value) > limit) return $"{name} exceeds the limit of {limit} bytes. Use a shorter value.";
        return isPath && value.Split('/').Any(static part => Encoding.UTF8.GetByteCount(part) > NameBytes)
            ? $"A file name in {name} exceeds the limit of {NameBytes} bytes. Use a shorter name."
            : null;
    }
}
