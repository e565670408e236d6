//! Meshes of several nodes: their links, requests and streams.

#![allow(clippy::unwrap_used, reason = "test code")]

mod bulk;
mod common;
mod links;
mod requests;
