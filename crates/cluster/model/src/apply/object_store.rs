//! Contents move to an object store in two steps: the store gets a copy, and later the nodes delete theirs.

use serde::{Deserialize, Serialize};

use crate::ids::BlobId;
use crate::names::IntegrationName;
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
}

impl State {
    pub(super) fn change_object(
        &mut self,
        blob: BlobId,
        change: &ObjectChange,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let is_evicted = self.blobs.get(&blob).is_some_and(|row| row.holders.is_empty());
        match change {
            ObjectChange::Copied { site } if !self.integrations.contains(site) => {
                return Err(Rejection::NoSuchIntegration { name: site.clone() });
            }
            ObjectChange::Copied { site } if !self.objects.contains(&blob) => {
                self.advance_clock(now_ms);
                self.objects
                    .insert(blob, StoredObject { site: site.clone(), since_ms: self.header.clock_ms, version: None });
            }
            ObjectChange::Evicted { version }
                if self.objects.contains(&blob) && !self.blobs.carried().contains(&blob) =>
            {
                self.blobs.change_holders(blob, Vec::clear);
                self.objects.update(&blob, |object| object.version = Some(version.clone()));
            }
            ObjectChange::Gone if !is_evicted => drop(self.objects.remove(&blob)),
            _ => return Err(Rejection::ConditionFailed),
        }
        Ok(Outcome::Done)
    }
}
