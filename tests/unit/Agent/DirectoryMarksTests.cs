using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class DirectoryMarksTests : IDisposable
{
    private static readonly NodeName Self = new("n");
    private readonly string directory = Directory.CreateTempSubdirectory("marks-").FullName;
    private readonly DirectoryMarks marks = new(Self);

    private static PresentData Data => new(new(1), 7, new(1), true, false, new(1_000));

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public void A_directory_that_cannot_be_read_any_more_holds_no_turn_up_and_what_it_said_since_the_last_action_counts()
    {
        var followed = new FollowMark(new(1, 5), new(2), 9);
        FollowMarkFile.Write(directory, followed, Self, Data.Incarnation);
        Assert.True(marks.Read(directory, Data, 3));
        Assert.Equal(followed, marks.FollowMark);

        // To read a directory as a file fails for root, too.
        string file = Path.Combine(directory, FollowMarkFile.FileName);
        File.Delete(file);
        Directory.CreateDirectory(file);
        Assert.True(marks.Read(directory, Data, 3));
        Assert.Equal(followed, marks.FollowMark);
        Assert.False(marks.Read(directory, Data, 4));
        Assert.Null(marks.FollowMark);

        Assert.True(marks.Read(directory, new NoData(), 4));
        Directory.Delete(file);
        Assert.True(marks.Read(directory, Data, 4));
    }
}
