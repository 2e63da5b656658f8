using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// Moves a stopped member to the major version in effect. It sets the other version's directories aside, and deletes only hard links.
/// The member continues with the result of pg_upgrade, with files that it links by the manifest, or with an empty directory for a clone.
/// </summary>
/// <param name="layout">The member's directories.</param>
/// <param name="record">The member's record.</param>
/// <param name="state">The cluster state, which has a committed upgrade.</param>
public sealed class VersionSwitch(UpgradeLayout layout, UpgradeRecord record, ClusterState state)
{
    private readonly MajorUpgrade upgrade = state.Upgrade!;
    private readonly List<DirectoryStep> steps = [];
    private readonly List<string> setAside = [], unlinked = [];

    private PostgresSettings Old => layout.Old;

    /// <summary>Stages the new directories and plans the renames. Nothing that is in use is changed yet.</summary>
    /// <returns>The record to store before <see cref="Complete"/>, and a sentence about the source of the data.</returns>
    /// <exception cref="IOException">The member cannot change its version.</exception>
    public async Task<(UpgradeRecord Record, string Source)> PlanAsync(CancellationToken cancellation)
    {
        int to = upgrade.Major, from = upgrade.IsRolledBack ? upgrade.To : upgrade.From;
        string binDir = await layout.FindProgramsAsync(from, to, upgrade.IsRolledBack ? record.FormerBinDir : upgrade.BinDir, cancellation);
        (string data, string? config) = layout.PathsOf(from, to);
        if (!IsCurrent(data) && new DebianClusters(Old.ConfigDir?.TrimEnd('/')).Unused(to, data, config) is var unused && !unused.Contains(layout.Data))
            await DebianClusters.SetAsideAsync(unused);
        if (!UpgradeLayout.IsMissingOrEmpty(data) && !IsCurrent(data))
        {
            // The data keeps its path. The configuration still leaves the old package's directory, unless another cluster has its place.
            data = layout.Data;
            if (config is not null && !UpgradeLayout.IsMissingOrEmpty(config) && !record.Paths.ContainsKey(config)) config = Old.ConfigDir?.TrimEnd('/');
        }
        bool isThere = IsCurrent(data), hasOld = !UpgradeLayout.IsMissingOrEmpty(layout.Data) && !IsCurrent(layout.Data);
        // pg_upgrade has renamed the control file of the converted primary.
        if (hasOld && record.Stage != UpgradeStage.Converted && DataDirectory.ReadSystemIdentifier(layout.Data) != upgrade.OtherSystem
            && DirectoryWork.Find(Old.StateDirectory, Old.DataDir) is null)
        {
            string cause = ControlFile.FindDamage(layout.Data) ?? $"{Old.DataDir} does not contain the cluster's data of PostgreSQL {from}";
            throw new IOException($"{cause}. Move the data directory away, and the agent clones the primary");
        }

        string? doubt = isThere ? null : hasOld ? await StageAsync(binDir, cancellation) : "the member had no data";
        bool isLinked = !isThere && doubt is null;
        var files = new CarriedFiles(to, (layout.Data, data), (Old.ConfigDir?.TrimEnd('/') ?? data, config ?? data));
        if (isLinked) CarryData(files);
        else if (record.Stage != UpgradeStage.None) PgUpgrade.DeleteStaged(layout, record);
        // The empty directory of a new member stays as it is, because it may be a mount point.
        if (hasOld && !isThere) Directory.CreateDirectory(layout.Staged, UpgradeLayout.OwnerOnly);
        string? stagedConfig = StageConfiguration(files, config);
        // The old names may not match the synchronous set of the commit. To replace blocking names, the agent would weaken the set.
        if (isLinked && state.Sync.Leader == Old.Name)
            new SynchronousNames(Old with { DataDir = layout.Staged, ConfigDir = stagedConfig })
                .Write(state.Sync.CoveringNames().ToString(), false);

        if (hasOld) SetAside(from, isLinked);
        if (isLinked && layout.Wal is { } wal) steps.Add(new(layout.StagedWal!, wal));
        if (hasOld && !isThere) Rename(layout.Staged, data, isVacated: data == layout.Data);
        if (isLinked && layout.Wal is not null) steps.Add(new(Path.Combine(data, "pg_wal"), layout.Wal, IsLink: true));
        if (data != layout.Data && Old.StateDirectory == layout.Data + ".agent") steps.Add(new(Old.StateDirectory, data + ".agent"));

        UpgradeRecord next = record.WithoutWork().Moved(Old.BinDir.Length > 0 ? layout.BinDir : UpgradeRecord.SearchPath, binDir).Moved(layout.Data, data);
        next = (config is null ? next : next.Moved(Old.ConfigDir!.TrimEnd('/'), config)) with
        {
            Id = upgrade.Id,
            System = state.SystemIdentifier,
            FormerBinDir = layout.BinDir,
            OldDirectories = [.. record.OldDirectories.Except(steps.Select(static step => step.From)), .. setAside],
            AwaitedHook = Old.PreparesArchive ? new(from, to, Old.DataDir) : null,
        };
        string source = doubt is not null ? $"cloned, because {doubt}" : isThere || record.Stage == UpgradeStage.Converted ? "" : "upgraded from its own files";
        return (record with { Id = upgrade.Id, Stage = UpgradeStage.Switching, Steps = [.. steps], Unlinked = [.. unlinked], Next = next }, source);
    }

    /// <summary>Carries out the planned steps, also after an interruption, and returns the record to store.</summary>
    /// <param name="switching">The stored record.</param>
    /// <param name="layout">The member's directories before the switch.</param>
    public static UpgradeRecord Complete(UpgradeRecord switching, UpgradeLayout layout)
    {
        // These files describe the directories and the server of the other version.
        foreach (string name in new[] { AttachedDirectories.FileName, DirectoryWork.FileName, LastStart.ParametersFileName, LastStart.RulesFileName })
            if (Directory.Exists(layout.Old.StateDirectory)) DurableFile.Delete(Path.Combine(layout.Old.StateDirectory, name));
        foreach (DirectoryStep step in switching.Steps)
        {
            string changed = Path.GetDirectoryName(step.IsLink ? step.From : step.To)!;
            if (step.IsLink)
            {
                File.Delete(step.From);
                File.CreateSymbolicLink(step.From, step.To);
            }
            else if (!Path.Exists(step.To))
            {
                Directory.CreateDirectory(changed);
                if (Libc.Rename(step.From, step.To) != 0) throw new IOException($"cannot rename {step.From} to {step.To}: {Libc.Describe(Libc.LastError)}");
                DurableFile.FsyncDirectory(Path.GetDirectoryName(step.From)!);
            }
            DurableFile.FsyncDirectory(changed);
        }
        UpgradeRecord next = switching.Next!;
        string data = next.Map(layout.Data);
        foreach (string directory in (switching.Unlinked ?? []).Append(layout.Work))
            LiveData.TryDeleteDurably(directory, data);
        try
        {
            new DebianClusters(layout.Old.ConfigDir is { } config ? next.Map(config.TrimEnd('/')) : null).Disown(data);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Clients wait for the switch. The finish repeats this step, and reports its failure.
        }
        return next;
    }

    private bool IsCurrent(string directory) => DataDirectory.ReadSystemIdentifier(directory) == state.SystemIdentifier;

    /// <summary>Makes the staged directory complete. Returns why the member must be cloned instead, or null.</summary>
    private async Task<string?> StageAsync(string binDir, CancellationToken cancellation)
    {
        if (upgrade.IsRolledBack) return "the upgrade was rolled back";
        if (record.Id == upgrade.Id && record.Stage == UpgradeStage.Converted && IsCurrent(layout.Staged)) return null;
        if (record.Id != upgrade.Id || record.Stage != UpgradeStage.Fetched
            || !upgrade.Proven.Contains(new(Old.Name, DataIncarnation.Read(layout.Data, Old.Name))))
            return "the Raft log has no proof that it replayed the shutdown checkpoint";
        try
        {
            // Only a clean shutdown at that checkpoint has written every page, and has replayed nothing after it.
            ControlData control = await PgUpgrade.ReadControlAsync(Old, cancellation);
            if (control.State != ClusterRunState.ShutDownInRecovery
                || new WalPosition(control.CheckpointTimeline, control.CheckpointLocation) != upgrade.Shutdown)
                return "it did not stop cleanly at the shutdown checkpoint";
            PgUpgrade.DeleteStaged(layout, upgrade.To);
            UpgradeManifest.Build(layout, upgrade.NewSystem, cancellation);
            // The checks have compared the members, but pg_checksums can have run since, above all on the stopped reserve.
            ControlData staged = await PgUpgrade.ReadControlAsync(Old with { BinDir = binDir, DataDir = layout.Staged }, cancellation);
            return DataFormat.Of(control).DifferenceFrom(DataFormat.Of(staged), "the upgraded primary");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return ErrorText.Of(error);
        }
    }

    private void CarryData(CarriedFiles files)
    {
        // The files of initdb let everybody in.
        foreach (string name in new[] { "postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", "pg_ident.conf" })
            File.Delete(Path.Combine(layout.Staged, name));
        files.OfData(layout.Data, layout.Staged);
    }

    /// <summary>Returns the directory that holds the separate configuration until the switch, or null.</summary>
    private string? StageConfiguration(CarriedFiles files, string? config)
    {
        string? old = Old.ConfigDir?.TrimEnd('/');
        if (old is null || config is null || config == old) return config;
        // The next upgrade needs this path. The directory is never deleted, because the operator may have added files.
        if (upgrade.IsRolledBack && Directory.Exists(old)) steps.Add(new(old, UpgradeLayout.FreePath($"{old}.rolled-back")));
        if (!UpgradeLayout.IsMissingOrEmpty(config) || !Directory.Exists(old)) return config;
        files.OfConfiguration(old, config + ".upgrade");
        Rename(config + ".upgrade", config, isVacated: false);
        return config + ".upgrade";
    }

    private void Rename(string from, string to, bool isVacated)
    {
        if (!isVacated && Directory.Exists(to)) Directory.Delete(to);
        steps.Add(new(from, to));
    }

    private void SetAside(int major, bool isLinked)
    {
        string aside = Aside(layout.Data, major);
        steps.Add(new(layout.Data, aside));
        // A server that starts here would corrupt the files that both versions share.
        if (isLinked) steps.Add(new(Path.Combine(aside, "global", "pg_control"), Path.Combine(aside, "global", "pg_control.old")));
        if (layout.Wal is { } wal && Directory.Exists(wal))
        {
            string place = Aside(wal, major);
            steps.AddRange([new(wal, place), new(Path.Combine(aside, "pg_wal"), place, IsLink: true)]);
        }
        foreach ((string name, string location) in layout.Tablespaces)
        {
            // Earlier releases left the other version's directory in place.
            string[] versions = [.. UpgradeLayout.VersionsIn(location, major),
                .. isLinked ? [] : UpgradeLayout.VersionsIn(location, upgrade.Major).Intersect(record.OldDirectories)];
            if (versions.Length == 0) continue;
            bool canLeave = UpgradeLayout.CanBeRenamed(location);
            if (isLinked && !canLeave)
            {
                // pg_rewind overwrites every file in a location, and would change the tables through these hard links.
                unlinked.AddRange(versions);
                continue;
            }
            string place = Aside(canLeave ? location : Path.Combine(location, OccupiedTablespaces.Prefix), major);
            steps.AddRange(versions.Select(version => new DirectoryStep(version, Path.Combine(place, Path.GetFileName(version)))));
            steps.Add(new(Path.Combine(aside, "pg_tblspc", name), place, IsLink: true));
        }
    }

    private string Aside(string directory, int major)
    {
        setAside.Add(UpgradeLayout.FreePath($"{directory}.old-{major}"));
        return setAside[^1];
    }
}
