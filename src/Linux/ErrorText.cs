using System.ComponentModel;
using System.Data.Common;
using System.Diagnostics;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Patroni.Raft;

/// <summary>Translates library exceptions into causes for operators. Only for display: never branch on the text.</summary>
public static partial class ErrorText
{
    private const string Closed = "the other side closed the connection";
    private const string Rejected = "the other side rejected the TLS certificate";

    // The libraries distinguish these failures only by their text. The first match wins.
    private static readonly (string Fragment, string Cause)[] Causes =
    [
        ("No SSL enabled connection", "sslmode requires TLS, but the server has ssl = off"),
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

    /// <summary>The TLS failures for which a caller may have specific advice.</summary>
    public enum TlsFailure
    {
        /// <summary>Another failure.</summary>
        None,
        /// <summary>The other side does not use TLS.</summary>
        NoTls,
        /// <summary>Its certificate does not list the host name.</summary>
        NameMismatch,
        /// <summary>Its certificate is expired or not yet valid.</summary>
        Expired,
        /// <summary>Its certificate failed another check.</summary>
        Untrusted,
    }

    /// <summary>
    /// The cause, to follow "cannot do X: ". Texts of this program, PostgreSQL and the OS are kept. A library error
    /// without a translation is described by its kind, followed by the library's text as a detail.
    /// </summary>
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

    /// <summary>The cause of a failed file operation in the operating system's words. The caller names the file.</summary>
    public static string OfFileAccess(Exception error) => error switch
    {
        FileNotFoundException or DirectoryNotFoundException => "No such file or directory",
        UnauthorizedAccessException => "Permission denied",
        PathTooLongException => "File name too long",
        // On Linux, .NET keeps errno there.
        { HResult: > 0 and var errno } => Marshal.GetPInvokeErrorMessage(errno),
        _ => "Input/output error",
    };

    /// <summary>Classifies the innermost exception of a failed TLS connection. Only wording may depend on the result.</summary>
    public static TlsFailure TlsFailureOf(Exception error)
    {
        bool Has(string fragment) => error.Message.Contains(fragment, StringComparison.Ordinal);
        return Has("corrupted frame") || Has("wrong version number") ? TlsFailure.NoTls
            : Has("NameMismatch") ? TlsFailure.NameMismatch
            : Has("NotTimeValid") ? TlsFailure.Expired
            : Has("The remote certificate") ? TlsFailure.Untrusted
            : TlsFailure.None;
    }

    private static string? OfFile(Exception error)
    {
        if (FileMessage().Match(error.Message) is not { Success: true } match) return null;
        return $"{match.Groups["path"].Value}: " + (match.Groups["cause"].Success ? match.Groups["cause"].Value
            : match.Groups["locked"].Success ? "locked by another process"
            : OfFileAccess(error));
    }

    private static string OfMessage(Exception error)
    {
        string text = error.Message.ReplaceLineEndings(" ").TrimEnd('.');
        if (error.InnerException is { } inner)
        {
            if (Wrapper().IsMatch(text)) return Of(inner);
            if (error is DbException) return $"{text}: {Of(inner)}";
        }

        return OfTls(TlsFailureOf(error))
            ?? Array.Find(Causes, known => text.Contains(known.Fragment, StringComparison.Ordinal)).Cause
            ?? (IsFromLibrary(error) ? OfLibrary(error, text) : text);
    }

    private static string? OfTls(TlsFailure failure) => failure switch
    {
        TlsFailure.NoTls => "the other side does not use TLS on this port",
        TlsFailure.NameMismatch => "the TLS certificate does not match the host name",
        TlsFailure.Expired => "the TLS certificate is expired or not yet valid",
        TlsFailure.Untrusted => "the TLS certificate of the other side is expired or not signed by a trusted CA",
        _ => null,
    };

    // This program throws the standard exception types too, so only the origin shows whose text it is.
    private static bool IsFromLibrary(Exception error) =>
        error is CryptographicException
        || new StackTrace(error, fNeedFileInfo: false).GetFrames()
            .Select(static frame => DiagnosticMethodInfo.Create(frame)?.DeclaringTypeName)
            .FirstOrDefault(static type => type is not null && !Rethrower().IsMatch(type))
            ?.StartsWith("Patroni.Raft.", StringComparison.Ordinal) == false;

    private static string OfLibrary(Exception error, string text)
    {
        string kind = error switch
        {
            Win32Exception system => Marshal.GetPInvokeErrorMessage(system.NativeErrorCode),
            IOException { HResult: > 0 } or PathTooLongException or UnauthorizedAccessException => OfFileAccess(error),
            CryptographicException => "invalid certificate, key or TLS data",
            AuthenticationException => "the TLS handshake failed",
            DbException => "the connection to PostgreSQL failed",
            HttpRequestException or HttpIOException => "the HTTP request failed",
            IOException => "reading or writing failed",
            JsonException => "the JSON is invalid",
            UriFormatException => "the URL is invalid",
            FormatException or InvalidDataException or OverflowException or DecoderFallbackException => "the data has an unexpected format",
            ArgumentException => "a value is invalid",
            NotSupportedException => "the operation is not supported",
            _ => "an unexpected error occurred",
        };
        if (text == kind) return kind;
        return error.InnerException is { } inner && error is not UnauthorizedAccessException
            ? $"{kind} (detail: {text}: {Of(inner)})"
            : $"{kind} (detail: {text})";
    }

    [GeneratedRegex("^(Access to the path|Could not find (file|a part of the path)|(?<locked>The process cannot access the file)"
        + "|(?<cause>[A-Z][a-z /-]+) :) '(?<path>.*)'")]
    private static partial Regex FileMessage();

    [GeneratedRegex("^(Exception while|Unable to (read|write) data|The operation has timed out)|see inner exception"
        + "|failed with OpenSSL error")]
    private static partial Regex Wrapper();

    // An exception that was stored in a task is first thrown by the code that awaits the task.
    [GeneratedRegex(@"^System\.(Runtime\.(ExceptionServices|CompilerServices)|Threading\.Tasks)\.")]
    private static partial Regex Rethrower();
}
