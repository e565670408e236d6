//! The final summary: a line for each fault, and a table of breaches.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::Round;
use super::faults::Fault;
use super::generator::Plan;
use crate::histories::Tally;
use crate::report::run::Check;
use crate::terminal::{printable, table};

/// Maximum length of a breach's text in the table; the full text is in the breach's folder.
const DETAIL_CHARS: usize = 160;

#[derive(Default)]
pub(super) struct Summary {
    rounds: u32,
    faults: BTreeMap<Fault, Line>,
    breaches: Vec<[String; 4]>,
    acknowledged: u64,
    pub(super) histories: Tally,
}

#[derive(Default)]
struct Line {
    rounds: u32,
    breached: u32,
    /// For each round, the longest time without an acknowledged upload.
    gaps_ms: Vec<f64>,
}

impl Summary {
    pub(super) fn add(&mut self, number: u32, plan: &Plan, round: &Round, breaches: &[Check]) {
        self.rounds += 1;
        let loads = round.run.iter().flat_map(|run| &run.loads);
        self.acknowledged += loads.map(|load| load.totals.acknowledged).sum::<u64>();
        let gap = round.run.as_ref().ok().and_then(|run| run.loads.first()).map(|load| load.longest_gap_ms);
        for fault in plan.faults.iter().collect::<BTreeSet<_>>() {
            let line = self.faults.entry(*fault).or_default();
            line.rounds += 1;
            line.breached += u32::from(!breaches.is_empty());
            line.gaps_ms.extend(gap);
        }
        for breach in breaches {
            let detail: String = breach.detail.chars().take(DETAIL_CHARS).collect();
            self.breaches.push([number.to_string(), plan.names(), breach.name.clone(), detail]);
        }
    }

    pub(super) fn breaches(&self) -> usize {
        self.breaches.len()
    }

    pub(super) fn text(&self, report: &Path) -> String {
        let header = ["fault", "rounds", "with breaches", "longest wait for an upload, s: median", "worst"];
        let rows = self.faults.iter().map(|(fault, line)| {
            let mut gaps = line.gaps_ms.clone();
            gaps.sort_by(f64::total_cmp);
            let seconds = |gap: Option<&f64>| gap.map_or_else(|| "-".to_owned(), |gap| format!("{:.1}", gap / 1000.0));
            let median = seconds(gaps.get(gaps.len() / 2));
            let worst = seconds(gaps.last());
            [fault.name(), line.rounds.to_string(), line.breached.to_string(), median, worst]
        });
        let mut faults = table(header, 1, rows).to_string();
        if !self.histories.is_empty() {
            faults += &format!("\n\nSFTP, FTPS and HTTPS partners: {}", self.histories);
        }
        let counts = format!("{} rounds, {} acknowledged operations", self.rounds, self.acknowledged);
        if self.breaches.is_empty() {
            return format!("{faults}\n\n{counts}: every promise was kept\n");
        }
        let breaches = table(["round", "faults", "broken promise", "what was found"], 4, self.breaches.clone());
        let folder = report.display();
        printable(&format!("{faults}\n\n{breaches}\n\n{counts}, {} breaches: see {folder}\n", self.breaches.len()))
    }
}
