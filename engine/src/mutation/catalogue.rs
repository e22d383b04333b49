//! The catalogue of mutations: known bugs that a test can switch on. Each has an id, a list of the
//! test scenarios that must catch it, and a one-sentence description (`engine/docs/testing.md`).
//!
//! Long because it is a flat list.

use std::fmt;
use std::str::FromStr;

macro_rules! catalogue {
    ($($id:ident $text:literal $scenarios:literal $bug:literal)+) => {
        /// A known bug that a test can switch on.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Mutation { $(#[doc = $bug] $id,)+ }

        impl Mutation {
            /// All mutations, ordered by id.
            pub const ALL: &[Self] = &[$(Self::$id,)+];

            /// Returns the mutation's id, such as `M-61`.
            pub fn id(self) -> &'static str {
                match self { $(Self::$id => $text,)+ }
            }

            /// Returns the ids of the test scenarios that the catalogue lists for this bug.
            pub fn names(self) -> impl Iterator<Item = &'static str> {
                let scenarios = match self { $(Self::$id => $scenarios,)+ };
                scenarios.split(' ')
            }

            /// Returns the ids of the test scenarios that must fail when this bug is switched on.
            /// These are [`Self::names`] without the exceptions in `MISSED`.
            pub fn caught_by(self) -> impl Iterator<Item = &'static str> {
                let is_missed = move |scenario: &str| MISSED.iter().any(|(bug, by, _)| *bug == self && *by == scenario);
                self.names().filter(move |scenario| !is_missed(scenario))
            }

            /// Returns a one-sentence description of the bug.
            pub fn bug(self) -> &'static str {
                match self { $(Self::$id => $bug,)+ }
            }
        }
    };
}

/// The test scenarios that are listed for a bug but still pass when that bug is switched on. Each
/// entry gives the bug, the scenario and the reason.
pub const MISSED: &[(Mutation, &str, &str)] = &[
    (
        Mutation::RemapSkipsMonitorWait,
        "S-11",
        "the deletion behind the remap stops the slot itself and removes every group of the stream, so it leaves nothing, \
         whether a monitor runs then or not",
    ),
    (
        Mutation::DowngradeSkipsMonitorWait,
        "S-04",
        "the old monitor is told to leave all the same, and does so within a turn unless something keeps it; entity and \
         store are behind locks, so that an overlap of a moment is no race",
    ),
];

catalogue! {
    RemapSkipsMonitorWait "M-01" "S-01 S-02 S-11" "a remap does not wait for the old monitor"
    StopWaitsOnRunningFlag "M-02" "S-03" "the stopper waits until nothing is marked as running, not until the task count is zero"
    DowngradeSkipsMonitorWait "M-03" "S-04 S-05" "a downgrade to one replica does not wait for the monitor"
    ReuseNodeAfterGroupRename "M-04" "S-06" "the old raft node is carried over although the group's name changed"
    ConsumerSkipsMonitorWait "M-05" "S-07" "only streams wait for the old monitor, consumers do not"
    LeadershipWorkRunsInline "M-06" "S-08" "a one-replica consumer's leadership work runs inline on the meta apply task"
    UnregisteredLeadershipTask "M-07" "S-09" "a one-replica consumer's leadership task is not registered in the slot"
    RemovalLeaksNewNode "M-08" "S-10" "removal from a server leaves the new assignment's node alive"
    IgnoreRefusedSpawn "M-09" "S-12" "a refused spawn is ignored: the registration stays"
    MonitorWatchesNodeQuitOnly "M-10" "S-14" "the monitor listens to its node's quit signal only"
    GetterCreatesCancellationToken "M-11" "S-15" "asking for the token makes a fresh one where there is none"
    RegisterRevivesClosedEntity "M-12" "S-16" "registering makes a token for a closed entity"
    RegisterRacesWithStop "M-13" "S-17" "registering and stopping do not exclude each other"
    ExitGuardArmedEarly "M-14" "S-18" "the exit guard is armed before the monitor was let in"
    GenerationsShareCancellationToken "M-15" "S-19" "one token per entity, not one per generation"
    SkipShutdownSnapshot "M-16" "S-20" "the snapshot of a shutdown obeys the failure counter, or the stop does not wait for the monitor"
    InstallAbortedCheckpoint "M-17" "S-21" "an aborted checkpoint may still install, or its abort ends the newer one"
    MonitorMissesEngineShutdown "M-18" "S-22" "a stopped monitor asks whether the server shuts down, not whether the engine does"
    ResetOnMonitorTask "M-19" "S-23" "a reset runs on the monitor's own task"
    RestorePanicsOnNonLeader "M-20" "S-25" "a restore that ends on a non-leader panics"
    DeleteInactiveConsumerLocally "M-30" "S-28 S-29 S-30 S-45" "an inactive consumer is deleted locally at the start"
    NoDeleteProposalRetry "M-31" "S-30" "a lost delete proposal is not repeated"
    DeleteOnAssignmentMismatch "M-32" "S-31 S-32" "the consumer is deleted locally when its assignment is another"
    CompareConsumersByName "M-33" "S-32" "consumers are compared by name only"
    LookUpAssignmentByName "M-34" "S-33" "the assignment is looked up by name instead of captured"
    CompareAssignmentRoutingFields "M-35" "S-34" "assignments are compared with their routing fields"
    CompareAssignmentsByAddress "M-36" "S-35" "assignments are compared by address"
    GiveUpOnGroupChange "M-37" "S-36" "the loop gives up where only the group differs"
    RetryIgnoresLeadershipLoss "M-38" "S-37" "the loop does not watch the leader token"
    NewLeaderArmsNoTimer "M-39" "S-37" "a new leader arms no timer"
    TimerSkipsLeaderCheck "M-40" "S-38" "a timer that fires does not ask for leadership"
    ProposeClosedConsumerForever "M-41" "S-40 S-41" "a closed consumer that is still assigned is proposed for ever"
    MissingHandleEndsTimer "M-42" "S-42" "a missing handle ends the timer silently"
    DirectConsumerUsesMeta "M-43" "S-43" "a direct consumer goes through the meta layer"
    DeleteLocallyOnLoopExit "M-44" "S-45" "each exit of the loop deletes locally"
    NoRetryBackoff "M-45" "S-45b" "the interval does not grow"
    UnboundedRetryInterval "M-46" "S-45b" "the interval is not clamped"
    NoRetryJitter "M-47" "S-45b" "the first interval has no jitter"
    LeakTimerPerRetry "M-48" "S-45c" "a new timer for each round, never stopped"
    LookUpByConsumerSeq "M-49" "S-45d" "deliveries are looked up by the consumer's sequence"
    MarkActivityAfterAck "M-50" "S-45e" "activity is marked after the acknowledgement was processed"
    IgnoreNoWaitPullActivity "M-51" "S-45f" "a pull that does not wait is no activity"
    SignalAssignmentTooEarly "M-52" "S-45g" "an assignment is signalled before it is there to be read"
    LatchConcurrentRemoval "M-60" "S-46" "a message that a race removed latches a write error"
    AckFailedWrite "M-61" "S-47 S-55" "a failed write is dropped and the message acknowledged"
    HealthHidesSingleReplicaError "M-62" "S-49" "health answers for one replica before it looks at the write error"
    FailedLeaderKeepsLeading "M-63" "S-50" "a leader with a write error does not step down"
    FailedReplicaSkipsObserverMode "M-64" "S-51" "a replica with a write error does not become an observer"
    StopNodeBeforeSettingError "M-65" "S-53" "the node is stopped before the stream's error is set"
    TrustRetriedSync "M-66" "S-54" "a failed sync is repeated and believed"
    SpaceHandlerUnreachable "M-67" "S-56" "the out-of-space handler cannot be reached"
    SpaceHandlerRunsRepeatedly "M-68" "S-56" "the out-of-space handler runs more than once"
    PermissionHandlerWipesState "M-69" "S-57" "the permission handler wipes the state"
    AssertBeforeErrorHandler "M-70" "S-58" "the raft node shuts down and asserts before its class handler"
    GrantUnpersistedVote "M-71" "S-59" "a vote is granted though it is not durable"
    CampaignWithUnpersistedVote "M-72" "S-60" "votes are requested though the own vote is not durable"
    CompactAfterFailedRename "M-73" "S-61" "the log is compacted though the snapshot was not renamed"
    CompactRemovedBlock "M-74" "S-63" "the sync pass does not look whether the block is still indexed"
    LatchReadError "M-75" "S-65" "a read error latches"
    DropFlusherError "M-76" "S-66" "the flusher's error is dropped"
    RebuildMasksWriteError "M-77" "S-67" "the error of the rebuild replaces the original one"
    LeakBlockLock "M-78" "S-68" "the block lock is kept by an early return"
    MaintenanceSwallowsStickyError "M-79" "S-69" "maintenance calls swallow the sticky error"
    CheckErrorOutsideLock "M-80" "S-70" "the sticky error is looked at outside the lock"
    UnlockBetweenCompactAndPurge "M-81" "S-71" "the lock is released between compacting and purging"
    SkipCompactedBlockSync "M-82" "S-72" "a compacted block is not synced"
    SkipInlineCompactionSync "M-83" "S-73" "inline compaction does not sync where each write must"
    IgnoreCatchupFlushError "M-84" "S-74" "a catch-up ignores the result of its flush"
    PanicOnUndecodableEntry "M-85" "S-76" "an entry that cannot be decoded panics"
    SkipUndecodableEntry "M-86" "S-77" "an entry that cannot be decoded is skipped"
    RetryCorruptCatchupMessage "M-87" "S-79" "a corrupt catch-up message is asked for again"
    LeakBatchLock "M-88" "S-80" "the error path of a batch keeps its lock"
    ReportFlushErrorAsTimeout "M-89" "S-81" "a failed flush is reported as a timeout"
    IgnoreBatchTimerStopResult "M-90" "S-82" "the result of stopping the batch timer is ignored"
    HealthLeaksEngineLock "M-91" "S-83" "health keeps the engine lock on an early return"
    HealthHoldsConsumerMapGuard "M-92" "S-83" "health holds a reference into the consumer map while it asks each consumer"
    LatchSnapshotErrorAfterClose "M-93" "S-84" "a snapshot that fails after the close latches"
    LatchClosedStoreError "M-94" "S-85" "the error of a closed store latches"
    LatchUnsupportedDirectorySync "M-95" "S-86" "a platform without directory sync latches"
    ClearSyncFlagTooLate "M-96" "S-54" "the need of a sync is cleared after the sync, with what was written meanwhile"
    FailCatchupOfNewLeader "M-97" "S-00" "a replica that has become the leader ends its catch-up with a write error"
    ConfChangeRelocksNode "M-100" "S-88" "a conf change takes the node's lock a second time"
    MonitorCallsElectorInline "M-101" "S-89" "the monitor calls the elector, which takes the node's lock"
    RemoveKeysWhileIterating "M-102" "S-90" "keys are removed while the table is iterated"
    HoldTableGuardAcrossLen "M-103" "S-91" "a guard of the table lives across its len"
    ExpireRefreshedKey "M-104" "S-92" "an expired key is removed though it was refreshed"
    IgnoreTriggerSendError "M-105" "S-93" "the result of sending a trigger is ignored"
    HeartbeatSkipsRefresh "M-106" "S-94" "heartbeat frames refresh nothing"
    MonitorPerConnection "M-107" "S-95" "one monitor per connection"
    ElectionWithoutTimeout "M-108" "S-96" "an election has no time limit"
    NonAtomicCheckAndInsert "M-109" "S-97" "look and insert are two operations"
    SnapshotReadyNeverAdvanced "M-110" "S-98" "a ready with a snapshot is never advanced"
    IgnoreFailedSnapshotInstall "M-111" "S-99" "a failed installation is logged and passed over"
    IgnoreFailedAppend "M-112" "S-100" "a failed append is logged and passed over"
    DropLightReady "M-113" "S-101 S-102" "the light ready is dropped"
    UnlockBetweenReadyAndAdvance "M-114" "S-103" "the node is released between ready and advance"
    HoldNodeLockDuringIo "M-115" "S-104" "the node's lock is held across the disk"
    AwaitProposalInApplyTask "M-116" "S-105" "a proposal is awaited inside the apply task"
    AwaitLeaderBeforeListening "M-117" "S-106" "the server waits for a leader before it listens"
    IgnoreFolderIdentity "M-120" "S-120" "a server uses a data directory that belongs to another"
    NewFolderVotesAtOnce "M-121" "S-121" "a server with a new directory founds the meta log anew and votes at once"
    NewFolderFoundsStreamLogs "M-122" "S-121" "a server with a new directory founds the logs of old streams anew"
    IgnoreLogMark "M-123" "S-122" "a raft log that ends before its mark counts as torn by a crash"
    IgnoreStoreMark "M-124" "S-123" "a store that ends before its mark counts as torn by a crash"
    DeleteOrphans "M-125" "S-124" "a directory is deleted although no decision has released it"
    StepDownBeforeAdvance "M-126" "S-125" "a removed leader steps down between `ready` and `advance`"
    SnapshotCarriesLatestMembers "M-127" "S-126" "a snapshot carries the latest members, not those at its index"
    SendBeforeTermIsDurable "M-128" "S-127" "a sole voter sends entries before its new term is durable"
    TransportReportsNothing "M-129" "S-128" "raft hears of no dropped message and of no snapshot that has arrived"
    RefreshOverwritesNewerTime "M-130" "S-129" "a refresh replaces a newer time with its own"
}

impl fmt::Display for Mutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.id())
    }
}

/// The error for an id that matches no mutation.
#[derive(Debug, PartialEq, Eq)]
pub struct UnknownMutation(pub String);

impl fmt::Display for UnknownMutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no mutation `{}`; ids look like M-61", self.0)
    }
}

impl std::error::Error for UnknownMutation {}

impl FromStr for Mutation {
    type Err = UnknownMutation;

    fn from_str(id: &str) -> Result<Self, Self::Err> {
        let known = Self::ALL.iter().find(|mutation| mutation.id() == id);
        known.copied().ok_or_else(|| UnknownMutation(id.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::Mutation;

    #[test]
    fn each_is_found_by_its_id() {
        for mutation in Mutation::ALL {
            assert_eq!(mutation.id().parse(), Ok(*mutation));
            assert!(
                mutation
                    .caught_by()
                    .all(|scenario| scenario.starts_with("S-")),
                "{mutation}"
            );
        }
        assert!("M-99".parse::<Mutation>().is_err());
    }
}
