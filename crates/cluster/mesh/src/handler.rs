//! The trait for handling the peers' requests, and the body of a request.

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::future::BoxFuture;

use crate::bulk::{ChunkReader, ChunkWriter};
use crate::error::Refusal;
use crate::plain::{PlainAnswer, PlainRequest};
use crate::traffic_class::TrafficClass;

/// The code of the refusals below.
const CODE_NOT_OFFERED: u16 = 501;

/// Handles requests and streams from admitted peers. Each runs as its own task, which is dropped when the peer cancels it, its deadline
/// passes, or its connection ends. A panic fails only that request.
///
/// Until its first await, a request runs in the task that reads the connection. Requests on one connection therefore start in the order in
/// which they were sent, and a long computation at that point delays the requests behind it.
pub trait Handler: Send + Sync + 'static {
    /// Answers a request.
    fn request(&self, from: NodeId, class: TrafficClass, body: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>>;

    /// Receives a stream. `chunks` yields `None` only when the sender has sent everything. An aborted or cut stream ends with an error, and
    /// the result of this function is then ignored.
    fn upload<'a>(
        &'a self,
        _from: NodeId,
        _header: Bytes,
        _chunks: &'a mut ChunkReader,
    ) -> BoxFuture<'a, Result<Bytes, Refusal>> {
        Box::pin(async move { Err(Refusal::new(CODE_NOT_OFFERED, "this node does not accept uploads")) })
    }

    /// Sends a stream: call [`ChunkWriter::start`] once, then send the chunks. `Ok` marks the stream as complete. `Err` is a refusal before
    /// the start; after the start it is an abort, which the reader sees as an error.
    fn download<'a>(
        &'a self,
        _from: NodeId,
        _header: Bytes,
        _sink: &'a mut ChunkWriter,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move { Err(Refusal::new(CODE_NOT_OFFERED, "this node does not serve downloads")) })
    }

    /// Answers a [`crate::plain_call`], which **anybody** who reaches the port can send. `None` closes the connection.
    fn plain_request(&self, _request: PlainRequest) -> BoxFuture<'_, Option<PlainAnswer>> {
        Box::pin(async move { None })
    }
}

/// The body of a request, as a sequence of pieces. Large pieces are sent without being copied.
#[derive(Clone, Debug)]
pub struct Body {
    pub(crate) first: Bytes,
    pub(crate) more: Vec<Bytes>,
}

impl Body {
    pub(crate) fn len(&self) -> usize {
        self.first.len() + self.more.iter().map(Bytes::len).sum::<usize>()
    }
}

impl From<Bytes> for Body {
    fn from(body: Bytes) -> Self {
        Self { first: body, more: Vec::new() }
    }
}

impl From<Vec<u8>> for Body {
    fn from(body: Vec<u8>) -> Self {
        Bytes::from(body).into()
    }
}

impl From<&'static str> for Body {
    fn from(body: &'static str) -> Self {
        Bytes::from(body).into()
    }
}

impl From<Vec<Bytes>> for Body {
    fn from(pieces: Vec<Bytes>) -> Self {
        Self { first: Bytes::new(), more: pieces }
    }
}
