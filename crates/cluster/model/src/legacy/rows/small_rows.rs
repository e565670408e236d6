//! The layouts of an event's options, a deadline's file, an archived arrival, and the notes of a request for approval.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::added::{Added, OptionWith};
use crate::approvals::RequestNotes;
use crate::expectations::CountedFile;
use crate::file_archive::ArchivedArrival;
use crate::queue::EventOptions;

impl Serialize for EventOptions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { ordering_key, expires_ms, trace_id, steps, site_wait, interruptions } = self;
        (
            ordering_key,
            Added::of(site_wait).stored_with(expires_ms),
            Added::of(interruptions).stored_with(trace_id),
            steps,
        )
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EventOptions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (ordering_key, expires_ms, trace_id, steps) = Deserialize::deserialize(deserializer)?;
        let (expires_ms, site_wait) = OptionWith::split_or_default(expires_ms);
        let (trace_id, interruptions) = OptionWith::split_or_default(trace_id);
        Ok(Self { ordering_key, expires_ms, trace_id, steps, site_wait, interruptions })
    }
}

impl Hash for EventOptions {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { ordering_key, expires_ms, trace_id, steps, site_wait, interruptions } = self;
        (ordering_key, expires_ms, trace_id, steps, Added::of(site_wait), Added::of(interruptions)).hash(hasher);
    }
}

impl Serialize for CountedFile {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { kind, path, length, contents, transfer, transferred_ms, at_ms, sent_as } = self;
        (kind, path, length, contents, Added::of(sent_as).stored_with(transfer), transferred_ms, at_ms)
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CountedFile {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (kind, path, length, contents, transfer, transferred_ms, at_ms) = Deserialize::deserialize(deserializer)?;
        let (transfer, sent_as) = OptionWith::split_or_default(transfer);
        Ok(Self { kind, path, length, contents, transfer, transferred_ms, at_ms, sent_as })
    }
}

impl Hash for CountedFile {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { kind, path, length, contents, transfer, transferred_ms, at_ms, sent_as } = self;
        (kind, path, length, contents, transfer, transferred_ms, at_ms, Added::of(sent_as)).hash(hasher);
    }
}

impl Serialize for ArchivedArrival {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { protocol, remote, node, notes, event, has_other_failure } = self;
        (protocol, remote, node, notes, Added::of(has_other_failure).stored_with(event)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ArchivedArrival {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (protocol, remote, node, notes, event) = Deserialize::deserialize(deserializer)?;
        let (event, has_other_failure) = OptionWith::split_or_default(event);
        Ok(Self { protocol, remote, node, notes, event, has_other_failure })
    }
}

impl Hash for ArchivedArrival {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { protocol, remote, node, notes, event, has_other_failure } = self;
        (protocol, remote, node, notes, event, Added::of(has_other_failure)).hash(hasher);
    }
}

impl Serialize for RequestNotes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { ending, safeguards } = self;
        Added::of(safeguards).stored_with(ending).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RequestNotes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (ending, safeguards) = OptionWith::split_or_default(Deserialize::deserialize(deserializer)?);
        Ok(Self { ending, safeguards })
    }
}

impl Hash for RequestNotes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { ending, safeguards } = self;
        (ending, Added::of(safeguards)).hash(hasher);
    }
}
