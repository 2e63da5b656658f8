using System.Text;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Reads the text of a configuration. Refuses too much of it, and bytes that are invalid in its encoding.</summary>
public static class ConfigurationText
{
    /// <summary>The largest file, and the most text that its aliases may expand to.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    /// <summary>What a decoder puts in place of invalid bytes.</summary>
    internal const char Replacement = '\uFFFD';

    // All throw on invalid bytes. The byte order mark of UTF-32 LE begins with that of UTF-16 LE, so it comes first.
    private static readonly Encoding[] Encodings =
    [
        new UTF8Encoding(true, true), new UTF32Encoding(false, true, true), new UTF32Encoding(true, true, true),
        new UnicodeEncoding(false, true, true), new UnicodeEncoding(true, true, true),
    ];

    /// <summary>Reads input that is decoded already, such as standard input; null with a problem.</summary>
    public static string? Read(TextReader input, string source, ICollection<ConfigurationProblem> problems)
    {
        // Pages that are not written take no memory.
        char[] buffer = GC.AllocateUninitializedArray<char>(MaxBytes + 1);
        ReadOnlySpan<char> text = buffer.AsSpan(0, input.ReadBlock(buffer, 0, buffer.Length));
        if (text.Length > MaxBytes) problems.Add(TooLarge(source));
        else if (text.IndexOf(Replacement) is >= 0 and var at) problems.Add(Invalid(source, text[..at].Count('\n') + 1));
        else return new(text);
        return null;
    }

    /// <summary>Reads a file in UTF-8, or in the encoding of its byte order mark; null with a problem.</summary>
    public static string? Read(string path, ICollection<ConfigurationProblem> problems)
    {
        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        // A pipe or a device has no length.
        long size = stream is { CanSeek: true, Length: > 0 } ? Math.Min(stream.Length, MaxBytes) : MaxBytes;
        byte[] buffer = GC.AllocateUninitializedArray<byte>((int)size + 1);
        int length = stream.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false);
        if (length > size)
        {
            problems.Add(size == MaxBytes ? TooLarge(path)
                : new("", "changed while it was read; try again", ConfigurationProblemKind.Syntax, 0, path));
            return null;
        }

        Encoding? marked = Array.Find(Encodings, one => buffer.AsSpan(0, length).StartsWith(one.Preamble));
        Encoding encoding = marked ?? Encodings[0];
        ReadOnlySpan<byte> bytes = buffer.AsSpan((marked?.Preamble.Length ?? 0)..length);
        try
        {
            return encoding.GetString(bytes);
        }
        catch (DecoderFallbackException e)
        {
            string before = Encoding.GetEncoding(encoding.CodePage).GetString(bytes[..Math.Clamp(e.Index, 0, bytes.Length)]);
            problems.Add(Invalid(path, before.AsSpan().Count('\n') + 1, encoding.WebName.ToUpperInvariant()));
            return null;
        }
    }

    internal static ConfigurationProblem Invalid(string source, int line, string encoding = "UTF-8") => new("",
        $"has bytes that are not valid {encoding}; convert it to UTF-8", ConfigurationProblemKind.Syntax, line, source);

    private static ConfigurationProblem TooLarge(string source) =>
        new("", "is larger than 4 MiB, the limit for a configuration; check that this is the right file", ConfigurationProblemKind.Syntax, 0, source);
}
