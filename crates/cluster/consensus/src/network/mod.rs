//! openraft's network layer on top of [`crate::Transport`]: `client` makes the calls and `server` handles them.

mod client;
mod pipeline;
mod server;
mod snapshot_sender;
mod term_guard;

pub(crate) use client::PeerClients;
pub(crate) use server::RaftServer;
pub(crate) use term_guard::TermGuard;
