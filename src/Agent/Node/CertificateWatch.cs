using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// Looks now and then at the certificate files of <c>raft.tls</c> and <c>restapi</c>: whatever renews them tells nobody, and an agent runs for longer than a
/// certificate. One that is not renewed in time is told. Nothing waits for the disk that they lie on.
/// </summary>
/// <param name="jobs">Runs the checks.</param>
/// <param name="logger">Log.</param>
public sealed partial class CertificateWatch(BackgroundJobs jobs, ILogger<CertificateWatch> logger)
{
    private const long PauseMs = 30_000;
    private readonly List<Use> uses = [];
    private readonly BackgroundJob<string> job = jobs.Create<string>("the check of the certificate files");
    private volatile string trouble = "";

    /// <summary>A watch over the files of the Raft port; those of the API are added when it listens.</summary>
    /// <param name="configuration">Names the files.</param>
    /// <param name="raft">Uses them.</param>
    /// <param name="jobs">Runs the checks.</param>
    /// <param name="loggers">Log.</param>
    public static CertificateWatch Of(ConfigurationStore configuration, RaftNode raft, BackgroundJobs jobs, ILoggerFactory loggers)
    {
        var watch = new CertificateWatch(jobs, loggers.CreateLogger<CertificateWatch>());
        RaftTlsFiles? tls = configuration.Current.Raft.Tls;
        watch.Add("raft.tls", () => [tls?.CertFile, tls?.KeyFile, tls?.CaFile], raft.ReloadCertificates, () => raft.CertificateTerm);
        return watch;
    }

    /// <summary>Which certificates end soon, or cannot be used although they are new, for people; empty when all is well.</summary>
    public string Trouble => Managed?.Trouble is { Length: > 0 } managed ? $"{managed}; {trouble}".TrimEnd(';', ' ') : trouble;

    /// <summary>Renews the managed certificate.</summary>
    public TlsManager? Managed { get; set; }

    /// <summary>When each certificate in use expires.</summary>
    public IEnumerable<(string Name, DateTimeOffset End)> Expiries =>
        [.. Managed?.Expiries ?? [], .. from use in uses.ToArray() let end = use.End where end is not null select (use.Section, end.Value)];

    /// <summary>Watches more files; before the first look.</summary>
    /// <param name="section">Where they are named.</param>
    /// <param name="files">The files; null ones are not configured.</param>
    /// <param name="take">Reads them again for connections that are made from now on; returns why they cannot be used, so that the former stay in use.</param>
    /// <param name="term">How long what is in use is good; null when nothing is.</param>
    public void Add(string section, Func<IEnumerable<string?>> files, Func<string?> take, Func<CertificateTerm?> term) =>
        uses.Add(new(section, files, take, term));

    /// <summary>Looks again when it is time; called by one thread, which it does not hold up.</summary>
    public void Look() => job.Start(job.Last is null ? 0 : PauseMs, _ =>
    {
        Review(DateTimeOffset.UtcNow);
        return Task.FromResult(trouble);
    }, CancellationToken.None);

    /// <summary>One look.</summary>
    internal void Review(DateTimeOffset now)
    {
        foreach (Use use in uses)
            if (use.TakeRenewed()) LogTaken(use.Section);
        string told = string.Join("; ", uses.SelectMany(use => use.Troubles(now)));
        if (told == trouble) return;
        trouble = told;
        if (told.Length > 0) LogTrouble(told);
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Loaded the renewed certificates of {Section}")]
    private partial void LogTaken(string section);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Trouble}")]
    private partial void LogTrouble(string trouble);

    private sealed class Use(string section, Func<IEnumerable<string?>> files, Func<string?> take, Func<CertificateTerm?> term)
    {
        private string seen = "", taken = "", refusal = "";

        public string Section => section;

        public DateTimeOffset? End => term()?.End;

        /// <summary>
        /// Takes what is new and was so at the last look already: a certificate whose key is still to come, or half of a file, must not take the place of what
        /// works. Whether something was renewed: what there is at first may have changed since it was read, and is taken once more.
        /// </summary>
        public bool TakeRenewed()
        {
            string before = seen, former = taken;
            seen = string.Join(' ', files().OfType<string>().Select(Fingerprint));
            if (seen == taken) refusal = "";
            if (seen == taken || seen != before) return false;
            refusal = take() ?? "";
            if (refusal.Length > 0) return false;
            taken = seen;
            return former.Length > 0;
        }

        public IEnumerable<string> Troubles(DateTimeOffset now)
        {
            if (refusal.Length > 0) yield return $"{refusal.TrimEnd('.')}; the previous certificates stay in use";
            if (term() is { } good && good.Due <= now)
                yield return $"the certificates of {section} are valid only until {TimeText.Utc(good.End)}: renew them";
        }

        /// <summary>Of the content: the time of a link says nothing of where it leads.</summary>
        private static string Fingerprint(string file)
        {
            try
            {
                using FileStream content = File.OpenRead(file);
                return Convert.ToHexString(SHA256.HashData(content));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return error.GetType().Name;
            }
        }
    }
}
