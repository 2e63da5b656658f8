using System.Data.Common;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text.RegularExpressions;

// The Raft project compiles a private copy: it does not reference this project, and the core must not use I/O types.
#if RAFT_PROJECT
namespace Patroni.Raft.Raft;

internal static partial class ErrorText
#else
namespace Patroni.Raft;

/// <summary>Translates library exceptions into causes for operators. Only for display: never branch on the text.</summary>
public static partial class ErrorText
#endif
{
    private const string Closed = "the other side closed the connection";
    private const string NoTls = "the other side does not use TLS on this port";
    private const string Untrusted = "the TLS certificate is expired or not signed by a trusted CA";
    private const string Rejected = "the other side rejected the TLS certificate";

    // The libraries distinguish these failures only by their text. The first match wins.
    private static readonly (string Fragment, string Cause)[] Causes =
    [
        ("corrupted frame", NoTls),
        ("wrong version number", NoTls),
        ("No SSL enabled connection", "sslmode requires TLS, but the server has ssl = off"),
        ("NameMismatch", "the TLS certificate does not match the host name"),
        ("NotTimeValid", "the TLS certificate is expired or not yet valid"),
        ("The remote certificate is invalid", Untrusted),
        ("The remote certificate was rejected", "the TLS certificate of the other side is not trusted"),
        ("alert certificate required", "the other side requires a TLS client certificate"),
        ("alert certificate", Rejected),
        ("alert bad certificate", Rejected),
        ("alert unknown ca", Rejected),
        ("alert protocol version", "the two sides have no TLS version in common"),
        ("alert handshake failure", "the other side rejected the TLS handshake; check the certificates and ciphers"),
        ("unexpected EOF or 0 bytes", Closed),
        ("response ended prematurely", Closed),
        ("No password has been provided", "the server requires a password, but none is configured"),
        ("The certificate contents do not", "the certificate file contains no valid PEM certificate"),
        ("The key contents do not", "the key file contains no valid PEM key that matches the certificate"),
        ("password may be incorrect", "the password of the key is wrong, or the key file is damaged"),
    ];

    /// <summary>The cause, to follow "cannot do X: ". Texts of this program, PostgreSQL and the OS are kept.</summary>
    public static string Of(Exception error) => error switch
    {
        DbException when error.Data["MessageText"] is string text => $"{error.Data["Severity"]}: {text}",
        SocketException socket => Of(socket.SocketErrorCode),
        TimeoutException or OperationCanceledException { InnerException: TimeoutException } => "timed out",
        OperationCanceledException => "timed out or was cancelled",
        EndOfStreamException => Closed,
        ObjectDisposedException => "the connection or file was already closed",
        OutOfMemoryException => "out of memory or threads",
        AggregateException or HttpRequestException when error.InnerException is { } inner => Of(inner),
        HttpRequestException { HttpRequestError: HttpRequestError.InvalidResponse } => "the response is not valid HTTP",
        _ => OfFile(error) ?? OfMessage(error),
    };

    /// <summary>The cause of a socket error, in the words of the operating system where those are clear.</summary>
    public static string Of(SocketError error) => error switch
    {
        SocketError.HostNotFound or SocketError.NoData => "the host name is unknown",
        SocketError.TryAgain => "the host name cannot be resolved at the moment",
        SocketError.AddressNotAvailable => "the address is not available on this host",
        SocketError.ConnectionReset or SocketError.Shutdown => Closed,
        _ => new SocketException((int)error).Message,
    };

    private static string? OfFile(Exception error)
    {
        if (FileMessage().Match(error.Message) is not { Success: true } match) return null;
        return $"{match.Groups["path"].Value}: " + error switch
        {
            UnauthorizedAccessException => "Permission denied",
            FileNotFoundException or DirectoryNotFoundException => "No such file or directory",
            _ => match.Groups["cause"].Success ? match.Groups["cause"].Value : "locked by another process",
        };
    }

    private static string OfMessage(Exception error)
    {
        string text = error.Message.ReplaceLineEndings(" ").TrimEnd('.');
        if (error.InnerException is { } inner)
        {
            if (Wrapper().IsMatch(text)) return Of(inner);
            if (error is DbException) return $"{text}: {Of(inner)}";
        }

        return Array.Find(Causes, known => text.Contains(known.Fragment, StringComparison.Ordinal)).Cause
            ?? (error is CryptographicException ? $"invalid certificate, key or TLS data ({text})" : text);
    }

    [GeneratedRegex("^(Access to the path|Could not find (file|a part of the path)|The process cannot access the file"
        + "|(?<cause>[A-Z][a-z /-]+) :) '(?<path>.*)'")]
    private static partial Regex FileMessage();

    [GeneratedRegex("^(Exception while|Unable to (read|write) data|The operation has timed out)|see inner exception"
        + "|failed with OpenSSL error")]
    private static partial Regex Wrapper();
}
