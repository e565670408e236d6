//! Counts the successful operations of the histories. A server that refuses everything satisfies the reference, but fails here.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Result, ensure};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TallyKind {
    Histories,
    Puts,
    Appends,
    /// Only resumes of a non-empty partial upload count.
    Resumes,
    Renames,
    Deletions,
    Reads,
    Breaks,
    Conflicts,
    QuotaRefusals,
    UnknownOutcomes,
}

impl TallyKind {
    fn words(self) -> &'static str {
        match self {
            Self::Histories => "histories",
            Self::Puts => "puts",
            Self::Appends => "appends",
            Self::Resumes => "resumes",
            Self::Renames => "renames",
            Self::Deletions => "deletions",
            Self::Reads => "compared reads",
            Self::Breaks => "broken connections",
            Self::Conflicts => "refused conflicts",
            Self::QuotaRefusals => "quota refusals",
            Self::UnknownOutcomes => "unknown outcomes",
        }
    }
}

/// With fewer histories, a kind of operation may be missing by chance.
const JUDGED_FROM: u64 = 40;
/// Required successes per 100 histories: a fraction of what a correct cluster achieves under faults.
const MINIMA: [(TallyKind, u64); 5] = [
    (TallyKind::Puts, 50),
    (TallyKind::Appends, 30),
    (TallyKind::Resumes, 8),
    (TallyKind::Renames, 5),
    (TallyKind::Deletions, 5),
];

#[derive(Clone, Debug, Default)]
pub(crate) struct Tally(BTreeMap<TallyKind, u64>);

impl Tally {
    pub(super) fn count(&mut self, what: TallyKind) {
        *self.0.entry(what).or_default() += 1;
    }

    pub(super) fn of(&self, what: TallyKind) -> u64 {
        self.0.get(&what).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (what, count) in &other.0 {
            *self.0.entry(*what).or_default() += count;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn check_minima(&self) -> Result<()> {
        let histories = self.of(TallyKind::Histories);
        for (what, percent) in MINIMA {
            let count = self.of(what);
            let least = histories * percent / 100;
            let is_enough = histories < JUDGED_FROM || count >= least;
            ensure!(is_enough, "{count} {} succeeded in {histories} histories; {least} are required", what.words());
        }
        Ok(())
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts: Vec<String> = self.0.iter().map(|(what, count)| format!("{count} {}", what.words())).collect();
        formatter.write_str(&counts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_refuses_every_resume_fails_the_check() {
        let mut tally = Tally(MINIMA.into_iter().chain([(TallyKind::Histories, 100)]).collect());
        tally.check_minima().unwrap();
        tally.0.remove(&TallyKind::Resumes);
        assert!(tally.check_minima().unwrap_err().to_string().starts_with("0 resumes succeeded"));
    }
}
