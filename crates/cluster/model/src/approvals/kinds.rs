//! Sorts commands into the kinds of change that a policy can choose.

use serde::{Deserialize, Serialize};

use super::ApprovalChange;
use super::account_access::opens_accounts;
use crate::administrators::AdministratorRole;
use crate::command::{Command, EventAction};
use crate::encryption::ErasureChange;
use crate::formats::Feature;
use crate::integrations::Integration;
use crate::names::{AccountName, IntegrationName};
use crate::partners::SshAccessChange;
use crate::state::State;
use crate::trust::AcmeChange;

/// Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeKind {
    /// Changes that could give one person a second identity, or remove the evidence. They always wait while four eyes is on.
    Access,
    Integrations,
    Routes,
    Keys,
    Accounts,
    Tokens,
    Parameters,
    Cluster,
    Backups,
    Files,
}

impl ChangeKind {
    pub const ALL: [Self; 10] = [
        Self::Access,
        Self::Integrations,
        Self::Routes,
        Self::Keys,
        Self::Accounts,
        Self::Tokens,
        Self::Parameters,
        Self::Cluster,
        Self::Backups,
        Self::Files,
    ];

    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// The changes that the kind includes, for users.
    pub fn description(self) -> &'static str {
        self.words().1
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == text)
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Access => (
                "access",
                "administrators and other people's credentials, directories and sign-on, the cluster secret, join tokens, \
                 the parameters Access.*, Audit.* and Passwords.*, and four eyes itself",
            ),
            Self::Integrations => {
                ("integrations", "sites, AS2 partners, scanners, mail servers, feeds, object stores, calendars, Edges")
            }
            Self::Routes => ("routes", "routes, schedules, expected files, and retries with other steps"),
            Self::Keys => ("keys", "PGP keys, AS2 identities, SSH host keys, and the encryption of stored files"),
            Self::Accounts => (
                "accounts",
                "partners' accounts, groups, SSH keys and second factors, and whatever else gives access to an account, such \
                 as AS2 partners and the CAs of SSH certificates",
            ),
            Self::Tokens => ("tokens", "an administrator's own API tokens and client certificates"),
            Self::Parameters => ("parameters", "all other parameters"),
            Self::Cluster => (
                "cluster",
                "removing and reordering members, and their zones; hand-overs to a reserve; certificates and CAs",
            ),
            Self::Backups => ("backups", "backups, and exports of certificates with their keys"),
            Self::Files => ("files", "deleting partners' files or the history of events, and ending a quarantine"),
        }
    }

    fn of_parameter(name: &str) -> Self {
        if ["Access.", "Audit.", "Passwords."].iter().any(|group| name.starts_with(group)) {
            Self::Access
        } else {
            Self::Parameters
        }
    }

    /// Directories, sign-on providers and unknown kinds may decide who is an administrator.
    pub(super) fn of_integration(kind: &str) -> Self {
        match kind {
            Integration::PGP_KEY | Integration::AS2_IDENTITY => Self::Keys,
            kind if kind == "edge" || Integration::SERVICES.contains(&kind) => Self::Integrations,
            _ => Self::Access,
        }
    }

    /// For operations outside the log. An operation that is not listed always waits.
    fn of_operation(operation: &str) -> Option<Self> {
        match operation {
            "primary.hand-over" | "route.test" | "integration.probe" | "sync.repair" | "sync.repair-refused" => None,
            // The cluster renews certificates by itself anyway.
            "certificate.renew" => None,
            // These are recorded before the cluster runs.
            "cluster.restore" | "cluster.recover" | "reserve.promote" | "reserve.promote-forced" => None,
            // Raising `Cluster.maxClockJump` has the same effect.
            "clock.confirm" => Some(Self::Parameters),
            "cluster.backup" | "certificate.export" => Some(Self::Backups),
            name if name.starts_with("certificate.") || name.starts_with("authority.") => Some(Self::Cluster),
            _ => Some(Self::Access),
        }
    }
}

impl Command {
    /// Whether the requester must carry the operation out after the approval: its result is a secret that only the requester gets, or most
    /// of the work happens outside the log.
    pub(crate) fn needs_repeat(&self) -> bool {
        matches!(
            self,
            Self::RecordOperation { .. }
                | Self::CreateApiToken(_)
                | Self::CreateJoinToken { .. }
                | Self::RemoveMember { .. }
                | Self::RotateSecret { .. }
                | Self::ChangeSshAccess { change: SshAccessChange::EnrolFactor { .. }, .. }
        )
    }
}

/// The kinds that a command belongs to; none if it never waits. `author` is `None` for a caller without a name.
pub fn kinds_of_change(state: &State, command: &Command, author: Option<&str>) -> Vec<ChangeKind> {
    let mut kinds = kinds_of_subject(state, command, author);
    if opens_accounts(state, command) && state.formats().has(Feature::TwoPeople) {
        kinds.push(ChangeKind::Accounts);
    }
    kinds
}

/// One match without a catch-all arm, so that a new command needs a decision here.
fn kinds_of_subject(state: &State, command: &Command, author: Option<&str>) -> Vec<ChangeKind> {
    use ChangeKind as K;
    use Command as C;
    let is_own = |name: &AccountName| author == Some(name.as_str());
    let role_of = |name: &AccountName| state.administrators.get(name).map(|row| row.role);
    let of_credential = |owner: &AccountName| if is_own(owner) { K::Tokens } else { K::Access };
    let of_stored = |name: &IntegrationName| state.integrations.get(name).map(|row| K::of_integration(&row.kind));
    let kind = match command {
        C::SetParameters { changes, .. } => {
            return changes.iter().map(|change| K::of_parameter(&change.name)).collect();
        }
        C::PutIntegration { name, integration, .. } => {
            // An AS2 partner's certificate is a credential for an account, like an SSH key.
            let login = (integration.kind == Integration::AS2_PARTNER).then_some(K::Accounts);
            return of_stored(name).into_iter().chain([K::of_integration(&integration.kind)]).chain(login).collect();
        }
        C::RemoveIntegration { name, .. } => of_stored(name),
        C::RecordOperation { operation, .. } => K::of_operation(operation),
        C::ChangeApprovals(ApprovalChange::SetPolicy(new)) => {
            let is_as_strict =
                new.as_ref().zip(state.approvals.policy()).is_some_and(|(new, old)| new.is_as_strict_as(old));
            (!is_as_strict).then_some(K::Access)
        }
        C::ChangeApprovals(_) => None,

        // Everybody may change their own password and set up their own second factor.
        C::PutAdministrator { name, role, accounts: None, .. } => {
            let keeps_role = role_of(name).is_some_and(|old| role.is_none_or(|new| new == old));
            (!(is_own(name) && keeps_role)).then_some(K::Access)
        }
        C::PutAdministrator { name, accounts: Some(accounts), .. } => {
            let has = |account| {
                state.administrators.delegations().get(name).is_some_and(|row| row.accounts.contains(account))
            };
            let gains_nothing = role_of(name) == Some(AdministratorRole::Delegate) && accounts.iter().all(has);
            (!(is_own(name) && gains_nothing)).then_some(K::Access)
        }
        C::EnrolSecondFactor { name, .. } | C::ConfirmSecondFactor { name, .. } => (!is_own(name)).then_some(K::Access),
        C::CreateApiToken(token) => Some(of_credential(&token.owner)),
        C::AddAdministratorCertificate(certificate) => Some(of_credential(&certificate.administrator)),
        C::RemoveAdministrator { .. }
        | C::SetAdministratorEnabled { .. }
        | C::RemoveSecondFactor { .. }
        | C::CreateJoinToken { .. }
        | C::AdmitMember(_)
        | C::RotateSecret { .. } => Some(K::Access),

        C::ChangeSshAccess { change: SshAccessChange::SpendCode { .. }, .. } => None,
        C::PutAccount(_)
        | C::RemoveAccount { .. }
        | C::ImportAccounts { .. }
        | C::PutPartnerGroup(_)
        | C::RemovePartnerGroup { .. }
        | C::ChangeSshAccess { .. } => Some(K::Accounts),
        C::PutKindRoute { .. }
        | C::ChangeSharedRoutes { .. }
        | C::PutExpectation { .. }
        | C::RemoveExpectation { .. }
        | C::ChangeEvents { action: EventAction::Retry { steps: Some(_) }, .. } => Some(K::Routes),
        C::ChangeSshHostKeys { .. } | C::FinishRotation { .. } | C::ChangeEncryption { .. } => Some(K::Keys),
        C::ChangeAuditLog { .. } => Some(K::Keys),
        // A cancellation only restores daily operation.
        C::ChangeReserve { change: crate::ReserveChange::CancelHandOver, .. } => None,
        C::ChangeReserve { .. } => Some(K::Cluster),
        C::ChangeAcmeCertificate { change: AcmeChange::Renew, .. } => None,
        C::RemoveMember { .. }
        | C::MoveMember { .. }
        | C::SetMemberZone { .. }
        | C::TrustAuthority { .. }
        | C::ReplaceAuthority { .. }
        | C::DistrustAuthority { .. }
        | C::RevokeCertificate { .. }
        | C::ChangeAcmeCertificate { .. } => Some(K::Cluster),
        C::ChangeErasure { change: ErasureChange::Request { .. }, .. } => None,
        C::RemoveFile { .. } | C::EndQuarantine { .. } | C::ChangeErasure { .. } => Some(K::Files),

        // Daily operation, which runs only what has been approved.
        C::ChangeEvents { .. }
        | C::SetLane { .. }
        | C::SetTransactionManager { .. }
        | C::SetMemberLeaving { .. }
        | C::ResubmitTransfer { .. }
        | C::FireSchedule { .. }
        | C::CancelUpload { .. } => None,
        // Logins, and shutting out a stolen credential. Unlocking cannot wait, because the locked user may be the only approver.
        C::OpenLoginSession(_)
        | C::EndLoginSession { .. }
        | C::EndPartnerSession { .. }
        | C::RevokeApiToken { .. }
        | C::RemoveAdministratorCertificate { .. }
        | C::UnlockAdministrator { .. } => None,
        // The restore as a whole is approved, as the operation `reserve.restore-late-files`.
        C::RestoreLateFiles { .. } => None,
        // A batch is judged by its commands.
        C::CommitBatch { .. } | C::SettleItems { .. } => None,
        // No administrator can propose these. Should that change, they wait until they are classified.
        C::Tick { .. }
        | C::SetClockBack { .. }
        | C::CreateCluster { .. }
        | C::NodeStarted(_)
        | C::NodeLost { .. }
        | C::MoveFile { .. }
        | C::ReplicaAdded { .. }
        | C::ReplicaLost { .. }
        | C::DropReplica { .. }
        | C::MemberFilled { .. }
        | C::Claim { .. }
        | C::BeginStep { .. }
        | C::PublishFile(_)
        | C::RenewLeases { .. }
        | C::Complete { .. }
        | C::PublishEvents { .. }
        | C::ReportCertificates { .. }
        | C::SecretAdopted { .. }
        | C::Attributed { .. }
        | C::RecordFailedLogins { .. }
        | C::SealSecondFactor { .. }
        | C::IfVersion { .. }
        | C::Once { .. }
        | C::OpenUpload(_)
        | C::AppendToUpload(_)
        | C::FinishUpload { .. }
        | C::OpenPartnerSession(_)
        | C::StoreFile(_)
        | C::StoreAs2Message(_)
        | C::QueueAs2Receipt { .. }
        | C::RecordAs2Receipt { .. }
        | C::MakeFolder { .. }
        | C::RemoveFolder { .. }
        | C::MoveEntry(_)
        | C::CopyEntry(_)
        | C::ChangeProperties(_)
        | C::LockEntry { .. }
        | C::Unlock { .. }
        | C::RecordActivity { .. }
        | C::SetUploadLength { .. }
        | C::JoinUploads(_)
        | C::WithContents { .. }
        | C::ContentsWritten { .. }
        | C::SealIntegration { .. }
        | C::DirectoryAnswered { .. }
        | C::ChangeRun(_)
        | C::FeedRead { .. }
        | C::ChangeObject { .. }
        | C::StageAccounts { .. }
        | C::NoteSite { .. }
        | C::RequestSiteSlots { .. }
        | C::AdvanceDeadlines { .. }
        | C::StageBatch { .. }
        | C::StageLateContents(_) => Some(K::Access),
    };
    kind.into_iter().collect()
}
