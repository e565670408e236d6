//! Contents that cannot be read, and the ids of their references.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::references::Holder;
use crate::{As2DispatchId, BlobId, EventId, GrantId, Member, State, UploadId};

/// Identifies a reference outside the folders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReferenceId {
    pub holder: Holder,
    pub blob: BlobId,
}

impl fmt::Display for ReferenceId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (word, number): (&str, u128) = match self.holder {
            Holder::Folder => ("folder", 0),
            Holder::Upload(id) => ("upload", id.0),
            Holder::Event(id) => ("event", id.0.into()),
            Holder::WorkArea(id) => ("run", id.0.into()),
            Holder::As2Message(id) => ("as2", id.0),
            Holder::Archive(number) => ("archive", number.into()),
            Holder::Quarantine => ("quarantine", 0),
            Holder::Link(id) => ("link", id.0.into()),
            Holder::History => ("history", 0),
            Holder::LateFile => ("late", 0),
        };
        write!(formatter, "{word}-{number}-{}", self.blob)
    }
}

impl ReferenceId {
    pub fn parse(text: &str) -> Option<Self> {
        let (word, rest) = text.split_once('-')?;
        let (number, blob) = rest.split_once('-')?;
        let holder = match word {
            "folder" => Holder::Folder,
            "upload" => Holder::Upload(UploadId(number.parse().ok()?)),
            "event" => Holder::Event(EventId(number.parse().ok()?)),
            "run" => Holder::WorkArea(EventId(number.parse().ok()?)),
            "as2" => Holder::As2Message(As2DispatchId(number.parse().ok()?)),
            "archive" => Holder::Archive(number.parse().ok()?),
            "quarantine" => Holder::Quarantine,
            "link" => Holder::Link(GrantId(number.parse().ok()?)),
            "history" => Holder::History,
            "late" => Holder::LateFile,
            _ => return None,
        };
        Some(Self { holder, blob: blob.parse().ok()? })
    }
}

/// Whether a running node, the log or an object store has the contents, according to the state. Every list asks this function.
pub fn is_available(state: &State, contents: BlobId) -> bool {
    let blob = state.contents.blob_of(contents);
    state.contents.get(&blob).is_some_and(|row| {
        let is_sound = !state.contents.unreadable().contains(&blob);
        (is_sound && row.holders.iter().any(|node| state.members.get(node).is_some_and(Member::is_up)))
            || (state.contents.objects().contains(&blob) && !state.contents.lacks_object(blob))
            || state.contents.carried().contains(&blob)
    })
}
