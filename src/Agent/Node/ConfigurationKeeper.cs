using System.Text.Json;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// Shows the core which configuration there is, brings into force what the core says (<see cref="TakeConfiguration"/>), and knows what people must be told of
/// it. Called by the loop alone, but for <see cref="TakeAgain"/> and <see cref="Rewritten"/>.
/// </summary>
internal sealed partial class ConfigurationKeeper
{
    private const int SettingsTold = 3;
    private readonly Voter voter;
    private readonly LocalInstance instance;
    private readonly ILogger log;
    private readonly CommandWatch commands;
    private readonly BackgroundJob<bool> userFiles;
    private readonly DynamicConfigurationWriter copy;
    private (NodeConfiguration Read, long Number) file;
    private ClusterFacts facts;
    private volatile string failure = "";
    private string settingsTold = "";

    public ConfigurationKeeper(Voter voter, LocalInstance instance, ILogger log)
    {
        (this.voter, this.instance, this.log) = (voter, instance, log);
        file = (voter.Configuration.Current, 0);
        userFiles = voter.Jobs.Create<bool>("the check of PostgreSQL's configuration files");
        commands = new(voter.Jobs, voter.Loggers.CreateLogger<CommandWatch>());
        copy = new(DynamicConfigurationCache.Write, problem => LogCache(problem.ToString()));
    }

    /// <inheritdoc cref="DynamicConfigurationWriter.Written"/>
    public Task CopyWritten => copy.Written;

    /// <summary>Until a node has caught up with its group, the copy beside the data is the last configuration that it knows of.</summary>
    public static PostgresSettings LastKnown(NodeConfiguration node)
    {
        PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        return DynamicConfigurationCache.Read(settings.DataDir).Json is { } json && DynamicConfiguration.Parse(json).Configuration is { } last
            ? AgentSettings.ForPostgres(node, last)
            : settings;
    }

    /// <summary>The configuration is brought into force once more. From any thread.</summary>
    public void TakeAgain()
    {
        voter.Mailbox.Put(new ConfigStale());
        voter.Mailbox.Wake();
    }

    /// <summary>What the core needs to say whether a configuration is taken now.</summary>
    public ConfigRead Read(ClusterState state, Observation seen, bool isBusy)
    {
        NodeConfiguration node = voter.Configuration.Current;
        if (!ReferenceEquals(node, file.Read)) file = (node, file.Number + 1);
        ClusterFacts before = facts;
        facts = ClusterFacts.Of(node, state);
        // Without settings for that role, a new standby leader needs no reload.
        if (instance.Settings.AsStandbyLeader is null) before = before with { IsStandbyLeader = facts.IsStandbyLeader };
        if (facts != before) TakeAgain();
        WatchUserFiles();
        commands.Look(node, instance.Settings);
        return new(state, file.Number, seen.Server, seen.Data, BootClock.NowMs)
        {
            IsBusy = isBusy,
            HasCopies = seen.Status is { } status ? status.InRecovery && status.Slots.Any(static slot => slot.IsSynced) : null,
            CopiesSlots = instance.Settings.CopiesLogicalSlots,
            FollowsPrimary = node.Tags.FollowsPrimary,
            Sender = seen.Sender,
        };
    }

    /// <summary>Gives the layers below their settings: all of an order but the files of a running PostgreSQL.</summary>
    public void Take(TakeConfiguration order, ClusterState state, DataView data)
    {
        if (order.Step == ConfigurationStep.File)
        {
            Change(SettingsResolver.Resolve(new(file.Read, DynamicConfiguration.Default, facts)));
            return;
        }
        if (failure.Length == 0)
            foreach (string notice in state.Settings.Notices) LogConfigurationNotice(notice);
        PostgresSettings settings = SettingsResolver.Resolve(SettingInputs.Of(file.Read, state));
        Change(settings with { CopiesLogicalSlots = settings.CopiesLogicalSlots || order.KeepsCopying });
        if (data is PresentData) copy.Write(instance.Settings.DataDir, state.Config.Json);
        if (instance.Configuration.HbaProblem is { } refused) LogConfiguration(refused);
    }

    /// <summary>Takes note of whether PostgreSQL's files could be written.</summary>
    public ActionOutcome Rewritten(ActionOutcome outcome)
    {
        string before = failure;
        failure = outcome.Failure ?? "";
        if (outcome.Failure is not { } reason) return outcome;
        if (reason != before) LogConfiguration(reason);
        voter.Mailbox.Put(new ConfigUnwritten(BootClock.NowMs));
        return outcome;
    }

    /// <summary>
    /// The configuration that a new cluster begins with. Data that are adopted bring their own: who lost every Raft directory would else go back to the
    /// <c>bootstrap.dcs</c> of the first day, with limits that standbys and recoveries refuse. A pause was the former group's: in a new one it would keep
    /// everybody from being elected.
    /// </summary>
    public (string Json, string? Problem) BootstrapConfig(ClusterState state, Observation seen)
    {
        string written = voter.Configuration.Current.Bootstrap.DynamicJson;
        if (state.SystemIdentifier != 0) return (written, null);
        // An adopted server can wait for standbys that only its own configuration files name.
        if (seen.Data is not PresentData || !new SynchronousNames(instance.Settings).AreSetByOperator())
        {
            written = SettingJson.Write(
                DefaultReplication.ForFile(voter.Configuration.Current.Document, ClusterChecks.FirstConfigurationLevel(state)));
        }
        if (seen.Data is not PresentData) return (written, null);
        (string? cached, ConfigurationProblem? problem) = DynamicConfigurationCache.Read(instance.Settings.DataDir);
        if (cached is not null && seen.Server is ServerStopped) cached = WithRemotePrimary(cached, written);
        return (cached is null ? written : DynamicConfiguration.Patch(cached, """{"pause": null, "cluster_stopped": null}""") ?? cached, problem is null ? null
            : $"the dynamic configuration saved in the data directory is invalid: {problem}; correct "
                + $"{DynamicConfigurationCache.FileName}, or remove that file to use bootstrap.dcs");
    }

    /// <summary>
    /// Data that last ran in another scope bring that cluster's configuration. If this scope is to be a standby cluster, they must not start as a primary.
    /// </summary>
    private string WithRemotePrimary(string cached, string written)
    {
        using JsonDocument bootstrap = JsonDocument.Parse(written);
        if (!bootstrap.RootElement.TryGetProperty("standby_cluster", out JsonElement remote) || DynamicConfiguration.ReadAccepted(cached).IsStandbyCluster
            || !DataDirectory.RanInAnotherScope(instance.Settings)) return cached;
        return DynamicConfiguration.Patch(cached, $$"""{"standby_cluster":{{remote.GetRawText()}}}""") ?? cached;
    }

    /// <summary>
    /// What people must know of the configuration: why PostgreSQL's is not written, what is left out of it, what the server does not take, and a lease that is
    /// too short.
    /// </summary>
    public string Trouble(InstanceStatus? status)
    {
        ServerConfiguration files = instance.Configuration;
        string[] wrong =
        [
            .. files.LeftOut.Select(static refused => $"the parameter {refused.Name} was not written to postgresql.conf: "
                + $"{refused.Reason}"),
            .. new[] { instance.Former }.Where(former => former?.AreWanted(instance.Settings) == true).Select(static former => former!.ToString()),
            .. files.LeftOutLines.Select(static line => $"ignored {line}"),
            .. (status?.FileErrors ?? []).Select(static error => $"PostgreSQL rejects {error}"),
        ];
        string settings = string.Join("; ", wrong.Take(SettingsTold)) + (wrong.Length > SettingsTold ? $"; and {wrong.Length - SettingsTold} more" : "");
        if (settings != settingsTold && settings.Length > 0) LogSettings(string.Join("; ", wrong));
        settingsTold = settings;
        string hba = files.HbaProblem is { } problem ? $"{problem}; pg_hba.conf was not changed" : "";
        string ident = files.IdentProblem is { } map ? $"postgresql.pg_ident: {map}; pg_ident.conf was not changed" : "";
        string timings = TimingCheck.Trouble(voter.Configuration.Current, voter.Cluster.Current.State) ?? "";
        string[] told = failure.Length > 0 ? [failure, timings, commands.Trouble] : [hba, ident, settings, timings, commands.Trouble];
        return PublicText.OfParameters(string.Join("; ", told.Where(static text => text.Length > 0)), instance.Settings);
    }

    /// <summary>The turn goes on with the new settings, and so it waits until the connections of the former ones are closed.</summary>
    private void Change(PostgresSettings settings) => instance.ChangeAsync(settings).GetAwaiter().GetResult();

    /// <summary>What people wrote wrongly in files of their own is left out until they corrected it, of which nobody tells the agent.</summary>
    private void WatchUserFiles()
    {
        ServerConfiguration files = instance.Configuration;
        if (files.LeftOutLines.IsEmpty && instance.Former is not { HasFiles: true }) return;
        // Their disk may hang.
        userFiles.Start(ConfigurationWatch.RetryMs, _ =>
        {
            instance.ForgetCorrected();
            bool haveChanged = files.HaveUserFilesChanged();
            if (haveChanged) TakeAgain();
            return Task.FromResult(haveChanged);
        }, voter.Ending);
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Some PostgreSQL settings have no effect until you correct them: {Reason}")]
    private partial void LogSettings(string reason);

    [LoggerMessage(Level = LogLevel.Error, Message = "Cannot apply the PostgreSQL configuration: {Reason}")]
    private partial void LogConfiguration(string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Dynamic configuration: {Notice}")]
    private partial void LogConfigurationNotice(string notice);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot save the local copy of the dynamic configuration: {Reason}")]
    private partial void LogCache(string reason);
}
