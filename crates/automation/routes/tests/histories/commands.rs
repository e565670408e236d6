//! The place of each command in the draw. A new command does not compile until it is listed here, unless its whole
//! subject is unrelated.

use flotilla_model::*;

macro_rules! places {
    (drawn: $($drawn:pat,)*; missing: $($missing:pat,)*; unrelated: $($unrelated:pat,)*) => {
        /// Each of these must take effect in some history.
        pub(crate) const DRAWN: &[&str] = &[$(stringify!($drawn)),*];

        /// The command's entry in [`DRAWN`].
        pub(crate) fn place_of(command: &Command) -> Option<&'static str> {
            use Command::*;
            use RunChange::*;
            match command {
                $($drawn => Some(stringify!($drawn)),)*
                $($missing => None,)*
                $($unrelated => None,)*
            }
        }
    };
}

places! {
    drawn:
        Tick { .. },
        Members(NodeStarted(_)),
        Partners(PutAccount(_)),
        Partners(RemoveAccount { .. }),
        Files(StoreFile(_)),
        Files(RemoveFile { .. }),
        Files(RemoveFolder { .. }),
        Files(MoveEntry(_)),
        Files(CopyEntry(_)),
        Files(RemoveArchivedFiles { .. }),
        Uploads(OpenUpload(_)),
        Uploads(AppendToUpload(_)),
        Uploads(FinishUpload { .. }),
        Tracking(RecordActivity { .. }),
        Routes(PutKindRoute { .. }),
        Routes(FireSchedule { .. }),
        Runs(ChangeRun(ChangeRun { change: Guard { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: AskGate { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Select { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: StartDeliveries, .. })),
        Runs(ChangeRun(ChangeRun { change: NameAtSite { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Deliveries { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Publish { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Place { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Conclude { .. }, .. })),
        Queue(Claim { .. }),
        Queue(Complete { .. }),
        Queue(SetLane { .. }),
        Queue(ResubmitTransfer { .. }),
        Queue(ChangeEvents { action: EventAction::Release(_), .. }),
        Queue(ChangeEvents { action: EventAction::Reject(_), .. }),
        Queue(ChangeEvents { action: EventAction::Retry { steps: None }, .. }),
        Queue(ChangeEvents { action: EventAction::Retry { steps: Some(_) }, .. }),
        Queue(ChangeEvents { action: EventAction::RetryWithCurrentRoute, .. }),
        Queue(ChangeEvents { action: EventAction::Discard, .. }),
        Queue(ChangeEvents { action: EventAction::Cancel, .. }),
        Queue(ChangeEvents { action: EventAction::Resolve(ResolveAnswer::Happened), .. }),
        Queue(ChangeEvents { action: EventAction::Resolve(ResolveAnswer::DoItAgain), .. }),
    ;
    // These can affect a delivery, but no history has them. Do not add to this list.
    missing:
        Attributed { .. } | Once { .. } | ChangeApprovals(_) | SetClockBack { .. },
        Parameters(SetParameters { .. }),
        Configuration(StageBatch { .. } | CommitBatch { .. } | SettleItems { .. }),
        Partners(PutPartnerGroup(_)),
        Files(EndQuarantine { .. } | ChangeProperties(_)),
        Uploads(CancelUpload { .. } | SetUploadLength { .. } | JoinUploads(_)),
        Routes(ChangeSharedRoutes { .. }),
        Runs(PublishFile(_)),
        Runs(ChangeRun(ChangeRun { change: HoldResult { .. } | ReleaseResults { .. } | Delete | SkipSteps, .. })),
        Runs(ChangeRun(ChangeRun { change: Progress { .. } | Scanned { .. } | Hold { .. } | Share { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: Fetched { .. } | SeenAtSite { .. } | Downloading { .. }, .. })),
        Runs(ChangeRun(ChangeRun { change: RunChange::As2 { .. } | BeginUploads { .. } | AtSite { .. }, .. })),
        Queue(BeginStep { .. }),
        Guards(GuardCommand::SetGuardSeries { .. }),
        Integrations(PutIntegration { .. } | RemoveIntegration { .. } | NoteSite { .. } | PauseSite { .. }),
        Command::As2(As2Command::StoreAs2Message(_) | As2Command::RecordAs2Receipt { .. }),
        Grants(GrantCommand::AddLink { .. } | GrantCommand::RevokeGrant { .. } | GrantCommand::ActAsGuest { .. }),
        History(BeginHistory { .. } | AmendTransfers { .. } | EraseRecords { .. } | AdvanceErasures { .. }),
        Migration(BeginImport { .. } | ChangeImported { .. } | EndImport { .. }),
        Recovery(StageLateContents(_) | RestoreLateFiles { .. }),
    ;
    unrelated:
        IfVersion { .. } | WithContents { .. },
        Members(_) | Trust(_) | Administrators(_) | Contents(_) | Encryption(_) | Audit(_) | Expectations(_) | Reviews(_),
        Partners(OpenPartnerSession(_) | EndPartnerSession { .. } | ChangeSshAccess { .. } | DirectoryAnswered { .. }),
        Partners(RemovePartnerGroup { .. } | StageAccounts { .. } | ImportAccounts { .. } | RemoveLogin { .. }),
        // `MoveFile` exists only in old logs.
        Files(MoveFile { .. } | MakeFolder { .. } | LockEntry { .. } | Unlock { .. }),
        Runs(ChangeRun(ChangeRun { change: TakeNumbers { .. } | NoteFault { .. } | SetValues { .. } | Legacy { .. }, .. })),
        Tracking(FeedRead { .. }),
        Queue(RenewLeases { .. } | PublishEvents { .. }),
        Integrations(SealIntegration { .. } | RequestSiteSlots { .. } | Provision { .. } | UseAssertion { .. }),
        Command::As2(As2Command::QueueAs2Receipt { .. }),
        Grants(GrantCommand::SendMail { .. } | GrantCommand::NoteGrantMail { .. }),
        Grants(GrantCommand::Invite { .. } | GrantCommand::RequestReset { .. }),
        History(RecordSegment { .. } | NoteSegment { .. } | NoteHistoryFailure { .. } | DiscardSegment { .. }),
        Migration(BeginPasswordTrial { .. } | EndPasswordTrial { .. } | ResetPasswordTrials { .. }),
}
