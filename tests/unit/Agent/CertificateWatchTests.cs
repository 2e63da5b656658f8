using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Node;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>certbot and cert-manager replace files, and tell nobody.</summary>
public sealed class CertificateWatchTests : IDisposable
{
    private static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly string directory = Directory.CreateTempSubdirectory("certificates-").FullName;
    private readonly CertificateWatch watch =
        new(new(static () => 0, NullLogger<BackgroundJobs>.Instance), NullLogger<CertificateWatch>.Instance);

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public void Renewed_files_are_taken_when_all_of_them_are_there_and_told_when_they_cannot_be_used()
    {
        string certificate = Path.Combine(directory, "node.crt"), key = Path.Combine(directory, "node.key");
        string taken = "";
        string? refusal = null;
        watch.Add("raft.tls", () => [certificate, key, null], () =>
        {
            taken += $"{File.ReadAllText(certificate)}{File.ReadAllText(key)} ";
            return refusal;
        }, static () => null);
        Write(certificate, "a");
        Write(key, "a");
        Look();
        Look();
        Assert.Equal("aa ", taken);

        Write(certificate, "b");
        Look();
        Write(key, "b");
        Look();
        Assert.Equal("aa ", taken);
        Look();
        Look();
        Assert.Equal("aa bb ", taken);
        Assert.Empty(watch.Trouble);

        refusal = "they do not belong together";
        Write(certificate, "c");
        Look();
        Look();
        Assert.Equal("they do not belong together; the previous certificates stay in use", watch.Trouble);
        refusal = null;
        Look();
        Assert.Empty(watch.Trouble);
        Assert.Equal("aa bb cb cb ", taken);

        void Look() => watch.Review(Now);
        static void Write(string file, string text) => File.WriteAllText(file, text);
    }

    /// <summary>Certificates of a few days are renewed when a third of them is left, and must not be told all the time.</summary>
    [Theory]
    [InlineData(365, 15, false)]
    [InlineData(365, 13, true)]
    [InlineData(365, -1, true)]
    [InlineData(6, 1.5, false)]
    [InlineData(6, 1, true)]
    public void One_that_is_not_renewed_in_time_is_told(double days, double left, bool isTold)
    {
        DateTimeOffset end = Now.AddDays(left);
        watch.Add("restapi", static () => [], static () => null, () => new(end.AddDays(-days), end));
        watch.Review(Now);
        Assert.Equal(isTold ? $"the certificates of restapi are valid only until {end:yyyy-MM-dd HH:mm:ss} UTC: renew them" : "", watch.Trouble);
    }
}
