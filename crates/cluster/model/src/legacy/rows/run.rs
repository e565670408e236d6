//! The layout of a route's run.

use std::borrow::Cow;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::added::{Added, OptionWith};
use super::tail::{WithTail, hash_tail};
use crate::Hold;
use crate::runs::{Branches, FailureWork, RouteRun, RunNotes, RunValues, StepProgress};
use crate::sparse::Sparse;

/// The fields of [`RunNotes`] that the frozen layout lacks.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Tail<'a> {
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    failure_work: Cow<'a, [FailureWork]>,
}

impl<'a> Tail<'a> {
    fn of(notes: &'a RunNotes) -> Self {
        Self { failure_work: Cow::Borrowed(&notes.failure_work) }
    }
}

/// The fields that release 0.10 stores together.
#[derive(Default, PartialEq, Hash, Serialize, Deserialize)]
struct RunAdditions<'a> {
    values: Cow<'a, Option<Box<RunValues>>>,
    unmet_conditions: Cow<'a, [u32]>,
    hold: Cow<'a, Option<Box<Hold>>>,
    branches: Cow<'a, Option<Box<Branches>>>,
    cut_offs_ms: Cow<'a, [u64]>,
    repeats_processed: bool,
}

impl<'a> RunAdditions<'a> {
    fn of(notes: &'a RunNotes) -> Self {
        Self {
            values: Cow::Borrowed(&notes.values),
            unmet_conditions: Cow::Borrowed(&notes.unmet_conditions),
            hold: Cow::Borrowed(&notes.hold),
            branches: Cow::Borrowed(&notes.branches),
            cut_offs_ms: Cow::Borrowed(&notes.cut_offs_ms),
            repeats_processed: notes.repeats_processed,
        }
    }
}

impl Serialize for RouteRun {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { progress, failure, selected, notes, upload_generation } = self;
        let StepProgress { step, done, is_in_doubt, first_number } = progress;
        let progress = (step, done, is_in_doubt, Added::of(upload_generation).stored_with(first_number));
        (progress, Added(notes.get()).stored_with(failure), selected).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RouteRun {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let ((step, done, is_in_doubt, first_number), failure, selected) = Deserialize::deserialize(deserializer)?;
        let (first_number, upload_generation) = OptionWith::split_or_default(first_number);
        let progress = StepProgress { step, done, is_in_doubt, first_number };
        let (failure, notes) = OptionWith::split(failure);
        let notes = Sparse::new(notes);
        Ok(Self { progress, failure, selected, notes, upload_generation })
    }
}

impl Hash for RouteRun {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { progress, failure, selected, notes, upload_generation } = self;
        (progress, failure, selected, Added(notes.get()), Added::of(upload_generation)).hash(hasher);
    }
}

impl Serialize for RunNotes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { transfers, merged, row, reason, unreported, fault, selections, .. } = self;
        let additions = RunAdditions::of(self);
        let merged = Added::of(&additions).stored_with(merged);
        let reason = WithTail::new::<_, S::Error>(Added(selections.get()).stored_with(reason), &Tail::of(self))?;
        (transfers, merged, Added::of(fault).stored_with(row), reason, unreported).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RunNotes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (transfers, merged, row, reason, unreported) = Deserialize::deserialize(deserializer)?;
        let (merged, additions): (_, RunAdditions<'_>) = OptionWith::split_or_default(merged);
        let (row, fault) = OptionWith::split_or_default(row);
        let (reason, Tail { failure_work }) = WithTail::split::<_, D::Error>(reason)?;
        let (reason, selections) = OptionWith::split(reason);
        Ok(Self {
            transfers,
            merged,
            row,
            reason,
            unreported,
            fault,
            selections: Sparse::new(selections),
            values: additions.values.into_owned(),
            unmet_conditions: Sparse::new(Some(additions.unmet_conditions.into_owned())),
            hold: additions.hold.into_owned(),
            branches: additions.branches.into_owned(),
            cut_offs_ms: Sparse::new(Some(additions.cut_offs_ms.into_owned())),
            repeats_processed: additions.repeats_processed,
            failure_work: Sparse::new(Some(failure_work.into_owned())),
        })
    }
}

impl Hash for RunNotes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { transfers, merged, row, reason, unreported, fault, selections, .. } = self;
        (transfers, merged, row, reason, unreported).hash(hasher);
        (Added::of(fault), Added(selections.get()), Added::of(&RunAdditions::of(self))).hash(hasher);
        hash_tail(&Tail::of(self), hasher);
    }
}
