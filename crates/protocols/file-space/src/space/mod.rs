//! The file space: everything that reads or changes a partner's files. Each function takes a [`crate::Permit`].
//!
//! | file | subject |
//! |---|---|
//! | `names` | folders, removals, moves, copies, properties and locks |
//! | `storage` | storing an upload on several nodes and committing it |
//! | `parts` | rows and parts of unfinished uploads |
//! | `download` | a folder's entries, and a file's bytes from a node that has them |

pub(crate) mod download;
mod names;
pub(crate) mod parts;
pub mod storage;

pub use parts::NewUpload;
