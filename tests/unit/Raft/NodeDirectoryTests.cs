using System.Net;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>The Raft directory on a real file system: who may read it, and whom it belongs to.</summary>
public sealed class NodeDirectoryTests : IDisposable
{
    private const UnixFileMode Own = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Everybody = Own | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private readonly string parent = Directory.CreateTempSubdirectory("raft-dir-").FullName;

    private string Raft => Path.Combine(parent, "raft");

    public void Dispose() => Directory.Delete(parent, recursive: true);

    [Fact]
    public void A_new_directory_and_its_files_are_for_their_user_only()
    {
        using (var directory = NodeDirectory.Open(Raft))
        {
            Assert.Equal(Own | UnixFileMode.UserExecute, File.GetUnixFileMode(Raft));
            directory.NoteName("node1");
            new NodeMeta(Guid.NewGuid(), IPEndPoint.Parse("127.0.0.1:1"), true, default, []).Write(directory.Files);
            LogStore.Create(directory.Files, LogTestBase.Trio);
            SnapshotFile.Write(directory.Files, 5, 1, "state"u8);
            directory.Restrict();
        }

        Assert.Equal(5, Directory.GetFiles(Raft).Length);
        Assert.All(Directory.GetFiles(Raft), file => Assert.Equal(Own, File.GetUnixFileMode(file)));
    }

    [Fact]
    public void A_directory_that_others_could_read_is_closed_and_foreign_files_in_it_are_left_alone()
    {
        Directory.CreateDirectory(Path.Combine(Raft, "idle", "pages"));
        string[] own = ["lock", "meta.raft", "log-0000000007.raft", "snapshot-00000000000000000005.raft", "idle/pages/0"];
        foreach (var name in (string[])[.. own, "README"])
        {
            File.WriteAllText(Path.Combine(Raft, name), "");
            File.SetUnixFileMode(Path.Combine(Raft, name), Everybody);
        }

        File.SetUnixFileMode(Raft, Everybody | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
        using var directory = NodeDirectory.Open(Raft);
        directory.Restrict();
        Assert.All(own, name => Assert.Equal(Own, File.GetUnixFileMode(Path.Combine(Raft, name))));
        Assert.Equal(Own | UnixFileMode.UserExecute, File.GetUnixFileMode(Raft));
        Assert.Equal(Own | UnixFileMode.UserExecute, File.GetUnixFileMode(Path.Combine(Raft, "idle")));
        Assert.Equal(Everybody, File.GetUnixFileMode(Path.Combine(Raft, "README")));
    }

    /// <summary>Only root may give files away. To whom they belong already everybody may, which shows that the owner is read where it stands.</summary>
    [Fact]
    public void Files_are_given_to_the_owner_of_the_directory()
    {
        Directory.CreateDirectory(Raft);
        var file = Path.Combine(Raft, "meta.raft");
        File.WriteAllText(file, "");
        PosixCalls.GiveToOwner(Raft, [file]);
        if (!Environment.IsPrivilegedProcess) Assert.Throws<IOException>(() => PosixCalls.GiveToOwner("/", [file]));
    }

    [Fact]
    public void A_node_that_comes_back_under_another_name_is_refused_before_anything_is_changed()
    {
        using var directory = NodeDirectory.Open(Raft);
        // As long as it is not registered it may be called anything: the first name may be taken.
        directory.CheckName("node0");
        directory.NoteName("node1");
        directory.CheckName("node1");
        var error = Assert.Throws<RaftStartException>(() => directory.CheckName("node2"));
        Assert.Equal(RaftStartFailure.IdentityMismatch, error.Failure);
        Assert.Contains("raft remove node1", error.Message, StringComparison.Ordinal);
        directory.CheckName("node1");
    }
}
