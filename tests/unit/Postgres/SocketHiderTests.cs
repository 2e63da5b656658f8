using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class SocketHiderTests : IDisposable
{
    private readonly string data = Directory.CreateTempSubdirectory().FullName;
    private readonly string socket;
    private readonly SocketHider hider;

    public SocketHiderTests()
    {
        (socket, hider) = (Path.Combine(data, ".s.PGSQL.5432"), new(() => data));
        Directory.CreateDirectory(Path.Combine(data, "pg_serial"));
        File.WriteAllText(socket, "first");
        File.WriteAllText(socket + ".lock", "1");
        Assert.Null(hider.Set("a", isHidden: true));
    }

    public void Dispose() => Directory.Delete(data, recursive: true);

    [Fact]
    public void The_socket_returns_after_the_last_request()
    {
        hider.Set("b", isHidden: true);
        hider.Set("a", isHidden: false);
        Assert.Equal([socket + ".lock"], Directory.GetFiles(data));
        hider.Set("b", isHidden: false);
        Assert.Equal("first", File.ReadAllText(socket));
    }

    [Fact]
    public void A_new_agent_restores_the_socket()
    {
        new SocketHider(() => data).Set("self", isHidden: false);
        Assert.Equal("first", File.ReadAllText(socket));
    }

    [Fact]
    public void The_socket_of_a_restarted_server_is_kept()
    {
        File.WriteAllText(socket, "second");
        hider.Set("a", isHidden: false);
        Assert.Equal("second", File.ReadAllText(socket));
        Assert.Empty(Directory.GetFiles(Path.Combine(data, "pg_serial")));
    }
}
