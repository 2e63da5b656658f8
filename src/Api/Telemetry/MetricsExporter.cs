using System.Net.Http.Headers;
using System.Text;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Api.Telemetry;

/// <summary>
/// Sends the metrics to an OpenTelemetry collector (OTLP over HTTP) while the configuration names one; asked again each time, so that a reload begins and ends
/// it. Every figure counts from the beginning, so what a collector misses is told by the next request.
/// </summary>
public sealed partial class MetricsExporter : IAsyncDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);
    private static readonly MediaTypeHeaderValue Json = new("application/json");

    private readonly CancellationTokenSource ending = new();
    private readonly HttpClient client =
        new(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, PooledConnectionLifetime = TimeSpan.FromMinutes(5) }) { Timeout = Limit };
    private readonly DateTimeOffset begun = DateTimeOffset.UtcNow;
    private readonly ApiHost api;
    private readonly Func<OpenTelemetrySettings> section;
    private readonly ILogger<MetricsExporter> log;
    private readonly Task sending;
    private string? problem;

    /// <summary>Begins.</summary>
    /// <param name="api">Has the metrics.</param>
    /// <param name="section">Says whether and whereto, as the configuration has it now.</param>
    /// <param name="log">Gets a line when the collector begins or ceases to take them.</param>
    public MetricsExporter(ApiHost api, Func<OpenTelemetrySettings> section, ILogger<MetricsExporter> log)
    {
        this.api = api;
        this.section = section;
        this.log = log;
        sending = Task.Run(RunAsync);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        client.Dispose();
        ending.Dispose();
    }

    private async Task RunAsync()
    {
        while (true)
        {
            OpenTelemetrySettings settings = section();
            if (settings.Endpoint is { } endpoint)
            {
                string? now = await SendAsync(endpoint, settings);
                if (now is not null && now != problem) LogRefused(Place(endpoint), now);
                if (now is null && problem is not null) LogAccepted(Place(endpoint));
                problem = now;
            }

            await Task.Delay(settings.Interval, ending.Token);
        }
    }

    /// <summary>The address without a user and password that may stand in it.</summary>
    private static string Place(Uri endpoint) => endpoint.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped);

    /// <summary>Returns why the collector did not take them.</summary>
    private async Task<string?> SendAsync(Uri endpoint, OpenTelemetrySettings settings)
    {
        if (endpoint.Scheme == Uri.UriSchemeHttps) SystemCertificates.Include();
        try
        {
            var body = new ByteArrayContent(OtlpMetrics.Request(Encoding.UTF8.GetString(api.Metrics()), api.Node, begun, DateTimeOffset.UtcNow));
            body.Headers.ContentType = Json;
            using var request = new HttpRequestMessage(HttpMethod.Post, $"{endpoint.AbsoluteUri.TrimEnd('/')}/v1/metrics") { Content = body };
            foreach ((string name, string value) in settings.Headers) request.Headers.TryAddWithoutValidation(name, value);
            using HttpResponseMessage answer = await client.SendAsync(request, ending.Token);
            return answer.IsSuccessStatusCode ? null : $"the collector responded with HTTP {(int)answer.StatusCode}";
        }
        catch (OperationCanceledException) when (!ending.IsCancellationRequested)
        {
            return $"no response within {Limit.TotalSeconds:0} s";
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            // Whatever it was, the next time may go well, and nobody else would tell of it.
            return ErrorText.Of(e);
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot send metrics to opentelemetry.endpoint {Endpoint}: {Reason}")]
    private partial void LogRefused(string endpoint, string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "opentelemetry.endpoint {Endpoint} accepts metrics again")]
    private partial void LogAccepted(string endpoint);
}
