//! Requests and answers over one admitted connection: many at a time, answered in any order.
//!
//! | file | subject |
//! |---|---|
//! | `client` | the asking side |
//! | `server`, `jobs` | the answering side |
//! | `ping`, `fair` | signs of life; waiting for two things without chance |

mod client;
mod fair;
mod jobs;
mod ping;
mod server;
#[cfg(test)]
mod tests;

pub(crate) use client::RequestClient;
pub(crate) use ping::ConnectionEnd;
pub(crate) use server::{Serving, serve};
