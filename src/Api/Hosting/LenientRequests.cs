using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Accepts the malformed health checks that Patroni's HTTP server accepts and Kestrel refuses. Only the first request of a connection is
/// repaired, and only if its method reads. The connection ends after a repaired request, so no further request can hide behind it.
/// </summary>
internal static partial class LenientRequests
{
    private const int LongestHead = 16 * 1024;

    /// <summary>How long a client may take to send a request's headers.</summary>
    public static readonly TimeSpan HeadLimit = TimeSpan.FromSeconds(10);

    /// <summary>After this time Kestrel gets a silent connection, and applies its own limits.</summary>
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(3);

    /// <summary>Kestrel takes the end of the input for an abort, but a client such as netcat still waits for the response.</summary>
    private static readonly TimeSpan HalfCloseGrace = TimeSpan.FromSeconds(1);

    /// <summary>Connection middleware, after TLS.</summary>
    public static ConnectionDelegate Around(ConnectionDelegate next) => async connection =>
    {
        if (await PeekAsync(connection) is not { } head)
        {
            await next(connection);
            return;
        }
        (IDuplexPipe transport, CancellationToken ended) = (connection.Transport, connection.ConnectionClosed);
        using var closed = new CancellationTokenSource();
        await using CancellationTokenRegistration delay = ended.Register(() => closed.CancelAfter(HalfCloseGrace));
        connection.ConnectionClosed = closed.Token;
        if (Repair(head) is { } repaired)
            connection.Transport = new Transport(PipeReader.Create(new ReadOnlySequence<byte>(Encoding.ASCII.GetBytes(repaired))), transport.Output);
        try
        {
            await next(connection);
        }
        finally
        {
            (connection.Transport, connection.ConnectionClosed) = (transport, ended);
        }
    };

    /// <summary>The request as Patroni understands it. Null if the request is well-formed, or if Patroni refuses it too.</summary>
    private static string? Repair(string head)
    {
        string[] lines = head.Split('\n');
        if (RequestLine().Match(lines[0]) is not { Success: true } line) return null;
        string[] hosts = [.. lines.Where(static header => header.StartsWith("Host:", StringComparison.OrdinalIgnoreCase))];
        bool hasHost = hosts is [var host] && Host().IsMatch(host);
        if (WellFormed().IsMatch(head) && (hasHost || (hosts.Length == 0 && line.Groups["minor"].Value == "0"))) return null;
        string target = Unprintable().Replace(line.Groups["target"].Value.TrimStart('/'), "_");
        IEnumerable<string> headers = lines.Skip(1).Select(static header => header.TrimEnd('\r'))
            .Where(header => KeptHeader().IsMatch(header) && (hasHost || !header.StartsWith("Host:", StringComparison.OrdinalIgnoreCase)));
        return $"{line.Groups["method"]} /{target} HTTP/1.0\r\n{string.Concat(headers.Select(static header => header + "\r\n"))}\r\n";
    }

    /// <summary>The head of the first request if its method reads, or null. Consumes nothing.</summary>
    private static async Task<string?> PeekAsync(ConnectionContext connection)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default);
        limit.CancelAfter(SilenceLimit);
        PipeReader input = connection.Transport.Input;
        bool hasBegun = false;
        try
        {
            while (true)
            {
                ReadResult read = await input.ReadAsync(limit.Token);
                string text = Encoding.Latin1.GetString(read.Buffer.Slice(0, Math.Min(read.Buffer.Length, LongestHead)));
                Match end = EndOfHead().Match(text);
                bool reads = text.TrimStart() is "" or ['G' or 'H' or 'O', ..];
                bool waits = reads && !end.Success && !read.IsCompleted && !read.IsCanceled && text.Length < LongestHead;
                input.AdvanceTo(read.Buffer.Start, waits ? read.Buffer.End : read.Buffer.Start);
                if (!waits) return !reads ? null : end.Success ? text[..(end.Index + end.Length)] : read.IsCompleted ? text : null;
                if (!hasBegun) limit.CancelAfter(HeadLimit);
                hasBegun = true;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            // Kestrel does not see bytes that were already examined, and would take the connection for idle.
            if (hasBegun) connection.Abort();
            return null;
        }
    }

    [GeneratedRegex(@"\n\r?\n")]
    private static partial Regex EndOfHead();

    [GeneratedRegex(@"^\s*(?<method>GET|HEAD|OPTIONS)\s+(?!https?://\[[^\]\s]*\s)(?>https?://[^/?\s]*)?(?<target>\S*)(\s+HTTP/0*[01]\.(?<minor>\d+))?\s*$")]
    private static partial Regex RequestLine();

    [GeneratedRegex(@"^[A-Z]+ /(?!/)[!-~]* HTTP/1\.[01]\r\n((?!(?i:content-length:(?! *\d{1,18}\r(?![\s\S]*\ncontent-length:))|transfer-encoding:))[\w-]+:[\t -~]*\r\n)*\r\n\z")]
    private static partial Regex WellFormed();

    [GeneratedRegex(@"^host: *([a-z0-9._~-]+|\[[0-9a-f:.]{3,}\])(:[0-9]+)?\s*$", RegexOptions.IgnoreCase)]
    private static partial Regex Host();

    [GeneratedRegex(@"^(?!connection:|content-length:|transfer-encoding:|expect:|upgrade:)[a-z0-9-]+:[\t -~]*$", RegexOptions.IgnoreCase)]
    private static partial Regex KeptHeader();

    [GeneratedRegex("[^!-~]")]
    private static partial Regex Unprintable();

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
