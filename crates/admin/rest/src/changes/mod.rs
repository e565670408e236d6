//! Live change notifications: a stream that reports which parts of the state have changed.
//!
//! A notification names the kinds of resources to read again, not their new values. The client reads the values through the regular API, so
//! the usual permissions and formats apply. Only small, constantly changing data is included: the queue's counts and the nodes' status.

mod digests;
mod stream;

pub(crate) use stream::ChangeSource;
