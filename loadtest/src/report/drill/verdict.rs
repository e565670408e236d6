//! Judges a drill. A loss fails it. A long wait does not, but is stated as a missed goal.

use super::super::run::Check;
use super::super::units::{count, latency};
use super::{DrillRecord, LinkRecord, PromotionRecord, RoundRecord, Verified};
use crate::run::examples;

impl RoundRecord {
    pub(crate) fn has_passed(&self) -> bool {
        let Verified { files_lost, sends_lost, sends_duplicated, .. } = &self.verified;
        let has_lost_nothing = files_lost.is_empty() && sends_lost.is_empty() && sends_duplicated.is_empty();
        has_lost_nothing && self.failure.is_none() && self.lack_of_effect().is_none()
    }

    /// The reason why the round proves nothing about the loss of a zone, although it reached the end of its fault.
    fn lack_of_effect(&self) -> Option<String> {
        let effect = self.effect?;
        let zone = &self.zone;
        let reason = if effect.acknowledged_by_lost_zone > 0 {
            format!("zone {zone} acknowledged {} uploads during the fault", effect.acknowledged_by_lost_zone)
        } else if !effect.is_declared_lost {
            format!("the cluster did not count zone {zone} as lost")
        } else if effect.acknowledged_by_survivor == 0 {
            "no upload was acknowledged during the fault".to_owned()
        } else {
            return None;
        };
        Some(format!("round {}: {reason}", self.number))
    }
}

impl DrillRecord {
    pub(crate) fn has_passed(&self) -> bool {
        self.checks().iter().all(|check| check.passed)
    }

    /// The rounds in which partners waited longer than the goal allows, or did not continue at all.
    fn slow_rounds(&self) -> usize {
        let is_slow = |round: &&RoundRecord| round.interruption_ms.is_none_or(|ms| ms > self.goal_ms as f64);
        self.rounds.iter().filter(is_slow).count()
    }

    pub(crate) fn is_goal_met(&self) -> bool {
        !self.rounds.is_empty() && self.slow_rounds() == 0
    }

    /// The result in two sentences.
    pub(crate) fn verdict(&self) -> String {
        let failed = self.checks().iter().filter(|check| !check.passed).count();
        let result = match failed {
            0 if self.is_of_promotions() => {
                format!("Passed: each file arrived once or was named in {} forced promotions.", self.restores.len())
            }
            0 => format!("Passed: nothing was lost or delivered twice in {} losses of a zone.", self.rounds.len()),
            _ => format!("FAILED: {failed} of {} checks did not pass.", self.checks().len()),
        };
        if self.is_of_promotions() { result } else { format!("{result} {}", self.goal()) }
    }

    fn goal(&self) -> String {
        let mut waits: Vec<f64> = self.rounds.iter().filter_map(|round| round.interruption_ms).collect();
        waits.sort_by(f64::total_cmp);
        let goal = format!("The time goal of {}", latency(self.goal_ms as f64));
        let Some(longest) = waits.last() else { return format!("{goal} was MISSED: uploads continued in no round.") };
        let figures = format!("median {}, longest {}", latency(waits[waits.len() / 2]), latency(*longest));
        match self.slow_rounds() {
            0 => format!("{goal} was met in every round ({figures})."),
            slow => format!("{goal} was MISSED in {slow} of {} rounds ({figures}).", self.rounds.len()),
        }
    }

    pub(crate) fn checks(&self) -> Vec<Check> {
        if self.is_of_promotions() {
            return self.checks_of_restores();
        }
        let verifications = || self.rounds.iter().map(|round| &round.verified).chain(&self.at_end);
        let check = |name: &str, wrong: fn(&Verified) -> &Vec<String>, of: fn(&Verified) -> u64, unit: &str| {
            let wrong: Vec<String> = verifications().flat_map(wrong).cloned().collect();
            // The verification at the end covers the uploads of all rounds.
            let compared = verifications().map(of).max().unwrap_or(0);
            let detail = match (wrong.len(), compared) {
                (0, 0) => "nothing was verified".to_owned(),
                (0, _) => format!("{} {unit}", count(compared)),
                (found, _) => format!("{found} findings: {}", examples(&wrong)),
            };
            Check { name: name.to_owned(), passed: wrong.is_empty() && compared > 0, detail }
        };
        let mut files =
            check("every acknowledged file is there", |one| &one.files_lost, |one| one.files, "files compared");
        let late: Vec<String> = verifications().flat_map(|one| &one.files_late).cloned().collect();
        if !late.is_empty() {
            files.detail = format!("{}; {} reads had to be repeated: {}", files.detail, late.len(), examples(&late));
        }
        let mut checks = vec![
            self.delays(),
            self.effects(),
            self.completion(),
            files,
            check("every scheduled send arrived", |one| &one.sends_lost, |one| one.sends, "files compared at the site"),
            check("no send arrived twice", |one| &one.sends_duplicated, |one| one.sends, "files arrived once"),
        ];
        checks.extend(self.digests.clone());
        checks.extend(self.promotion.as_ref().map(PromotionRecord::check));
        checks
    }

    fn delays(&self) -> Check {
        let describe = |link: &LinkRecord| {
            format!("{} ms {} (measured {})", link.round_trip_ms, link.name, latency(link.measured_ms))
        };
        let is_delayed = |link: &LinkRecord| link.measured_ms >= link.round_trip_ms as f64;
        Check {
            name: "the links had at least the stated round trips".to_owned(),
            passed: !self.links.is_empty() && self.links.iter().all(is_delayed),
            detail: self.links.iter().map(describe).collect::<Vec<_>>().join(", "),
        }
    }

    fn effects(&self) -> Check {
        let problems: Vec<String> = self.rounds.iter().filter_map(RoundRecord::lack_of_effect).collect();
        let effects = self.rounds.iter().filter_map(|round| round.effect);
        let uploads: u64 = effects.map(|effect| effect.acknowledged_by_survivor).sum();
        let evidence = format!(
            "during the faults, the surviving zone acknowledged {} uploads and the lost zone none",
            count(uploads)
        );
        Check {
            name: "every fault took effect under load".to_owned(),
            passed: problems.is_empty() && uploads > 0,
            detail: if problems.is_empty() { evidence } else { problems.join("; ") },
        }
    }

    fn completion(&self) -> Check {
        let of_round = |round: &RoundRecord| Some(format!("round {}: {}", round.number, round.failure.as_ref()?));
        let failures: Vec<String> = self.rounds.iter().filter_map(of_round).chain(self.failure.clone()).collect();
        let is_complete = self.rounds.len() == self.rounds_planned as usize && self.at_end.is_some();
        let completed = self.rounds.iter().filter(|round| round.failure.is_none()).count();
        let rounds = format!("{completed} of {} rounds", self.rounds_planned);
        Check {
            name: "uploads continued, and votes and copies returned, without an operator".to_owned(),
            passed: is_complete && failures.is_empty(),
            detail: [vec![rounds], failures].concat().join("; "),
        }
    }
}

impl PromotionRecord {
    fn check(&self) -> Check {
        let mut detail = format!(
            "announced: up to the last {}; lost: {} of {} files, from the last {}",
            latency(self.announced_ms as f64),
            self.lost_as_announced.len() + self.lost_unannounced.len(),
            count(self.files),
            latency(self.real_ms as f64),
        );
        if !self.lost_unannounced.is_empty() {
            detail = format!("{detail}; not announced: {}", examples(&self.lost_unannounced));
        }
        if self.files_promised == 0 {
            detail = format!("{detail}; the announcement promised no file");
        }
        let name = "the forced promotion of the reserve lost no more than it announced".to_owned();
        Check { name, passed: self.lost_unannounced.is_empty() && self.files_promised > 0, detail }
    }
}
