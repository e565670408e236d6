//! The settings of the step that gives a route its work area.

use flotilla_config::{Size, TimeSpan};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
