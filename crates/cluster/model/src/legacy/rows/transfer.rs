//! The layout of a transfer and of its arrival. The tail is in `transfer_notes`.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::added::{Added, OptionWith};
use crate::files::ArrivalNotes;
use crate::sparse::Sparse;
use crate::transfers::Transfer;

impl Serialize for Transfer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            id,
            account,
            path,
            protocol,
            remote,
            length,
            sha256,
            blob,
            node,
            replicas,
            started_ms,
            stored_ms,
            ended_ms,
            state,
            event,
            worker,
            steps,
            failure,
            notes,
            arrival,
            holds,
        } = self;
        let file = (id, account, path, protocol, remote, length, sha256, blob, node, replicas);
        let event = Added(arrival.get()).stored_with(event);
        let work = (started_ms, stored_ms, ended_ms, state, event, Added::of(holds).stored_with(worker), steps);
        (file, work, Added(notes.get()).stored_with(failure)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Transfer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (file, work, failure) = Deserialize::deserialize(deserializer)?;
        let (id, account, path, protocol, remote, length, sha256, blob, node, replicas) = file;
        let (started_ms, stored_ms, ended_ms, state, event, worker, steps) = work;
        let (failure, notes) = OptionWith::split(failure);
        let (event, arrival) = OptionWith::split(event);
        let (worker, holds) = OptionWith::split_or_default(worker);
        let notes = Sparse::new(notes);
        let arrival = Sparse::new(arrival);
        Ok(Self {
            id,
            account,
            path,
            protocol,
            remote,
            length,
            sha256,
            blob,
            node,
            replicas,
            started_ms,
            stored_ms,
            ended_ms,
            state,
            event,
            worker,
            steps,
            failure,
            notes,
            arrival,
            holds,
        })
    }
}

impl Hash for Transfer {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            id,
            account,
            path,
            protocol,
            remote,
            length,
            sha256,
            blob,
            node,
            replicas,
            started_ms,
            stored_ms,
            ended_ms,
            state,
            event,
            worker,
            steps,
            failure,
            notes,
            arrival,
            holds,
        } = self;
        (id, account, path, protocol, remote, length, sha256, blob, node, replicas).hash(hasher);
        (started_ms, stored_ms, ended_ms, state, event, worker, steps, failure).hash(hasher);
        (Added(notes.get()), Added(arrival.get()), Added::of(holds)).hash(hasher);
    }
}

impl Serialize for ArrivalNotes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { sent_as, kept_bytes, undelivered, receivers, fault, provenance, login, archive_links } = self;
        let sent_as = Added(provenance.as_deref()).stored_with(sent_as);
        let undelivered = Added(archive_links.get()).stored_with(undelivered);
        (sent_as, kept_bytes, undelivered, receivers, Added::of(login).stored_with(fault)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ArrivalNotes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (sent_as, kept_bytes, undelivered, receivers, fault) = Deserialize::deserialize(deserializer)?;
        let (sent_as, provenance) = OptionWith::split(sent_as);
        let (undelivered, archive_links) = OptionWith::split(undelivered);
        let (fault, login) = OptionWith::split_or_default(fault);
        let archive_links = Sparse::new(archive_links);
        Ok(Self { sent_as, kept_bytes, undelivered, receivers, fault, provenance, login, archive_links })
    }
}

impl Hash for ArrivalNotes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { sent_as, kept_bytes, undelivered, receivers, fault, provenance, login, archive_links } = self;
        (sent_as, kept_bytes, undelivered, receivers, fault).hash(hasher);
        (Added(provenance.as_deref()), Added::of(login), Added(archive_links.get())).hash(hasher);
    }
}
