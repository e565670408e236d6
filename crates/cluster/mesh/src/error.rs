//! The errors returned to callers. The variant shows whether the request may have had an effect.

use std::io;

use flotilla_model::NodeId;

use crate::handshake::HandshakeError;
use crate::wire::refusal::{RefusedBody, RefusedClass};

/// A handler's refusal of a request. The application defines the codes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("refused ({code}): {text}")]
pub struct Refusal {
    pub code: u16,
    /// A human-readable reason, truncated to 1 KiB.
    pub text: String,
}

impl Refusal {
    pub fn new(code: u16, text: impl Into<String>) -> Self {
        Self { code, text: text.into() }
    }
}

/// Why a request was definitely not processed. A retry is always safe.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotSentReason {
    /// The node is not in the list of peers.
    #[error("node {0:?} is not a known peer")]
    NoSuchPeer(NodeId),
    /// There is currently no connection.
    #[error("not connected: {0}")]
    NotConnected(String),
    /// The body exceeds the traffic class's limit. A retry does not help.
    #[error("a body of {length_bytes} bytes exceeds the limit of {limit_bytes}")]
    TooLong { length_bytes: usize, limit_bytes: usize },
    /// The deadline passed while the request was waiting for capacity.
    #[error("the deadline passed before the request was sent")]
    Deadline,
    /// The connection ended before the request was sent.
    #[error("the connection ended before the request was sent")]
    ConnectionEnded,
    /// The peer had no capacity and did not process the request.
    #[error("the peer is too busy and did not process the request")]
    PeerBusy,
    /// The peer is shutting down and did not process the request.
    #[error("the peer is shutting down and did not process the request")]
    PeerShutsDown,
    /// Bulk connections carry only streams; requests use the other traffic classes.
    #[error("the bulk lane carries streams, not requests")]
    WrongClass,
}

/// Why the outcome of a request is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnknownReason {
    /// No response arrived before the deadline.
    #[error("no response before the deadline")]
    Deadline,
    /// The connection ended before the response arrived.
    #[error("the connection ended before the response arrived: {0}")]
    ConnectionEnded(String),
    /// The peer's handler panicked or timed out, or its response was too long to send.
    #[error("the peer started processing the request but did not respond: {0}")]
    PeerFailed(String),
    /// The response could not be decoded.
    #[error("the response is malformed")]
    Malformed,
}

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The request was definitely not processed.
    #[error("not processed: {0}")]
    NotSent(NotSentReason),
    /// The request was sent, but its outcome is unknown.
    #[error("outcome unknown: {0}")]
    Unknown(UnknownReason),
    /// The peer's handler refused the request.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

pub(crate) const CODE_BUSY: u16 = 1;
pub(crate) const CODE_SHUTDOWN: u16 = 2;
pub(crate) const CODE_PANIC: u16 = 3;
pub(crate) const CODE_DEADLINE: u16 = 4;
pub(crate) const CODE_ANSWER_TOO_LONG: u16 = 5;

impl From<RefusedBody> for CallError {
    fn from(refused: RefusedBody) -> Self {
        match refused.class {
            RefusedClass::Application => Refusal::new(refused.code, refused.text).into(),
            RefusedClass::NotProcessed if refused.code == CODE_SHUTDOWN => Self::NotSent(NotSentReason::PeerShutsDown),
            RefusedClass::NotProcessed => Self::NotSent(NotSentReason::PeerBusy),
            RefusedClass::Unknown => Self::Unknown(UnknownReason::PeerFailed(refused.text)),
        }
    }
}

/// Why connecting to a peer failed.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The transport connection failed or timed out.
    #[error("{address}: {source}")]
    Connect { address: String, source: io::Error },
    /// The handshake failed.
    #[error("{address}: {source}")]
    Handshake { address: String, source: HandshakeError },
}

impl DialError {
    /// Whether the host is up but no process is listening, which is evidence that the peer's process has ended.
    pub fn is_connection_refused(&self) -> bool {
        matches!(self, Self::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// Why a mesh could not be started.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The listener could not bind to the address.
    #[error(
        "cluster listener {address}: {source}; check that the port is free and that the address belongs to this host"
    )]
    Listen { address: String, source: io::Error },
    /// TLS could not be set up.
    #[error("cannot set up TLS for the mesh: {0}")]
    Tls(#[from] rustls::Error),
}
