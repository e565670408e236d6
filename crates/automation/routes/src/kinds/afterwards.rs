//! The `afterwards` step, which gives a route its work area.

use flotilla_config::{Size, TimeSpan};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::names::SAME_FOLDER;
use crate::plan::{Planned, Rehearsal};
use crate::steps::Declaration;
use crate::{Deletes, InTest, Naming, NamingError, StepEffects, StepKind};

/// As the last step before on-failure: says what stays after a successful run. With this step, results and new names exist only in the
/// run's work area, which no partner sees, until a step puts them into a folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AfterwardsStep {
    /// The fate of the files that arrived or were selected: `keep` or `delete`. Default: keep.
    #[schema(inline)]
    pub original: Option<OriginalChoice>,
    /// The fate of the files that the last step worked on: `discard` or `keep`. Default: discard.
    #[schema(inline)]
    pub results: Option<ResultsChoice>,
    /// The folder for the files that are kept. Supports placeholders. Default: the folder of each file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Delete the kept files after this time, such as `30d` or `3 months`. Default: never.
    #[serde(rename = "for")]
    pub keep_for: Option<TimeSpan>,
    /// Maximum total size of one step's results in the work area. Default: 10GB.
    pub max_size: Option<Size>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum OriginalChoice {
    Keep,
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ResultsChoice {
    Discard,
    Keep,
}

impl AfterwardsStep {
    pub(super) const KIND: StepKind = StepKind {
        in_test: InTest::Simulated,
        verb: "Afterwards",
        sentence: " [original:{}|keep] the original and [results:{}|discard] the results[folder:; put what is kept in folder {}][for:; delete what is kept after {}]",
        usual_settings: &["original", "results", "folder", "for"],
        ..StepKind::USUAL
    };

    pub fn deletes_original(&self) -> bool {
        self.original == Some(OriginalChoice::Delete)
    }

    pub fn keeps_results(&self) -> bool {
        self.results == Some(ResultsChoice::Keep)
    }

    /// An empty text is not stored, so it counts as unset.
    pub fn kept_in(&self) -> Option<&str> {
        self.folder.as_deref().filter(|folder| !folder.is_empty())
    }
}

impl Declaration for AfterwardsStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        let ends_originals = self.deletes_original() || self.keep_for.is_some();
        if ends_originals { StepEffects { deletes: Deletes::OriginalsAtEnd, ..usual } } else { usual }
    }

    fn check(&self) -> Result<(), SettingError> {
        let keeps_nothing = self.deletes_original() && !self.keeps_results();
        let time = self.keep_for.as_ref();
        let (field, message) = if keeps_nothing && (time.is_some() || self.kept_in().is_some()) {
            (
                if time.is_some() { "for" } else { "folder" },
                "nothing is kept: keep the original or the results".to_owned(),
            )
        } else if let Some(time) = time.filter(|time| begins_with_bare_m(&time.to_string())) {
            (
                "for",
                format!("\"{time}\" could be meant as minutes or as months: write the unit as \"min\" or \"months\""),
            )
        } else if time.is_some_and(|time| time.milliseconds() < 1000) {
            ("for", "the minimum is 1s; to keep nothing, set original=delete".to_owned())
        } else if self.max_size.as_ref().is_some_and(|size| size.bytes() == 0) {
            ("max_size", "the work area needs some room".to_owned())
        } else {
            return Ok(());
        };
        Err(SettingError::new(field, message))
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(self.kept_in().unwrap_or(SAME_FOLDER), Some("{name}")))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(Planned::new(run.ending.in_words(self, &Naming::of(run.step, run.paths.len()), &run.values, &run.paths)?))
    }
}

/// After a larger unit, as in `1h30m`, the letter is clear.
pub(crate) fn begins_with_bare_m(time: &str) -> bool {
    time.split(|letter: char| !letter.is_alphabetic()).find(|unit| !unit.is_empty()) == Some("m")
}
