//! Concurrent requests over one admitted connection. Responses may arrive in any order.
//!
//! | file | subject |
//! |---|---|
//! | `client` | the client side |
//! | `server`, `jobs` | the server side |
//! | `ping`, `fair_select` | keep-alive pings; fair, deterministic polling of two futures |

mod client;
mod fair_select;
mod jobs;
mod ping;
mod server;
#[cfg(test)]
mod tests;

pub(crate) use client::RequestClient;
pub(crate) use ping::ConnectionEnd;
pub(crate) use server::{ServeContext, serve};
