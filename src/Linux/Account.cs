using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>A user of the operating system, for commands that start as root and act for the agent's user.</summary>
/// <param name="Name">The login name.</param>
/// <param name="Id">The user id.</param>
/// <param name="Group">The id of the primary group.</param>
/// <param name="Home">The home directory.</param>
public sealed partial record Account(string Name, uint Id, uint Group, string Home)
{
    /// <summary>Looks a user up. Null if there is none.</summary>
    public static unsafe Account? Find(string name) => Libc.FindAccount(name) is var entry && entry is not null
        ? new(name, entry->Uid, entry->Gid, Marshal.PtrToStringUTF8((nint)entry->Home) ?? "/")
        : null;

    /// <summary>Whether the process is root at this moment. The runtime's own property keeps its first answer.</summary>
    public static bool IsRootNow => Libc.GetEuid() == 0;

    /// <summary>The owner of a path. Null for root, for a missing path, and for an owner without a name.</summary>
    public static unsafe Account? OwnerOf(string path) =>
        Libc.Identify(path) is { Owner: not 0 and var id } && Libc.FindAccountById(id) is var entry && entry is not null
            ? Find(Marshal.PtrToStringUTF8((nint)entry->Name)!)
            : null;

    /// <summary>Makes this user the owner of a path. A symbolic link is not followed.</summary>
    /// <exception cref="IOException">The kernel refuses.</exception>
    public void Own(string path) => Check(Libc.SetOwner(path, Id, Group), $"give {path} to");

    /// <summary>Runs work with this user's rights in all threads of a root process, and then returns to root.</summary>
    /// <exception cref="IOException">The process cannot change its user.</exception>
    public async Task<T> RunAsync<T>(Func<Task<T>> work)
    {
        Switch(savedId: 0);
        try
        {
            return await work();
        }
        finally
        {
            Check(SetResUid(0, 0, 0) | SetResGid(0, 0, 0) | InitGroups("root", 0), "return from");
        }
    }

    /// <summary>Makes a root process this user for good.</summary>
    /// <exception cref="IOException">The process cannot change its user.</exception>
    public void Become() => Switch(Id);

    private void Switch(uint savedId)
    {
        Check(InitGroups(Name, Group), "switch to");
        Check(SetResGid(Group, Group, Group), "switch to");
        Check(SetResUid(Id, Id, savedId), "switch to");
    }

    private void Check(int result, string action)
    {
        if (result != 0) throw new IOException($"cannot {action} the user {Name}: {Libc.Describe(Libc.LastError)}");
    }

    [LibraryImport("libc", EntryPoint = "initgroups", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int InitGroups(string name, uint group);

    [LibraryImport("libc", EntryPoint = "setresuid", SetLastError = true)]
    private static partial int SetResUid(uint real, uint effective, uint saved);

    [LibraryImport("libc", EntryPoint = "setresgid", SetLastError = true)]
    private static partial int SetResGid(uint real, uint effective, uint saved);
}
