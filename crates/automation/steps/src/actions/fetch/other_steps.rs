//! The account's other `fetch` steps. A step that puts the same files into another folder keeps its rows to itself.

use flotilla_model::{EventKind, EventRecord, Route, State, routes};
use flotilla_routes::{FetchStep, StepChange, archive_of};

/// The settings that decide where a step finds its files, and where it puts them.
#[derive(Clone)]
pub(super) struct FetchPlace {
    pub site: String,
    /// With its placeholders.
    pub folder: String,
    pub is_recursive: bool,
    /// The step belongs to a paused schedule, which the running one may replace.
    pub is_paused: bool,
    into: String,
}

fn parts(path: &str) -> Vec<&str> {
    path.split('/').filter(|part| !part.is_empty()).collect()
}

fn is_within(folder: &str, top: &str) -> bool {
    parts(folder).starts_with(&parts(top))
}

fn is_paused(route: &Route) -> bool {
    matches!(route.steps.first().and_then(StepChange::of), Some(StepChange::Schedule(schedule)) if schedule.paused)
}

impl FetchPlace {
    pub(super) fn of(step: &FetchStep) -> Self {
        Self {
            site: step.site.clone(),
            folder: parts(step.folder.as_deref().unwrap_or_default()).join("/"),
            is_recursive: step.recursive,
            is_paused: false,
            into: step.into.clone().unwrap_or_default(),
        }
    }

    /// The running schedule counts as its event has it, because it may have been changed since.
    pub(super) fn others(&self, state: &State, event: &EventRecord) -> Vec<Self> {
        let saved = match &event.kind {
            EventKind::Scheduled { kind, .. } => state.schedule(&(event.account.clone(), kind.clone())),
            _ => None,
        };
        routes::all_routes_of(state, &event.account)
            .filter(|route| saved.as_ref().is_none_or(|(_, own)| own.steps != route.steps))
            .flat_map(|route| route.steps.iter().map(move |step| (step, Some(route))))
            .chain(event.route.steps.iter().map(|step| (step, None)))
            .filter(|(step, _)| step.kind() == "fetch")
            .filter_map(|(step, route)| match StepChange::of(step) {
                Some(StepChange::Fetch(fetch)) => {
                    Some(Self { is_paused: route.is_some_and(is_paused), ..Self::of(&fetch) })
                }
                _ => None,
            })
            .filter(|other| other.origin() != self.origin())
            .collect()
    }

    /// The number of the account's steps that delete or move files in this place.
    pub(super) fn removers(&self, state: &State, event: &EventRecord) -> usize {
        let mut count = 0;
        for step in routes::all_routes_of(state, &event.account).flat_map(|route| route.steps.iter()) {
            let Some(StepChange::Fetch(fetch)) = StepChange::of(step) else { continue };
            let other = Self::of(&fetch);
            let overlaps = other.folder == self.folder || other.reaches(self) || self.reaches(&other);
            count += usize::from(other.site == self.site && overlaps && (fetch.deletes || fetch.move_to.is_some()));
        }
        count
    }

    pub(super) fn origin(&self) -> String {
        format!("{} {} {}", self.site, self.is_recursive, self.folder)
    }

    pub(super) fn is_dated(&self) -> bool {
        self.folder.contains('{')
    }

    /// Whether this step may have written the rows of that source.
    pub(super) fn owns(&self, folder: &str, is_recursive: bool) -> bool {
        let is_match =
            if self.is_dated() { is_within(folder, archive_of(&self.folder)) } else { folder == self.folder };
        is_match && is_recursive == self.is_recursive
    }

    /// Whether both steps can find one file, and would give it different paths in the account.
    pub(super) fn needs_copy_beside(&self, other: &Self) -> bool {
        self.site == other.site && (self.reaches(other) || other.reaches(self)) && self.mapping() != other.mapping()
    }

    fn reaches(&self, other: &Self) -> bool {
        (self.is_recursive || self.is_dated()) && is_within(&other.folder, archive_of(&self.folder))
    }

    /// Both folders without their common end.
    fn mapping(&self) -> [Vec<&str>; 2] {
        let mut from = parts(&self.folder);
        let mut into = parts(&self.into);
        while !from.is_empty() && from.last() == into.last() {
            from.pop();
            into.pop();
        }
        [from, into]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(folder: &str, is_recursive: bool, into: &str) -> FetchPlace {
        FetchPlace { site: "bank".into(), folder: folder.into(), is_recursive, is_paused: false, into: into.into() }
    }

    #[test]
    fn overlapping_steps_get_a_copy_each_unless_its_path_would_be_the_same() {
        let all = place("out", true, "all");
        for (folder, into, needs_copy) in
            [("out/a", "pay", true), ("out/{date}", "pay", true), ("out/a", "all/a", false), ("outer", "pay", false)]
        {
            assert_eq!(place(folder, false, into).needs_copy_beside(&all), needs_copy, "{folder} {into}");
        }
        assert!(place("out/{date}", false, "").owns("out/2026-01-01", false) && !all.owns("out", false));
    }
}
