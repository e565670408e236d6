//! The `history` load. Each operation is a random history of SFTP, FTPS and HTTPS requests, checked against its own reference.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::LoadClient;
use super::ledger::Receipt;
use crate::histories::{FilePartner, History, Period, Tally, Verdict};
use crate::run::recorder::End;

const LOOK_EVERY: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(crate) struct Histories {
    partners: BTreeMap<String, Arc<FilePartner>>,
    /// The finished histories, kept for verification after the load.
    played: BTreeMap<u64, History>,
    pub(crate) tally: Tally,
    /// The full report of each history that found a violation.
    pub(crate) reports: Vec<String>,
}

impl LoadClient {
    pub(super) async fn play_history(&self, number: u64) -> End {
        let begun = Instant::now();
        let account = self.account(number);
        // The timeline may disturb the cluster at any moment, so no single refusal is a breach.
        let new = || Arc::new(FilePartner::new(self.target.clone(), account.clone(), Arc::new(Period::endless())));
        let partner = Arc::clone(self.histories.lock().partners.entry(account.clone()).or_insert_with(new));
        let mut history = History::new(partner, number);
        let played = tokio::select! {
            biased;
            () = self.restored_since(begun) => return End::Unknown("the cluster was restored from its copies".to_owned()),
            played = history.play(self.identity.seed.wrapping_add(self.identity.index as u64), false) => played,
        };
        self.histories.lock().tally.add(&history.tally);
        match played {
            Err(breach) => {
                let text = format!("history {number}: {}", self.keep_report(&history, &breach));
                self.ledger.lock().contradictions.push(text.clone());
                End::Refused(text)
            }
            Ok(()) => {
                self.histories.lock().played.insert(number, history);
                self.ledger.lock().acknowledge(number, begun, Receipt::File);
                End::Acknowledged { bytes: 0 }
            }
        }
    }

    /// Restoring all nodes undoes the steps of a running history. The ledger records the restore before the nodes respond again.
    async fn restored_since(&self, begun: Instant) {
        while self.ledger.lock().restored.is_none_or(|restored| restored < begun) {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Reads a history's files through every protocol and node. The outer error means that a node returned no usable response.
    pub(super) async fn verify_history(&self, number: u64) -> Result<Result<(), String>, String> {
        let history = self.histories.lock().played.remove(&number);
        let mut history = history.ok_or_else(|| format!("history {number} was not run"))?;
        history.let_parts_expire();
        let verified = match history.verify().await {
            Ok(Verdict::Confirmed) => Ok(Ok(())),
            Ok(Verdict::Open | Verdict::Stale) => Err(history.last_step().to_owned()),
            Err(breach) => Ok(Err(self.keep_report(&history, &breach))),
        };
        self.histories.lock().played.insert(number, history);
        verified
    }

    /// Stores the history's full report, and returns a one-line summary of the breach.
    fn keep_report(&self, history: &History, breach: &anyhow::Error) -> String {
        self.histories.lock().reports.push(history.report(breach));
        format!("{breach:#}")
    }

    /// Closes the idle SFTP and FTPS connections.
    pub(crate) fn hang_up(&self) {
        self.histories.lock().partners.values().for_each(|partner| partner.hang_up());
    }
}
