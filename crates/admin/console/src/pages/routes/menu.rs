//! The menu that adds a step at one place.

use askama::Template;

use super::draft::Draft;

/// The kind of a step, and its name in the menu.
type Entry = (&'static str, &'static str);

const GROUPS: &[(&str, &[Entry])] = &[
    ("Get files", &[("select", "Select files"), ("fetch", "Fetch from a site"), ("wait-for", "Wait for a file")]),
    ("Check", &[("scan", "Scan for viruses"), ("verify", "Verify a signature"), ("checksum", "Report the checksum")]),
    ("Unpack", &[("decrypt", "Decrypt"), ("decompress", "Unzip or unpack"), ("convert", "Convert text")]),
    ("Pack", &[("compress", "Compress"), ("encrypt", "Encrypt"), ("sign", "Sign")]),
    ("Name and place", &[("rename", "Rename"), ("move", "Move"), ("copy", "Copy"), ("delete", "Delete")]),
    ("Deliver", &[("send", "Send to a site"), ("publish", "Give to an account"), ("command", "Run a program")]),
    ("Notify", &[("notify", "Send a mail"), ("webhook", "Call a webhook"), ("log", "Write to the log")]),
];
const WITHOUT_FILES: [&str; 7] = ["select", "wait-for", "fetch", "notify", "webhook", "command", "log"];
/// A retry has to find the files of the failed step.
const NOT_AFTER_FAILURE: [&str; 8] =
    ["select", "fetch", "compress", "decompress", "convert", "encrypt", "decrypt", "sign"];

pub(super) fn is_offered(kind: &str) -> bool {
    GROUPS.iter().flat_map(|(_, entries)| *entries).any(|(known, _)| *known == kind)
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
        let (has_files, has_failed) = (draft.has_files_at(place), place >= draft.on_failure().start);
        let fits = |(kind, _): &Entry| {
            (has_files || WITHOUT_FILES.contains(kind)) && !(has_failed && NOT_AFTER_FAILURE.contains(kind))
        };
        let groups =
            GROUPS.iter().map(|(title, entries)| (*title, entries.iter().copied().filter(fits).collect::<Vec<_>>()));
        Self {
            place,
            is_last: place == draft.then().end || place == draft.steps.len(),
            groups: groups.filter(|(_, entries)| !entries.is_empty()).collect(),
            lacks_files: !has_files && !has_failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::StepChange;

    use super::*;
    use crate::pages::routes::step::DraftStep;

    #[test]
    fn the_menu_has_every_step_without_a_block_of_its_own() {
        for kind in StepChange::kinds() {
            assert_ne!(is_offered(kind), DraftStep::new(kind, &[]).is_fixed(), "{kind}");
        }
    }
}
