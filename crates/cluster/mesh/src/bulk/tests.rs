//! Streams that violate the protocol, sent frame by frame over an admitted connection.

#![allow(clippy::unwrap_used, reason = "test code")]

use std::sync::Arc;

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::bulk::chunks::ChunkReader;
use crate::bulk::connection::BulkConnection;
use crate::bulk::error::StreamError;
use crate::bulk::serve;
use crate::error::Refusal;
use crate::handler::Handler;
use crate::limits::Limits;
use crate::testing::admitted_pair;
use crate::traffic_class::TrafficClass;
use crate::wire::frame::{Frame, FrameKind};

/// Records how the upload ended, and always reports success.
#[derive(Default)]
struct Credulous(Mutex<Vec<Result<u64, StreamError>>>);

impl Handler for Credulous {
    fn request(&self, _from: NodeId, _class: TrafficClass, body: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move { Ok(body) })
    }

    fn upload<'a>(
        &'a self,
        _from: NodeId,
        _header: Bytes,
        chunks: &'a mut ChunkReader,
    ) -> BoxFuture<'a, Result<Bytes, Refusal>> {
        Box::pin(async move {
            let end = loop {
                match chunks.next().await {
                    Ok(Some(_)) => {}
                    Ok(None) => break Ok(chunks.received_bytes()),
                    Err(error) => break Err(error),
                }
            };
            self.0.lock().push(end);
            Ok(Bytes::from_static(b"stored"))
        })
    }
}

/// Sends frames as an upload. Returns the result that the reader saw, and the response if there was one.
async fn upload(frames: Vec<Frame>) -> (Option<Result<u64, StreamError>>, Option<Frame>) {
    let limits = Limits::default();
    let [(_, near), (admission, far)] = admitted_pair(TrafficClass::Bulk, limits).await;
    let handler = Arc::new(Credulous::default());
    let serving = tokio::spawn({
        let handler = handler.clone();
        async move { serve(far, &admission, handler, &CancellationToken::new()).await }
    });
    let mut connection = BulkConnection::new(near.stream, &limits, Arc::default());
    for frame in frames {
        connection.write(&frame).await.unwrap();
    }
    let answer = connection.read().await.ok();
    drop(connection);
    serving.await.unwrap();
    let end = handler.0.lock().pop();
    (end, answer)
}

fn open() -> Frame {
    Frame::new(FrameKind::Upload, 0, Bytes::from_static(b"header"))
}

fn chunk() -> Frame {
    Frame::new(FrameKind::Chunk, 0, Bytes::from_static(b"12345"))
}

#[tokio::test]
async fn a_complete_stream_is_accepted() {
    let (end, answer) = upload(vec![open(), chunk(), chunk(), Frame::bare(FrameKind::End, 10)]).await;
    assert_eq!(end, Some(Ok(10)));
    assert_eq!(answer, Some(Frame::new(FrameKind::Response, 0, Bytes::from_static(b"stored"))));
}

#[tokio::test]
async fn a_stream_with_a_wrong_length_is_never_reported_as_successful() {
    for announced_bytes in [0, 5, 11, u64::MAX] {
        let (end, answer) = upload(vec![open(), chunk(), chunk(), Frame::bare(FrameKind::End, announced_bytes)]).await;
        assert_eq!(end, Some(Err(StreamError::Short { received_bytes: 10, announced_bytes })));
        assert_eq!(answer.map(|frame| frame.kind), Some(FrameKind::Refused), "the handler's claim is not believed");
    }
}

#[tokio::test]
async fn unexpected_frames_end_a_stream() {
    for stray in [FrameKind::Request, FrameKind::Ping, FrameKind::Header, FrameKind::Upload, FrameKind::Goodbye] {
        let (end, answer) = upload(vec![open(), chunk(), Frame::bare(stray, 0)]).await;
        assert_eq!(end, Some(Err(StreamError::Malformed)), "{stray:?}");
        assert_eq!(answer.map(|frame| frame.kind), Some(FrameKind::Refused), "{stray:?}");
    }
    let (end, answer) = upload(vec![chunk()]).await;
    assert_eq!((end, answer), (None, None), "without a header there is no stream");
}
