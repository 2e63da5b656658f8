using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Data that the group may read (initdb --allow-group-access): a backup that another user makes ends at the first file that it cannot read.</summary>
public sealed class GroupAccessTests : IDisposable
{
    private const UnixFileMode User = UnixFileMode.UserRead | UnixFileMode.UserWrite, Closed = User | UnixFileMode.UserExecute,
        Open = Closed | UnixFileMode.GroupRead | UnixFileMode.GroupExecute;

    private readonly string root = Directory.CreateTempSubdirectory("group-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    private string Make(string name, UnixFileMode ofContent)
    {
        string data = Directory.CreateDirectory(Path.Combine(root, name), Closed).FullName;
        File.SetUnixFileMode(Directory.CreateDirectory(Path.Combine(data, "global")).FullName, ofContent);
        return data;
    }

    [Fact]
    public void Every_file_of_the_agent_among_them_can_be_read_too()
    {
        string data = Make("data", Open);
        Assert.Equal(User, DataFileMode.Of(data));
        DataDirectory.OpenAsCopied(data);

        PostgresSettings settings = new()
        {
            Name = new("a"), Scope = "s", DataDir = data, StateDirectory = Path.Combine(root, "state"), ConnectAddress = new("h", 5432),
            PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" }, GuardsFeeds = true,
        };
        Assert.IsType<ConfigurationWrite.Written>(new ServerConfiguration(settings).Write(new ConfiguredRole.Standby(null), 17));
        new SynchronousNames(settings).Write("b", true);
        new AwaitedStandbys(settings).Write(["b"]);
        SignalFiles.Prepare(data, LaunchMode.Standby);
        Incarnation life = DataIncarnation.Draw(data, settings.Name);
        FollowMarkFile.Write(data, new(new(1, 2), new(1), 3), settings.Name, life);
        new PromotionMarkFile(new(1, 2), new(1), settings.Name, life).Write(data);
        foreach (string file in Directory.GetFiles(data)) Assert.Equal((file, User | UnixFileMode.GroupRead), (file, File.GetUnixFileMode(file)));
    }

    /// <summary>The directory of a copy is made before its content comes.</summary>
    [Fact]
    public void A_copy_is_open_where_its_source_is_and_not_because_a_tool_left_everything_open()
    {
        string open = Make("open", Open), closed = Make("closed", Closed),
            careless = Make("careless", Open | UnixFileMode.OtherRead | UnixFileMode.OtherExecute);
        foreach (string data in new[] { open, closed, careless }) DataDirectory.OpenAsCopied(data);
        Assert.Equal((Open, Closed, Closed), (File.GetUnixFileMode(open), File.GetUnixFileMode(closed), File.GetUnixFileMode(careless)));
    }
}
