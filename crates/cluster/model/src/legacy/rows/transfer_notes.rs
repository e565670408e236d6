//! The layout of a transfer's notes.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::added::{Added, OptionWith};
use super::tail::{WithTail, hash_tail};
use crate::reconciliation::Fact;
use crate::transfers::{KnownName, OtherRun, TransferNotes};

/// The fields of [`TransferNotes`] that the frozen layout lacks.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Tail {}

/// The form within JSON, which needs no tail.
#[derive(Serialize, Deserialize)]
#[serde(remote = "TransferNotes", deny_unknown_fields)]
struct NamedNotes {
    runs: Vec<OtherRun>,
    names: Vec<KnownName>,
    quarantined: u32,
    is_run: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    facts: Vec<Fact>,
}

impl Serialize for TransferNotes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return NamedNotes::serialize(self, serializer);
        }
        let Self { runs, names, quarantined, is_run, facts } = self;
        // By position, a `bool` has the bytes of an `Option<()>`.
        let is_run = is_run.then_some(());
        let last = WithTail::new::<_, S::Error>(Added::of(facts).stored_with(&is_run), &Tail {})?;
        (runs, names, quarantined, last).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for TransferNotes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return NamedNotes::deserialize(deserializer);
        }
        let (runs, names, quarantined, last) = Deserialize::deserialize(deserializer)?;
        let (last, Tail {}) = WithTail::split::<_, D::Error>(last)?;
        let (is_run, facts): (Option<()>, _) = OptionWith::split_or_default(last);
        let is_run = is_run.is_some();
        Ok(Self { runs, names, quarantined, is_run, facts })
    }
}

impl Hash for TransferNotes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { runs, names, quarantined, is_run, facts } = self;
        (runs, names, quarantined, is_run, Added::of(facts)).hash(hasher);
        hash_tail(&Tail {}, hasher);
    }
}

impl Serialize for OtherRun {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { event, route, state, failure, since_ms, is_over, delivery } = self;
        (event, route, state, Added::of(delivery).stored_with(failure), since_ms, is_over).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for OtherRun {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (event, route, state, failure, since_ms, is_over) = Deserialize::deserialize(deserializer)?;
        let (failure, delivery) = OptionWith::split_or_default(failure);
        Ok(Self { event, route, state, failure, since_ms, is_over, delivery })
    }
}

impl Hash for OtherRun {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { event, route, state, failure, since_ms, is_over, delivery } = self;
        (event, route, state, failure, since_ms, is_over, Added::of(delivery)).hash(hasher);
    }
}
