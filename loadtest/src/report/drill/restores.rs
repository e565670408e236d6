//! The results of a drill that promotes reserves and restores the late files.

use serde::Serialize;

use super::super::run::Check;
use super::DrillRecord;
use crate::run::examples;

pub(in crate::report) const RESTORE_COLUMNS: [&str; 8] =
    ["Promotion", "Acknowledged", "Restored", "Held", "Answers", "Named", "Lost", "Duplicated"];

/// One forced promotion, and the restore after it. Each entry of a list names a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct RestoreRecord {
    pub(crate) number: u32,
    /// The uploads that the main site acknowledged.
    pub(crate) acknowledged: u64,
    /// The items that the command reported as restored, and as held.
    pub(crate) restored: u64,
    pub(crate) held: u64,
    /// The unknown outcomes that the drill answered from the site's folder.
    pub(crate) answered: u64,
    /// The items that the command left to a person.
    pub(crate) named: Vec<String>,
    /// Acknowledged files that neither arrived nor were named.
    pub(crate) lost: Vec<String>,
    /// Files that reached the site twice, or kept their temporary name too.
    pub(crate) duplicated: Vec<String>,
}

impl RestoreRecord {
    pub(crate) fn has_passed(&self) -> bool {
        self.lost.is_empty() && self.duplicated.is_empty()
    }

    /// The row below [`RESTORE_COLUMNS`].
    pub(in crate::report) fn cells(&self) -> [String; 8] {
        let [named, lost, duplicated] = [&self.named, &self.lost, &self.duplicated].map(|list| list.len() as u64);
        [self.number.into(), self.acknowledged, self.restored, self.held, self.answered, named, lost, duplicated]
            .map(|count| count.to_string())
    }

    pub(crate) fn in_words(&self) -> String {
        let cells =
            RESTORE_COLUMNS.iter().zip(self.cells()).map(|(name, cell)| format!("{} {cell}", name.to_lowercase()));
        cells.collect::<Vec<_>>().join(", ")
    }
}

impl DrillRecord {
    pub(in crate::report) fn is_of_promotions(&self) -> bool {
        self.promotions_planned > 0
    }

    pub(super) fn checks_of_restores(&self) -> Vec<Check> {
        let sum = |count: fn(&RestoreRecord) -> u64| self.restores.iter().map(count).sum::<u64>();
        let none_of = |name: &str, list: fn(&RestoreRecord) -> &Vec<String>, evidence: String| {
            let found: Vec<String> = self.restores.iter().flat_map(list).cloned().collect();
            let detail =
                if found.is_empty() { evidence } else { format!("{} findings: {}", found.len(), examples(&found)) };
            Check { name: name.to_owned(), passed: found.is_empty(), detail }
        };
        let restored = sum(|one| one.restored);
        let held = sum(|one| one.held);
        let promotions = format!("{} of {} promotions", self.restores.len(), self.promotions_planned);
        let arrivals =
            format!("{} files, of which {} were named", sum(|one| one.acknowledged), sum(|one| one.named.len() as u64));
        vec![
            Check {
                name: "every promotion and restore was completed".to_owned(),
                passed: self.restores.len() == self.promotions_planned as usize && self.failure.is_none(),
                detail: [promotions].into_iter().chain(self.failure.clone()).collect::<Vec<_>>().join("; "),
            },
            Check {
                name: "the reserves lacked changes".to_owned(),
                passed: restored + held > 0,
                detail: format!("{restored} items were restored, and {held} were held"),
            },
            none_of("every acknowledged file arrived or was named", |one| &one.lost, arrivals),
            none_of(
                "no file arrived twice",
                |one| &one.duplicated,
                format!("{} unknown outcomes were answered", sum(|one| one.answered)),
            ),
        ]
    }
}
