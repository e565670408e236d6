//! The `checksum` step.

use std::ops::Not;

use flotilla_model::FileSubject;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::Declaration;
use crate::{InTest, MenuGroup, NamingError, StepEffects, StepKind};

/// Reports the SHA-256 that was computed during the upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChecksumStep {
    /// Read the stored file again, and compare its SHA-256 with the one from the upload.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reads_file: bool,
}

impl ChecksumStep {
    pub(super) const KIND: StepKind = StepKind {
        is_basic: true,
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(3, "Report the checksum"),
        verb: "Report",
        sentence: " the checksum[reads_file:, after reading the file again]",
        usual_settings: &["reads_file"],
        ..StepKind::USUAL
    };
}

impl Declaration for ChecksumStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        StepEffects { reads_contents: self.reads_file, ..usual }
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(match (run.file(), self.reads_file) {
            (None, false) => Planned::without_file("reports the SHA-256 of a file"),
            (None, true) => Planned::without_file("compares a file with its SHA-256"),
            (Some(file), false) => Planned::new(format!("reports the SHA-256 of the upload, {}", file.sha256)),
            (Some(FileSubject { length, sha256, .. }), true) => {
                run.needing_contents(format!("reads {length} bytes and compares their SHA-256 with {sha256}"))
            }
        })
    }

    fn summary(&self) -> Option<String> {
        Some(String::new())
    }

    fn in_words(&self) -> Option<String> {
        Some(if self.reads_file { "of the stored file" } else { "of the upload" }.to_owned())
    }
}
