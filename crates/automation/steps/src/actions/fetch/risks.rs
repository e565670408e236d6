//! The risks of a step's settings that no run can detect. A test on a copy names them, each with its remedy.

use flotilla_routes::FetchStep;

const PAUSED_WRITER: &str = "If the partner's upload pauses for longer than `stable_for`, the file looks complete: agree on a `marker` or on temporary names.";
const REPLACED_FILE: &str =
    "If the partner replaces a file just before its removal, the new one is not fetched: agree on unique names.";
const RIVAL_SCHEDULE: &str = "Other schedules miss the files that this step removes: let only one fetch them.";
const EARLY_END: &str =
    "At this site, a download that ends too early can look complete: let a guard compare the file's control totals.";
const FOLDER_LINK: &str =
    "This server may list a link as a folder, whose files then arrive under both paths: name such links in `exclude`.";
const SECOND_COPY: &str = "Another step of this account fetches an overlapping folder, so a file that both select arrives twice: separate them with `names` or `exclude`.";
const SAME_VERSION: &str = "A new file with the name, size and time of a fetched one is left out: if the site is a mailbox, set its `ignore_times`.";
const OLD_RIGHTS: &str =
    "The step cannot see access control lists: name files that the old server keeps from the partner in `exclude`.";
const OLD_SESSION: &str = "A partner who has downloaded a file at the old server but not yet deleted it gets it again: move the address at a quiet time.";

/// The facts about a step's site and account that decide its risks.
#[derive(Default)]
pub(super) struct FetchRisks {
    pub hides_writers: bool,
    pub relies_on_times: bool,
    pub may_end_early: bool,
    pub may_enter_links: bool,
    pub has_neighbours: bool,
    pub passes_on: bool,
}

impl FetchRisks {
    pub(super) fn in_words(&self, step: &FetchStep) -> Option<String> {
        let removes = step.deletes || step.move_to.is_some();
        let risks = [
            (self.has_neighbours, SECOND_COPY),
            (self.hides_writers && step.marker.is_none(), PAUSED_WRITER),
            (self.hides_writers && removes, REPLACED_FILE),
            (removes, RIVAL_SCHEDULE),
            (self.relies_on_times && !removes, SAME_VERSION),
            (self.may_end_early, EARLY_END),
            (self.may_enter_links, FOLDER_LINK),
            (self.passes_on, OLD_SESSION),
            (self.passes_on, OLD_RIGHTS),
        ];
        let sentences: Vec<_> = risks.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect();
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_step_that_leaves_files_can_overlook_an_equal_version() {
        let risks = FetchRisks { relies_on_times: true, ..FetchRisks::default() };
        for (settings, expected) in [(json!({}), SAME_VERSION), (json!({"deletes": true}), RIVAL_SCHEDULE)] {
            assert_eq!(risks.in_words(&serde_json::from_value(settings).unwrap()).as_deref(), Some(expected));
        }
    }

    #[test]
    fn only_the_risks_of_the_chosen_settings_are_named() {
        let risks = FetchRisks { hides_writers: true, ..FetchRisks::default() };
        for (settings, expected) in [
            (json!({"marker": "READY"}), None),
            (json!({}), Some(PAUSED_WRITER.to_owned())),
            (json!({"marker": "READY", "deletes": true}), Some(format!("{REPLACED_FILE} {RIVAL_SCHEDULE}"))),
        ] {
            assert_eq!(risks.in_words(&serde_json::from_value(settings).unwrap()), expected);
        }
    }
}
