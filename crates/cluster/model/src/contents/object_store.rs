//! Contents move to an object store in two steps: the store gets a copy, and later the nodes delete theirs.

use serde::{Deserialize, Serialize};

use super::Contents;
use crate::ids::BlobId;
use crate::names::IntegrationName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

/// A verified copy in an object store. The row is kept until the object is deleted, even if the blob is gone.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoredObject {
    pub site: IntegrationName,
    pub since_ms: u64,
    /// The store's version of the object when it was last read and found intact.
    pub version: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectChange {
    Copied {
        site: IntegrationName,
    },
    /// The nodes may delete their copies.
    Evicted {
        version: String,
    },
    /// The object no longer exists. This change is refused if the object is the only copy of a file.
    Gone,
    /// A node is about to write the object. If the contents are deleted before it is `Copied`, the object is deleted in case it exists.
    Begun {
        site: IntegrationName,
    },
    /// The store has answered whether it has an object that is the only copy. A damaged object counts as missing.
    Probed {
        is_missing: bool,
    },
}

/// The objects at one site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ObjectCounts {
    pub all: u64,
    /// The objects whose blobs still exist.
    pub kept: u64,
    /// The objects whose blobs no node holds.
    pub only: u64,
}

/// Derived from the objects and their blobs, and not stored.
#[derive(Clone, Default, PartialEq)]
pub(super) struct ObjectIndex {
    /// A site without objects has no entry.
    by_site: OrderedMap<IntegrationName, ObjectCounts>,
    /// The objects whose blobs are gone.
    orphans: OrderedSet<BlobId>,
}

impl Contents {
    pub fn objects_at(&self, site: &str) -> ObjectCounts {
        self.object_sites().find(|(name, _)| name.as_str() == site).map(|(_, counts)| counts).unwrap_or_default()
    }

    /// The sites that have objects.
    pub fn object_sites(&self) -> impl Iterator<Item = (&IntegrationName, ObjectCounts)> {
        self.object_index.by_site.iter().map(|(site, counts)| (site, *counts))
    }

    /// The objects of deleted contents, in the order of their ids.
    pub fn orphaned_objects(&self, after: Option<BlobId>) -> impl Iterator<Item = (BlobId, &StoredObject)> {
        let after = after.map_or(std::ops::Bound::Unbounded, std::ops::Bound::Excluded);
        let orphans = self.object_index.orphans.range((after, std::ops::Bound::Unbounded));
        orphans.filter_map(|blob| Some((*blob, self.objects.get(blob)?)))
    }

    pub fn orphaned_objects_count(&self) -> u64 {
        self.object_index.orphans.len() as u64
    }

    /// Counts a blob's object, if it has one. Call this after a change of either row, and [`Self::unindex_object`] before it.
    pub(super) fn index_object(&mut self, blob: BlobId) {
        let Some(object) = self.objects.get(&blob) else { return };
        let is_only = self.rows.get(&blob).map(|row| row.holders.is_empty());
        let counts = self.object_index.by_site.get_or_default(&object.site);
        counts.all += 1;
        counts.kept += u64::from(is_only.is_some());
        counts.only += u64::from(is_only == Some(true));
        if is_only.is_none() {
            self.object_index.orphans.insert(blob);
        }
    }

    pub(super) fn unindex_object(&mut self, blob: BlobId) {
        let Some(object) = self.objects.get(&blob) else { return };
        let is_only = self.rows.get(&blob).map(|row| row.holders.is_empty());
        let counts = self.object_index.by_site.get_or_default(&object.site);
        counts.all -= 1;
        counts.kept -= u64::from(is_only.is_some());
        counts.only -= u64::from(is_only == Some(true));
        if counts.all == 0 {
            self.object_index.by_site.remove(&object.site);
        }
        if is_only.is_none() {
            self.object_index.orphans.remove(&blob);
        }
    }

    /// Builds the index after a snapshot was read.
    pub(super) fn index_objects(&mut self) {
        self.object_index = ObjectIndex::default();
        self.objects.clone().iter().for_each(|(blob, _)| self.index_object(*blob));
    }

    pub(crate) fn are_objects_indexed(&self) -> bool {
        let mut expected = self.clone();
        expected.index_objects();
        self.object_index == expected.object_index
    }

    /// Call this when a blob's row has been removed.
    pub(super) fn orphan_begun_object(&mut self, blob: BlobId) {
        if let Some(object) = self.begun_objects.remove(&blob) {
            self.objects.insert(blob, StoredObject::clone(&object));
        }
    }

    fn forget_object(&mut self, blob: BlobId) {
        self.unindex_object(blob);
        self.objects.remove(&blob);
    }

    pub(crate) fn forget_objects_at(&mut self, site: &IntegrationName) {
        for (blob, _) in self.begun_objects.clone().iter().filter(|(_, row)| row.site == *site) {
            self.begun_objects.remove(blob);
        }
        let objects = self.objects.clone();
        let count = self.objects_at(site.as_str()).all as usize;
        objects.iter().filter(|(_, row)| row.site == *site).take(count).for_each(|(blob, _)| self.forget_object(*blob));
    }

    pub(crate) fn forget_all_objects(&mut self) {
        (self.objects, self.begun_objects, self.object_index) = Default::default();
    }
}

/// The caller has checked that the site exists.
pub(crate) fn change_object(
    state: &mut State,
    blob: BlobId,
    change: &ObjectChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let is_evicted = state.contents.get(&blob).is_some_and(|row| row.holders.is_empty());
    match change {
        ObjectChange::Copied { site } if !state.contents.objects.contains(&blob) => {
            state.advance_clock(now_ms);
            state
                .contents
                .objects
                .insert(blob, StoredObject { site: site.clone(), since_ms: state.header.clock_ms, version: None });
            state.contents.index_object(blob);
            state.contents.begun_objects.remove(&blob);
        }
        ObjectChange::Begun { site } if state.contents.contains(&blob) && !state.contents.objects.contains(&blob) => {
            let object = StoredObject { site: site.clone(), since_ms: state.header.clock_ms, version: None };
            state.contents.begun_objects.insert(blob, object);
        }
        ObjectChange::Evicted { version }
            if state.contents.objects.contains(&blob) && !state.contents.carried().contains(&blob) =>
        {
            state.contents.change_holders(blob, Vec::clear);
            state.contents.objects.update(&blob, |object| object.version = Some(version.clone()));
        }
        ObjectChange::Probed { is_missing: true } => super::unreadable::mark_unreadable(state, blob, None),
        ObjectChange::Probed { is_missing: false } if is_evicted => {
            state.contents.unreadable.remove(&blob);
        }
        ObjectChange::Gone if !is_evicted => state.contents.forget_object(blob),
        _ => return Err(Rejection::ConditionFailed),
    }
    Ok(Outcome::Done)
}
