//! Keep-alive pings, and the ways in which a connection ends.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

use crate::limits::ClassLimits;
use crate::stats::Stats;
use crate::wire::frame::{Frame, FrameKind};
use crate::wire::outbox::Outbox;
use crate::wire::reader::{FrameReader, ReadError};
use crate::wire::refusal::CutReason;
use crate::wire::writer::WriteEnd;

/// A farewell that cannot be written within this time is dropped.
const FAREWELL_TIMEOUT: Duration = Duration::from_millis(200);

/// While the peer is sending other traffic, pings only measure the round trip, so this many intervals pass between them.
const INTERVALS_WHILE_HEARD: u32 = 5;

/// How a connection ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConnectionEnd {
    /// The connection broke.
    Lost(String),
    /// The peer sent a goodbye.
    CutByPeer(CutReason),
    /// This node closed the connection because of the peer.
    Cut(CutReason),
    /// This node is stopping.
    Stopped,
}

impl ConnectionEnd {
    /// Whether the reason can still be sent over the connection.
    pub(crate) fn can_be_sent(&self) -> bool {
        match self {
            Self::Lost(_) | Self::CutByPeer(_) => false,
            Self::Cut(reason) => !matches!(reason, CutReason::SlowPeer | CutReason::Silent),
            Self::Stopped => true,
        }
    }

    fn farewell_reason(&self) -> CutReason {
        match self {
            Self::Cut(reason) => *reason,
            _ => CutReason::ShuttingDown,
        }
    }
}

impl fmt::Display for ConnectionEnd {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost(text) => formatter.write_str(text),
            Self::CutByPeer(reason) => write!(formatter, "the peer ended the connection: {reason}"),
            Self::Cut(reason) => write!(formatter, "this node disconnected the peer: {reason}"),
            Self::Stopped => formatter.write_str("this node closed the connection"),
        }
    }
}

impl From<ReadError> for ConnectionEnd {
    fn from(error: ReadError) -> Self {
        match error.cut_reason() {
            Some(reason) => Self::Cut(reason),
            None => Self::Lost(error.to_string()),
        }
    }
}

impl From<WriteEnd> for ConnectionEnd {
    fn from(end: WriteEnd) -> Self {
        match end {
            WriteEnd::Finished => Self::Lost("nothing more to write".to_owned()),
            WriteEnd::Stalled => Self::Cut(CutReason::SlowPeer),
            WriteEnd::Io(error) => Self::Lost(error.to_string()),
        }
    }
}

/// Sends pings until the peer goes silent. Any byte from the peer counts as a response. Two consecutive checks must find silence, because
/// after this process was paused, the first check only proves that it was not reading.
pub(crate) async fn keep_alive(outbox: &Outbox, limits: &ClassLimits, stats: &Stats) -> ConnectionEnd {
    let mut was_silent = false;
    loop {
        let silent = silent_for(stats);
        let is_silent = silent > limits.silence_timeout;
        if is_silent && was_silent {
            return ConnectionEnd::Cut(CutReason::Silent);
        }
        was_silent = is_silent;
        // Pings cannot flood the queue: there is one per interval, and the connection ends after the silence timeout.
        if outbox.push_control(Frame::bare(FrameKind::Ping, stats.monotonic_us())).is_err() {
            return std::future::pending().await;
        }
        // This side only receives responses, so any traffic proves that the link works in both directions.
        let half = limits.silence_timeout / 2;
        let is_heard = silent < half;
        // Sleep for at most half the silence timeout, so that detecting silence takes no longer than usual.
        let while_heard = (limits.ping_interval * INTERVALS_WHILE_HEARD).min(half);
        tokio::time::sleep(if is_heard { while_heard } else { limits.ping_interval }).await;
    }
}

/// Waits until the peer, which sends the pings, has been silent for twice its own timeout.
pub(crate) async fn watch_silence(limits: &ClassLimits, stats: &Stats) -> ConnectionEnd {
    let limit = limits.silence_timeout * 2;
    let mut was_silent = false;
    loop {
        let left = limit.saturating_sub(silent_for(stats));
        if left.is_zero() && was_silent {
            return ConnectionEnd::Cut(CutReason::Silent);
        }
        was_silent = left.is_zero();
        tokio::time::sleep(left.max(limits.ping_interval)).await;
    }
}

fn silent_for(stats: &Stats) -> Duration {
    Duration::from_micros(stats.silent_for_us())
}

/// Waits briefly until the writer has written everything in the queue, including the goodbye.
pub(crate) async fn farewell<F: Future<Output = WriteEnd>>(writing: &mut Pin<&mut F>) {
    // A peer that does not read the goodbye simply finds the connection closed.
    let _ = tokio::time::timeout(FAREWELL_TIMEOUT, writing).await;
}

/// Keeps reading until the peer has closed too. Closing a socket with unread bytes resets the connection, which would lose the goodbye.
pub(crate) async fn linger<R: AsyncRead + Unpin, W: AsyncWrite + Unpin>(reader: &mut FrameReader<R>, writer: &mut W) {
    let lingering = async {
        if writer.shutdown().await.is_ok() {
            reader.drain().await;
        }
    };
    let _ = tokio::time::timeout(FAREWELL_TIMEOUT, lingering).await;
}

/// The last frame of a connection.
pub(crate) fn goodbye(end: &ConnectionEnd) -> Frame {
    Frame::bare(FrameKind::Goodbye, end.farewell_reason().code())
}
