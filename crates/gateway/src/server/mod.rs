//! Connections and what is done on each: TLS, bounds, timeouts, the ordered stop.
//!
//! HTTP/1.1 only: one transfer a connection, flow control by TCP alone, and no multiplexing that a client could abuse. The
//! connections are composed of actix's parts instead of its `HttpServer`, because only so a request with `Expect` can be
//! refused before its body, and a connection that moves no bytes be cut.
//!
//! | file | subject |
//! |---|---|
//! | `gateway` | start and stop |
//! | `listener` | worker threads; accept, TLS and HTTP of a connection |
//! | `connections` | the bounds of connections, also before their login |
//! | `connection`, `activity` | timeouts of a connection, and whether it has a request |
//! | `service` | from a request to its handler and to an answer |
//! | `cross_origin` | pages of other web sites |
//! | `answer_body` | the end of an answer, and its counters |

mod activity;
mod answer_body;
mod connection;
mod connections;
mod cross_origin;
mod gateway;
mod listener;
mod service;

pub(crate) use answer_body::LongLived;
pub(crate) use connections::Connections;
pub use gateway::{Gateway, StartError};
