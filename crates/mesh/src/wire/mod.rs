//! What goes over a connection once it is admitted.

pub(crate) mod frame;
pub(crate) mod outbox;
pub(crate) mod reader;
pub(crate) mod refusal;
pub(crate) mod writer;
