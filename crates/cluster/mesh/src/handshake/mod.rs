//! Peer authentication. After mutual TLS, both sides prove that they know the cluster secret, bound to this TLS
//! channel. Each side is then checked against the identity that it claims and the node that the dialler meant to reach.
//!
//! ```text
//! dialler                         acceptor
//!    | ---------- TLS 1.3 ----------- |   both certificates verified against the live trust
//!    | - Hello (class, id, proofs) -> |
//!    | <- Hello (id, proofs) -------- |   or Refusal(code)
//!    | -- Accept -------------------> |   or Refusal(code)
//! ```
//! A peer without the secret fails at the proof, and a peer without a certificate fails at TLS. A refusal carries
//! a code, but not the values that were compared.
//!
//! | file | subject |
//! |---|---|
//! | `dial`, `accept` | the two sides |
//! | `hello`, `message` | their messages |
//! | `admission`, `validation` | their credentials, and the decision |
//! | `fuzzing` | entry points for the fuzz targets |

mod accept;
mod admission;
mod dial;
mod error;
pub mod fuzzing;
mod hello;
mod message;
#[cfg(test)]
mod tests;
mod validation;

/// How many encrypted bytes TLS buffers before it waits for the connection. This is enough to send a batch of frames in one write.
const SEND_BYTES: usize = 256 << 10;

pub(crate) use admission::{Admission, Admitted, PeerChain};
pub use error::{HandshakeError, HandshakeStep, RefusalCode};
