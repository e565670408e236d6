//! WebDAV (RFC 4918), classes 1 to 3: everything beyond plain file access ([`crate::files`]).
//!
//! | file | subject |
//! |---|---|
//! | `body` | XML request bodies |
//! | `property` | the properties of a file or folder, as XML |
//! | `propfind` | OPTIONS and PROPFIND |
//! | `proppatch` | PROPPATCH: modification times and custom properties |
//! | `condition` | the `If` header |
//! | `lock` | LOCK and UNLOCK |
//! | `fuzzing` | entry points for the fuzz targets |

mod body;
mod condition;
pub mod fuzzing;
mod lock;
mod property;
mod propfind;
mod proppatch;

pub(crate) use condition::{named_locks, permit_change};
pub(crate) use lock::{lock, unlock};
pub(crate) use propfind::{options, propfind};
pub(crate) use proppatch::proppatch;
