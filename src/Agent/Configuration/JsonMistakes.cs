using System.Text.Json;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Explains a JSON syntax error from the text after the last valid token. Values are never shown.</summary>
internal static class JsonMistakes
{
    private const int MaxDepth = 64;

    private static ReadOnlySpan<byte> Whitespace => " \t\r\n"u8;

    /// <summary>The message and the line to correct, for a document that the reader refused in <paramref name="line"/>.</summary>
    public static (string Message, int Line) Explain(ReadOnlySpan<byte> json, int line)
    {
        // A reader that expects more input does not throw at a truncated document.
        var reader = new Utf8JsonReader(json, isFinalBlock: false, new(new() { CommentHandling = JsonCommentHandling.Skip }));
        var open = new Stack<JsonTokenType>();
        var (last, end) = (JsonTokenType.None, 0);
        try
        {
            while (reader.Read())
            {
                (last, end) = (reader.TokenType, (int)reader.BytesConsumed);
                if (last is JsonTokenType.StartObject or JsonTokenType.StartArray) open.Push(last);
                else if (last is JsonTokenType.EndObject or JsonTokenType.EndArray) open.Pop();
            }

            return ("the JSON text ends too early; check for a missing '}', ']' or closing quote", line);
        }
        catch (JsonException)
        {
            if (open.Count == 0) return ("JSON does not allow text outside the outermost braces", line);
        }

        bool inObject = open.Peek() == JsonTokenType.StartObject;
        ReadOnlySpan<byte> rest = SkipComments(json[end..]);
        if (last is not (JsonTokenType.StartObject or JsonTokenType.StartArray or JsonTokenType.PropertyName) && !rest.StartsWith("#"u8))
        {
            if (!rest.StartsWith(","u8)) return ($"JSON needs a comma or '{(inObject ? '}' : ']')}' after this value", LineAt(json, end));
            int comma = json.Length - rest.Length;
            rest = SkipComments(rest[1..]);
            if (rest is [(byte)'}' or (byte)']', ..]) return ($"JSON does not allow a comma before '{(char)rest[0]}'", LineAt(json, comma));
        }

        bool isKey = inObject && last != JsonTokenType.PropertyName;
        return ((rest.IsEmpty ? ' ' : (char)rest[0]) switch
        {
            '#' => "JSON does not allow # comments; use //",
            '\'' => "JSON does not allow single quotes; use double quotes",
            _ when isKey => "JSON needs a key in double quotes here, followed by a colon",
            '{' or '[' when open.Count >= MaxDepth => $"values are nested deeper than {MaxDepth} levels; reduce the nesting",
            '"' => @"a JSON string is not closed, or has an invalid character; write a backslash as \\ and a tab as \t",
            _ => "JSON needs a value here: text in double quotes, a decimal number, true, false, null, a list or an object",
        }, line);
    }

    private static int LineAt(ReadOnlySpan<byte> json, int offset) => json[..offset].Count((byte)'\n') + 1;

    private static ReadOnlySpan<byte> SkipComments(ReadOnlySpan<byte> text)
    {
        while ((text = text.TrimStart(Whitespace)) is [(byte)'/', (byte)'/' or (byte)'*', ..])
        {
            ReadOnlySpan<byte> close = text[1] == '/' ? "\n"u8 : "*/"u8;
            text = text[2..].IndexOf(close) is >= 0 and var at ? text[(2 + at + close.Length)..] : [];
        }

        return text;
    }
}
