//! Edits expectations, and reports each change of a deadline's state.

use std::sync::Arc;

use super::Expectations;
use super::expectation::{Expectation, ExpectationKey, ExpectationOwner, ExpectedFiles, WatchKey, watched_expectation};
use super::results::record_deadline_result;
use super::uncertainty::deadline_uncertainty;
use super::watch::{Deadline, DeadlineChange, DeadlinePlan, DeadlineState, DeadlineWatch};
use crate::ids::NodeId;
use crate::outcome::{Outcome, Rejection, check_version};
use crate::queue::{self, MailKind};
use crate::state::State;
use crate::tracking::{self, FeedFact};
use crate::{ExpectationTooLarge, NoSuchAccount, NoSuchExpectation, NoSuchGroup, TooManyExpectations, legacy};

const MAIL: MailKind = MailKind { kind: Expectation::MAIL_KIND, lane: "expected-files", is_alarm: true };

impl Expectations {
    /// The primary removes the deadlines afterwards, because a group can have thousands.
    pub(super) fn remove_expectation(
        &mut self,
        key: &ExpectationKey,
        expected_version: Option<u64>,
    ) -> Result<Outcome, Rejection> {
        let row = self.rows.get(key).ok_or_else(|| NoSuchExpectation { name: key.to_string() })?;
        check_version(expected_version, row.version)?;
        self.rows.remove(key);
        Ok(Outcome::Done)
    }

    pub(crate) fn remove_expectations_of(&mut self, owner: ExpectationOwner) {
        if let ExpectationOwner::Account(account) = &owner {
            for key in self.watch_keys_of(account) {
                self.watches.remove(&key);
            }
        }
        let keys: Vec<_> = self.expectations_of(owner).map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.rows.remove(&key);
        }
    }

    pub(super) fn watch_or_new(&self, key: &WatchKey, expectation: &Expectation) -> DeadlineWatch {
        self.deadline_watch(key, expectation).cloned().unwrap_or_else(|| DeadlineWatch::new(expectation))
    }

    pub(crate) fn drop_deadlines_before(&mut self, now_ms: u64, doubted_since_ms: Option<u64>) {
        self.watches.change_all(|watch| watch.continue_at(now_ms, doubted_since_ms));
    }
}

pub(super) fn check_expectation_owner(state: &State, owner: &ExpectationOwner) -> Result<(), Rejection> {
    match owner {
        ExpectationOwner::Account(name) if !state.partners.accounts().contains(name) => {
            Err(NoSuchAccount { name: name.clone() }.into())
        }
        ExpectationOwner::Group(name) if !state.partners.groups().contains(name) => {
            Err(NoSuchGroup { name: name.clone() }.into())
        }
        _ => Ok(()),
    }
}

pub(super) fn put_expectation(
    state: &mut State,
    key: &ExpectationKey,
    expectation: &Expectation,
    expected_version: Option<u64>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    check_expectation_owner(state, &key.owner)?;
    let former = state.expectations.rows.get(key);
    check_version(expected_version, former.map_or(0, |row| row.version))?;
    let files = ExpectedFiles::COUNT_MAX;
    let bytes = Expectation::BYTES_MAX;
    if !(1..=files).contains(&expectation.files.count) || expectation.json().len() > bytes {
        return Err(ExpectationTooLarge { files: files.into(), bytes: bytes as u64 }.into());
    }
    let of_owner = Expectation::OF_OWNER_MAX;
    let all = Expectation::ALL_MAX;
    let is_full = state.expectations.rows.len() >= all
        || state.expectations.expectations_of(key.owner.clone()).count() >= of_owner;
    if former.is_none() && is_full {
        return Err(TooManyExpectations { of_owner: of_owner as u64, all: all as u64 }.into());
    }
    let first_version = former.filter(|row| !row.is_paused).map(|row| row.first_version);
    state.advance_clock(now_ms);
    let version = state.next_version();
    let changed_ms = state.header.clock_ms;
    let first_version = first_version.unwrap_or(version);
    state
        .expectations
        .rows
        .insert(key.clone(), Expectation { version, first_version, changed_ms, ..expectation.clone() });
    Ok(Outcome::Version(version))
}

/// Repeating the command changes nothing, so two primaries cannot both report a state.
pub(super) fn advance_deadlines(
    state: &mut State,
    key: WatchKey,
    plan: Option<&DeadlinePlan>,
    node: NodeId,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if state.predates_correction(now_ms) {
        return Err(Rejection::ConditionFailed);
    }
    let Some(expectation) = watched_expectation(state, &key).cloned() else {
        state.expectations.watches.remove(&key);
        return Ok(Outcome::Done);
    };
    state.advance_clock(now_ms);
    // Only a tick, for which the primary has compared the nodes' clocks, can make deadlines pass that are far ahead.
    let now_ms = state.header.clock_ms;
    let mut watch = state.expectations.watch_or_new(&key, &expectation);
    if let Some(plan) = plan {
        super::recounting::count_earlier_uploads(state, &key.0, &expectation, plan, &mut watch);
    }
    let mut report = |deadline: &mut Deadline, former: DeadlineState, had_result: Option<bool>| {
        if let Some(had_result) = had_result {
            record_deadline_result(state, &key.0, deadline.times.due_ms, had_result.then_some(former), deadline.state);
        }
        if deadline.state != former {
            report_deadline(state, &key, &expectation, deadline, node);
        }
    };
    // A deadline that is not over is judged only under its new plan.
    if plan.is_none() || watch.passed_ms(now_ms) != watch.passed_ms(0) {
        watch.judge(now_ms, &mut report);
    }
    if let Some(plan) = plan {
        watch.plan(plan, &expectation);
        watch.judge(now_ms, &mut report);
    }
    state.expectations.watches.insert(key, watch);
    Ok(Outcome::Done)
}

fn report_deadline(
    state: &mut State,
    key: &WatchKey,
    expectation: &Expectation,
    deadline: &mut Deadline,
    node: NodeId,
) {
    let due_ms = deadline.times.due_ms;
    let has_partner_text = legacy::has_partner_texts(state);
    let partner = state.partner_name(key.0.as_str());
    let watch = state.expectations.watch_or_new(key, expectation);
    let uncertainty = deadline_uncertainty(state, expectation, &watch, deadline);
    let mail = expectation.mail_route(key, &partner, deadline, has_partner_text, uncertainty).map(|route| {
        let data = serde_json::json!({ "expectation": key.1.name, "state": deadline.state.name(), "due_ms": due_ms });
        queue::queue_mail(state, MAIL, &key.0, due_ms, data.to_string(), route, node)
    });
    deadline.mail = mail.clone().or(deadline.mail.take());
    let change = Arc::new(DeadlineChange {
        account: key.0.clone(),
        expectation: key.1.clone(),
        kind: expectation.files.kind,
        state: deadline.state,
        due_ms,
        counted: deadline.files.len() as u32,
        needed: deadline.needed,
        mail,
    });
    let fact = if uncertainty.is_some() { FeedFact::UncertainDeadline(change) } else { FeedFact::Deadline(change) };
    tracking::add_to_feed(state, fact);
}
