//! Controls the bytes of a transfer, so that a test can hold the transfer open.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt};
use tokio::sync::watch;

/// A slow upload of this size would take 25 s.
const SLOW_BYTES: usize = 64 << 10;
const PIECE_BYTES: usize = 256;
const PIECE_INTERVAL: Duration = Duration::from_millis(100);
/// HTTP acknowledges nothing before the end, so an upload counts as running when it has sent some pieces.
const BEGUN_AFTER_BYTES: usize = 3 * PIECE_BYTES;

pub(in super::super) struct Flow {
    /// The length of an upload.
    pub(super) length: usize,
    has_begun: watch::Sender<bool>,
    may_finish: watch::Sender<bool>,
}

impl Flow {
    /// A flow that uploads everything immediately.
    pub(in super::super) fn quick(length: usize) -> Arc<Self> {
        Arc::new(Self { length, has_begun: watch::Sender::new(false), may_finish: watch::Sender::new(true) })
    }

    /// A flow that uploads small pieces until [`Flow::finish`] is called. Downloads are kept slow by the account's bandwidth limit.
    pub(in super::super) fn slow() -> Arc<Self> {
        let flow = Self::quick(SLOW_BYTES);
        flow.may_finish.send_replace(false);
        flow
    }

    pub(in super::super) fn finish(&self) {
        self.may_finish.send_replace(true);
    }

    pub(in super::super) async fn begun(&self) {
        let _ = self.has_begun.subscribe().wait_for(|has_begun| *has_begun).await;
    }

    pub(super) fn begin(&self) {
        self.has_begun.send_replace(true);
    }

    pub(super) async fn finishing(&self) {
        let _ = self.may_finish.subscribe().wait_for(|may_finish| *may_finish).await;
    }

    pub(super) fn pieces(self: &Arc<Self>) -> BoxStream<'static, Vec<u8>> {
        let next = async |(flow, sent): (Arc<Self>, usize)| {
            let rest = flow.length - sent;
            if rest == 0 {
                return None;
            }
            if sent >= BEGUN_AFTER_BYTES {
                flow.begin();
            }
            let is_slow = tokio::time::timeout(PIECE_INTERVAL, flow.finishing()).await.is_err();
            let length = if is_slow { rest.min(PIECE_BYTES) } else { rest };
            Some((vec![b'u'; length], (flow, sent + length)))
        };
        stream::unfold((Arc::clone(self), 0), next).boxed()
    }
}
