//! Schedules that deliver nothing, but prepare files for one that does.

use serde::Deserialize;

use super::action::ActionKind;
use super::route::{Route, Step};
use super::unrouted::Reach;
use super::{all_routes_of, rests};
use crate::names::{AccountName, FilePath};
use crate::state::State;

/// A file that passes more schedules before its delivery is followed only from the last ones.
const STAGES_MAX: usize = 3;

/// The settings that tell where a step leaves a file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Placing {
    folder: Option<String>,
    name: Option<String>,
    deletes_original: bool,
    original: Option<String>,
    results: Option<String>,
}

/// A place that a file is going to have. Placeholders stay in the path, where only a wildcard matches them.
#[derive(Clone)]
struct ExpectedPlace {
    path: FilePath,
    /// Otherwise only the run knows the name.
    has_name: bool,
}

impl ExpectedPlace {
    fn after(&self, placing: &Placing, keeps_name: bool) -> Self {
        let own = self.path.folders().last().unwrap_or_default();
        let folder = placing.folder.as_deref().unwrap_or("{folder}").replace("{folder}", own);
        let path =
            FilePath::parse(format!("{}/{}", folder.trim_matches('/'), self.path.file_name()).trim_start_matches('/'));
        let has_name = self.has_name && keeps_name && placing.name.is_none();
        Self { path: path.unwrap_or_else(|_| self.path.clone()), has_name }
    }

    fn is_selected_by(&self, step: &Step) -> bool {
        let Step::Action { kind: ActionKind::Select, settings } = step else { return false };
        let reach = Reach::of(settings);
        reach.fetched_before.is_none()
            && if self.has_name { reach.covers(&self.path, "") } else { reach.covers_folder(&self.path, "") }
    }
}

/// The places where these steps leave a selected file or its results. Steps that keep the original in place only make a side copy.
fn places_after(steps: &[Step], start: &ExpectedPlace) -> Vec<ExpectedPlace> {
    use ActionKind as K;
    let mut places = Vec::new();
    let mut present = Some(start.clone());
    let mut is_original = true;
    let mut takes_original = false;
    for step in steps.iter().take_while(|step| step.kind() != "select" && **step != Step::OnFailure) {
        let Some(place) = present.clone() else { break };
        let Step::Action { kind, settings } = step else {
            if matches!(step, Step::Command { returns_files: true, .. }) {
                present = Some(place.after(&Placing::default(), false));
                is_original = false;
            }
            continue;
        };
        let placing: Placing = serde_json::from_str(settings).unwrap_or_default();
        match kind {
            K::Copy => places.push(place.after(&placing, true)),
            K::Move | K::Rename | K::Delete => {
                takes_original |= is_original;
                present = (*kind != K::Delete).then(|| place.after(&placing, true));
            }
            K::Compress | K::Decompress | K::Encrypt | K::Decrypt | K::Sign | K::Verify | K::Convert => {
                takes_original |= is_original && placing.deletes_original;
                is_original = false;
                present = Some(place.after(&placing, false));
            }
            K::Afterwards => {
                let keeps_original = placing.original.as_deref() != Some("delete");
                takes_original |= !keeps_original || placing.folder.is_some();
                places.extend((keeps_original && placing.folder.is_some()).then(|| start.after(&placing, true)));
                present = (placing.results.as_deref() == Some("keep")).then(|| place.after(&placing, true));
            }
            _ => {}
        }
    }
    if takes_original { places.into_iter().chain(present).collect() } else { Vec::new() }
}

/// A search for the schedule that delivers a prepared file.
struct StageSearch<'a> {
    state: &'a State,
    account: &'a AccountName,
}

impl StageSearch<'_> {
    /// `is_guarded`: a guard has judged the file before this route. `stages` may precede the delivery.
    fn leads_to_delivery(&self, route: &Route, place: &ExpectedPlace, is_guarded: bool, stages: usize) -> bool {
        let is_guarded = is_guarded || route.has_guard();
        let mut selections = (0..route.steps.len()).filter(|index| place.is_selected_by(&route.steps[*index]));
        selections.any(|index| {
            if route.delivers_after(self.state, index) {
                return is_guarded && stages < STAGES_MAX;
            }
            let is_taken = |next: &ExpectedPlace| {
                let mut others = self.routes().filter(|other| other.steps != route.steps);
                others.any(|other| self.leads_to_delivery(other, next, is_guarded, stages - 1))
            };
            stages > 0 && places_after(&route.steps[index + 1..], place).iter().any(is_taken)
        })
    }

    fn routes(&self) -> impl Iterator<Item = &Route> {
        all_routes_of(self.state, self.account).filter(|route| !rests(self.state, self.account, route))
    }
}

impl Route {
    /// Whether this schedule takes the file away for another one, which delivers it after some guard has judged it.
    pub(crate) fn stages(&self, state: &State, account: &AccountName, path: &FilePath, is_guarded: bool) -> bool {
        let place = ExpectedPlace { path: path.clone(), has_name: true };
        state.formats().has(crate::Feature::BalancedDays)
            && StageSearch { state, account }.leads_to_delivery(self, &place, is_guarded, STAGES_MAX)
    }
}
