//! The reserve in a drill: the possible loss that it reports during the rounds, and its forced promotion at the end.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::cluster::{DrillCluster, RECOVERY_DEADLINE};
use super::partners::{ARCHIVE, DrillLoad, Upload, put_one};
use super::plan::{RESERVE, VOTERS};
use super::site::Inbox;
use super::verify::{self, Finding};
use crate::report::drill::PromotionRecord;
use crate::run::examples;

const SAMPLE_EVERY: Duration = Duration::from_millis(250);
const STOP_DEADLINE: Duration = Duration::from_secs(60);
/// Short, because the promoted node is ready, and some files are expected to be missing.
const READ_PATIENCE: Duration = Duration::from_secs(2);

/// Plays a round, and returns the highest possible loss that the reserve reports meanwhile.
pub(super) async fn highest_loss_ms(cluster: &DrillCluster, playing: impl Future<Output = ()>) -> Result<u64> {
    let mut highest_ms = None;
    let mut failure = None;
    let sample = async {
        loop {
            match cluster.ask(RESERVE, Client::reserve).await {
                Ok(status) => highest_ms = highest_ms.max(status.reserves.first().map(|row| row.possible_loss_ms)),
                Err(error) => failure = Some(format!(": {error:#}")),
            }
            tokio::time::sleep(SAMPLE_EVERY).await;
        }
    };
    // The sampling never ends by itself.
    tokio::select! {
        () = playing => {}
        () = sample => {}
    }
    highest_ms.with_context(|| format!("the reserve did not report its possible loss{}", failure.unwrap_or_default()))
}

/// Promotes the reserve by force, and waits until it accepts an upload. Returns the promotion's report.
pub(super) async fn take_over(cluster: &DrillCluster, reserve: u16) -> Result<serde_json::Value> {
    cluster.own.stop(reserve, STOP_DEADLINE).await?;
    let answer = cluster.command(reserve, &["reserve", "promote", "--force", "--yes"]).await?;
    cluster.own.start(reserve, &[])?;
    let accepts = async || put_one(&cluster.target, reserve, ARCHIVE).await.map(Some);
    wait_until("the promoted reserve accepts an upload", RECOVERY_DEADLINE, accepts).await?;
    Ok(answer)
}

/// Kills the main site under load, promotes the reserve as an operator would, and looks for every acknowledged file there.
pub(super) async fn promote(
    cluster: &DrillCluster,
    load: &mut DrillLoad,
    inbox: &mut Inbox,
) -> Result<PromotionRecord> {
    let lost_at = Instant::now();
    let lost_at_time = jiff::Timestamp::now();
    cluster.own.kill_together(&VOTERS)?;
    load.stop().await;
    let answer = take_over(cluster, RESERVE).await?;
    let complete_until = answer["findings"]["complete_until"].as_str();
    let complete_until: jiff::Timestamp =
        complete_until.context("the promotion announced no possible loss")?.parse()?;
    // The nodes use this machine's clock.
    let announced = Duration::try_from(lost_at_time.duration_since(complete_until)).unwrap_or_default();
    let took_s = lost_at.elapsed().as_secs_f64();

    // A payment that has reached the site is safe. Any other must be in the reserve.
    inbox.refresh()?;
    let uploads = load.uploads();
    let (sent, expected): (Vec<&Upload>, Vec<&Upload>) = uploads.iter().partition(|upload| inbox.has(upload));
    let damaged: Vec<String> = sent.iter().filter_map(|upload| inbox.problem_of(upload)).collect();
    ensure!(damaged.is_empty(), "these files reached the site damaged: {}", examples(&damaged));
    let findings = verify::read_back(&cluster.target, &[RESERVE], &expected, READ_PATIENCE).await.findings;
    inbox.refresh()?;
    let duplicates = inbox.take_duplicates();
    ensure!(duplicates.is_empty(), "these files reached the site twice: {}", examples(&duplicates));
    let is_promised = |upload: &&&Upload| lost_at.saturating_duration_since(upload.acknowledged) > announced;
    let files = expected.len() as u64;
    let files_promised = expected.iter().filter(is_promised).count() as u64;
    Ok(PromotionRecord { files, files_promised, took_s, ..compare(&findings, lost_at, announced) })
}

/// Divides the findings into those that the announced time covers, and the others.
fn compare(findings: &[Finding<'_>], lost_at: Instant, announced: Duration) -> PromotionRecord {
    let age = |finding: &Finding<'_>| lost_at.saturating_duration_since(finding.upload.acknowledged);
    let (covered, others): (Vec<_>, Vec<_>) =
        findings.iter().partition(|finding| !finding.has_other_bytes && age(finding) <= announced);
    PromotionRecord {
        announced_ms: announced.as_millis() as u64,
        real_ms: findings.iter().map(age).max().unwrap_or_default().as_millis() as u64,
        lost_as_announced: covered.into_iter().map(Finding::to_string).collect(),
        lost_unannounced: others.into_iter().map(Finding::to_string).collect(),
        ..PromotionRecord::default()
    }
}

#[cfg(test)]
mod tests {
    use super::super::partners::tests::upload;
    use super::*;

    #[test]
    fn the_announcement_covers_only_missing_files_of_its_period() {
        let start = Instant::now();
        let [old, recent, damaged] =
            [("old", 7000), ("recent", 9000), ("damaged", 9500)].map(|(name, ms)| upload(name, 1, start, [ms, ms]));
        let findings = [(&old, false), (&recent, false), (&damaged, true)].map(|(upload, has_other_bytes)| Finding {
            upload,
            has_other_bytes,
            reason: "x".to_owned(),
        });
        let record = compare(&findings, start + Duration::from_secs(10), Duration::from_secs(2));
        assert_eq!((record.announced_ms, record.real_ms), (2000, 3000));
        assert_eq!(record.lost_as_announced, ["recent (x)"]);
        assert_eq!(record.lost_unannounced, ["old (x)", "damaged (x)"]);
    }
}
