//! Generated histories of partners, operators and faults, with receivers that count what they get.
//! See `docs/design/generated-histories.md`.
//!
//! | file | subject |
//! |---|---|
//! | `flows`, `setup` | the routes and the settings of a history |
//! | `action`, `draw` | the lines of a history, and their random choice |
//! | `history` | replaying and shrinking |
//! | `world` | the state, the time and the faults |
//! | `partners`, `uploads` | the commands of partners |
//! | `operators`, `requests`, `administration` | decisions, their late approval, and changes of the configuration |
//! | `recoveries`, `late_files` | saved states, and the ways back from them |
//! | `worker`, `sending` | the commands of steps, and the sites |
//! | `shares` | the shared folders, and the account that collects from them |
//! | `rules`, `ledger`, `reporting`, `states` | the rules, and their checks of arrivals, of missing files and of the transfer log |
//! | `balances` | the reconciliation, compared with the counts of the receivers |
//! | `answers` | the outcomes that senders are told |
//! | `coverage` | how often those two checks apply |
//! | `examples` | written histories with known arrivals |
//! | `merged_facts` | written histories in which late files join the records of two sites |
//! | `commands` | the place of each command in the draw |

#![cfg(test)]

mod action;
mod administration;
mod answers;
mod balances;
mod commands;
mod coverage;
mod draw;
mod examples;
mod flows;
mod history;
mod late_files;
mod ledger;
mod merged_facts;
mod operators;
mod partners;
mod recoveries;
mod reporting;
mod requests;
mod rules;
mod sending;
mod setup;
mod shares;
mod states;
mod uploads;
mod worker;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use coverage::Coverage;
use draw::{Draw, Plan};
use flotilla_model::Release;
use flows::Flow;
use history::History;
use rules::{Rule, Violation};

/// The short form. Further histories follow until each command has been used.
const HISTORIES: u64 = 300;
const LATE_HISTORIES: u64 = 300;
const SEARCHED_MAX: u64 = 20_000;
const SHRUNK_LINES_MAX: usize = 12;

fn number_from(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect(variable))
}

#[test]
fn histories_break_no_rule() {
    check_histories(Draw::free_plan, HISTORIES, commands::DRAWN);
}

#[test]
fn late_histories_break_no_rule() {
    check_histories(Draw::late_plan, LATE_HISTORIES, &[]);
}

fn check_histories(plan: Plan, default_count: u64, required_commands: &[&str]) {
    let count = number_from("HISTORIES").unwrap_or(default_count);
    let first = number_from("FIRST_SEED").unwrap_or(0);
    let only = std::env::var("FLOWS").ok();
    let mut unused: BTreeSet<_> = required_commands.iter().copied().filter(|_| only.is_none()).collect();
    let mut reports = BTreeMap::new();
    let mut coverage = Coverage::default();
    for seed in first..first + count.max(SEARCHED_MAX) {
        if seed >= first + count && unused.is_empty() {
            break;
        }
        let flow = Flow::ALL[seed as usize % Flow::ALL.len()];
        if only.as_ref().is_some_and(|name| !format!("{flow:?}").contains(name)) {
            continue;
        }
        let (history, world) = History::draw(plan, flow, seed, Release::newest());
        coverage.add(&world);
        unused.retain(|command| !world.accepted.contains(command));
        if let Some(rule) = world.ledger.violations.first().map(|one| one.rule) {
            let report = || format!("seed {seed}: {}\n", history.shrunk(|other| other.rule == rule).report());
            reports.entry((rule, flow as usize)).or_insert_with(report);
        }
    }
    assert!(reports.is_empty(), "{}{coverage:?}", reports.into_values().collect::<String>());
    assert!(unused.is_empty(), "no history has used {unused:#?}");
    if count >= default_count && only.is_none() {
        coverage.assert_sufficient();
    }
}

/// A cluster has no gate until its upgrade is finished, so it shows that the draw finds faults.
#[test]
fn without_the_gate_the_draw_breaks_the_rules_and_shrinks_each_failure() {
    for (rule, flow) in [
        (Rule::NoRepetition, Flow::Batch),
        (Rule::NoTwin, Flow::OneSite),
        (Rule::NoReplacedFile, Flow::SharedCopies),
        (Rule::NoTwin, Flow::SharedUploads),
        (Rule::NoContinuation, Flow::OneSite),
        (Rule::NoWithdrawnFile, Flow::OneSite),
        (Rule::NoFileOfStoppedSender, Flow::OneSite),
        (Rule::CutOffHolds, Flow::Batch),
        (Rule::LatestVersionWins, Flow::Versions),
        (Rule::TriggerFollowsItsFile, Flow::Triggers),
        (Rule::UncollectedFileIsKept, Flow::Statements),
        (Rule::NameIsFree, Flow::OneSite),
        (Rule::FailureIsMailed, Flow::TwoSites),
        (Rule::DeliveredOrListed, Flow::OneSite),
    ] {
        let is_example = |violation: &Violation| violation.rule == rule;
        let mut drawn = (0..SEARCHED_MAX).map(|seed| History::draw(Draw::free_plan, flow, seed, Release::PREVIOUS));
        let found = drawn.find(|(_, world)| world.ledger.violations.iter().any(is_example));
        let shrunk = found.unwrap_or_else(|| panic!("no history breaks {rule:?}")).0.shrunk(is_example);
        assert!(shrunk.actions.len() <= SHRUNK_LINES_MAX, "{}", shrunk.report());
    }
}
