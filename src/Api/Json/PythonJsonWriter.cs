using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace Patroni.Raft.Api.Json;

/// <summary>
/// Formats JSON exactly as Python's <c>json.dumps</c> prints it: <c>", "</c> and <c>": "</c> between the parts, everything beyond ASCII escaped.
/// Scripts that grep Patroni's answers depend on it, and System.Text.Json cannot write it.
/// </summary>
public static class PythonJsonWriter
{
    /// <summary>A configuration may have 64 levels, and a response adds its own.</summary>
    internal const int MaxDepth = 128;

    /// <summary>Writes JSON text again in this format. Numbers keep their digits, and keys keep their order.</summary>
    /// <exception cref="JsonException">The text is not JSON.</exception>
    public static byte[] Format(ReadOnlySpan<byte> json)
    {
        var output = new ArrayBufferWriter<byte>(1024);
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = MaxDepth });
        bool followsValue = false;
        while (reader.Read())
        {
            JsonTokenType token = reader.TokenType;
            if (followsValue && token is not (JsonTokenType.EndObject or JsonTokenType.EndArray)) output.Write(", "u8);
            if (token is JsonTokenType.PropertyName or JsonTokenType.String) Quote(output, reader.GetString()!);
            else output.Write(reader.ValueSpan);
            if (token == JsonTokenType.PropertyName) output.Write(": "u8);
            followsValue = token is not (JsonTokenType.StartObject or JsonTokenType.StartArray or JsonTokenType.PropertyName);
        }
        return output.WrittenSpan.ToArray();
    }

    /// <inheritdoc cref="Format(ReadOnlySpan{byte})"/>
    public static byte[] Format(string json) => Format(Encoding.UTF8.GetBytes(json));

    private static void Quote(ArrayBufferWriter<byte> output, string text)
    {
        Span<byte> to = output.GetSpan((text.Length * 6) + 2);
        int at = 0;
        to[at++] = (byte)'"';
        foreach (char c in text) at = Escape(c, to, at);
        to[at++] = (byte)'"';
        output.Advance(at);
    }

    private static int Escape(char c, Span<byte> to, int at)
    {
        char letter = c switch { '"' => '"', '\\' => '\\', '\n' => 'n', '\r' => 'r', '\t' => 't', '\f' => 'f', '\b' => 'b', _ => '\0' };
        if (letter != '\0')
        {
            to[at++] = (byte)'\\';
            to[at++] = (byte)letter;
        }
        else if (c is >= ' ' and < (char)0x7f or (char)0x7f)
        {
            to[at++] = (byte)c;
        }
        else
        {
            to[at++] = (byte)'\\';
            to[at++] = (byte)'u';
            Utf8Formatter.TryFormat((ushort)c, to[at..], out _, new StandardFormat('x', 4));
            at += 4;
        }
        return at;
    }
}
