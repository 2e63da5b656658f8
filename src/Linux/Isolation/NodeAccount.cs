namespace Patroni.Raft.Linux.Isolation;

/// <summary>The account that runs a sandbox's nodes. PostgreSQL refuses to run as root.</summary>
public sealed class NodeAccount
{
    private readonly uint uid, gid;

    private NodeAccount(string? name, uint uid, uint gid) => (Name, this.uid, this.gid) = (name, uid, gid);

    /// <summary>The account's name, or null for the account of this process.</summary>
    public string? Name { get; }

    /// <summary>The account of this process. For root, <c>postgres</c> or else <c>nobody</c>.</summary>
    /// <exception cref="IOException">Root has neither account.</exception>
    public static unsafe NodeAccount Choose()
    {
        if (Libc.GetEuid() != 0) return new(null, 0, 0);
        foreach (string name in (string[])["postgres", "nobody"])
        {
            Libc.PasswordEntry* entry = Libc.FindAccount(name);
            if (entry != null && entry->Uid != 0) return new(name, entry->Uid, entry->Gid);
        }
        throw new IOException("PostgreSQL does not run as root, and there is no user postgres or nobody. Run the command as an ordinary user");
    }

    /// <summary>Makes the account the owner of a file or directory.</summary>
    /// <exception cref="IOException">The owner cannot be changed.</exception>
    public void Own(string path)
    {
        if (Name is not null && Libc.SetOwner(path, uid, gid) != 0)
            throw new IOException($"Cannot give {path} to user {Name}: {Libc.Describe(Libc.LastError)}");
    }

    /// <summary>Whether the account can find a file, or enter a directory.</summary>
    public bool CanReach(string path) => Act(() => Libc.Identify(Directory.Exists(path) ? path + "/." : path) is not null);

    /// <summary>
    /// Runs synchronous code with the account's permissions. Root then follows no link that the account has planted, and needs none of the
    /// capabilities that containers withhold.
    /// </summary>
    /// <exception cref="IOException">The process may not change its user.</exception>
    public T Act<T>(Func<T> action)
    {
        if (Name is null || Libc.GetEuid() == uid) return action();
        uint ownGroup = Libc.EffectiveGroup();
        try
        {
            if (!Libc.SetThreadGroup(gid) || !Libc.SetThreadUser(uid))
                throw new IOException($"Cannot change to user {Name}: {Libc.Describe(Libc.LastError)}");
            return action();
        }
        finally
        {
            _ = Libc.SetThreadUser(0) && Libc.SetThreadGroup(ownGroup);
        }
    }

    /// <inheritdoc cref="Act{T}"/>
    public void Act(Action action) => Act(() =>
    {
        action();
        return true;
    });
}
