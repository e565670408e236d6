//! Forced promotions under load, each followed by the restore of the late files. A promotion ends its main site, so each has a new cluster.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{AccountChange, EventView};
use flotilla_local_cluster::wait_until;
use serde_json::Value;

use super::cluster::{DrillCluster, RECOVERY_DEADLINE};
use super::partners::{ARCHIVE, DrillLoad, ORDERS, PAYMENTS, Upload};
use super::plan::{Zone, reserve_cut_for};
use super::site::{Inbox, ReceivingSite};
use super::{DrillArguments, reserve, verify};
use crate::report::drill::RestoreRecord;

/// The main site has the nodes of the first zone.
const MAIN_SITE: [u16; 2] = [1, 2];
const RESERVE: u16 = 3;
/// The route of [`ORDERS`] sends each file a second time, under a name with this ending.
const COPY: &str = ".copy";
const READ_PATIENCE: Duration = Duration::from_secs(5);

/// Loses a main site under load, promotes its reserve, restores the late files, and looks for every acknowledged file.
pub(super) async fn promote_and_restore(
    arguments: &DrillArguments,
    cluster: &DrillCluster,
    record: &mut RestoreRecord,
) -> Result<()> {
    let change = AccountChange { password: Some(cluster.target.password.clone()), ..AccountChange::default() };
    for account in [ARCHIVE, PAYMENTS, ORDERS] {
        cluster.target.ask(|client| client.put_account(account, &change, None)).await?;
    }
    let mut site = ReceivingSite::start(cluster, &cluster.own.dir().join("site")).await?;
    let copy = format!("send site=bank replaces name={{name}}{COPY}");
    cluster
        .command(1, &["route", "set", ORDERS, "--step", "send site=bank replaces", "--step", &copy, "--step", "delete"])
        .await?;
    let mut load = DrillLoad::with_temporary_names(&cluster.target, Duration::from_secs(1) / arguments.rate);
    load.continued(&[Zone::East], Instant::now(), RECOVERY_DEADLINE).await?;
    let follows = async || {
        Ok(cluster
            .ask(RESERVE, flotilla_client::Client::reserve)
            .await?
            .reserves
            .first()
            .filter(|row| row.is_in_contact)
            .map(drop))
    };
    wait_until("the reserve follows the load", RECOVERY_DEADLINE, follows).await?;
    load.continued(&[Zone::East], Instant::now(), RECOVERY_DEADLINE).await?;
    if let Some(cut_for) = reserve_cut_for(record.number) {
        cluster.cut(&MAIN_SITE, &[RESERVE])?;
        load.continued(&[Zone::East], Instant::now() + cut_for, RECOVERY_DEADLINE).await?;
    }
    site.inbox.next_send().await?;
    cluster.own.kill_together(&MAIN_SITE)?;
    load.stop().await;
    reserve::take_over(cluster, RESERVE).await?;

    let report = cluster.restore_late_files(RESERVE, &MAIN_SITE).await?;
    let count = |report: &Value, result: &str| items(report).filter(|item| item["result"] == result).count() as u64;
    (record.restored, record.held) = (count(&report, "restored"), count(&report, "held"));
    let is_open = |item: &&Value| item["result"] == "not-restored" || item["result"] == "check";
    record.named =
        items(&report).filter(is_open).map(|item| format!("{} ({})", item["path"], item["detail"])).collect();
    let repeated = count(&cluster.restore_late_files(RESERVE, &MAIN_SITE).await?, "restored");
    ensure!(repeated == 0, "a second restore made {repeated} changes");

    cluster.command(RESERVE, &["schedule", "resume", PAYMENTS, "send"]).await?;
    let uploads = load.uploads();
    let is_named = |upload: &Upload| record.named.iter().any(|one| one.contains(&upload.name));
    let expected: Vec<&Upload> = uploads.iter().filter(|upload| !is_named(upload)).collect();
    record.acknowledged = uploads.len() as u64;
    check_arrivals(cluster, &mut site.inbox, &expected, record).await
}

fn items(report: &Value) -> impl Iterator<Item = &Value> {
    report["items"].as_array().into_iter().flatten()
}

async fn check_arrivals(
    cluster: &DrillCluster,
    inbox: &mut Inbox,
    uploads: &[&Upload],
    record: &mut RestoreRecord,
) -> Result<()> {
    let (files, sends): (Vec<&Upload>, Vec<&Upload>) =
        uploads.iter().copied().partition(|upload| upload.partner.account == ARCHIVE);
    let copies = sends.iter().filter(|upload| upload.partner.account == ORDERS);
    let copies: Vec<Upload> =
        copies.map(|&upload| Upload { name: format!("{}{COPY}", upload.name), ..upload.clone() }).collect();
    let sends: Vec<&Upload> = sends.into_iter().chain(&copies).collect();
    let settled = wait_until("the new site has sent everything", RECOVERY_DEADLINE, async || {
        inbox.refresh()?;
        record.answered += answer_unknown_outcomes(cluster, inbox).await?;
        record.answered += release_held_runs(cluster).await?;
        let listed = cluster.command(RESERVE, &["files", "list", "--limit", "1000"]).await?;
        let is_open = |file: &&Value| {
            file["account"] != ARCHIVE && !file["path"].as_str().is_some_and(|path| path.ends_with(".part"))
        };
        let open = items(&listed).filter(is_open).count();
        ensure!(open == 0, "{open} files have not been sent and deleted");
        Ok(Some(()))
    })
    .await;
    inbox.refresh()?;
    let unread = verify::read_back(&cluster.target, &[RESERVE], &files, READ_PATIENCE).await.findings;
    record.lost = unread
        .iter()
        .map(ToString::to_string)
        .chain(sends.iter().filter_map(|upload| inbox.problem_of(upload)))
        .collect();
    record.duplicated = inbox.take_duplicates();
    let listed = cluster.command(RESERVE, &["files", "list", "--limit", "1000"]).await?;
    let left_over =
        |upload: &&&Upload| items(&listed).any(|file| file["path"] == format!("{}.part", upload.name).as_str());
    record.duplicated.extend(uploads.iter().filter(left_over).map(|upload| format!("{}.part", upload.name)));
    settled
}

/// Answers as an operator who has asked the receiving site. Returns the number of answers.
async fn answer_unknown_outcomes(cluster: &DrillCluster, inbox: &Inbox) -> Result<u64> {
    let listed = cluster.command(RESERVE, &["queue", "list", "--state", "outcome-unknown"]).await?;
    let events: Vec<EventView> = serde_json::from_value(listed["items"].clone())?;
    for event in &events {
        let reason = event.reason.as_deref().unwrap_or_default();
        let name = match &event.path {
            Some(path) if event.doubtful_step == Some(1) => format!("{path}{COPY}"),
            Some(path) => path.clone(),
            None => {
                let first = reason.split([' ', ',', ';']).find(|word| word.ends_with(".bin"));
                first.with_context(|| format!("event {} does not name its file: {reason}", event.id))?.to_owned()
            }
        };
        let answer = if inbox.has_name(&name) { "--happened" } else { "--do-it-again" };
        let attempt = event.attempt.to_string();
        cluster.command(RESERVE, &["queue", "resolve", &event.id.to_string(), answer, "--attempt", &attempt]).await?;
    }
    Ok(events.len() as u64)
}

/// Releases the runs that the gate holds if the restore could not account for the whole lost period. Returns their number.
async fn release_held_runs(cluster: &DrillCluster) -> Result<u64> {
    let listed = cluster.command(RESERVE, &["queue", "list", "--state", "held"]).await?;
    for event in items(&listed) {
        cluster.command(RESERVE, &["queue", "release", &event["id"].to_string()]).await?;
    }
    Ok(items(&listed).count() as u64)
}
