using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Library errors that have no translation of their own.</summary>
public sealed class LibraryErrorTests
{
    [Fact]
    public void Library_error_gets_a_plain_cause_and_keeps_its_text_as_a_detail()
    {
        Check("the data has an unexpected format", static () => _ = int.Parse("x", CultureInfo.InvariantCulture));
        Check("the JSON is invalid", static () => JsonDocument.Parse("{"));
        Check("the URL is invalid", static () => _ = new Uri("http://:"));
        Check("No such file or directory", static () => Process.Start($"/{Guid.NewGuid()}"));
        Check("an unexpected error occurred", static () => new Queue<int>().Dequeue());
    }

    [Fact]
    public async Task Own_text_is_kept_when_a_library_rethrows_it()
    {
        Exception error = await Assert.ThrowsAsync<IOException>(static () => Task.Run(static () => throw new IOException("cannot move a to b")));
        Assert.Equal("cannot move a to b", ErrorText.Of(error));
    }

    private static void Check(string cause, Action failing)
    {
        Exception error = Assert.ThrowsAny<Exception>(failing);
        Assert.Equal($"{cause} (detail: {error.Message.TrimEnd('.')})", ErrorText.Of(error));
    }
}
