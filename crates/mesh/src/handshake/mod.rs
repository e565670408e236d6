//! Peer authentication. After mutual TLS, both sides prove that they know the cluster secret, bound to this very TLS
//! channel. Each side is then checked against the identity that it claims and the node that the dialler meant to reach.
//!
//! ```text
//! dialler                         acceptor
//!    | ---------- TLS 1.3 ----------- |   both certificates verified against the live trust
//!    | -- Hello (lane, id, proofs) -> |
//!    | <- Hello (id, proofs) -------- |   or Refusal(code)
//!    | -- Accept -------------------> |   or Refusal(code)
//! ```
//! A certificate without the secret fails at the proof, the secret without a certificate fails at TLS. A refusal tells
//! a code and nothing of the values compared.
//!
//! | file | subject |
//! |---|---|
//! | `dial`, `accept` | the two sides |
//! | `hello`, `message` | what they send |
//! | `admission`, `judge` | what they trust, and the decision |
//! | `fuzzing` | entry points for the fuzz targets |

mod accept;
mod admission;
mod dial;
mod error;
pub mod fuzzing;
mod hello;
mod judge;
mod message;
#[cfg(test)]
mod tests;

/// The encrypted bytes that TLS buffers before it waits for the connection: enough to send a batch of frames in one write.
const SEND_BYTES: usize = 256 << 10;

pub(crate) use admission::{Admission, Admitted, PeerChain};
pub use error::{HandshakeError, HandshakeStep, RefusalCode};
