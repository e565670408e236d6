//! The clients against real servers on loopback.

mod conformance;
mod folder;
mod http;
mod sftp;
mod support;
