//! Measures how fast the generated files move to a distant object store.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{IntegrationRequest, Password, Service};
use flotilla_bank::Bank;
use flotilla_local_cluster::wait_closely;
use flotilla_test_servers::habits::{HabitServer, ServerKind};

use super::goals::{Goals, Limit};
use super::verify::download;
use crate::collector::progress;
use crate::driver::Target;
use crate::report::run::Check;

pub(super) const NAME: &str = "moving small files to a store 30 ms away";
const DELAY: Duration = Duration::from_millis(30);
const DURATION_MAX: Duration = Duration::from_secs(60);
const FIRST_FILE_DEADLINE: Duration = Duration::from_secs(300);
const RULE: &str = "cold";

/// The bucket ends with this call, and the moved files with it. The cluster is of no use afterwards.
pub(super) async fn measure(target: &Target, bank: &Bank, duration: Duration, goals: &mut Goals) -> Check {
    progress("moving files to an object store");
    let moved = move_files(target, bank, duration.min(DURATION_MAX)).await.map(|(files, seconds)| {
        goals.add(NAME, files as f64 / seconds, "/s", Limit::AtLeast(200.0));
        format!("{files} files within {seconds:.1} s")
    });
    Check::of("files move to an object store", moved)
}

/// Returns the number of files that only the store has, and the seconds since the rule's creation.
async fn move_files(target: &Target, bank: &Bank, duration: Duration) -> Result<(u64, f64)> {
    let bucket = HabitServer::start(ServerKind::S3, &[]).await?;
    bucket.set_delay(DELAY);
    let service = |kind, pairs: [(&str, &str); 3]| {
        Service::from_pairs(kind, &pairs.map(|(key, value)| (key.to_owned(), value.to_owned()))).map(Some)
    };
    let endpoint = bucket.endpoint().context("the bucket has no endpoint")?;
    let site = IntegrationRequest {
        urls: vec![bucket.url()],
        service: service(
            "site",
            [("endpoint", endpoint.as_str()), ("user", HabitServer::USER), ("max_connections", "32")],
        )?,
        password: Some(Password::new(HabitServer::PASSWORD.to_owned())),
        ..IntegrationRequest::default()
    };
    let service = service("store", [("site", "bucket"), ("older_than", "1d"), ("keep_local", "0s")])?;
    let rule = IntegrationRequest { service, ..IntegrationRequest::default() };
    target.ask(|client| client.put_integration("bucket", &site)).await?;
    target.ask(|client| client.put_integration(RULE, &rule)).await?;
    let begun = Instant::now();
    // A small bank runs out of old files before the time is over.
    let last = wait_closely("files have moved to the store", duration + FIRST_FILE_DEADLINE, async || {
        let files = moved(target).await?;
        let is_over = files > 0 && (begun.elapsed() >= duration || files >= bank.files / 10 * 9);
        Ok(is_over.then(|| (files, begun.elapsed().as_secs_f64())))
    })
    .await?;
    // The oldest file is among the first to move.
    for node in target.entrances() {
        download(target, &node.gateway, &bank.file(0)).await?;
    }
    Ok(last)
}

async fn moved(target: &Target) -> Result<u64> {
    let rule = target.ask(|client| client.integration(RULE)).await?;
    ensure!(rule.failure.is_none(), "{}", rule.failure.unwrap_or_default());
    let detail = rule.detail.unwrap_or_default();
    let count = detail.split_once("only there: ").and_then(|(_, rest)| rest.split([' ', ',']).next()?.parse().ok());
    count.with_context(|| format!("the store's status has no number of files: {detail}"))
}
