//! The errors of the REST API: their codes, meanings and remedies.
//!
//! One table ([`catalogue`]) is the source of the problem documents, the pages that their `type` links to, and
//! `docs/reference/problems.md`.

mod catalogue;
mod reference;

pub use catalogue::Code;
pub use reference::reference_page;
