//! The files that a step reads, makes and deletes.

use flotilla_model::Step;

use crate::{StepChange, StepKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepEffects {
    pub reads_contents: bool,
    pub next: NextFiles,
    /// The results are our work, as opposed to contents that the partner has wrapped.
    pub writes_own_contents: bool,
    /// The author has chosen a folder for the results, which a work area would keep them out of.
    pub has_folder_for_results: bool,
    /// The files reach a site, a program, or a folder in which they stay after the run.
    pub delivers: bool,
    pub deletes: Deletes,
}

/// The files that the next step gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextFiles {
    Same,
    /// The same files in another folder.
    Moved,
    /// Like `Moved`, but in a work area the originals stay where they are.
    Renamed,
    /// Other files of the account.
    Selected,
    /// The same files, and other files of the account.
    WithFound,
    /// Files from a site, which take routes of their own.
    Fetched,
    /// New files instead of the present ones.
    Results,
    /// New contents under the same paths.
    Replaced,
    /// The same files, and a new one for each.
    WithResults,
    /// New files that only a real run knows.
    OfProgram,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletes {
    Nothing,
    /// The files that the step works on, so that none is left for the next step.
    Files,
    /// The files from which the step has made its results.
    Inputs,
    /// The files that arrived or were selected, when the run ends or when they expire.
    OriginalsAtEnd,
}

impl StepEffects {
    pub(crate) const NONE: Self = Self {
        reads_contents: false,
        next: NextFiles::Same,
        writes_own_contents: false,
        has_folder_for_results: false,
        delivers: false,
        deletes: Deletes::Nothing,
    };

    /// If this node cannot read the settings, the effects are those of the kind.
    pub fn of(step: &Step) -> Self {
        StepChange::of(step).map_or(StepKind::of(step).effects, |change| change.effects())
    }

    pub(crate) fn deleting_inputs(self, deletes: bool) -> Self {
        if deletes { Self { deletes: Deletes::Inputs, ..self } } else { self }
    }

    pub(crate) fn deletes_immediately(self) -> bool {
        matches!(self.deletes, Deletes::Files | Deletes::Inputs)
    }
}

impl NextFiles {
    /// Whether the run gains or loses files. Moving them does not count.
    pub fn differ(self) -> bool {
        !matches!(self, Self::Same | Self::Moved | Self::Renamed)
    }

    /// Whether the step looks for files, regardless of those that the run has.
    pub fn are_searched_for(self) -> bool {
        matches!(self, Self::Selected | Self::Fetched)
    }

    /// Whether all following steps work on new contents.
    pub(crate) fn are_new(self) -> bool {
        matches!(self, Self::Results | Self::Replaced | Self::OfProgram)
    }
}
