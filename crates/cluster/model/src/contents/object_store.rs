//! Contents move to an object store in two steps: the store gets a copy, and later the nodes delete theirs.

use serde::{Deserialize, Serialize};

use super::Contents;
use crate::NoSuchIntegration;
use crate::ids::BlobId;
use crate::names::IntegrationName;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::Table;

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
}

impl Contents {
    pub(crate) fn forget_objects(&mut self, blobs: &[BlobId]) {
        for blob in blobs {
            self.objects.remove(blob);
        }
    }

    pub(crate) fn forget_all_objects(&mut self) {
        self.objects = Table::default();
    }
}

pub(super) fn change_object(
    state: &mut State,
    blob: BlobId,
    change: &ObjectChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let is_evicted = state.contents.get(&blob).is_some_and(|row| row.holders.is_empty());
    match change {
        ObjectChange::Copied { site } if !state.integrations.contains(site) => {
            return Err(NoSuchIntegration { name: site.clone() }.into());
        }
        ObjectChange::Copied { site } if !state.contents.objects.contains(&blob) => {
            state.advance_clock(now_ms);
            state
                .contents
                .objects
                .insert(blob, StoredObject { site: site.clone(), since_ms: state.header.clock_ms, version: None });
        }
        ObjectChange::Evicted { version }
            if state.contents.objects.contains(&blob) && !state.contents.carried().contains(&blob) =>
        {
            state.contents.change_holders(blob, Vec::clear);
            state.contents.objects.update(&blob, |object| object.version = Some(version.clone()));
        }
        ObjectChange::Gone if !is_evicted => drop(state.contents.objects.remove(&blob)),
        _ => return Err(Rejection::ConditionFailed),
    }
    Ok(Outcome::Done)
}
