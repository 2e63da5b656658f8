using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Tls;

/// <summary>
/// Checks that PostgreSQL has loaded a renewed certificate. If any of its TLS files is unusable at a reload, PostgreSQL
/// keeps the previous certificate until that expires, and says so only in its log.
/// </summary>
internal sealed class ServedCertificateMonitor
{
    private const long PauseMs = 5_000;

    /// <summary>A reload takes effect some time after its signal, so one outdated certificate proves nothing.</summary>
    private const int LooksBeforeTrouble = 3;

    private volatile Outdated? outdated;
    private string? confirmed;
    private long dueMs;
    private int mismatches;

    /// <summary>When the outdated certificate that PostgreSQL serves expires. Null if none is known.</summary>
    public DateTimeOffset? OutdatedEnd => outdated?.End;

    /// <summary>The problem, or an empty text.</summary>
    public string Trouble => outdated is { End: var end }
        ? $"PostgreSQL has not loaded the renewed certificate, and its present one expires at {TimeText.Utc(end)}. "
            + "The PostgreSQL log names the cause, such as an unreadable ssl_ca_file. Correct the cause before PostgreSQL restarts"
        : "";

    /// <summary>Makes a handshake every few seconds, until PostgreSQL serves the given certificate.</summary>
    /// <param name="pem">The installed certificate.</param>
    /// <param name="settings">The server's settings, or null if the operator has chosen its certificate.</param>
    /// <param name="reload">Makes PostgreSQL read its files again.</param>
    /// <param name="cancellation">Ends the handshake.</param>
    public async Task LookAsync(string pem, Func<PostgresSettings?> settings, Func<bool>? reload, CancellationToken cancellation)
    {
        if (pem == confirmed || BootClock.NowMs < dueMs) return;
        dueMs = BootClock.NowMs + PauseMs;
        ServedCertificate? shown = settings() is { } managed ? (await TlsProbe.HandshakeAsync(managed, null, cancellation)).Served : null;
        using X509Certificate2 wanted = X509Certificate2.CreateFromPem(pem);
        if (shown is null || shown.Thumbprint == wanted.Thumbprint)
        {
            (mismatches, outdated, confirmed) = (0, null, shown is null ? null : pem);
        }
        else if (++mismatches % LooksBeforeTrouble == 0)
        {
            outdated = new(shown.End);
            reload?.Invoke();
        }
    }

    private sealed record Outdated(DateTimeOffset End);
}
