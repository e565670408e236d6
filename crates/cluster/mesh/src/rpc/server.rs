//! The server side of a connection. The reader never waits for a handler. A request that exceeds the capacity is refused immediately as
//! "not processed", so that a busy connection still reads cancellations and pings.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use flotilla_pki::Fingerprint;
use futures::FutureExt;
use tokio::io::AsyncRead;
use tokio_util::sync::CancellationToken;

use crate::error::{CODE_BUSY, CODE_SHUTDOWN};
use crate::handler::Handler;
use crate::handshake::{Admission, Admitted};
use crate::rpc::fair_select::first_of;
use crate::rpc::jobs::Jobs;
use crate::rpc::ping::{ConnectionEnd, farewell, goodbye, linger, watch_silence};
use crate::stats::Stats;
use crate::wire::frame::{Frame, FrameKind};
use crate::wire::outbox::{Outbox, PushError};
use crate::wire::reader::FrameReader;
use crate::wire::refusal::{CutReason, RefusedBody, RefusedClass};
use crate::wire::writer::write_all;

/// The request handler and the stop signals of a served connection.
pub(crate) struct ServeContext {
    pub(crate) handler: Arc<dyn Handler>,
    /// The process is stopping: running requests are finished, and new ones are refused.
    pub(crate) stop: CancellationToken,
    /// The peer has opened a newer connection for this traffic class. It sends no more requests on this one, and pending requests are still
    /// answered.
    pub(crate) superseded: CancellationToken,
    /// The peer has opened yet another connection, so this one must close.
    pub(crate) expired: CancellationToken,
}

impl ServeContext {
    /// Waits until a superseded connection must close.
    async fn over(&self, grace: Duration) {
        self.superseded.cancelled().await;
        let _ = tokio::time::timeout(grace, self.expired.cancelled()).await;
    }
}

/// Serves a connection until it ends.
pub(crate) async fn serve(admitted: Admitted, admission: &Admission, serving: ServeContext) -> ConnectionEnd {
    let peer = admitted.peer;
    let class_limits = admission.limits.class(peer.class);
    let stats = Arc::new(Stats::default());
    stats.heard();
    let (read, mut write) = tokio::io::split(admitted.stream);
    let mut reader = FrameReader::new(read, class_limits.body_max_bytes, stats.clone());
    let outbox = Arc::new(Outbox::default());
    let mut jobs = Jobs::new(serving.handler.clone(), peer.clone(), class_limits, outbox.clone());
    let end = {
        let writing = write_all(&mut write, &outbox, &admission.limits, &stats).fuse();
        let mut writing = std::pin::pin!(writing);
        let traffic =
            first_of(read_requests(&mut reader, &mut jobs, &outbox), writing.as_mut().map(ConnectionEnd::from));
        let end = tokio::select! {
            // Poll the rarely ready branches first, since they need no task budget. The other branches may be ready at every poll.
            biased;
            () = serving.stop.cancelled() => ConnectionEnd::Stopped,
            () = serving.over(admission.limits.drain_timeout) => ConnectionEnd::Cut(CutReason::Superseded),
            () = admission.unwelcome(&peer, &admitted.chain) => ConnectionEnd::Cut(CutReason::Distrusted),
            never = tell_of_another_certificate(admission, admitted.chain.own(), &outbox) => match never {},
            end = watch_silence(&class_limits, &stats) => end,
            end = traffic => end,
        };
        if end == ConnectionEnd::Stopped {
            let traffic = first_of(refuse_requests(&mut reader, &outbox), writing.as_mut().map(drop));
            tokio::select! {
                // Once the requests have finished, there is nothing to wait for.
                biased;
                () = jobs.drain(admission.limits.drain_timeout) => {}
                () = traffic => {}
            }
        }
        if end.can_be_sent() {
            outbox.finish(goodbye(&end));
            farewell(&mut writing).await;
        } else if let ConnectionEnd::Cut(reason) = &end {
            admission.remember_cut(peer.node_id, peer.class, *reason);
        }
        end
    };
    outbox.close();
    if end.can_be_sent() {
        linger(&mut reader, &mut write).await;
    }
    end
}

/// Notifies the dialling side when this node has a new certificate, because that side has to open the new connection.
async fn tell_of_another_certificate(admission: &Admission, shown: Fingerprint, outbox: &Outbox) -> Infallible {
    admission.shows_another(shown).await;
    // If the queue is closed or full, the connection is ending anyway.
    let _ = outbox.push_control(Frame::bare(FrameKind::Renew, 0));
    std::future::pending().await
}

async fn read_requests<R: AsyncRead + Unpin>(
    reader: &mut FrameReader<R>,
    jobs: &mut Jobs,
    outbox: &Outbox,
) -> ConnectionEnd {
    loop {
        let frame = tokio::select! {
            // Finished requests free their slots first. This cannot starve the reader: each request ends only once.
            biased;
            () = jobs.one_ended() => continue,
            frame = reader.next() => frame,
        };
        let frame = match frame {
            Ok(frame) => frame,
            Err(error) => return error.into(),
        };
        let pushed = match frame.kind {
            FrameKind::Request => {
                let id = frame.id;
                if jobs.begin(frame) { Ok(()) } else { outbox.push_control(not_processed(id, CODE_BUSY)) }
            }
            FrameKind::Cancel => {
                jobs.cancel(frame.id);
                Ok(())
            }
            FrameKind::Ping => outbox.push_control(Frame::bare(FrameKind::Pong, frame.id)),
            FrameKind::Pong => Ok(()),
            FrameKind::Goodbye => return ConnectionEnd::CutByPeer(CutReason::from_code(frame.id)),
            _ => return ConnectionEnd::Cut(CutReason::Malformed),
        };
        match pushed {
            Ok(()) | Err(PushError::Closed) => {}
            Err(PushError::Flooded) => return ConnectionEnd::Cut(CutReason::Flood),
        }
    }
}

/// Refuses all new requests as not processed while the last ones are finishing.
async fn refuse_requests<R: AsyncRead + Unpin>(reader: &mut FrameReader<R>, outbox: &Outbox) {
    while let Ok(frame) = reader.next().await {
        if frame.kind == FrameKind::Request && outbox.push_control(not_processed(frame.id, CODE_SHUTDOWN)).is_err() {
            return;
        }
    }
}

fn not_processed(id: u64, code: u16) -> Frame {
    Frame::new(FrameKind::Refused, id, RefusedBody::new(RefusedClass::NotProcessed, code, "").encode())
}
