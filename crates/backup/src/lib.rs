//! The archive of a backup: everything that a cluster is, in one file, one stream, or a folder.
//!
//! It is a tar archive, so that other programs can open it. Its parts, in this order:
//!
//! | part | what |
//! |---|---|
//! | `flotilla-backup.json` | [`Beginning`]: the version of the format, and whose backup it is |
//! | `contents/<id>-<SHA-256>` | the contents of files, one part each; in a folder they are files beside the archive |
//! | `secrets` | the cluster secrets, as a list in JSON, the current one first |
//! | `state` | the replicated state at one index of the log, as nodes write it into their snapshots |
//! | `end.json` | [`End`]: checksums of the other parts, and how many contents there are |
//!
//! Contents may be there that the state does not name: they were deleted while the backup was made. The state comes last, since it is that of
//! the end of the backup. An archive without `end.json` is cut off and is never taken for a whole one.
//!
//! Under a password all of it is encrypted: see [`Password`]. Not here: where the parts come from, and what is made of them.
//!
//! | file | subject |
//! |---|---|
//! | `format` | names and documents of the parts |
//! | `write`, `read`, `sealing` | the archive, and its encryption |
//! | `folder`, `state_file` | contents beside archives; a state in a temporary file |

mod error;
mod folder;
mod format;
mod read;
mod sealing;
mod state_file;
mod write;

pub use error::ArchiveError;
pub use format::{Beginning, ContentName, End, FORMAT_VERSION, PartSummary, begin_part, end_of_parts, padding_after};
pub use read::{Contents, Meter, Restorable, Source, read, read_parts};
pub use sealing::Password;
pub use state_file::StateFile;
pub use write::ArchiveWriter;
