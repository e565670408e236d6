//! Node files as people write them, and the sources of the root key.

#![allow(clippy::unwrap_used, reason = "test code")]

mod node_file;
mod root_key;
