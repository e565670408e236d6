//! The API as a whole: its operations, their routes and their descriptions.
//!
//! Each resource adds its operations to [`Routes`]. An operation's inputs and responses are derived from the types of its handler
//! ([`signature`]), so the description always matches the implementation. Anything that the types cannot express (a name, a summary,
//! additional error codes) is declared next to the route. [`document`] builds the OpenAPI document from all of this.
//!
//! | file | subject |
//! |---|---|
//! | `routes` | the route table |
//! | `operation`, `signature` | the description of an operation, both declared and derived from its handler's types |
//! | `document` | the OpenAPI document |

mod document;
mod operation;
mod routes;
mod signature;

pub(crate) use document::document;
pub(crate) use operation::{Access, Operation, Tag};
pub(crate) use routes::Routes;
pub(crate) use signature::{Answer, Input};
