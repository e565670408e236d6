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

use crate::command::Command;
use crate::members::Member;
use crate::outcome::Rejection;
use crate::state::State;
use crate::{ParameterChange, legacy, parameter_names};

/// A release, identified by its formats. All releases with the same minor version share the same formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release {
    pub major: u32,
    pub minor: u32,
}

/// A feature of this release, whose data nodes of the previous release cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Feature {
    DeliveryGate,
    SafeRecovery,
    StaffPermits,
    OutsideServers,
    BalancedDays,
    FirstDay,
    DraftedBatches,
}

/// Each feature, the release that introduced it, and its user-facing name.
const FEATURES: &[(Feature, Release, &str)] = &[
    (Feature::DeliveryGate, Release::new(0, 11), "the checks before each delivery"),
    (Feature::SafeRecovery, Release::new(0, 11), "the safeguards of recoveries"),
    (Feature::StaffPermits, Release::new(0, 11), "the controls of staff's access"),
    (Feature::OutsideServers, Release::new(0, 11), "the safeguards of imports, fetches and outside services"),
    (Feature::BalancedDays, Release::new(0, 11), "reconciliations, answers and the ends of notices"),
    (
        Feature::FirstDay,
        Release::new(0, 11),
        "the record of failovers, display names, login notices and the list of connections",
    ),
    (Feature::DraftedBatches, Release::new(0, 11), "the preparation of large changes in steps"),
];

impl Release {
    /// The earliest release that can run in one cluster with this one, and whose formats this program writes.
    pub const PREVIOUS: Self = Self::new(0, 10);

    pub(crate) const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// The latest release whose formats this program supports. An upgrade ends with the switch to it, even if it has no features.
    pub fn newest() -> Self {
        Self::new(0, 11)
    }

    /// Parses a version such as `1.2.3`, or a release as it is displayed.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split('.');
        let mut number = || numbers.next()?.parse().ok();
        Some(Self::new(number()?, number()?))
    }

    /// Whether a cluster with this release's formats can use the feature.
    pub fn has(self, feature: Feature) -> bool {
        feature.release() <= self
    }

    /// The features that this program supports but a cluster with these formats cannot use.
    pub fn missing_features(self) -> impl Iterator<Item = Feature> {
        FEATURES.iter().map(|(feature, ..)| *feature).filter(move |feature| !self.has(*feature))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.major, self.minor)
    }
}

impl Feature {
    fn line(self) -> Option<&'static (Self, Release, &'static str)> {
        FEATURES.iter().find(|(feature, ..)| *feature == self)
    }

    fn release(self) -> Release {
        self.line().map_or(Release::newest(), |(_, release, _)| *release)
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.line().map_or("these changes", |(.., name)| name))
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
    /// The release whose formats the cluster uses.
    pub fn formats(&self) -> Release {
        self.parameters.recorded_formats().unwrap_or_else(|| legacy::unrecorded_formats(self))
    }

    /// The earliest release whose nodes may join and connect.
    pub fn oldest_release(&self) -> Release {
        // A node with an earlier release would not respect the isolation.
        if self.is_isolated() { Release::newest() } else { self.formats().max(Release::PREVIOUS) }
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
        let expected_version = self.parameters.effective(parameter_names::FORMATS, None).map_or(0, |row| row.version);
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
                release: feature.release().to_string(),
                older: self.members_before(feature.release()).map(Member::name_and_version).collect(),
            }),
        }
    }
}
