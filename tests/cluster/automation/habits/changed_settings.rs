//! A further run of each `fetch` with drawn settings. No file comes in again, and an empty file that was just created stays.

use anyhow::{Result, ensure};
use flotilla_api::{EventView, Page};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{Habit, HabitServer, ServerKind};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use reqwest::Method;
use serde_json::{Value, json};

use super::case::{Case, Task};
use super::report;
use super::rule::{Observed, found, sha256};
use crate::common::{DEADLINE, Scene};

const YOUNG: &str = "box/young";
/// A time slightly ahead keeps the file young on a busy machine.
const AHEAD_SECONDS: u64 = 50;

/// Whether listings have exact sizes and times.
fn shows_young_files(case: &Case) -> bool {
    matches!(case.kind, ServerKind::Sftp | ServerKind::WebDav | ServerKind::S3 | ServerKind::Azure)
        && !case.habits.iter().any(|habit| matches!(habit, Habit::Sizes(_) | Habit::Times(_)))
}

fn draw_step(case: &Case) -> Value {
    let mut random = ChaCha8Rng::seed_from_u64(!case.seed);
    let deletes = case.kind != ServerKind::Api && random.random();
    let recursive: bool = random.random();
    let into = random.random_ratio(1, 2).then_some("other");
    let names = if random.random() { vec!["file*", "y*"] } else { Vec::new() };
    json!({
        "type": "fetch", "site": case.name(), "deletes": deletes, "recursive": recursive, "into": into, "names": names,
        "exclude": ["old-*"], "stable_for": "1s",
    })
}

fn breaches(case: &Case, observed: &Observed) -> Vec<String> {
    let remaining = &observed.ledger.remaining;
    let stays = |path: &&str| remaining.contains_key(format!("{}/{path}", HabitServer::BASE).as_bytes());
    let mut all = found(
        "the node",
        [
            (observed.files.iter().any(|row| row.path.ends_with("young")), "has stored a new empty file"),
            (shows_young_files(case) && !remaining.contains_key(YOUNG.as_bytes()), "has removed a new empty file"),
            (!case.bystanders.iter().all(stays), "has removed an entry that is no finished file of the partner"),
        ],
    );
    for file in &case.files {
        let hash = sha256(&file.contents);
        let arrivals = observed.files.iter().filter(|row| row.sha256 == hash).count();
        let is_lost_by_server = observed.ledger.handed_out.contains(&file.path) && observed.ledger.faults > 0;
        let is_lost = arrivals == 0 && !remaining.contains_key(&file.path) && !is_lost_by_server;
        all.extend(found(&file.label, [(arrivals > 1, "came in more than once"), (is_lost, "is lost")]));
    }
    all
}

/// A paused schedule has no next run, so its run stays in the queue until the empty file is old enough to be fetched.
fn is_settled(event: &EventView) -> bool {
    matches!(event.state.as_str(), "dead" | "held" | "outcome-unknown")
        || event.reason.as_deref().is_some_and(|reason| reason.contains("waiting for an empty file"))
}

async fn wait_for_runs(scene: &Scene) -> Result<()> {
    wait_until("each run has ended or waits for its empty file", DEADLINE, async || {
        let events: Page<EventView> = scene.rest(Method::GET, "events?limit=1000", None).await?;
        for event in &events.items {
            ensure!(is_settled(event), "an event of {} is {}: {:?}", event.account, event.state, event.reason);
        }
        Ok(Some(()))
    })
    .await
}

/// Returns a report for each case that breaks the rule.
pub(super) async fn run_again(scene: &Scene, begun: &[(Case, HabitServer)]) -> Result<Vec<String>> {
    let fetching: Vec<_> = begun.iter().filter(|(case, _)| matches!(case.task, Task::Fetch { .. })).collect();
    for (case, _) in &fetching {
        let steps = json!({ "steps": [{ "type": "schedule", "every": "1d", "paused": true }, draw_step(case)] });
        scene.set(&format!("routes/{}?kind=file.scheduled.fetch", case.name()), steps).await?;
    }
    for (case, server) in &fetching {
        if shows_young_files(case) {
            server.touch(YOUNG, flotilla_clock::machine_ms() / 1000 + AHEAD_SECONDS);
        }
        scene.start_fetch(case).await?;
    }
    wait_for_runs(scene).await?;

    let mut reports = Vec::new();
    for (case, server) in fetching {
        let broken = breaches(case, &scene.observe(case, server).await?);
        if !broken.is_empty() {
            reports.push(report(case, &format!("after a change to {}:\n- {}", draw_step(case), broken.join("\n- "))));
        }
    }
    Ok(reports)
}
