//! Paths at sites for which the order matters: a file replaces the one before it, or a trigger announces the last one.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::copies::RunEnd;
use super::flights::{Flight, FlightKey, FlightStage, FlightTerm, LeftOut};
use super::objection::Objection;
use super::passage::Passage;
use super::ruling::Judge;

use super::Gate;
use crate::ids::{EventId, Sha256, TransferId};
use crate::indexed_table::IndexedRow;
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, EventState};
use crate::runs::{DeliveryState, SendFollowUp};
use crate::state::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SitePlace {
    /// The digest of the site and the path.
    pub(super) digest: Sha256,
    file: TransferId,
    pub(super) replaces: bool,
    pub(super) has_trigger: bool,
    /// The digest with the step's own site, if `digest` is that of an alias. Both get the version, because the alias may be removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    own_digest: Option<Sha256>,
}

/// The last field counts only if it is set, so that stored snapshots keep their digests.
impl Hash for SitePlace {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.digest, self.file, self.replaces, self.has_trigger).hash(hasher);
        if let Some(digest) = self.own_digest {
            digest.hash(hasher);
        }
    }
}

/// The file that was last delivered to a path with `replaces`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LatestVersion {
    account: AccountName,
    pub(super) run: EventId,
    file: TransferId,
    is_in_doubt: bool,
}

impl IndexedRow for LatestVersion {
    type Term = EventId;

    fn terms(&self) -> impl Iterator<Item = EventId> {
        std::iter::once(self.run)
    }
}

/// Remembers the paths of a step's files from position `first` onwards, where their order matters.
pub(crate) fn note_places(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    site: &str,
    first: u32,
    paths: &[FilePath],
) {
    let Some(passage) = Passage::of(state, event, step) else { return };
    let Some(terms) = &passage.terms else { return };
    let known = state.runs.deliveries(event.id, step);
    let mut places = Vec::new();
    let mut aliases = None;
    for ((position, one), path) in (0..).zip(passage.files.iter()).skip(first as usize).zip(paths) {
        // Each upload to such a name makes a new generation on a mainframe.
        let is_generation = path.as_str().contains("(+");
        let place = (terms.replaces || terms.trigger.is_some() || is_generation).then(|| {
            let aliases = aliases.get_or_insert_with(|| super::aliases::aliases_of(state, site));
            let own = digest_at(site, path);
            let digest = digest_in_use(state, own, aliases, path);
            SitePlace {
                digest,
                file: one.file.transfer,
                replaces: terms.replaces && !is_generation,
                has_trigger: terms.trigger.is_some(),
                own_digest: (digest != own).then_some(own),
            }
        });
        // The name of a file in flight comes from the site.
        if known.state_of(position) == DeliveryState::NotDelivered {
            places.push((passage.key_at(position), place));
        }
    }
    for (key, place) in places {
        set_place(&mut state.gate, key, place);
    }
}

fn digest_at(site: &str, path: &FilePath) -> Sha256 {
    super::digest_of(&format!("{site}/{path}"))
}

/// The files of a step with a trigger that have arrived at another site or path than they would now.
pub fn arrived_elsewhere(state: &State, event: EventId, step: u32, site: &str, paths: &[FilePath]) -> BTreeSet<u32> {
    let aliases = super::aliases::aliases_of(state, site);
    let is_elsewhere = |(key, flight): &(&FlightKey, &Flight)| {
        let Some((place, path)) = flight.place.zip(paths.get(key.position as usize)) else { return false };
        let mut digests = [site].into_iter().chain(aliases.iter().copied()).map(|site| digest_at(site, path));
        !digests.any(|digest| digest == place.digest || Some(digest) == place.own_digest)
    };
    let arrived =
        state.gate.flights_of(event).filter(|(key, one)| key.step == step && one.stage == FlightStage::Arrived);
    arrived.filter(is_elsewhere).map(|(key, _)| key.position).collect()
}

/// The digest that all aliases use for a path: the one with deliveries in progress, or else with the latest version.
fn digest_in_use(state: &State, own: Sha256, aliases: &[&str], path: &FilePath) -> Sha256 {
    let rank = |digest: &Sha256| {
        let terms = [FlightTerm::Place(*digest), FlightTerm::Line(*digest)];
        let is_busy = terms.into_iter().any(|term| state.gate.flights.with(term).next().is_some());
        (is_busy, state.gate.versions.get(digest).map(|latest| (latest.run, latest.file)))
    };
    aliases.iter().map(|alias| digest_at(alias, path)).chain([own]).max_by_key(rank).unwrap_or(own)
}

/// Resets the row of a file that is due. The record of its temporary file stays.
pub(super) fn set_place(gate: &mut Gate, key: FlightKey, place: Option<SitePlace>) {
    let upload = gate.flights.remove(&key).and_then(|flight| flight.only_upload());
    if place.is_some() || upload.is_some() {
        gate.flights.insert(key, Flight { place, ..upload.unwrap_or_default() });
    }
}

pub(super) fn note_version(state: &mut State, event: &EventRecord, place: &SitePlace, end: Option<RunEnd>) {
    let versions = &mut state.gate.versions;
    let is_in_doubt = end == Some(RunEnd::InDoubt);
    let is_overtaken = versions.get(&place.digest).is_some_and(|latest| latest.run > event.run_id());
    let is_older = versions.get(&place.digest).is_some_and(|latest| latest.file > place.file);
    // An overtaken delivery may be confirmed long after it has happened.
    if !place.replaces || (is_overtaken && is_older) || (is_in_doubt && (is_overtaken || is_older)) {
        return;
    }
    let file = place.file.recorded();
    for digest in [place.digest].into_iter().chain(place.own_digest) {
        versions
            .insert(digest, LatestVersion { account: event.account.clone(), run: event.run_id(), file, is_in_doubt });
        let oldest = versions.by_term().next().map(|(_, digest)| *digest);
        if let Some(oldest) = oldest.filter(|_| versions.len() > state.limits.replaced_paths) {
            versions.remove(&oldest);
        }
    }
}

fn has_begun(state: &State, event: EventId, step: u32) -> bool {
    state.runs.deliveries(event, step) != crate::Deliveries::default()
}

fn owes_trigger(state: &State, event: &EventRecord, key: &FlightKey) -> bool {
    let files = state.runs.files().get(&event.id).map_or(1, Vec::len) as u32;
    let trigger = SendFollowUp::Trigger.position(key.position, files);
    let is_passed = state.runs.run_failure(event.id).is_some() && key.step < event.next_step;
    let is_open_fallback =
        || super::copies_after_failure(event, key.step) && !is_passed && has_begun(state, event.id, key.step);
    (state.runs.open_step(event) == key.step || is_open_fallback())
        && state.runs.deliveries(event.id, key.step).state_of(trigger) != DeliveryState::Delivered
}

impl Judge<'_> {
    pub(super) fn examine_place(&mut self, position: u32) {
        let Passage { state, event, run, .. } = *self.passage;
        let Some(place) = state.gate.flights.get(&self.passage.key_at(position)).and_then(|own| own.place) else {
            return;
        };
        let is_first = self.searched_places.is_empty();
        if !self.searched_places.insert(place.digest) {
            return;
        }
        if is_first && place.has_trigger {
            self.examine_set();
        }
        for (key, flight) in state.gate.flights.with(FlightTerm::Place(place.digest)) {
            let Some(other) = state.queue.events().get(&key.event).filter(|other| other.id != event.id) else {
                continue;
            };
            let Some(other_place) = flight.place else { continue };
            // An earlier version whose attempt has ended cannot arrive after this one: its next attempt passes the gate.
            let is_later = other.run_id() > run.id || other_place.file.recorded() > place.file;
            let may_win = is_later || matches!(other.state, EventState::Leased(_));
            if other_place.has_trigger && owes_trigger(state, other, key) {
                // That run's failure steps may wait for a trigger that those of this run owe.
                let has_failed = state.runs.run_failure(other.id).is_some() && !self.passage.handles_failure();
                let advice = if has_failed { " (if it waits for this event too, cancel one of them)" } else { "" };
                self.wait_for(other.id, &format!("to send the trigger for its file of the same name{advice}"));
            } else if place.replaces && flight.stage == FlightStage::Begun && may_win {
                self.wait_for(other.id, "to finish its delivery under the same name");
            }
        }
        if place.replaces {
            self.examine_line(&place);
            self.examine_version(position, &place);
        }
    }

    /// Two steps that deliver the same names in another order would each wait for the other's triggers. So a step begins only while
    /// no other one has begun with any of its names.
    fn examine_set(&mut self) {
        let Passage { state, event, index, .. } = *self.passage;
        if has_begun(state, event.id, index) {
            return;
        }
        let own = state.gate.flights_of(event.id).filter(|(key, _)| key.step == index);
        let places: BTreeSet<_> = own.filter_map(|(_, flight)| Some(flight.place?.digest)).collect();
        if places.len() == 1 {
            return;
        }
        let terms = places.into_iter().flat_map(|digest| [FlightTerm::Place(digest), FlightTerm::Line(digest)]);
        let rival = terms.flat_map(|term| state.gate.flights.with(term)).find(|(key, flight)| {
            let other = state.queue.events().get(&key.event).filter(|other| other.id != event.id);
            flight.place.is_some_and(|place| place.has_trigger)
                && other.is_some_and(|other| has_begun(state, other.id, key.step) && owes_trigger(state, other, key))
        });
        if let Some((key, _)) = rival {
            self.wait_for(key.event, "to send the triggers for its files of the same names");
        }
    }

    /// A version that cannot be left out would be held if this one overtook it, so it goes first unless it has failed.
    fn examine_line(&mut self, place: &SitePlace) {
        let Passage { state, event, run, index, .. } = *self.passage;
        if has_begun(state, event.id, index) || (self.passage.can_leave_out() && !state.gate.is_guarded(place.file)) {
            return;
        }
        let line = state.gate.flights.with(FlightTerm::Line(place.digest));
        let line = line.filter(|(_, flight)| flight.place.is_some_and(|other| other.replaces));
        let earlier = line.filter_map(|(key, _)| state.queue.events().get(&key.event)).find(|other| {
            let is_active =
                matches!(other.state, EventState::Ready { .. } | EventState::Waiting { .. } | EventState::Leased(_));
            other.run_id() < run.id && is_active && other.failures == 0
        });
        if let Some(earlier) = earlier {
            self.wait_for(earlier.id, "to deliver its earlier version");
        }
    }

    /// A file is outdated if both it and its run are older. If only one of them is, a person has repeated or renamed a file.
    fn examine_version(&mut self, position: u32, place: &SitePlace) {
        let Passage { state, run, .. } = *self.passage;
        let versions = &state.gate.versions;
        let Some(latest) = versions.get(&place.digest) else {
            let is_before_all = versions.by_term().next().is_some_and(|(oldest, _)| run.id < *oldest);
            if versions.len() >= state.limits.replaced_paths && is_before_all {
                self.add_objection(position, place.file, Objection::UnknownVersion);
            }
            return;
        };
        let has_no_age = place.file.recorded() == TransferId(0);
        let is_overtaken = run.id < latest.run && (place.file != latest.file || has_no_age);
        let is_older = place.file < latest.file && !has_no_age;
        // A guarded file, an archive of several files, or another partner's file may hold payments that the later one lacks.
        let is_dispensable = latest.account == run.account
            && !latest.is_in_doubt
            && !state.gate.is_guarded(place.file)
            && self.passage.transfers_at(position).len() == 1;
        // A schedule that leaves its files in their folder sends all versions again, the latest one last.
        let is_followed = || self.passage.positions_of(latest.file).iter().any(|at| *at > position);
        let is_trusted =
            self.passage.scheduled_work().is_some() && (!state.parameters.asks_when_in_doubt() || is_followed());
        if is_overtaken && is_older && is_dispensable && self.passage.can_leave_out() {
            self.ruling.left_out.insert(position, LeftOut::ReplacedBy(latest.file));
        } else if is_overtaken || (is_older && !is_trusted) {
            self.add_objection(position, place.file, Objection::LaterVersion { file: latest.file });
        }
    }
}
