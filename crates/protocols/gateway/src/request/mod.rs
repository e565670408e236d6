//! Reads and checks the parts of a request, each in one place, before any work is done.
//!
//! | file | subject |
//! |---|---|
//! | `head` | method, address, headers and client, as the handlers get them |
//! | `forwarded` | the client behind a proxy |
//! | `path` | from a URL to a file or a folder |
//! | `conditions`, `etag` | `If-Match` and the like |
//! | `range` | `Range` |
//! | `digest` | `Content-Digest` and `Repr-Digest` |
//! | `body` | the body of an upload, with an inactivity timeout |
//! | `time` | date and time formats |

pub(crate) mod body;
pub(crate) mod conditions;
pub(crate) mod digest;
pub(crate) mod etag;
pub(crate) mod forwarded;
pub(crate) mod head;
pub(crate) mod path;
pub(crate) mod range;
pub(crate) mod time;
