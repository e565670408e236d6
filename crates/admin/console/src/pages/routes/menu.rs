//! The menu that adds a step at one place.

use askama::Template;
use flotilla_routes::{StepChange, StepKind};

use super::draft::Draft;
use super::step::{READ, WHEN};

/// The kind of a step, and its name in the menu.
type Entry = (&'static str, &'static str);

pub(super) fn is_offered(kind: &str) -> bool {
    StepKind::named(kind).menu.is_some()
}

#[derive(Template)]
#[template(path = "route_menu.html")]
pub(super) struct StepMenu {
    place: usize,
    /// The last menu of a block shows its label.
    is_last: bool,
    groups: Vec<(&'static str, Vec<Entry>)>,
    lacks_files: bool,
}

impl StepMenu {
    pub(super) fn at(draft: &Draft, place: usize) -> Self {
        let has_files = draft.has_files_at(place);
        let has_failed = place >= draft.on_failure().start;
        let has_values = draft.steps.iter().take(place).any(|step| step.kind == READ);
        let offered = |name: &'static str| {
            let kind = StepKind::named(name);
            // A retry has to find the files of the failed step.
            let fits = (has_files || !kind.needs_files) && !(has_failed && kind.effects.next.differ());
            let fits = fits && (has_values || name != WHEN) && !(has_failed && [READ, WHEN].contains(&name));
            kind.menu.filter(|_| fits).map(|entry| (entry, name))
        };
        let mut entries: Vec<_> = StepChange::kinds().into_iter().filter_map(offered).collect();
        entries.sort();
        let groups = entries
            .chunk_by(|(one, _), (next, _)| one.group == next.group)
            .map(|group| (group[0].0.group.title(), group.iter().map(|(entry, name)| (*name, entry.label)).collect()));
        Self {
            place,
            is_last: place == draft.then().end || place == draft.steps.len(),
            groups: groups.collect(),
            lacks_files: !has_files && !has_failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::routes::step::DraftStep;

    #[test]
    fn the_menu_has_every_step_without_a_block_of_its_own() {
        for kind in StepChange::kinds() {
            assert_ne!(is_offered(kind), DraftStep::new(kind, &[]).is_fixed(), "{kind}");
        }
    }
}
