using System.Net.Sockets;
using Patroni.Raft.Cli.Client;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Library failures are reported in our own words. <see cref="ClientTlsTests"/> covers certificates.</summary>
public sealed class ErrorMessageTests : IAsyncLifetime
{
    private FakeApi api = null!;

    public async Task InitializeAsync() => api = await FakeApi.StartAsync();

    public async Task DisposeAsync() => await api.DisposeAsync();

    [Fact]
    public async Task Https_to_a_plain_port_recommends_http()
    {
        var address = new Uri(api.Url).Authority;
        var (code, _, error) = await FakeApi.RunAsync(["list", "-d", $"https://{address}"]);
        Assert.Equal(1, code);
        Assert.EndsWith($"  {address} speaks plain HTTP. Use http://, or set restapi.certfile on that node.\n", error);
    }

    // Constructed exceptions: the test must not depend on DNS or on routes.
    [Theory]
    [InlineData(HttpRequestError.NameResolutionError, SocketError.HostNotFound, "The host name db1 cannot be resolved. ")]
    [InlineData(HttpRequestError.ConnectionError, SocketError.ConnectionRefused, "db1:8008 refused the connection. ")]
    [InlineData(HttpRequestError.ConnectionError, SocketError.HostUnreachable, "Cannot connect to db1:8008: No route to host. ")]
    public void Network_failure_names_the_address_and_the_cause(HttpRequestError kind, SocketError cause, string expected) =>
        Assert.StartsWith(expected, RequestFailure.Of(
            new Uri("http://db1:8008"), new HttpRequestException(kind, "library text", new SocketException((int)cause))));

    [Theory]
    [InlineData(200, "<html>Welcome</html>", "did not return the expected JSON. Check that the address")]
    [InlineData(502, "<html>Bad gateway</html>", "returned HTTP 502. Check")]
    [InlineData(401, "no auth header received", "returned HTTP 401: no auth header received. Use -c FILE")]
    public async Task Unexpected_response_names_the_url(int status, string body, string expected)
    {
        api.Answers["GET /cluster"] = (status, body);
        var (code, _, error) = await api.RunAsync("list");
        Assert.Equal(1, code);
        Assert.StartsWith($"Error: GET {api.Url}/cluster {expected}", error);
    }

    [Theory]
    [InlineData("<html>")]
    [InlineData("{}")]
    [InlineData("""{"events": [], "last_id": 1.5}""")]
    public async Task Unparsable_events_show_no_parser_text(string body)
    {
        api.Answers["GET /events"] = (200, body);
        Assert.Equal((1, "", $"Error: Cannot parse the node's response to GET /events. {RequestFailure.VersionAdvice}\n"),
            await api.RunAsync("events"));
    }

    [Theory]
    [InlineData("events --limit x", "Invalid value for '--limit': 'x' is not an integer")]
    [InlineData("events --limit -1", "Invalid value for '--limit': '-1' is not an integer")]
    [InlineData("explain main x", "Invalid value for 'N': 'x' is not an integer")]
    [InlineData("explain --timeline x", "Invalid value for '--timeline': 'x' is not an integer")]
    [InlineData("restore --to-name a --timeline x", "Invalid value for '--timeline': 'x' is not an integer")]
    [InlineData("edit-config --revert x", "Invalid value for '--revert': 'x' is not an integer")]
    [InlineData("maintenance", "Missing command. Use one of: on, off.")]
    [InlineData("query -f /", "Invalid value for '--file' / '-f': '/' is not a file.")]
    [InlineData("query -f /missing.sql", "Invalid value for '--file' / '-f': /missing.sql: No such file or directory")]
    public async Task Invalid_argument_is_explained(string commandLine, string expected)
    {
        var (code, _, error) = await api.RunAsync($"-d {api.Url} {commandLine}", withAddress: false);
        Assert.Equal(2, code);
        Assert.StartsWith($"Error: {expected}", error);
    }

    [Theory]
    [InlineData("run")]
    [InlineData("witness")]
    [InlineData("run --name node1 --validate-config")]
    public async Task Agent_without_configuration_asks_for_a_file(string commandLine)
    {
        var (code, _, error) = await FakeApi.RunAsync(commandLine.Split(' '));
        Assert.Equal(1, code);
        Assert.Contains("Error: No configuration file was given. Use -c FILE.\n", error);
    }

    [Fact]
    public async Task Empty_configuration_path_is_explained() =>
        Assert.StartsWith("Error: The path of the configuration file is empty.", (await FakeApi.RunAsync(["run", ""])).Error);
}
