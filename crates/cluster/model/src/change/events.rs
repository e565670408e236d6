//! Describes an operator's action on events: the state of each event that it changed, and the steps that they run from now on.

use super::partners::Owners;
use super::rows::{self, Row};
use super::subjects::Subject;
use crate::ids::EventId;
use crate::queue::EventRecord;
use crate::routes::Route;
use crate::state::State;

/// Formats numbers as ranges, such as `3, 7-12`.
pub fn in_ranges(numbers: impl IntoIterator<Item = u64>) -> String {
    let mut runs: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match runs.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(number) => *last = number,
            _ => runs.push((number, number)),
        }
    }
    let text = |(first, last): &(u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    runs.iter().map(text).collect::<Vec<_>>().join(", ")
}

pub(super) fn name_of(events: &[EventId]) -> String {
    format!("{} {}", if events.len() == 1 { "event" } else { "events" }, in_ranges(events.iter().map(|id| id.0)))
}

/// The events before and after the action, without the refused ones.
pub(super) fn sides(before: &State, after: &State, events: &[EventId]) -> [Subject; 2] {
    let (mut old, mut new, mut owners) = (Row::default(), Row::default(), Owners::default());
    let mut rerouted: Vec<([&Route; 2], Vec<EventId>)> = Vec::new();
    for former in events.iter().filter_map(|id| before.queue.events().get(id)) {
        let current = after.queue.events().get(&former.id);
        if current == Some(former) {
            continue;
        }
        let name = event_in_words(former);
        old = old.with(&name, former.state.name());
        new = new.with(&name, current.map_or("ended", |event| event.state.name()));
        owners.accounts.insert(former.account.clone());
        let Some(current) = current.filter(|event| event.route.steps != former.route.steps) else { continue };
        let routes: [&Route; 2] = [&former.route, &current.route];
        match rerouted.iter_mut().find(|(other, _)| *other == routes) {
            Some((_, ids)) => ids.push(former.id),
            None => rerouted.push((routes, vec![former.id])),
        }
    }
    for (routes, ids) in &rerouted {
        let [former, current] = routes.map(|route| Row::default().with("steps", rows::steps(&route.steps)).0);
        (old, new) = (old.with(&name_of(ids), former), new.with(&name_of(ids), current));
    }
    [old, new].map(|row| Subject::new(name_of(events), Some(row)).of(owners.clone()))
}

fn event_in_words(event: &EventRecord) -> String {
    let what = event.file().map_or_else(|| event.kind.name().to_owned(), |file| file.path.to_string());
    format!("event {} ({what} of {})", event.id, event.account)
}
