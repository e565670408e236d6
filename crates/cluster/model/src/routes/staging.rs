//! Schedules that deliver nothing, but prepare files for one that does.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::action::ActionKind;
use super::conditions::condition_of;
use super::route::{Route, Step};
use super::unrouted::{Reach, ShareOutlook};
use super::{all_routes_of, rests};
use crate::names::{AccountName, FilePath};
use crate::state::State;

/// Schedules that move a file ever deeper would give it places without end.
const PLACES_MAX: usize = 1000;
/// Beyond this many ways through a route, its further conditions count as met.
const COURSES_MAX: usize = 16;

/// The settings that tell where a step leaves a file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Placing {
    folder: Option<String>,
    name: Option<String>,
    deletes_original: bool,
    detached: bool,
    signature: Option<String>,
    original: Option<String>,
    results: Option<String>,
}

/// A place that a file is going to have. Placeholders stay in the path, where only a wildcard matches them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ExpectedPlace {
    path: FilePath,
    /// Otherwise only the run knows the name.
    has_name: bool,
    /// An archive may bring folders of its own.
    may_lie_deeper: bool,
}

impl ExpectedPlace {
    fn at(path: &FilePath) -> Self {
        Self { path: path.clone(), has_name: true, may_lie_deeper: false }
    }

    fn after(&self, placing: &Placing, keeps_name: bool) -> Self {
        let own = self.path.folders().last().unwrap_or_default();
        let folder = placing.folder.as_deref().unwrap_or("{folder}").replace("{folder}", own);
        let path =
            FilePath::parse(format!("{}/{}", folder.trim_matches('/'), self.path.file_name()).trim_start_matches('/'));
        let has_name = self.has_name && keeps_name && placing.name.is_none();
        let keeps_folder = placing.folder.as_deref().is_none_or(|folder| folder.ends_with("{folder}"));
        let may_lie_deeper = self.may_lie_deeper && keeps_folder;
        Self { path: path.unwrap_or_else(|_| self.path.clone()), has_name, may_lie_deeper }
    }

    fn is_selected_by(&self, step: &Step) -> bool {
        let Step::Action { kind: ActionKind::Select, settings } = step else { return false };
        let reach = Reach::of(settings);
        let is_covered = if self.has_name { reach.covers(&self.path, "") } else { reach.covers_folder(&self.path, "") };
        reach.is_awaited() && (is_covered || (self.may_lie_deeper && reach.lies_below_folder_of(&self.path)))
    }
}

/// The facts about a file before a schedule takes it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FilePast {
    pub(crate) is_guarded: bool,
    /// A copy or a call may have been the file's real delivery. A schedule that waits for days then only cleans up.
    pub(crate) has_left: bool,
}

/// Whether the age is a day or more. Only the steps have the parser of durations, so this reads the first amount.
fn is_days(age: &str) -> bool {
    let age = age.trim().to_ascii_lowercase();
    let (amount, unit) = age.split_at(age.find(char::is_alphabetic).unwrap_or(age.len()));
    let has_many_hours = unit.starts_with('h') && amount.trim().parse::<u32>().is_ok_and(|hours| hours >= 24);
    has_many_hours || ["d", "w", "mo", "y"].iter().any(|long| unit.starts_with(long))
}

fn waits_for_days(select: &Step) -> bool {
    let Step::Action { settings, .. } = select else { return false };
    Reach::of(settings).older_than.is_some_and(|age| age.as_str().is_some_and(is_days))
}

/// One way in which the conditions of a run may lead a selected file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Course {
    /// `None` once the run's file is gone.
    present: Option<ExpectedPlace>,
    /// The places of copies and kept originals.
    others: BTreeSet<ExpectedPlace>,
    is_original: bool,
    takes_original: bool,
}

impl Course {
    fn after(mut self, step: &Step, start: &ExpectedPlace) -> Self {
        use ActionKind as K;
        let Some(place) = self.present.clone() else { return self };
        let Step::Action { kind, settings } = step else {
            let makes_results = matches!(step, Step::Command { returns_files: true, .. });
            return if makes_results { self.with_results(&place, &Placing::default()) } else { self };
        };
        let placing: Placing = serde_json::from_str(settings).unwrap_or_default();
        match kind {
            K::Copy => self.others.extend([place.after(&placing, true)]),
            K::Move | K::Rename | K::Delete => {
                self.takes_original |= self.is_original;
                self.present = (*kind != K::Delete).then(|| place.after(&placing, true));
            }
            K::Sign | K::Verify if placing.detached || placing.signature.is_some() => {}
            K::Decompress => {
                self = self.with_results(&place, &placing);
                self.present.iter_mut().for_each(|result| result.may_lie_deeper = true);
            }
            K::Compress | K::Encrypt | K::Decrypt | K::Sign | K::Verify | K::Convert => {
                return self.with_results(&place, &placing);
            }
            K::Afterwards => {
                let keeps_original = placing.original.as_deref() != Some("delete");
                self.takes_original |= !keeps_original || placing.folder.is_some();
                self.others.extend((keeps_original && placing.folder.is_some()).then(|| start.after(&placing, true)));
                self.present = (placing.results.as_deref() == Some("keep")).then(|| place.after(&placing, true));
            }
            _ => {}
        }
        self
    }

    fn with_results(mut self, input: &ExpectedPlace, placing: &Placing) -> Self {
        self.takes_original |= self.is_original && placing.deletes_original;
        self.is_original = false;
        self.present = Some(input.after(placing, false));
        self
    }
}

impl Route {
    /// The places where the steps after a selection may leave the file or its results. Steps that keep the original where it is only
    /// make a side copy.
    fn places_after(&self, selection: usize, start: &ExpectedPlace) -> BTreeSet<ExpectedPlace> {
        let taking = self.courses_from(selection + 1, start).into_iter().filter(|course| course.takes_original);
        taking.flat_map(|course| course.others.into_iter().chain(course.present)).collect()
    }

    /// Whether this `select` finds a result of the steps from `index` on, which begin with the file at `path`.
    pub fn leaves_results_for(&self, index: usize, path: &FilePath, select: &Step) -> bool {
        let start = ExpectedPlace::at(path);
        let mut results = self
            .courses_from(index, &start)
            .into_iter()
            .flat_map(|course| course.others.into_iter().chain(course.present));
        // A route is not refused for folders that an archive only might have.
        results.any(|place| ExpectedPlace { may_lie_deeper: false, ..place }.is_selected_by(select))
    }

    /// The names that the steps after the last guard may leave to the file. Empty if only the run knows one of them.
    pub(crate) fn names_after_guard(&self, path: &FilePath) -> Vec<FilePath> {
        let Some(guard) = self.steps.iter().rposition(|step| step.kind() == "guard") else { return Vec::new() };
        let courses = self.courses_from(guard + 1, &ExpectedPlace::at(path));
        let places = courses.into_iter().flat_map(|course| course.others.into_iter().chain(course.present));
        places.map(|place| place.has_name.then_some(place.path)).collect::<Option<_>>().unwrap_or_default()
    }

    fn courses_from(&self, first_step: usize, start: &ExpectedPlace) -> BTreeSet<Course> {
        let first =
            Course { present: Some(start.clone()), others: BTreeSet::new(), is_original: true, takes_original: false };
        let mut courses = BTreeSet::from([first]);
        let later = self.steps.iter().enumerate().skip(first_step);
        for (index, step) in later.take_while(|(_, step)| step.kind() != "select" && **step != Step::OnFailure) {
            let may_skip = condition_of(&self.steps, index).is_some() && courses.len() < COURSES_MAX;
            let skipping = if may_skip { courses.clone() } else { BTreeSet::new() };
            courses = courses.into_iter().map(|course| course.after(step, start)).chain(skipping).collect();
        }
        courses
    }

    /// Whether the route is a clean-up: a schedule without a guard, in which each `select` waits for days.
    pub fn only_takes_old_files(&self) -> bool {
        let mut selections = self.steps.iter().filter(|step| step.kind() == "select").peekable();
        selections.peek().is_some() && selections.all(waits_for_days) && !self.has_guard()
    }

    fn selections_of(&self, place: &ExpectedPlace) -> impl Iterator<Item = usize> {
        (0..self.steps.len()).filter(|index| place.is_selected_by(&self.steps[*index]))
    }

    /// The places where this route prepares a file, each with the file's past by then.
    fn prepared_places(&self, state: &State, place: &ExpectedPlace, past: FilePast) -> Vec<(ExpectedPlace, FilePast)> {
        let cleans_up = |index: usize| past.has_left && waits_for_days(&self.steps[index]) && !self.has_guard();
        let preparing =
            self.selections_of(place).filter(|index| !self.delivers_after(state, *index) && !cleans_up(*index));
        let places = preparing.flat_map(|index| self.places_after(index, place));
        places.map(|place| (place, FilePast { is_guarded: past.is_guarded || self.has_guard(), ..past })).collect()
    }

    /// The routes for which this schedule takes the file away, and which deliver it after some guard has judged it.
    pub(crate) fn prepares_for<'a>(
        &self,
        state: &'a State,
        account: &'a AccountName,
        path: &FilePath,
        past: FilePast,
    ) -> Vec<&'a Route> {
        if !state.formats().has(crate::Feature::BalancedDays) {
            return Vec::new();
        }
        let mut places = self.prepared_places(state, &ExpectedPlace::at(path), past);
        let mut seen = BTreeSet::new();
        let mut delivering = Vec::new();
        // A longer chain than this would be a loop.
        let mut stages = all_routes_of(state, account);
        while !places.is_empty() && stages.next().is_some() && seen.len() < PLACES_MAX {
            for (place, past) in std::mem::take(&mut places).into_iter().filter(|one| seen.insert(one.clone())) {
                for route in all_routes_of(state, account).filter(|route| !rests(state, account, route)) {
                    let shares = |index| {
                        route.selector().is_none()
                            && route.sharing_after(state, account, &place.path, index) == Some(ShareOutlook::Certain)
                    };
                    let delivers =
                        route.selections_of(&place).any(|index| route.delivers_after(state, index) || shares(index));
                    let only_archives = past.has_left && route.only_takes_old_files();
                    delivering.extend(
                        (delivers && !only_archives && (past.is_guarded || route.has_guard())).then_some(route),
                    );
                    places.extend(route.prepared_places(state, &place, past));
                }
            }
        }
        delivering
    }

    pub(crate) fn stages(&self, state: &State, account: &AccountName, path: &FilePath, is_guarded: bool) -> bool {
        !self.prepares_for(state, account, path, FilePast { is_guarded, has_left: false }).is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::is_days;

    #[test]
    fn an_age_of_a_day_or_more_marks_a_clean_up() {
        assert!(["1d", "30 Days", "3 months", "2w", "1y", "48h"].into_iter().all(is_days));
        assert!(!["5min", "3m", "23h", "90 seconds"].into_iter().any(is_days));
    }
}
