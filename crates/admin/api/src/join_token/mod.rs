//! The data exchanged between a member and a joining node: the token that a person carries over, and the cluster secret that the response
//! carries back.
//!
//! The token pins the CA of the node that made it, so the joining node authenticates that node before it sends anything. The token's secret
//! is sent over that connection only; the cluster stores only its SHA-256.

mod seal;
mod token;

pub use seal::seal_secret;
pub use seal::{OpenError, open_secret};
pub use token::{JoinToken, TokenError, TokenSecret};
