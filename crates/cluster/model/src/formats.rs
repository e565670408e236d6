//! Tracks which release's formats a cluster uses.
//!
//! During an upgrade, nodes of two releases read the same log and each other's snapshots, and the administrator may roll back. So until the
//! upgrade is finished, a node only writes what the previous release can read. A single parameter, [`parameter_names::FORMATS`], records
//! the formats in use. It is set once all members run the new release, and is never lowered.
//!
//! A release that stores or sends something new adds a line to [`FEATURES`]. Commands that need the feature are listed in
//! [`Command::feature`], and are rejected before they reach the log. The next release deletes these lines and the questions of the
//! proposers, and moves the questions of `apply` to `legacy`, which also raises older formats.

mod commands;

use std::fmt;

use crate::command::{Command, ParameterChange};
use crate::member::Member;
use crate::outcome::Rejection;
use crate::parameter_names;
use crate::state::State;

/// A release, identified by its formats. All releases with the same minor version share the same formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release {
    pub major: u32,
    pub minor: u32,
}

/// A feature whose data only nodes of a certain release or later can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Feature {
    /// [`Command::ChangeAcmeCertificate`], and its table.
    AcmeCertificates,
    /// [`Webhook::authorities_pem`](crate::Webhook::authorities_pem).
    WebhookOptions,
    /// [`WorkEnd::Postponed`].
    PostponedEvents,
    /// Folders as objects in their own right, client times, properties, locks, and routes that wait for the final name.
    Folders,
    /// [`parameter_names::QUOTED_KEYS_FROM`]: the previous release would send the same event's key in a different form.
    QuotedKeys,
    /// [`Command::ChangeSshAccess`], [`Command::ChangeSshHostKeys`], and their tables.
    Ssh,
    /// [`Command::WithContents`], [`Command::ContentsWritten`], and carried contents in the state.
    CarriedContents,
    /// A [`Step::Checksum`] that reads the file.
    ChecksumOfFile,
    /// Settings of accounts, and groups.
    AccountSettings,
    /// [`Command::PutIntegration`], [`Command::DirectoryAnswered`], and their tables.
    Integrations,
    /// [`StoredSetting::SharedFolders`], and the settings that came with it.
    SharedFolders,
    /// [`Protocol::Ftps`](crate::Protocol::Ftps) and plain FTP in the log.
    Ftps,
    /// Sites, schedules, additional routes and steps, the quarantine, the tracking feed and object stores.
    Automation,
    /// Limits on what an account may keep in the state, and work that is spread over several commands. There are no new commands, but the
    /// previous release would apply the existing ones differently.
    Limits,
    /// [`PutCondition::Attempt`] and the conditions after it, additional temporary names, and a later time for each version of a file.
    Attempts,
    /// [`ActivityKind::OtherLogin`] and [`ActivityKind::RefusedChange`].
    RefusedLogins,
    /// Nodes tell an Edge which cluster they belong to, so the Edge can reject any that do not.
    NamedClusters,
    /// [`StoredSetting::KeysOnly`].
    KeysOnly,
    /// [`Command::StageAccounts`] and [`Command::ImportAccounts`].
    AccountImports,
    /// Integration and step settings that the previous release cannot read.
    ServiceSettings,
    /// [`Command::NoteSite`], [`RunChange::Downloading`], and their tables.
    SiteStates,
    /// [`ActionKind::Afterwards`](crate::ActionKind::Afterwards), [`RunChange::Conclude`], and their tables.
    WorkAreas,
    /// [`Transfer::notes`](crate::Transfer::notes), [`RunChange::NameAtSite`] and [`EventAction::RetryWithCurrentRoute`].
    TransferNotes,
    /// [`RunChange::Deliveries`], and its table.
    DeliveriesInFlight,
    /// The [monthly figures](crate::MonthlyFigures) of accounts, and their tables.
    Reports,
    /// [`ActionKind::Convert`](crate::ActionKind::Convert).
    TextSteps,
    /// Fields of edited rows that only the [named encoding](crate::named) can hold, and settings that were added with it.
    NamedFields,
    /// [`Command::ChangeSharedRoutes`], versions of routes, and the partner's values in steps.
    SharedRoutes,
    /// [`Command::PutExpectation`], [`Command::AdvanceDeadlines`], and their tables.
    ExpectedFiles,
    /// The expiry and the history of passwords, and a mandatory second factor.
    LoginPolicy,
    /// [`Command::StageBatch`] and [`Command::CommitBatch`].
    Batches,
    /// [`Command::ChangeErasure`], and its table.
    Erasure,
    /// [`Command::RotateSecret`] without the new secret, which the nodes fetch from each other.
    SecretOverMesh,
    /// [`Command::ChangeEncryption`], and their tables.
    Encryption,
    /// [`Command::ChangeApprovals`] and its tables.
    FourEyes,
    /// [`Command::ChangeAuditLog`], the record of removed audit rows, and their tables.
    AuditEvidence,
    /// [`Command::SetMemberZone`], and their table.
    Zones,
    /// Members of a reserve site, and the switch to it.
    Reserve,
    /// [`RunChange::Downloading`], and [`Command::WithContents`] around [`RunChange::Fetched`].
    FetchRounds,
    /// [`Command::RequestSiteSlots`], and its table.
    SiteSlots,
    /// [`Protocol::As2`](crate::Protocol::As2), AS2 partners and identities, and the commands and tables of messages.
    As2,
    /// Settings of sites and AS2 partners that release 0.9 cannot read.
    PartnerOptions,
    /// [`RunChange::BeginUploads`], the earlier contents in the list of a run's downloads, and the file's name in the reason of a run that
    /// is given up.
    InterruptedTransfers,
    /// [`parameter_names::STORE_FAULT`], which changes the copies that new contents need, and the nodes that get events.
    StoreFaults,
    /// [`Command::SetClockBack`], and [`Account::first_created_ms`](crate::Account::first_created_ms).
    ClockCorrection,
    /// [`Command::StageLateContents`], [`Command::RestoreLateFiles`], and their tables.
    LateFiles,
    /// Records of a file's receiver, and of files that no route takes.
    Arrivals,
    /// Removals that are refused while something refers to the item, and [`RunChange::NoteFault`].
    CheckedReferences,
    /// Audit rows that list every changed field, and rows for reading data.
    DescribedChanges,
    /// Rules that keep one person from acting as both requester and approver.
    TwoPeople,
    /// Marks that tell changes by a configuration file from changes by hand.
    GuardedApply,
}

/// Each feature, the release that introduced it, and its user-facing name.
const FEATURES: &[(Feature, Release, &str)] = &[
    (Feature::AcmeCertificates, Release::new(0, 2), "certificates from ACME CAs"),
    (Feature::WebhookOptions, Release::new(0, 2), "webhooks with their own CA"),
    (Feature::PostponedEvents, Release::new(0, 2), "retries at the time requested by a webhook's receiver"),
    (Feature::QuotedKeys, Release::new(0, 2), "quoted idempotency keys"),
    (Feature::Folders, Release::new(0, 3), "folders, times and locks of files, and partners' activity"),
    (Feature::Ssh, Release::new(0, 4), "SFTP and its keys"),
    (Feature::CarriedContents, Release::new(0, 5), "small files carried in the log"),
    (Feature::ChecksumOfFile, Release::new(0, 5), "checksum steps that read the file again"),
    (Feature::Integrations, Release::new(0, 6), "directories"),
    (Feature::AccountSettings, Release::new(0, 6), "groups, expiry, networks, protocols and rights of partners"),
    (Feature::SharedFolders, Release::new(0, 7), "shared folders, and limits on sessions and bandwidth"),
    (Feature::Ftps, Release::new(0, 7), "FTPS"),
    (Feature::Automation, Release::new(0, 8), "sites, schedules, steps that change files, scanning and tracking"),
    (Feature::Limits, Release::new(0, 9), "limits on the state of each account"),
    (Feature::Attempts, Release::new(0, 9), "strict appending and resuming, and additional temporary names"),
    (Feature::RefusedLogins, Release::new(0, 9), "records of refused administrators and unknown names"),
    (Feature::NamedClusters, Release::new(0, 9), "Edges that refuse copies restored by an earlier release"),
    (Feature::WorkAreas, Release::new(0, 9), "routes with a work area"),
    (Feature::KeysOnly, Release::new(0, 9), "accounts that are limited to keys"),
    (Feature::AccountImports, Release::new(0, 9), "imports that create all accounts or none"),
    (Feature::ServiceSettings, Release::new(0, 9), "additional settings for sites, mail servers and steps"),
    (Feature::TextSteps, Release::new(0, 9), "steps that convert text"),
    (Feature::SiteStates, Release::new(0, 9), "pauses for a site after a rejected login"),
    (
        Feature::TransferNotes,
        Release::new(0, 9),
        "failed runs and additional names in the transfer log, and retries with the current route",
    ),
    (Feature::DeliveriesInFlight, Release::new(0, 9), "`send` steps with several files in flight"),
    (Feature::Reports, Release::new(0, 9), "monthly reports"),
    (Feature::NamedFields, Release::new(0, 9), "additional settings for accounts, groups and routes"),
    (
        Feature::SharedRoutes,
        Release::new(0, 9),
        "shared routes, versions of routes, and partners' sites, keys and variables",
    ),
    (Feature::ExpectedFiles, Release::new(0, 9), "expected files"),
    (Feature::LoginPolicy, Release::new(0, 9), "password expiry, password history and a mandatory second factor"),
    (Feature::Batches, Release::new(0, 9), "configuration files"),
    (Feature::Erasure, Release::new(0, 9), "erasures of deleted contents"),
    (Feature::SecretOverMesh, Release::new(0, 9), "changes of the cluster secret that keep it out of the log"),
    (Feature::Encryption, Release::new(0, 9), "encryption of stored contents"),
    (Feature::FourEyes, Release::new(0, 9), "approvals by a second administrator"),
    (Feature::AuditEvidence, Release::new(0, 9), "signatures and retention of the audit log"),
    (Feature::Zones, Release::new(0, 9), "zones"),
    (Feature::Reserve, Release::new(0, 9), "reserve sites"),
    (Feature::FetchRounds, Release::new(0, 9), "fetching several files at the same time"),
    (Feature::SiteSlots, Release::new(0, 9), "connection limits of sites that count for the whole cluster"),
    (Feature::As2, Release::new(0, 9), "AS2"),
    (Feature::PartnerOptions, Release::new(0, 10), "additional settings for sites and AS2 partners"),
    (Feature::InterruptedTransfers, Release::new(0, 10), "new temporary names for repeated uploads to sites"),
    (Feature::StoreFaults, Release::new(0, 10), "nodes that step aside while their disk is full or failing"),
    (Feature::ClockCorrection, Release::new(0, 10), "corrections of the cluster's time"),
    (Feature::LateFiles, Release::new(0, 10), "restores of late files"),
    (Feature::Arrivals, Release::new(0, 10), "records of a file's receiver, and of files that no route takes"),
    (Feature::CheckedReferences, Release::new(0, 10), "checks of references, and records of faults in files"),
    (Feature::DescribedChanges, Release::new(0, 10), "audit rows with every changed field, and rows for reading data"),
    (Feature::TwoPeople, Release::new(0, 10), "stricter rules for the second administrator"),
    (Feature::GuardedApply, Release::new(0, 10), "configuration files that leave changes by hand alone"),
];

impl Release {
    /// The earliest release that can run in one cluster with this one, and whose formats this program writes.
    pub const PREVIOUS: Self = Self::new(0, 9);

    pub(crate) const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// The latest release whose formats this program supports. A later release without new formats has no entry of its own.
    pub fn newest() -> Self {
        FEATURES.iter().map(|(_, since, _)| *since).max().unwrap_or(Self::PREVIOUS)
    }

    /// Parses a version such as `1.2.3`, or a release as it is displayed.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split('.');
        let mut number = || numbers.next()?.parse().ok();
        Some(Self::new(number()?, number()?))
    }

    /// Whether a cluster with this release's formats can use the feature.
    pub fn has(self, feature: Feature) -> bool {
        feature.line().1 <= self
    }

    /// Whether this is the release that introduced the feature.
    pub(crate) fn introduced(self, feature: Feature) -> bool {
        feature.line().1 == self
    }

    /// The features that this program supports but a cluster with these formats cannot use.
    pub fn missing_features(self) -> impl Iterator<Item = Feature> {
        FEATURES.iter().map(|(feature, ..)| *feature).filter(move |feature| !self.has(*feature))
    }

    pub(crate) fn snapshot_version(self) -> u32 {
        if self < Self::newest() { 24 } else { 26 }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.major, self.minor)
    }
}

impl Feature {
    fn line(self) -> &'static (Self, Release, &'static str) {
        // Every feature has a line; a test checks this.
        FEATURES.iter().find(|(feature, ..)| *feature == self).unwrap_or(&FEATURES[0])
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.line().2)
    }
}

impl Member {
    /// Whether the member's program supports this release's formats. False for a member that has never run.
    pub fn knows(&self, release: Release) -> bool {
        Release::parse(&self.version).is_some_and(|own| own >= release)
    }

    fn name_and_version(&self) -> String {
        match self.version.as_str() {
            "" => format!("{} has not started yet", self.name),
            version => format!("{} runs {version}", self.name),
        }
    }
}

impl State {
    pub fn has_transfer_notes(&self) -> bool {
        self.has_full_records()
    }

    /// The release whose formats the cluster uses.
    pub fn formats(&self) -> Release {
        let set = self.parameter(parameter_names::FORMATS, None).and_then(|row| Release::parse(&row.value));
        set.unwrap_or_else(|| self.unrecorded_formats())
    }

    /// Members that are not known to support a release's formats.
    pub fn members_before(&self, release: Release) -> impl Iterator<Item = &Member> {
        self.members.values().filter(move |member| !member.knows(release))
    }

    /// The time since which all members have been running a program that supports a release's formats. `None` if any member is too old or
    /// is down.
    pub fn runs_since_ms(&self, release: Release) -> Option<u64> {
        let is_ready = |member: &Member| member.is_up() && member.knows(release);
        let started_ms = self.members.values().map(|member| is_ready(member).then_some(member.changed_ms));
        started_ms.collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// The command that switches the cluster to a release's formats. Propose it only when no member is [older](Self::members_before). All
    /// releases apply it identically.
    pub fn use_formats(&self, release: Release, changed_by: &str, now_ms: u64) -> Command {
        let expected_version = self.parameter(parameter_names::FORMATS, None).map_or(0, |row| row.version);
        Command::set_parameter(
            ParameterChange {
                name: parameter_names::FORMATS.to_owned(),
                node: None,
                value: Some(release.to_string()),
                expected_version: Some(expected_version),
            },
            changed_by.to_owned(),
            now_ms,
        )
    }

    /// Rejects a command that a member could not read, or that would prevent a rollback to the previous release.
    pub fn check_formats(&self, command: &Command) -> Result<(), Rejection> {
        let formats = self.formats();
        if formats >= Release::newest() {
            return Ok(());
        }
        match command.feature().filter(|feature| !formats.has(*feature)) {
            None => Ok(()),
            Some(feature) => Err(Rejection::FeatureNotActive {
                feature: feature.to_string(),
                release: feature.line().1.to_string(),
                older: self.members_before(feature.line().1).map(Member::name_and_version).collect(),
            }),
        }
    }
}
