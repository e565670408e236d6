//! The bytes and digests of rows that are stored by position, and have gained fields. The layouts are frozen: a new field goes into the
//! row's tail. The nesting of the tuples is frozen too, because commands with named fields contain these rows as JSON.
//!
//! | file | subject |
//! |---|---|
//! | `added` | fields that are stored inside another field's `Option` |
//! | `tail` | the named fields that follow a frozen layout |
//! | `transfer`, `transfer_notes` | transfers |
//! | `run` | runs of routes |
//! | `activity`, `packed_file` | activity, and the text that stands for a download's file |
//! | `small_rows` | parts of events, deadlines, archived files and requests for approval |

mod activity;
mod added;
mod packed_file;
mod run;
mod small_rows;
mod tail;
#[cfg(test)]
mod tests;
mod transfer;
mod transfer_notes;

pub(crate) use added::OptionWith;
pub(crate) use packed_file::packed_bytes;
