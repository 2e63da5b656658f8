namespace Patroni.Raft.StateMachine.Values;

/// <summary>Kinds of entries; numbers are part of the wire format, and names of the refusals that states keep.</summary>
internal enum CommandTag : byte
{
    ClaimInitialization = 1, AbandonInitialization, ExpireInitialization, CompleteInitialization,
    StandForElection, DeclineElection, WithdrawFromElection, CloseElection,
    RenewLeader, ReleaseLeader, ExpireLeader, ReportPromoted, ReportCheckpointed,
    TouchMember, ExpireMember, PatchConfig, ReplaceConfig, RequestFailover, ClearFailover,
    SetSyncState, AppendHistory, SetFailsafeTopology, RegisterPeer, RemovePeer,
    RaiseFeatureLevel, RaiseGeneration, WipeCluster, ScheduleRestart, ClearRestart, ReportFenced, TellProxy,
    ReleaseMemberSlot = 40, ReportSlot,
    // Kinds of feature level 5; numbers that others may have taken meanwhile are not used.
    RequestLossyFailover = 64, PledgeDetached,
    FollowRemote = 80, ReportStandbyLeader,
    SetNodeMode = 96, EndNodeMode, NoteRequest,
    HoldClients = 104, ReportResumed,
    RemoveStoppedPeer = 112,
    // Kinds of feature level 6.
    SetSyncStateWithReasons = 120, ReportBlocked,
    // Kinds of feature level 7.
    TouchMemberWithWal = 128, StandWithContinuity, ClaimReclone, ReportDiscardedWal, RegisterPeerWithVote,
    StartOperation, AdvanceOperation, EndOperation, ReportTask,
    CommitUpgrade, RollBackUpgrade, FinishUpgrade,
    IssueJoinToken, UseJoinToken,
    // Kinds of feature level 8.
    SetArchiveState = 160, ReportPromotedWithHistory, RegisterPeerWithSite, RecordBackup,
    // Kinds of feature level 9.
    ReportWitness = 176, SetProxy, RemoveProxy,
    // Kinds of feature level 10.
    RecordConnection = 192, AnswerConnection, ReportWalGap, StandWithoutLaterWal,
    RecordBackupWithFinding = 208,
    // Kinds of feature level 11.
    RecordBackupWithReplayedWal = 224,
    RenewIdleLeader = 228,
    ReportSubscription = 232, TouchMemberTyped,
    SetProxyWithReplicaPort = 240,
    RaiseStoredLevel = 248, RaiseFeatureLevelAbove10,
}
