//! The kinds of things that hold contents. `inventory` lists the things themselves.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{As2DispatchId, EventId, GrantId, UploadId};

/// The row that holds a reference to contents. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Holder {
    /// A name in an account's folders.
    Folder,
    /// An unfinished upload, with one reference for each part.
    Upload(UploadId),
    /// The event that a file has started.
    Event(EventId),
    /// The files that a run works on, and the results of its current step.
    WorkArea(EventId),
    /// A sealed message that waits to be sent, or for its receipt.
    As2Message(As2DispatchId),
    Archive(u64),
    Quarantine,
    /// A link that a `share` step has made.
    Link(GrantId),
    /// A segment of the history, or a blob that is about to become one.
    History,
    /// Contents that were copied from an old site, and that no restored file names yet.
    LateFile,
}

impl Holder {
    /// The name of the kind in reports and in the REST API.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Folder => "file",
            Self::Upload(_) => "unfinished-upload",
            Self::Event(_) | Self::WorkArea(_) => "event",
            Self::As2Message(_) => "as2-message",
            Self::Archive(_) => "archive",
            Self::Quarantine => "quarantine",
            Self::Link(_) => "link",
            Self::History => "history",
            Self::LateFile => "late-file",
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder => formatter.write_str("in a folder"),
            Self::Upload(_) => formatter.write_str("part of an upload"),
            Self::Event(event) => write!(formatter, "event {event}"),
            Self::WorkArea(event) => write!(formatter, "run of event {event}"),
            Self::As2Message(id) => write!(formatter, "AS2 message {}", id.local_part()),
            Self::Archive(number) => write!(formatter, "archived file {number}"),
            Self::Quarantine => formatter.write_str("in quarantine"),
            Self::Link(id) => write!(formatter, "link {id}"),
            Self::History => formatter.write_str("segment of the history"),
            Self::LateFile => formatter.write_str("late file that is being restored"),
        }
    }
}
