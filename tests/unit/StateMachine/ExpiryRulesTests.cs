using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Which backup an expiry must keep, after the runs that the Raft log has recorded.</summary>
public sealed class ExpiryRulesTests
{
    private readonly TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
    private readonly List<StoredBackup> stored = [];

    public ExpiryRulesTests()
    {
        cluster.Accept(new PatchConfig("""{"backup": {"repository": "/r#1", "retention": 1}}""", 0));
        Take("1F");
    }

    private BackupState Backups => cluster.State.Backups!;

    [Theory]
    [InlineData(BackupStatus.Succeeded, BackupVerdict.Complete, 1)]
    [InlineData(BackupStatus.Failed, null, 1)]
    [InlineData(BackupStatus.Unrestorable, BackupVerdict.Unrestorable, 2)]
    [InlineData(BackupStatus.Unrestorable, BackupVerdict.Incomplete, 2)]
    public void Only_known_damage_keeps_an_older_backup(BackupStatus status, BackupVerdict? verdict, int kept)
    {
        Take("2F");
        Assert.Equal(1, Plan(new()).Kept);
        Record(BackupKind.Verify, status, "2F", verdict);

        Assert.Equal((kept, kept, 1), (Plan(new()).Kept, Plan(new(Keep: 1)).Kept, Plan(new(ReleasesClean: true)).Kept));
        Assert.Equal(kept > 1, Plan(new()).Notice?.Contains("backup expire --backup 2F") == true);
        Assert.Null(Plan(new(Keep: 2)).Notice);
    }

    [Fact]
    public void Backup_from_before_a_failed_verification_stays_until_a_verification_ends_otherwise()
    {
        cluster.Accept(new PatchConfig("""{"backup": {"verify_schedule": "0 5 * * 0"}}""", 0));
        foreach (string label in new[] { "2F", "3F" })
        {
            Take(label);
            Record(BackupKind.Verify, BackupStatus.Unrestorable, label, BackupVerdict.Unrestorable);
        }
        Take("4F");
        Assert.Equal((4, "1F"), (Plan(new()).Kept, Plan(new()).Held?.Label));
        Assert.Contains("backup verify", Plan(new()).Notice);
        Assert.Equal((1, 1), (Plan(new(Keep: 1)).Kept, Plan(new(ReleasesClean: true)).Kept));

        Record(BackupKind.Verify, BackupStatus.Failed, "4F", null);
        Assert.Equal(1, Plan(new()).Kept);
        Record(BackupKind.Verify, BackupStatus.Succeeded, "4F", BackupVerdict.Complete);
        Assert.Equal(1, Plan(new()).Kept);
    }

    [Fact]
    public void Suspect_full_backup_is_kept_if_all_others_are_damaged()
    {
        Take("1F_2D");
        Record(BackupKind.Verify, BackupStatus.Unrestorable, "1F_2D", BackupVerdict.Unrestorable);
        Assert.Contains("backup expire --backup 1F_2D", Plan(new(Keep: 1)).Notice);

        Take("3F", BackupVerdict.Incomplete);
        Assert.Equal((2, "1F"), (Plan(new(Keep: 1)).Kept, Plan(new(Keep: 1)).Held?.Label));
    }

    [Fact]
    public void An_unrestorable_differential_backup_discredits_its_full_backup_until_a_new_one_exists()
    {
        Take("2F");
        Take("2F_3D");
        Record(BackupKind.Verify, BackupStatus.Unrestorable, "2F_3D", BackupVerdict.Unrestorable);
        Assert.Equal("1F", Plan(new()).Held?.Label);

        Take("4F");
        Assert.Equal(new(1, KeepsAllWal: false), Plan(new()));
    }

    [Fact]
    public void Missing_files_affect_all_later_backups_until_a_check_finds_them_again()
    {
        Take("2F");
        Record(BackupKind.Verify, BackupStatus.Unrestorable, "2F", BackupVerdict.Incomplete);
        Assert.Equal(BackupCause.Gap, Backups.FullDue);
        Take("3F", verdict: null);
        for (int count = 0; count < 200; count++) Record(BackupKind.Verify, BackupStatus.Unrestorable, "3F", BackupVerdict.Incomplete);

        Assert.Equal((3, "1F"), (Plan(new()).Kept, Plan(new()).Held?.Label));
        Assert.Equal((null, false), (Backups.FullDue, BackupRules.CanCloneFromBackup(cluster.State)));
        Assert.Equal([new("2F", BackupVerdict.Incomplete)], SnapshotCodec.Decode(SnapshotCodec.Encode(cluster.State)).Backups!.Findings!.Value.ToArray());

        Take("4F");
        Assert.Equal((1, true), (Plan(new()).Kept, BackupRules.CanCloneFromBackup(cluster.State)));
        stored.RemoveAt(3);
        Assert.Equal("1F", Plan(new()).Held?.Label);
    }

    [Fact]
    public void The_last_backup_without_invalid_pages_is_kept_with_its_full_backup_and_its_WAL()
    {
        Take("1F_2D");
        foreach (string label in new[] { "1F_3D", "4F", "5F" }) Take(label, BackupVerdict.InvalidPages);

        Assert.Equal((3, true, "1F_2D"), (Plan(new()).Kept, Plan(new()).KeepsAllWal, Plan(new()).Held?.Label));
        Assert.False(BackupRules.CanCloneFromBackup(cluster.State));
    }

    [Fact]
    public void The_last_good_backup_has_its_files_and_leads_to_the_primary()
    {
        Take("2F");
        Take("3F");

        Assert.Equal("1F", DamageRules.LastGood(stored, [stored[0]], null)?.Label);
        Assert.Equal("2F", DamageRules.LastGood(stored[..2], [], null)?.Label);
    }

    [Theory]
    [InlineData("3F", false, false)]
    [InlineData("1F_2D", false, true)]
    [InlineData("1F", false, true)]
    [InlineData("1F", true, false)]
    [InlineData("", true, true)]
    public void A_single_backup_is_deleted_unless_the_last_good_backup_needs_it(string label, bool releases, bool isRefused)
    {
        Take("1F_2D");
        Take("3F", BackupVerdict.Incomplete);

        Assert.Equal(isRefused, Plan(new(ReleasesClean: releases, Backup: label)).Refusal is not null);
    }

    [Fact]
    public void New_options_keep_the_findings_and_a_new_location_does_not()
    {
        Take("2F", BackupVerdict.Incomplete);
        Record(BackupKind.Diff, BackupStatus.Running, "", null);
        cluster.Accept(new PatchConfig("""{"backup": {"repository": "/r#2"}}""", 0));
        Assert.Equal(("1F", null, BackupStatus.Interrupted), (Plan(new()).Held?.Label, Backups.FullDue, Backups.Runs[^1].Status));

        cluster.Accept(new PatchConfig("""{"backup": {"repository": "/other#3"}}""", 0));
        Assert.True(Backups is { Findings: null, Runs: [], FullDue: BackupCause.Setup });
    }

    [Fact]
    public void Members_of_version_0_5_get_no_finding()
    {
        var run = new BackupRun(BackupKind.Verify, default, new("a"), BackupStatus.Unrestorable) { Finding = new("1F", BackupVerdict.Incomplete) };

        Assert.Null(FindingRules.Recordable(run, cluster.State with { FeatureLevel = FeatureLevels.BackupFindingsLevel - 1 }).Finding);
        Assert.Equal(run, FindingRules.Recordable(run, cluster.State));
    }

    [Theory]
    [InlineData(0x5000028, 3, 6, false)]
    [InlineData(0x5000028, 4, 9, true)]
    [InlineData(0x5000028, 1, 5, true)]
    [InlineData(0x5000000, 1, 5, false)]
    public void Backup_needs_the_WAL_from_its_start_to_its_end(ulong end, long firstStored, long firstAbsent, bool lacksWal)
    {
        StoredBackup backup = stored[0] with { FirstSegment = "000000010000000000000003", End = new(end) };
        var archive = new ArchiveInventory("15-1", 1 << 24, new(new SegmentRange(new(1), firstStored, firstAbsent)), [], []);

        Assert.Equal(lacksWal, DamageRules.LacksWal(backup, archive));
        Assert.False(DamageRules.LacksWal(backup, archive with { Id = "17-2" }));
    }

    [Fact]
    public void The_window_uses_no_backup_that_has_failed_its_last_verification()
    {
        Take("2F");
        Record(BackupKind.Verify, BackupStatus.Unrestorable, "2F", BackupVerdict.Unrestorable);
        stored.Add(stored[1] with { Label = "2F_3D", IsFull = false, References = ["2F"] });
        Assert.Equal([stored[0]], DamageRules.Restorable(stored, DamageRules.Unrestorable(stored, Backups.Findings)));

        Record(BackupKind.Verify, BackupStatus.Succeeded, "2F", BackupVerdict.Complete);
        Assert.Empty(DamageRules.Unrestorable(stored, Backups.Findings));
    }

    [Fact]
    public void The_newest_backup_tells_a_rebuilt_cluster_which_stored_files_are_damaged()
    {
        const string Expired = "000000010000000000000003", Needed = "000000010000000000000005";
        StoredBackup first = stored[0] with { FirstSegment = "000000010000000000000004" };

        Assert.Equal([first.Label, Needed], DamageRules.Unrestorable(
            [first, first with { Label = "2F", Unrestorable = ["0F", first.Label, Expired, Needed] }], null));
    }

    [Fact]
    public void A_failure_in_the_WAL_leaves_the_backup_in_the_window_and_records_the_segment()
    {
        const string Segment = "000000010000000000000005";
        var command = new RecordBackup(Backups.Version, new(BackupKind.Verify, default, new("a"), BackupStatus.Unrestorable)
        {
            Finding = new("1F", BackupVerdict.Unrestorable) { Segment = Segment },
        });
        cluster.Accept(command);
        var findings = SnapshotCodec.Decode(SnapshotCodec.Encode(cluster.State)).Backups!.Findings;

        Assert.Equal(stored, DamageRules.Restorable(stored, DamageRules.Unrestorable(stored, findings)));
        Assert.Equal([Segment], DamageRules.DamagedSegments(findings));
        Record(BackupKind.Verify, BackupStatus.Succeeded, "1F", BackupVerdict.Complete);
        Assert.Empty(DamageRules.DamagedSegments(Backups.Findings));
    }

    [Theory]
    [InlineData(1, "1F")]
    [InlineData(4, "2F")]
    public void An_older_backup_replaces_an_incomplete_one_only_with_the_WAL_between_them(long firstStored, string chosen)
    {
        StoredBackup complete = stored[0] with { FirstSegment = "000000010000000000000002" };
        StoredBackup incomplete = complete with { Label = "2F", FirstSegment = "000000010000000000000005", MissingFiles = "t" };
        var archive = new ArchiveInventory("15-1", 1 << 24, new(new SegmentRange(new(1), firstStored, 9)), [], []);

        Assert.Equal(chosen, RecoveryPlanner.PreferComplete([incomplete, complete], new(new(1), []), archive)[0].Label);
    }

    private ExpiryPlan Plan(ExpiryRequest request) => RetentionRules.Plan(cluster.State.Settings.Backup, stored,
        DamageRules.LastGood(stored, Enumerable.Reverse(stored), Backups.Findings), request, DateTimeOffset.UnixEpoch,
        DamageRules.LastGoodBeforeFailure(stored, Enumerable.Reverse(stored), cluster.State));

    private void Take(string label, BackupVerdict? verdict = BackupVerdict.Complete)
    {
        bool isFull = label.EndsWith('F');
        stored.Add(new(label, 1, 15, "15-1", "", default, 0, verdict == BackupVerdict.InvalidPages, 1 << 24, null) { IsFull = isFull });
        Record(isFull ? BackupKind.Full : BackupKind.Diff, BackupStatus.Succeeded, label, verdict);
    }

    private void Record(BackupKind kind, BackupStatus status, string label, BackupVerdict? verdict) => cluster.Accept(new RecordBackup(
        Backups.Version, new(kind, BackupCause.Operator, new("a"), status) { Finding = verdict is { } known ? new(label, known) : null }));
}
