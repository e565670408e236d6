//! The record of a drill, written as `drill.json`, and the reports that are generated from it.

mod restores;
mod text;
mod verdict;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Serialize;

use super::files::{PAGE, put};
use super::page;
use super::run::{Check, Machine};
pub(super) use restores::RESTORE_COLUMNS;
pub(crate) use restores::RestoreRecord;
pub(super) use text::{COLUMNS, cells, facts};
pub(crate) use text::{round_line, summary};

/// Incremented when a reader of an older version would misinterpret the file.
pub(crate) const VERSION: u32 = 1;
const RECORD: &str = "drill.json";

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct DrillRecord {
    pub(crate) version: u32,
    /// RFC 3339, UTC.
    pub(crate) started_at: String,
    pub(crate) duration_s: f64,
    /// The command line of the drill.
    pub(crate) command: String,
    /// Version of the program under test.
    pub(crate) program: String,
    /// Path of the program under test.
    pub(crate) binary: String,
    pub(crate) binary_sha256: String,
    pub(crate) machine: Machine,
    pub(crate) layout: String,
    pub(crate) links: Vec<LinkRecord>,
    pub(crate) load: String,
    /// The cases about which the drill proves nothing.
    pub(crate) not_tested: Vec<String>,
    /// The longest wait that partners of the surviving zone should have.
    pub(crate) goal_ms: u64,
    pub(crate) rounds_planned: u32,
    pub(crate) rounds: Vec<RoundRecord>,
    /// The verification of all uploads after the last round.
    pub(crate) at_end: Option<Verified>,
    /// The comparison of the nodes' states after the last round.
    #[serde(skip)]
    pub(crate) digests: Option<Check>,
    pub(crate) promotion: Option<PromotionRecord>,
    /// Not 0 if the drill consists of promotions instead of rounds.
    pub(crate) promotions_planned: u32,
    pub(crate) restores: Vec<RestoreRecord>,
    /// The reason why the drill could not be completed.
    pub(crate) failure: Option<String>,
}

/// A delayed link.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct LinkRecord {
    /// Such as `to the witness`.
    pub(crate) name: String,
    pub(crate) round_trip_ms: u64,
    /// The round trip that a node reported before the load began.
    pub(crate) measured_ms: f64,
}

/// One loss of a zone.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(crate) struct RoundRecord {
    pub(crate) number: u32,
    /// The start of the fault: RFC 3339, UTC. Empty if the round failed before it.
    pub(crate) started_at: String,
    pub(crate) fault: String,
    /// The zone that did not continue.
    pub(crate) zone: String,
    pub(crate) held_primary: bool,
    /// The longest time from a partner's first attempt to the acknowledgement, in the surviving zone. `None` if uploads did not continue.
    pub(crate) interruption_ms: Option<f64>,
    pub(crate) away_s: Option<f64>,
    /// The time from the end of the fault until all votes, copies and partners were back.
    pub(crate) recovery_s: Option<f64>,
    /// Like `interruption_ms`, while the zone returned.
    pub(crate) wait_on_return_ms: Option<f64>,
    /// Uploads in the surviving zone that needed another attempt, each with its last failure.
    pub(crate) retried: Vec<String>,
    /// `None` if the round failed before the end of the fault.
    pub(crate) effect: Option<FaultEffect>,
    /// The verification while the zone was away.
    pub(crate) verified: Verified,
    /// The highest possible loss that the reserve reported during the round.
    pub(crate) possible_loss_ms: Option<u64>,
    /// The reason why the round could not be completed.
    pub(crate) failure: Option<String>,
}

/// The evidence that a fault took effect, and that there was load meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct FaultEffect {
    /// Whether the cluster counted both nodes of the zone as lost at the end of the fault.
    pub(crate) is_declared_lost: bool,
    /// Uploads that began and were acknowledged during the fault.
    pub(crate) acknowledged_by_survivor: u64,
    pub(crate) acknowledged_by_lost_zone: u64,
}

/// The result of a verification. Each entry of a list names a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Verified {
    /// Files that were read back from the cluster.
    pub(crate) files: u64,
    /// Files that could not be read, or had other bytes.
    pub(crate) files_lost: Vec<String>,
    /// Intact files whose first read failed.
    pub(crate) files_late: Vec<String>,
    /// Files that the schedule had to send to the site.
    pub(crate) sends: u64,
    pub(crate) sends_lost: Vec<String>,
    pub(crate) sends_duplicated: Vec<String>,
}

/// The forced promotion of the reserve, after the loss of both zones and the witness under load.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(crate) struct PromotionRecord {
    /// The announced loss: files may be missing if they were acknowledged within this time before the main site was lost.
    pub(crate) announced_ms: u64,
    /// The real loss: the time from the acknowledgement of the oldest missing file until the main site was lost.
    pub(crate) real_ms: u64,
    /// Acknowledged files that were read back from the promoted reserve, or found missing.
    pub(crate) files: u64,
    /// Those of the files that were acknowledged before the announced time.
    pub(crate) files_promised: u64,
    /// Missing files that were acknowledged within the announced time.
    pub(crate) lost_as_announced: Vec<String>,
    /// Files that are missing although they were acknowledged earlier, or that have other bytes.
    pub(crate) lost_unannounced: Vec<String>,
    /// The time from the loss of the main site until the reserve acknowledged an upload.
    pub(crate) took_s: f64,
}

/// Creates the report's folder up front, so that the drill does not fail after its last round. An existing report is never replaced.
pub(crate) fn prepare_folder(dir: &Path) -> Result<()> {
    let is_free = !dir.join(RECORD).exists() && !dir.join(PAGE).exists();
    ensure!(is_free, "{} already holds a report: choose another folder", dir.display());
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))
}

pub(crate) fn write(drill: &DrillRecord, dir: &Path) -> Result<()> {
    let files = [(RECORD, json(drill)?), (PAGE, page::drill::html(drill)), ("rounds.csv", text::csv(drill))];
    files.iter().try_for_each(|(name, text)| put(&dir.join(name), text, false))
}

/// The record with its verdict.
pub(crate) fn json(drill: &DrillRecord) -> Result<String> {
    #[derive(Serialize)]
    struct Judged<'a> {
        verdict: String,
        passed: bool,
        is_goal_met: bool,
        checks: Vec<Check>,
        #[serde(flatten)]
        drill: &'a DrillRecord,
    }

    let passed = drill.has_passed();
    let is_goal_met = drill.is_goal_met();
    let judged = Judged { verdict: drill.verdict(), passed, is_goal_met, checks: drill.checks(), drill };
    Ok(serde_json::to_string_pretty(&judged).context("cannot encode the drill")? + "\n")
}

#[cfg(test)]
mod tests;
