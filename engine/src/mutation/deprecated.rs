//! The former names of the mutations, which were their ids.

use super::Mutation;

macro_rules! former_names {
    ($($old:ident $new:ident)+) => {
        impl Mutation {
            $(
                #[doc = concat!("The former name of [`Self::", stringify!($new), "`].")]
                #[deprecated(note = "mutations are named after their bug")]
                pub const $old: Self = Self::$new;
            )+
        }
    };
}

former_names! {
    M01 RemapSkipsMonitorWait
    M02 StopWaitsOnRunningFlag
    M03 DowngradeSkipsMonitorWait
    M04 ReuseNodeAfterGroupRename
    M05 ConsumerSkipsMonitorWait
    M06 LeadershipWorkRunsInline
    M07 UnregisteredLeadershipTask
    M08 RemovalLeaksNewNode
    M09 IgnoreRefusedSpawn
    M10 MonitorWatchesNodeQuitOnly
    M11 GetterCreatesCancellationToken
    M12 RegisterRevivesClosedEntity
    M13 RegisterRacesWithStop
    M14 ExitGuardArmedEarly
    M15 GenerationsShareCancellationToken
    M16 SkipShutdownSnapshot
    M17 InstallAbortedCheckpoint
    M18 MonitorMissesEngineShutdown
    M19 ResetOnMonitorTask
    M20 RestorePanicsOnNonLeader
    M30 DeleteInactiveConsumerLocally
    M31 NoDeleteProposalRetry
    M32 DeleteOnAssignmentMismatch
    M33 CompareConsumersByName
    M34 LookUpAssignmentByName
    M35 CompareAssignmentRoutingFields
    M36 CompareAssignmentsByAddress
    M37 GiveUpOnGroupChange
    M38 RetryIgnoresLeadershipLoss
    M39 NewLeaderArmsNoTimer
    M40 TimerSkipsLeaderCheck
    M41 ProposeClosedConsumerForever
    M42 MissingHandleEndsTimer
    M43 DirectConsumerUsesMeta
    M44 DeleteLocallyOnLoopExit
    M45 NoRetryBackoff
    M46 UnboundedRetryInterval
    M47 NoRetryJitter
    M48 LeakTimerPerRetry
    M49 LookUpByConsumerSeq
    M50 MarkActivityAfterAck
    M51 IgnoreNoWaitPullActivity
    M52 SignalAssignmentTooEarly
    M60 LatchConcurrentRemoval
    M61 AckFailedWrite
    M62 HealthHidesSingleReplicaError
    M63 FailedLeaderKeepsLeading
    M64 FailedReplicaSkipsObserverMode
    M65 StopNodeBeforeSettingError
    M66 TrustRetriedSync
    M67 SpaceHandlerUnreachable
    M68 SpaceHandlerRunsRepeatedly
    M69 PermissionHandlerWipesState
    M70 AssertBeforeErrorHandler
    M71 GrantUnpersistedVote
    M72 CampaignWithUnpersistedVote
    M73 CompactAfterFailedRename
    M74 CompactRemovedBlock
    M75 LatchReadError
    M76 DropFlusherError
    M77 RebuildMasksWriteError
    M78 LeakBlockLock
    M79 MaintenanceSwallowsStickyError
    M80 CheckErrorOutsideLock
    M81 UnlockBetweenCompactAndPurge
    M82 SkipCompactedBlockSync
    M83 SkipInlineCompactionSync
    M84 IgnoreCatchupFlushError
    M85 PanicOnUndecodableEntry
    M86 SkipUndecodableEntry
    M87 RetryCorruptCatchupMessage
    M88 LeakBatchLock
    M89 ReportFlushErrorAsTimeout
    M90 IgnoreBatchTimerStopResult
    M91 HealthLeaksEngineLock
    M92 HealthHoldsConsumerMapGuard
    M93 LatchSnapshotErrorAfterClose
    M94 LatchClosedStoreError
    M95 LatchUnsupportedDirectorySync
    M96 ClearSyncFlagTooLate
    M100 ConfChangeRelocksNode
    M101 MonitorCallsElectorInline
    M102 RemoveKeysWhileIterating
    M103 HoldTableGuardAcrossLen
    M104 ExpireRefreshedKey
    M105 IgnoreTriggerSendError
    M106 HeartbeatSkipsRefresh
    M107 MonitorPerConnection
    M108 ElectionWithoutTimeout
    M109 NonAtomicCheckAndInsert
    M110 SnapshotReadyNeverAdvanced
    M111 IgnoreFailedSnapshotInstall
    M112 IgnoreFailedAppend
    M113 DropLightReady
    M114 UnlockBetweenReadyAndAdvance
    M115 HoldNodeLockDuringIo
    M116 AwaitProposalInApplyTask
    M117 AwaitLeaderBeforeListening
}
