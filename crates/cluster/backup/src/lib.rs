//! The archive format for backups: all of a cluster's data in one file, stream or folder.
//!
//! The format is tar, so that other programs can open it. The parts are, in order:
//!
//! | part | contents |
//! |---|---|
//! | `flotilla-backup.json` | [`Beginning`]: the format version, and the cluster that was backed up |
//! | `contents/<id>-<SHA-256>` | file contents, one part each; in a folder, they are files next to the archive |
//! | `discarded` | format version 3; follows a content part that turned out to be damaged while it was written, and cancels it |
//! | `secrets` | the cluster secrets as a JSON list, the current one first |
//! | `state` | the replicated state at one log index, in the format of the nodes' snapshots |
//! | `end.json` | [`End`]: checksums of the other parts, and the number of contents |
//!
//! An archive may include contents that the state does not refer to, if they were deleted during the backup. The state comes last because
//! it is captured at the end of the backup. An archive without `end.json` is truncated and is never accepted as complete.
//!
//! With a password, the whole archive is encrypted; see [`Password`]. This crate does not collect the parts or restore a cluster from them.
//!
//! | file | subject |
//! |---|---|
//! | `format` | the names and JSON documents of the parts |
//! | `write`, `read`, `sealing` | the archive, and its encryption |
//! | `destination`, `folder_password` | preparing a folder for a further backup; the rule that a folder has one password |
//! | `folder`, `state_file` | contents stored next to archives; a state in a temporary file |

mod destination;
mod error;
mod folder;
mod folder_password;
mod format;
mod read;
mod sealing;
mod state_file;
mod write;

pub use destination::{BackupFolder, later_archive};
pub use error::ArchiveError;
pub use folder::SavedContent;
pub use format::{
    Beginning, ContentName, End, FORMAT_VERSION, FORMAT_VERSION_WITHOUT_BLAKE3, PartSummary, SMALL_PART_BYTES,
    begin_part, end_of_parts, padding_after,
};
pub use read::{ContentSink, Meter, Restorable, Source, beginning_of, read, read_parts};
pub use sealing::Password;
pub use state_file::StateFile;
pub use write::ArchiveWriter;
