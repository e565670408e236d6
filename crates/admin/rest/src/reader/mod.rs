//! The API reference for browsers. Its pages are rendered on the server, without scripts or external resources.
//!
//! | file | subject |
//! |---|---|
//! | `overview`, `operation`, `problem` | the pages |
//! | `page`, `schema`, `inline_text`, `filters` | their parts |

mod filters;
mod inline_text;
mod operation;
mod overview;
mod page;
mod problem;
mod schema;

pub(crate) use overview::overview;
pub(crate) use page::{CONTENT_SECURITY_POLICY, STYLE, STYLE_PATH};
pub(crate) use problem::{as_page, as_text};
