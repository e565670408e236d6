//! Certificates from ACME CAs (RFC 8555) such as Let's Encrypt. This crate runs one order, from the account to the issued chain.
//!
//! | file | subject |
//! |---|---|
//! | `order` | the steps of an order |
//! | `client` | the HTTPS client: size limits, timeouts, `Retry-After` |
//! | `failure` | the reason why an order failed, as reported by the CA |
//! | `listener` | HTTP-01 responses on port 80 |
//!
//! `instant-acme` implements the protocol. The account and the challenge responses are stored through a port ([`OrderStorage`]), because in a
//! cluster the CA reaches whichever node the load balancer picks. The caller decides when to order and when to retry. The TLS-ALPN-01
//! response (RFC 8737) is part of a TLS handshake; see `flotilla-pki`.

mod client;
mod failure;
mod listener;
mod order;

pub use client::http_client;
pub use failure::OrderFailure;
pub use listener::HttpAnswers;
pub use order::{
    ChallengeKind, ChallengeResponse, ExternalAccount, Issued, OrderRequest, OrderStorage, StorageError, order,
};
