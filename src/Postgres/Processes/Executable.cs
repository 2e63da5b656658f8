using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Whether this machine can start a user's command. Looks only at what is certain: the program, and whom a script wants to be read by.</summary>
public static class Executable
{
    // The kernel reads no more of a script's first line.
    private const int FirstLine = 256;

    /// <summary>Why a command cannot be started, or null.</summary>
    /// <param name="command">Split into words as a shell does it, without a shell.</param>
    public static string? WhyNotStarted(string command)
    {
        if (ShellWords.Split(command) is not [var word, ..]) return "the command is empty or has an unclosed quote";
        return WhyNotRun(word);
    }

    /// <summary>Why a program, given as a path or as a name in PATH, cannot be started, or null.</summary>
    public static string? WhyNotRun(string word)
    {
        string file = ShellWords.Resolve(word);
        if (word.Contains('=') && !File.Exists(file))
            return $"'{PublicText.OfProgram(word)}' was not found; to set a variable, use env NAME=VALUE PROGRAM or sh -c '...'";
        if (!file.Contains('/')) return $"'{word}' was not found in PATH; for shell syntax or built-ins, use sh -c '...'";
        return WhyNotExecuted(file) ?? (BeginOf(file) is { } begin ? WhyNotRead(file, begin) : null);
    }

    /// <summary>The program of a command that runs without a shell, or null.</summary>
    public static string? ProgramOf(string? command) => ShellWords.Split(command ?? "")?[0];

    /// <summary>The programs of a shell command, as far as they are certain: absolute paths, and names that this machine has in PATH.</summary>
    public static IEnumerable<string> ProgramsOfScript(string script)
    {
        List<string> words = ShellWords.Split(script) ?? [];
        return words.Where((_, index) => index == 0 || words[index - 1] is "&&" or "|" or ";")
            .Where(static word => word.All(static c => char.IsAsciiLetterOrDigit(c) || c is '/' or '.' or '_' or '-'))
            .Where(static word => word.Contains('/') ? word[0] == '/' : ShellWords.Resolve(word) != word);
    }

    private static string? WhyNotExecuted(string file)
    {
        if (Directory.Exists(file)) return $"{file} is a directory";
        if (Libc.Access(file, Libc.XOk) == 0) return null;
        int error = Libc.LastError;
        return error switch
        {
            Libc.ENOENT => $"{file} does not exist",
            Libc.EACCES when File.Exists(file) => $"{file} is not executable for {Environment.UserName} (chmod +x)",
            _ => $"{file} cannot be executed: {Libc.Describe(error)}",
        };
    }

    /// <summary>A script whose reader is missing fails as if it were missing itself, and people look for it in vain.</summary>
    private static string? WhyNotRead(string script, string begin)
    {
        if (!begin.StartsWith("#!", StringComparison.Ordinal))
            return begin.Contains('\0') ? null : $"{script} has no interpreter line; add a first line such as #!/bin/sh";
        string line = begin[2..].Split('\n')[0];
        if (line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries) is not [['/', ..] reader, .. var arguments]) return null;
        if (line.EndsWith('\r')) return $"{script} has Windows line endings, so its interpreter {reader} is not found; "
            + "convert the file with sed -i 's/\\r$//'";
        if (WhyNotExecuted(reader) is { } missing) return $"{script} needs the interpreter {reader}: {missing}";
        return Path.GetFileName(reader) == "env" && arguments is [var program] && !ShellWords.Resolve(program).Contains('/')
            ? $"{script} needs the interpreter {program}, which was not found in PATH"
            : null;
    }

    /// <summary>The first bytes as text; null when only the kernel may read them.</summary>
    private static string? BeginOf(string file)
    {
        try
        {
            using FileStream stream = File.OpenRead(file);
            byte[] buffer = new byte[FirstLine];
            return Encoding.Latin1.GetString(buffer, 0, stream.ReadAtLeast(buffer, FirstLine, throwOnEndOfStream: false));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
