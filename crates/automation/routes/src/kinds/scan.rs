//! The `scan` step.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::Declaration;
use crate::{InTest, MenuGroup, NamingError, StepEffects, StepKind};

/// Checks the files with a virus scanner. Infected files go to the quarantine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScanStep {
    /// Required. Name of the scanner.
    pub scanner: String,
}

impl ScanStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, ..StepEffects::NONE },
        is_preliminary: true,
        accepts_held_files: true,
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(1, "Scan for viruses"),
        verb: "Scan",
        sentence: " for viruses with [scanner:{}|…]",
        usual_settings: &["scanner"],
        ..StepKind::USUAL
    };
}

impl Declaration for ScanStep {
    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_inputs(format!("scans {{files}} with {}", self.scanner)))
    }
}
