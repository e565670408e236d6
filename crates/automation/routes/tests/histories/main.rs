//! Generated histories of partners, operators and faults, with receivers that count what they get.
//! See `docs/design/generated-histories.md`.
//!
//! | file | subject |
//! |---|---|
//! | `flows`, `setup` | the routes and the settings of a history |
//! | `action`, `draw` | the lines of a history, and their random choice |
//! | `history` | replaying and shrinking |
//! | `world` | the state, the time and the faults |
//! | `partners`, `operators` | the commands of people |
//! | `worker`, `sending` | the commands of steps, and the sites |
//! | `rules`, `ledger`, `reporting` | the rules, and their checks of arrivals and of missing files |
//! | `examples` | written histories with known arrivals |
//! | `commands` | the place of each command in the draw |
//! | `open_faults` | the violations that the product still allows |

#![cfg(test)]

mod action;
mod commands;
mod draw;
mod examples;
mod flows;
mod history;
mod ledger;
mod open_faults;
mod operators;
mod partners;
mod reporting;
mod rules;
mod sending;
mod setup;
mod worker;
mod world;

use std::collections::BTreeSet;

use flows::Flow;
use history::History;
use rules::Violation;

/// The short form. Further histories follow until each command has been used.
const HISTORIES: u64 = 300;
const SEARCHED_MAX: u64 = 20_000;
const SHRUNK_LINES_MAX: usize = 12;

#[test]
fn histories_break_no_rule_except_by_an_open_fault() {
    let count =
        std::env::var("HISTORIES").map_or(HISTORIES, |count| count.parse().expect("HISTORIES must be a number"));
    let mut unused: BTreeSet<_> = commands::DRAWN.iter().copied().collect();
    for (seed, flow) in (0..count.max(SEARCHED_MAX)).zip(Flow::ALL.into_iter().cycle()) {
        if seed >= count && unused.is_empty() {
            break;
        }
        let (history, world) = History::draw(flow, seed);
        unused.retain(|command| !world.accepted.contains(command));
        let is_new = |violation: &Violation| !open_faults::ALL.iter().any(|fault| fault.may_explain(flow, violation));
        if world.ledger.violations.iter().any(is_new) {
            panic!("seed {seed}: {}", history.shrunk(is_new).report());
        }
    }
    assert!(unused.is_empty(), "no history has used {unused:#?}");
}

#[test]
fn the_draw_finds_each_open_fault_and_shrinks_it() {
    for fault in open_faults::ALL {
        let draw = |seed| History::draw(fault.flows[0], seed);
        let is_example = |violation: &Violation| fault.has_example(violation);
        let found =
            (fault.seed..fault.seed + SEARCHED_MAX).find(|seed| draw(*seed).1.ledger.violations.iter().any(is_example));
        let seed = found.unwrap_or_else(|| panic!("if this fault is repaired, remove it: {}", fault.title));
        let shrunk = draw(seed).0.shrunk(is_example);
        println!("{}, seed {seed}: {}", fault.title, shrunk.report());
        assert!(shrunk.actions.len() <= SHRUNK_LINES_MAX, "{}", fault.title);
    }
}
