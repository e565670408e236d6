//! The clients against real servers on loopback.

mod conformance;
mod folder;
mod http;
mod http_errors;
mod sftp;
mod support;
