//! Verification after the load has ended: no acknowledged data is lost, duplicated or changed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use flotilla_api::{EventStatistics, TransferQuery, TransferView};
use flotilla_client::Client;
use futures::{StreamExt, stream};

use super::client::LoadClient;
use super::recorder::Recorder;
use crate::collector::progress;
use crate::driver::Target;
use crate::report::run::Check;
use crate::scenario::LoadKind;

const AT_ONCE: usize = 16;
/// A node that has just restarted may report that it does not have all copies yet.
const READ_TRIES: u64 = 60;
/// One deadline for all files of a load, so that many lost files do not each cause a wait.
const READ_DEADLINE: Duration = Duration::from_secs(60);
const READ_PAUSE: Duration = Duration::from_millis(500);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The number of examples listed by a failed check.
const EXAMPLES: usize = 5;
/// Digests are compared at one log index. A node that was down gets this many attempts to reach it.
const DIGEST_TRIES: u32 = 20;

/// Waits until the queue is empty. Returns how long that took, or a description of what is left.
pub(crate) async fn drained(target: &Target, patience: Duration) -> Result<Result<Duration, String>> {
    let begun = Instant::now();
    loop {
        let now = target.ask(Client::event_statistics).await?;
        let queue = &now.queue;
        let left = queue.ready + queue.waiting + queue.leased + queue.blocked;
        if left == 0 {
            return Ok(Ok(begun.elapsed()));
        }
        if begun.elapsed() >= patience {
            return Ok(Err(format!("{left} events are still queued after {patience:?}")));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// The guarantee to verify for the files of this kind of load.
fn promise_of(kind: LoadKind) -> Option<&'static str> {
    match kind {
        LoadKind::Upload => Some("every acknowledged file is there"),
        LoadKind::Rename => Some("every renamed file exists only under its new name"),
        LoadKind::Delete => Some("no deleted file has reappeared"),
        LoadKind::Refusal => Some("no refused file was stored"),
        LoadKind::Resumable => Some("every acknowledged part of an upload is kept"),
        LoadKind::History => Some("no file is lost, mixed or hidden on any node or protocol"),
        LoadKind::Download | LoadKind::Event | LoadKind::Parameter => None,
    }
}

/// Checks the file of every acknowledged operation, through a different node from the one that accepted it.
pub(crate) async fn files(load: &Arc<LoadClient>) -> Option<Check> {
    let promise = promise_of(load.load.kind)?;
    let numbers = load.ledger.lock().files.clone();
    let count = numbers.len();
    progress(format!("{}: reading back {count} files", load.load.name));
    let until = Instant::now() + READ_DEADLINE;
    let read = stream::iter(numbers).map(async |number| (number, read_back(load, number, until).await));
    let wrong: Vec<String> = read
        .buffer_unordered(AT_ONCE)
        .filter_map(async |(number, read)| read.err().map(|why| format!("{} ({why})", load.label(number))))
        .collect()
        .await;
    load.hang_up();
    let detail = if wrong.is_empty() {
        format!("{count} files were read back and compared")
    } else {
        format!("{} of {count} files differ from what was sent: {}", wrong.len(), examples(&wrong))
    };
    Some(Check { name: format!("{}: {promise}", load.load.name), passed: wrong.is_empty(), detail })
}

async fn read_back(load: &LoadClient, number: u64, until: Instant) -> Result<(), String> {
    let mut last = String::new();
    for attempt in 0..READ_TRIES {
        match load.read_back(number, attempt).await {
            Ok(compared) => return compared,
            Err(why) => last = why,
        }
        if Instant::now() >= until && attempt > 0 {
            break;
        }
        tokio::time::sleep(READ_PAUSE).await;
    }
    Err(last)
}

/// All transfers of an account, through one node.
pub(crate) async fn transfers_of(client: &Client, account: &str) -> Result<Vec<TransferView>> {
    let mut query = TransferQuery { account: Some(account.to_owned()), limit: Some(1000), ..TransferQuery::default() };
    let mut rows = Vec::new();
    loop {
        let page = client.transfers(&query).await?;
        rows.extend(page.items.into_iter().filter(|row| row.account == account));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(rows);
        }
    }
}

/// Checks that a search finds exactly one processed transfer for every acknowledged upload.
pub(crate) async fn records(load: &LoadClient) -> Result<String> {
    let nodes = load.target.entrances();
    let mut found = HashMap::<String, u32>::new();
    for (number, node) in (0..u64::from(load.load.accounts)).zip(nodes.iter().cycle()) {
        for row in transfers_of(&node.administrator, &load.account(number)).await? {
            let url = format!("/files/{}", row.path.trim_start_matches('/'));
            *found.entry(url).or_default() += u32::from(row.state == "Processed");
        }
    }
    let uploads: Vec<String> = load.ledger.lock().files.iter().map(|number| load.label(*number)).collect();
    let count = uploads.len();
    let wrong: Vec<String> = uploads.into_iter().filter(|url| found.get(url) != Some(&1)).collect();
    ensure!(
        wrong.is_empty(),
        "{} of {count} uploads have no processed record, or several: {}",
        wrong.len(),
        examples(&wrong)
    );
    Ok(format!("{count} records were found"))
}

/// Checks that no response during the load contradicted an earlier acknowledgement.
pub(crate) fn contradictions(load: &LoadClient) -> Option<Check> {
    let promise = match load.load.kind {
        LoadKind::Download => "every download matches what was stored",
        LoadKind::Rename | LoadKind::Delete | LoadKind::Refusal | LoadKind::History => {
            "no response contradicts an earlier one"
        }
        _ => return None,
    };
    let wrong = &load.ledger.lock().contradictions;
    let detail = if wrong.is_empty() { "each was checked on arrival".to_owned() } else { examples(wrong) };
    Some(Check { name: format!("{}: {promise}", load.load.name), passed: wrong.is_empty(), detail })
}

/// Checks that enough puts, appends and resumes succeeded.
pub(crate) fn histories(load: &LoadClient) -> Option<Check> {
    if load.load.kind != LoadKind::History {
        return None;
    }
    let tally = &load.histories.lock().tally;
    let checked = tally.check_minima();
    let detail = checked.as_ref().map_or_else(ToString::to_string, |()| tally.to_string());
    Some(Check { name: format!("{}: enough operations succeed", load.load.name), passed: checked.is_ok(), detail })
}

/// Checks that each acknowledged event has a unique id.
pub(crate) fn event_ids(load: &LoadClient) -> Option<Check> {
    if load.load.kind != LoadKind::Event {
        return None;
    }
    let ledger = load.ledger.lock();
    let distinct = ledger.events.iter().collect::<HashSet<_>>().len();
    let passed = distinct == ledger.events.len();
    let detail = format!("{} events acknowledged, {distinct} ids", ledger.events.len());
    Some(Check { name: format!("{}: no two events share an id", load.load.name), passed, detail })
}

/// Checks that as many events completed as were acknowledged, and that none ended in another way.
pub(crate) fn completed(loads: &[Arc<LoadClient>], before: &EventStatistics, after: &EventStatistics) -> Check {
    let mut least = 0;
    let mut doubtful = 0;
    for load in loads {
        let ledger = load.ledger.lock();
        let acknowledged = match load.load.kind {
            LoadKind::Event => ledger.events.len(),
            LoadKind::Upload if load.load.work.is_some() => ledger.files.len(),
            // The other loads create no events.
            _ => continue,
        };
        least += acknowledged as u64;
        doubtful += ledger.doubtful.len() as u64 + ledger.undone;
    }
    let completed = after.completed_total - before.completed_total;
    let other = (after.failed_total + after.discarded_total + after.expired_total + after.cancelled_total)
        - (before.failed_total + before.discarded_total + before.expired_total + before.cancelled_total)
        + after.queue.outcome_unknown.saturating_sub(before.queue.outcome_unknown);
    let passed = (least..=least + doubtful).contains(&completed) && other == 0;
    let detail = format!(
        "{least} acknowledged and {doubtful} with an unknown outcome; {completed} completed, {other} ended in another way"
    );
    Check { name: "every event has ended exactly once".to_owned(), passed, detail }
}

/// Checks that all nodes have the same state, except those that were lost for good.
pub(crate) async fn digests(target: &Target) -> Check {
    let mut detail = String::new();
    for _ in 0..DIGEST_TRIES {
        let answer = target.ask(Client::verify_sync).await.map(|mut verification| {
            verification.nodes.retain(|node| !target.lost.read().contains(&node.node));
            verification
        });
        match answer {
            // A node that returns no digest fails the check: its state is unknown, and it may be dead or stuck far behind.
            Ok(verification) if verification.nodes.iter().all(|node| node.is_equal) => {
                let nodes = verification.nodes.len();
                let index = verification.index;
                detail = format!("{nodes} nodes agree at log index {index}");
                return Check { name: "all nodes have the same state".to_owned(), passed: true, detail };
            }
            Ok(verification) => {
                let differ = verification.nodes.iter().filter(|node| !node.is_equal);
                detail = differ
                    .map(|node| node.failure.clone().unwrap_or_else(|| format!("{} differs", node.name)))
                    .collect::<Vec<_>>()
                    .join("; ");
            }
            Err(error) => detail = format!("{error:#}"),
        }
        tokio::time::sleep(READ_PAUSE).await;
    }
    Check { name: "all nodes have the same state".to_owned(), passed: false, detail }
}

/// Checks the limits that the scenario sets.
pub(crate) fn expectations(load: &LoadClient, recorder: &Recorder) -> Vec<Check> {
    let expect = load.load.expect;
    let record = recorder.finish("", "");
    let acknowledged = record.totals.acknowledged;
    let mut checks = vec![Check {
        name: format!("{}: at least one operation succeeded", load.load.name),
        passed: acknowledged > 0,
        detail: format!("{acknowledged} operations acknowledged"),
    }];
    let mut check = |what: &str, found: f64, limit: Option<f64>, unit: &str| {
        let Some(limit) = limit else { return };
        let detail = format!("{found:.1} {unit}; the limit is {limit} {unit}");
        checks.push(Check { name: format!("{}: {what}", load.load.name), passed: found <= limit, detail });
    };
    // If nothing was acknowledged, every latency limit fails.
    let latency = |of: fn(&crate::report::run::Latency) -> f64| record.latency.as_ref().map_or(f64::INFINITY, of);
    check("p50", latency(|latency| latency.p50_ms), expect.p50_ms, "ms");
    check("p99", latency(|latency| latency.p99_ms), expect.p99_ms, "ms");
    check("longest time without an acknowledgement", record.longest_gap_ms, expect.gap_ms, "ms");
    let failed = record.totals.refused + record.totals.unknown + record.totals.not_begun;
    check("failed operations", failed as f64, expect.failed.map(|failed| failed as f64), "operations");
    let repeated = record.totals.repeated as f64;
    check("failed requests", repeated, expect.repeated.map(|repeated| repeated as f64), "requests");
    checks
}

pub(crate) fn examples(all: &[String]) -> String {
    let more = if all.len() > EXAMPLES { format!(" and {} more", all.len() - EXAMPLES) } else { String::new() };
    format!("{}{more}", all[..all.len().min(EXAMPLES)].join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::client::{Ledger, LoadIdentity};
    use crate::scenario::Scenario;

    fn load(kind: &str, ledger: Ledger) -> Arc<LoadClient> {
        let text =
            format!("description = 'd'\nduration_s = 9\n[[load]]\nname = 'a'\nkind = '{kind}'\nrate = 5\nwork = 'log'");
        let load = Scenario::parse("x", &text).unwrap().loads.remove(0);
        let target = Arc::new(Target::new(&std::collections::BTreeSet::new()).unwrap());
        let client = LoadClient::new(load, LoadIdentity { index: 0, seed: 1, run: "r".to_owned() }, target);
        *client.ledger.lock() = ledger;
        Arc::new(client)
    }

    fn statistics(completed_total: u64, failed_total: u64) -> EventStatistics {
        let json = serde_json::json!({
            "queue": {"ready": 0, "waiting": 0, "leased": 0, "dead": 0, "outcome_unknown": 0, "oldest_ready_age_ms": 0},
            "published_total": 0, "completed_total": completed_total, "failed_total": failed_total,
            "discarded_total": 0, "leases_granted_total": 0, "leases_lost_total": 0, "results_stale_total": 0,
        });
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn lost_and_duplicated_events_are_detected() {
        let events = Ledger { events: vec![1, 2, 3], doubtful: vec![(9, Instant::now())], ..Ledger::default() };
        let loads = [load("event", events), load("upload", Ledger { files: vec![0, 1], ..Ledger::default() })];
        for (completed, failed, passed) in [(4, 0, false), (5, 0, true), (6, 0, true), (7, 0, false), (5, 1, false)] {
            let check = super::completed(&loads, &statistics(100, 10), &statistics(100 + completed, 10 + failed));
            assert_eq!(check.passed, passed, "{completed} {failed}: {check:?}");
        }
    }

    #[test]
    fn two_events_with_the_same_id_are_detected() {
        for (ids, passed) in [(vec![1, 2, 3], true), (vec![1, 2, 1], false)] {
            let load = load("event", Ledger { events: ids, ..Ledger::default() });
            assert_eq!(event_ids(&load).unwrap().passed, passed);
        }
    }
}
