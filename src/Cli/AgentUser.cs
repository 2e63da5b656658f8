using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Cli;

/// <summary>The user of the agent: postgres if the command runs as root, and otherwise the caller.</summary>
internal sealed class AgentUser
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private readonly Account? account;

    /// <exception cref="CliException">The command runs as root, and the user postgres does not exist.</exception>
    public AgentUser() => account = !Environment.IsPrivilegedProcess ? null : Account.Find("postgres")
        ?? throw new CliException("The user postgres does not exist. Install PostgreSQL or the patroni-raft package first.");

    private AgentUser(Account? account) => this.account = account;

    /// <summary>The user for an existing configuration. The file's owner chooses the programs, and must gain no other user's rights by that.</summary>
    public static AgentUser Of(NodeConfiguration node)
    {
        if (!Account.IsRootNow) return new(null);
        (Account? author, Account? running) = (Account.OwnerOf(node.Source), Account.OwnerOf(node.Raft.DataDirectory));
        bool isOperatorsDraft = author != running && author?.Name == Environment.GetEnvironmentVariable("SUDO_USER");
        return new((isOperatorsDraft ? null : author) ?? Account.Find("postgres") ?? running ?? author ?? Account.Find("nobody"));
    }

    /// <summary>The owner of a path if the command runs as root, and otherwise the caller.</summary>
    public static AgentUser OwnerOf(string path) => new(Account.IsRootNow ? Account.OwnerOf(path) : null);

    public bool IsRoot => account is not null;

    public string Name => account?.Name ?? Environment.UserName;

    /// <summary>The home directory of postgres, or null for an ordinary caller.</summary>
    public string? Home => account?.Home;

    /// <summary>The variables that differ from the caller's.</summary>
    public IReadOnlyDictionary<string, string> Variables => account is null
        ? []
        : new Dictionary<string, string> { ["HOME"] = account.Home, ["USER"] = account.Name, ["LOGNAME"] = account.Name };

    /// <summary>Runs work with the agent's rights, so that it sees and creates files as the agent does.</summary>
    public Task<T> RunAsync<T>(Func<Task<T>> work) => account is null ? work() : account.RunAsync(work);

    /// <inheritdoc cref="RunAsync{T}"/>
    public Task DoAsync(Func<Task> work) => RunAsync(async () =>
    {
        await work();
        return true;
    });

    /// <inheritdoc cref="RunAsync{T}"/>
    public T Run<T>(Func<T> work) => RunAsync(() => Task.FromResult(work())).GetAwaiter().GetResult();

    /// <summary>Reads a configuration in which ~ is this user's home directory.</summary>
    public ConfigurationResult Load(ConfigurationRequest request)
    {
        if (account is null) return ConfigurationLoader.Load(request);
        string? own = Environment.GetEnvironmentVariable("HOME");
        Environment.SetEnvironmentVariable("HOME", account.Home);
        ConfigurationResult result = ConfigurationLoader.Load(request);
        Environment.SetEnvironmentVariable("HOME", own);
        return result;
    }

    /// <summary>Takes the agent's rights and variables for good. libpq, for example, looks for certificates below HOME.</summary>
    public void Become()
    {
        account?.Become();
        foreach ((string name, string value) in Variables) Environment.SetEnvironmentVariable(name, value);
    }

    public void Own(string path) => account?.Own(path);

    /// <summary>Creates a directory and its missing parents for the agent. An existing directory changes its owner.</summary>
    public void CreateDirectory(string path)
    {
        CreateMissing(path);
        Own(path);
    }

    /// <summary>Creates the missing directories of a path, and leaves existing ones as they are.</summary>
    public void CreateMissing(string path)
    {
        if (Directory.Exists(path)) return;
        CreateMissing(Path.GetDirectoryName(path)!);
        Directory.CreateDirectory(path, Private);
        Own(path);
    }
}
