//! One round: lose a zone, verify everything while it is away, bring it back, and wait until the cluster is whole.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::cluster::{DrillCluster, RECOVERY_DEADLINE};
use super::partners::{ARCHIVE, DrillLoad, Upload, longest_wait, retried, within};
use super::plan::{Fault, RoundPlan, Zone};
use super::site::ReceivingSite;
use super::verify;
use crate::report::drill::{FaultEffect, RoundRecord};

/// A zone stays away at least this long, so that the cluster declares its nodes lost and has time for a second election.
const AWAY_MIN: Duration = Duration::from_secs(4);
/// A drill fails if uploads have not continued, or the zone has not been declared lost, after this time.
const CONTINUE_DEADLINE: Duration = Duration::from_secs(60);
/// The number of files that a round reads again although they have already survived the loss of the same zone.
const SAMPLE: usize = 100;

pub(super) struct Rounds<'a> {
    cluster: &'a DrillCluster,
    load: &'a DrillLoad,
    site: &'a mut ReceivingSite,
    /// For each zone, the number of uploads that have been verified while it was away.
    verified_without: BTreeMap<Zone, usize>,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(cluster: &'a DrillCluster, load: &'a DrillLoad, site: &'a mut ReceivingSite) -> Self {
        Self { cluster, load, site, verified_without: BTreeMap::new() }
    }

    /// Plays a round. If it fails or is interrupted, the record has the reason and the results up to that point.
    pub(super) async fn play(&mut self, plan: RoundPlan, record: &mut RoundRecord) {
        *record = RoundRecord {
            number: plan.number,
            fault: plan.fault.name().to_owned(),
            zone: plan.zone.name().to_owned(),
            held_primary: plan.holds_primary,
            failure: Some("not completed".to_owned()),
            ..RoundRecord::default()
        };
        record.failure = self.lose_and_regain(plan, record).await.err().map(|error| format!("{error:#}"));
    }

    async fn lose_and_regain(&mut self, plan: RoundPlan, record: &mut RoundRecord) -> Result<()> {
        self.cluster.place_primary(plan).await?;
        self.all_continue(Instant::now()).await?;
        // The role may have moved again on a busy machine.
        let primary_zone = self.cluster.primary_zone(&self.cluster.status(1).await?);
        // A send can be repeated or lost only if the fault interrupts it.
        self.site.inbox.next_send().await?;
        record.started_at = jiff::Timestamp::now().to_string();
        let lost_at = Instant::now();
        self.cluster.begin_fault(plan)?;
        let in_force_at = Instant::now();
        let candidates = if plan.fault == Fault::Split { Zone::BOTH.to_vec() } else { vec![plan.zone.other()] };
        let survivor = self.load.continued(&candidates, in_force_at, CONTINUE_DEADLINE).await?;
        let lost = survivor.other();
        record.zone = lost.name().to_owned();
        record.held_primary = primary_zone == Some(lost);
        record.interruption_ms = longest_wait(&self.load.uploads(), survivor, lost_at, ..).map(milliseconds);

        let uploads = self.load.uploads();
        let due = due(&uploads, self.verified_without.insert(lost, uploads.len()), plan.number);
        record.verified = verify::uploads(&self.cluster.target, &survivor.nodes(), &mut self.site.inbox, &due).await?;
        tokio::time::sleep_until((lost_at + AWAY_MIN).into()).await;
        let is_declared_lost = self.cluster.is_declared_lost(lost, lost_at + CONTINUE_DEADLINE).await?;

        let returned_at = Instant::now();
        let acknowledged = |zone| within(&self.load.uploads(), zone, in_force_at..returned_at).len() as u64;
        record.effect = Some(FaultEffect {
            is_declared_lost,
            acknowledged_by_survivor: acknowledged(survivor),
            acknowledged_by_lost_zone: acknowledged(lost),
        });
        record.away_s = Some((returned_at - lost_at).as_secs_f64());
        self.cluster.end_fault(plan)?;
        self.cluster.recovered().await?;
        self.all_continue(returned_at).await?;
        record.recovery_s = Some(returned_at.elapsed().as_secs_f64());
        let uploads = self.load.uploads();
        record.interruption_ms = longest_wait(&uploads, survivor, lost_at, ..returned_at).map(milliseconds);
        record.wait_on_return_ms = longest_wait(&uploads, survivor, returned_at, returned_at..).map(milliseconds);
        record.retried = retried(&uploads, survivor, lost_at);
        // A returning node might repeat a send that the other zone has taken over.
        self.site.inbox.refresh()?;
        record.verified.sends_duplicated.extend(self.site.inbox.take_duplicates());
        self.cluster.check_queue().await
    }

    async fn all_continue(&self, since: Instant) -> Result<()> {
        for zone in Zone::BOTH {
            self.load.continued(&[zone], since, RECOVERY_DEADLINE).await?;
        }
        Ok(())
    }
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

/// The uploads to verify: all after the first `verified`, and a sample of the earlier files that changes with the round. Reading all files
/// in each round would make a round longer than the one before.
fn due(uploads: &[Upload], verified: Option<usize>, round: u32) -> Vec<&Upload> {
    let (earlier, new) = uploads.split_at(verified.unwrap_or(0));
    let step = earlier.len().div_ceil(SAMPLE).max(1);
    let sample = earlier.iter().skip(round as usize % step).step_by(step);
    sample.filter(|upload| upload.partner.account == ARCHIVE).chain(new).collect()
}

#[cfg(test)]
mod tests {
    use super::super::partners::tests::upload;
    use super::*;

    #[test]
    fn a_round_reads_all_new_files_and_a_sample_of_the_others() {
        let start = Instant::now();
        let uploads: Vec<Upload> = (0..1050).map(|number| upload(&number.to_string(), 1, start, [0, 1])).collect();
        assert_eq!(due(&uploads, None, 1).len(), 1050);
        let names: Vec<&str> = due(&uploads, Some(1000), 3).iter().map(|upload| upload.name.as_str()).collect();
        assert_eq!((names.len(), names[0], names[99], names[100], names[149]), (150, "3", "993", "1000", "1049"));
    }
}
