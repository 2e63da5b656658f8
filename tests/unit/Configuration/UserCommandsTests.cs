using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>Commands that cannot be started are told before the failover that needs them.</summary>
public sealed class UserCommandsTests : IDisposable
{
    private const string Gone = "/nowhere/fence.sh --now";

    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    private NodeConfiguration Load(params string[] set) => fixture.Load(ConfigurationFixture.Minimal, set: set).Configuration!;

    [Theory]
    [InlineData("postgresql.pre_promote")]
    [InlineData("bootstrap.dcs.postgresql.pre_promote")]
    public void Without_pre_promote_nobody_is_promoted_and_it_is_refused(string path)
    {
        NodeConfiguration node = Load($"{path}={Gone}");
        ConfigurationProblem problem = Assert.Single(UserCommands.OfFile(node));
        Assert.Equal(path, problem.Path);
        Assert.Contains("/nowhere/fence.sh does not exist", problem.Message);
        Assert.Single(UserCommands.OfStart(node));
        Assert.Empty(UserCommands.OfFile(Load($"{path}=sh -c 'exit 1'")));
    }

    /// <summary>A voter that stays away for a script would cost the quorum, and its PostgreSQL.</summary>
    [Theory]
    [InlineData("data/PG_VERSION")]
    [InlineData("raft/0001.log")]
    public void A_member_starts_all_the_same(string file)
    {
        Directory.CreateDirectory(Path.Combine(fixture.Directory, Path.GetDirectoryName(file)!));
        File.WriteAllText(Path.Combine(fixture.Directory, file), "15\n");
        Assert.Empty(UserCommands.OfStart(Load($"postgresql.pre_promote={Gone}")));
    }

    [Fact]
    public void A_changed_one_is_refused_and_one_that_went_away_prevents_no_other_change()
    {
        NodeConfiguration sound = Load(), broken = Load($"postgresql.pre_promote={Gone}");
        Assert.Single(UserCommands.OfReload(broken, sound, DynamicConfiguration.Default));
        Assert.Empty(UserCommands.OfReload(broken, broken, DynamicConfiguration.Default));
        Assert.Empty(UserCommands.OfReload(sound, broken, DynamicConfiguration.Default));

        string json = $$$"""{"postgresql": {"pre_promote": "{{{Gone}}}"}}""";
        DynamicConfiguration after = DynamicConfiguration.Parse(json).Configuration!;
        Assert.Contains("/nowhere/fence.sh does not exist", UserCommands.WhyRefused(sound, json, DynamicConfiguration.Default));
        Assert.Null(UserCommands.WhyRefused(sound, json, after));
        Assert.Null(UserCommands.WhyRefused(sound, "{}", after));
    }

    [Theory]
    [InlineData("postgresql.before_stop=/nowhere/x", "postgresql.before_stop")]
    [InlineData("postgresql.callbacks={on_role_change: /nowhere/x}", "postgresql.callbacks.on_role_change")]
    [InlineData("bootstrap.dcs.postgresql.callbacks={on_start: /nowhere/x}", "postgresql.callbacks.on_start")]
    [InlineData("bootstrap.post_init=/nowhere/x", "bootstrap.post_init")]
    [InlineData("bootstrap={method: old, old: {command: /nowhere/x}}", "bootstrap.old.command")]
    [InlineData("postgresql.old={command: /nowhere/x}|postgresql.create_replica_methods=[old, basebackup]", "postgresql.old.command")]
    [InlineData("on_event={command: /nowhere/x}", "on_event.command")]
    public void Others_get_a_note(string set, string path)
    {
        NodeConfiguration node = Load(set.Split('|'));
        Assert.Equal($"{path} cannot be run: /nowhere/x does not exist", Assert.Single(UserCommands.NotesOf(node)));
        Assert.Empty(UserCommands.OfFile(node));
    }

    [Fact]
    public void A_password_file_that_cannot_be_written_is_told_before_a_primary_has_to_follow()
    {
        NodeConfiguration node = Load("postgresql.pgpass=/proc/nowhere/pgpass");
        Assert.Contains("postgresql.pgpass", Assert.Single(UserCommands.NotesOf(node)));
        Assert.Single(UserCommands.Missing(node, AgentSettings.ForPostgres(node, DynamicConfiguration.Default)));
    }

    [Fact]
    public async Task A_running_node_notices_what_is_gone_and_what_came_back()
    {
        string script = Path.Combine(fixture.Directory, "fence.sh");
        NodeConfiguration node = Load($"postgresql.pre_promote={script}");
        var settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        using var changed = new SemaphoreSlim(0);
        var jobs = new BackgroundJobs(static () => 0, NullLogger<BackgroundJobs>.Instance);
        jobs.Changed += () => changed.Release();
        var watch = new CommandWatch(jobs, NullLogger<CommandWatch>.Instance);
        watch.Look(node, settings);
        Assert.True(await changed.WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.Contains("cannot be promoted", watch.Trouble);
        File.WriteAllText(script, "#!/bin/sh\n");
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        // The look before may not have ended yet, and then this one does not begin.
        for (int i = 0; watch.Trouble.Length > 0 && i < 600; i++)
        {
            watch.Look(node, settings with { });
            await changed.WaitAsync(TimeSpan.FromMilliseconds(100));
        }
        Assert.Empty(watch.Trouble);
    }
}
