//! `events/causes`: events that are waiting for an operator, grouped by partner and cause, so that one decision covers many events.

use std::collections::BTreeMap;

use actix_web::web;
use flotilla_api::{CauseView, Page, from_ms};
use flotilla_model::administrators::UnitView;
use flotilla_model::{AccountName, EventId, EventRecord, EventState, State, TransferId};
use flotilla_routes::{StepChange, StepView};

use super::steps;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::server::{ReadOf, Scope};

/// The maximum number of events examined. If there are more, the group counts are underestimates.
const EVENTS_MAX: usize = 100_000;
/// A number with at least this many digits is assumed to be case-specific, such as a time, a port or an order number.
const DIGITS_MIN: usize = 4;
const TEMPORARY_PREFIX: &str = ".flotilla-";

pub(super) fn add(routes: &mut Routes) {
    routes
        .get("/events/causes", list)
        .named("listCauses", "Failed events and those with an unknown outcome, by account and cause")
        .explained(
            "The largest group comes first. Reasons that differ only in numbers of four or more digits count as one cause.",
        );
}

async fn list(admin: web::Data<Admin>, scope: ReadOf) -> Result<web::Json<Page<CauseView>>, ApiError> {
    let items = all(&admin, scope).await?.into_iter().map(|group| group.view).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Events that share a cause.
pub struct Group {
    pub view: CauseView,
    pub ids: Vec<u64>,
    /// The site of the failed step.
    pub site: Option<String>,
    /// The file of the latest event, if the account has sent it.
    pub file: Option<CauseFile>,
}

/// A file that stands for its group.
pub struct CauseFile {
    pub transfer: TransferId,
    pub path: String,
    /// Whether the event is the file's own run, about which the file's page decides.
    pub is_own_run: bool,
}

fn file_of(state: &State, event: &EventRecord) -> Option<CauseFile> {
    let file = event.file()?;
    let row = state.transfer(file.transfer).filter(|row| row.account == event.account)?;
    Some(CauseFile { transfer: file.transfer, path: file.path.to_string(), is_own_run: row.event == Some(event.id) })
}

fn site_of(step: &StepView) -> Option<String> {
    let site = match step.as_change() {
        StepChange::Send(send) => &send.site,
        StepChange::Fetch(fetch) => &fetch.site,
        _ => return None,
    };
    (!site.is_empty() && !site.contains('{')).then(|| site.clone())
}

/// All groups, largest first.
pub async fn all(admin: &Admin, ReadOf(scope): ReadOf) -> Result<Vec<Group>, ApiError> {
    let state = admin.view().state;
    web::block(move || groups(&state, &scope)).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// The ids of one group's events, from an up-to-date view. `reason` may be the failure reason of any event in the group.
pub async fn ids(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: &str,
    state_name: &str,
    reason: &str,
) -> Result<Vec<u64>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let wanted = (account.to_owned(), state_name.to_owned(), cause(reason));
    let found = move || {
        let is_meant = |group: &Group| {
            let view = &group.view;
            view.account == wanted.0 && view.state == wanted.1 && cause(&view.reason) == wanted.2
        };
        groups(&state, &scope).into_iter().find(is_meant).map(|group| group.ids).unwrap_or_default()
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

fn groups(state: &State, scope: &Scope) -> Vec<Group> {
    let mut groups: BTreeMap<(&AccountName, bool, String), Vec<&EventRecord>> = BTreeMap::new();
    let rows = state.queue.dead_events(EventId(0)).chain(state.queue.events_with_unknown_outcome(EventId(0)));
    for row in rows.filter(|row| scope.covers(&row.account)).take(EVENTS_MAX) {
        let Some((reason, _, is_unclear)) = trouble(row) else { continue };
        groups
            .entry((&row.account, is_unclear, cause(&scope.view(state).text_of_run(row.id, reason))))
            .or_default()
            .push(row);
    }
    let mut groups: Vec<Group> = groups.into_values().filter_map(|rows| group(state, scope, &rows)).collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.view.count));
    groups
}

/// Returns the reason, the time, and whether the outcome is unknown.
fn trouble(row: &EventRecord) -> Option<(&str, u64, bool)> {
    match &row.state {
        EventState::Dead { reason, since_ms } => Some((reason, *since_ms, false)),
        EventState::OutcomeUnknown { reason, since_ms, .. } => Some((reason, *since_ms, true)),
        _ => None,
    }
}

fn group(state: &State, scope: &Scope, rows: &[&EventRecord]) -> Option<Group> {
    let times = rows.iter().filter_map(|row| Some(trouble(row)?.1));
    let latest = rows.iter().max_by_key(|row| trouble(row).map(|(_, at_ms, _)| at_ms))?;
    let (reason, latest_ms, _) = trouble(latest)?;
    let step = latest.route.steps.get(latest.next_step as usize).map(steps::describe);
    let step = scope.shown(state, Vec::from_iter(step)).pop();
    let site = step.as_ref().and_then(site_of);
    let step = step.map(|step| step.summary());
    let view = CauseView {
        account: latest.account.to_string(),
        state: latest.state.name().to_owned(),
        reason: scope.view(state).text_of_run(latest.id, reason),
        step: step.map(|(kind, on)| format!("{kind} {on}").trim().to_owned()),
        count: rows.len() as u64,
        files: super::site_failures::affected_files(state, rows),
        since: from_ms(times.min().unwrap_or(latest_ms)),
        latest: from_ms(latest_ms),
        example: latest.id,
    };
    Some(Group { view, ids: rows.iter().map(|row| row.id.0).collect(), site, file: file_of(state, latest) })
}

pub(super) fn cause_of(view: UnitView<'_>, row: &EventRecord) -> Option<String> {
    trouble(row).map(|(reason, ..)| cause(&view.text_of_run(row.id, reason)))
}

/// Removes the identifier from each temporary name at a site, such as `.flotilla-cf22…-6.part`.
fn without_temporary_names(reason: &str) -> String {
    let mut parts = reason.split(TEMPORARY_PREFIX);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        text.push_str(TEMPORARY_PREFIX);
        text.push_str(part.trim_start_matches(|character: char| character.is_ascii_hexdigit() || character == '-'));
    }
    text
}

/// Removes the case-specific numbers and temporary names from a reason.
pub(super) fn cause(reason: &str) -> String {
    let reason = without_temporary_names(reason);
    let mut cause = String::with_capacity(reason.len());
    let mut digits = String::new();
    for character in reason.chars().chain(['\0']) {
        if character.is_ascii_digit() {
            digits.push(character);
            continue;
        }
        cause.push_str(if digits.len() < DIGITS_MIN { &digits } else { "#" });
        digits.clear();
        cause.push(character);
    }
    // Remove the sentinel character that was appended to terminate the last number.
    cause.pop();
    cause
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_specific_numbers_do_not_create_separate_causes() {
        assert_eq!(cause("404 Not Found: order 81234"), cause("404 Not Found: order 9900"));
        assert_ne!(cause("404 Not Found: order 81234"), cause("500 Server Error: order 81234"));
        assert_eq!(cause("at 20261221T101500"), cause("at 20261222T084501"));
        assert_eq!(cause("full: /e/.flotilla-cf225a-6.part"), cause("full: /e/.flotilla-0b7e1f-12.part"));
        assert_ne!(cause("full: /e/.flotilla-cf225a-6.part"), cause("full: /f/.flotilla-cf225a-6.part"));
    }
}
