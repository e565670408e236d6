//! The wire format of an admitted connection.

pub(crate) mod frame;
pub(crate) mod outbox;
pub(crate) mod reader;
pub(crate) mod refusal;
pub(crate) mod writer;
