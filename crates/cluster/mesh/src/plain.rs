//! Single requests to the cluster port outside TLS, between a promoted reserve and the old site. The two are different clusters,
//! so neither trusts the other's certificates.
//!
//! The mesh only limits the size and the duration of an exchange. The handler has to verify the proofs, which are opaque here. A request
//! and its answer are each `MAGIC, length u32, body`, with the body in postcard.

use std::io;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::handler::Handler;
use crate::network::{BoxedStream, Network};

/// No TLS record begins with the first byte. The last byte is the format version.
const MAGIC: [u8; 4] = [0xf1, b'L', b'P', 1];
/// The sender is unknown, so the limit is tight.
const BODY_MAX_BYTES: usize = 4096;
/// A node has at most three cluster secrets. The limit bounds the work that a stranger can cause.
const PROOFS_MAX: usize = 3;

/// Each list has one item for each of the sender's cluster secrets, because the sites may be at different steps of a rotation. New variants
/// go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlainRequest {
    /// Asks for the state of the sender's cluster.
    Inquiry { proofs: Vec<String> },
    /// The receiver's cluster was replaced.
    Notice { sealed: Vec<String> },
    /// From an old node that has stopped.
    Receipt { receipts: Vec<String> },
    /// A restore or a recovery has continued the receiver's cluster.
    Announcement { sealed: Vec<String> },
}

/// The answer to a [`PlainRequest`]. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlainAnswer {
    /// The only answer to a request without a valid proof.
    Refused,
    /// The receiver belongs to the sender's cluster. `is_closed`: a hand-over has closed that cluster.
    Member { has_primary: bool, is_closed: bool },
    /// The sender's cluster was replaced.
    Replaced { sealed: Vec<String> },
    /// The receiver is stopping. There are no receipts if it could not record the notice.
    Stopping { receipts: Vec<String> },
    /// The receipt was valid.
    Noted,
    /// Instead of `Member`, from a reserve without a primary. It has everything that was acknowledged before `complete_ms`.
    Reserve { complete_ms: u64 },
}

/// A message that is read from an unknown sender.
pub(crate) trait PlainMessage: Serialize + DeserializeOwned {
    fn proofs(&self) -> &[String];
}

impl PlainMessage for PlainRequest {
    fn proofs(&self) -> &[String] {
        match self {
            Self::Inquiry { proofs }
            | Self::Notice { sealed: proofs }
            | Self::Receipt { receipts: proofs }
            | Self::Announcement { sealed: proofs } => proofs,
        }
    }
}

impl PlainMessage for PlainAnswer {
    fn proofs(&self) -> &[String] {
        match self {
            Self::Replaced { sealed: proofs } | Self::Stopping { receipts: proofs } => proofs,
            Self::Refused | Self::Member { .. } | Self::Noted | Self::Reserve { .. } => &[],
        }
    }
}

/// Sends a request to the cluster port at `address`, and returns the answer of [`Handler::plain_request`].
pub async fn plain_call(
    network: &dyn Network,
    address: &str,
    request: &PlainRequest,
    limit: Duration,
) -> io::Result<PlainAnswer> {
    let calling = async {
        let mut stream = network.dial(address, limit).await?;
        send(&mut stream, request).await?;
        receive::<PlainAnswer>(&mut stream).await
    };
    timeout(limit, calling).await?
}

/// Serves an accepted connection if it carries a plain request, within `limit` in total. Returns any other connection, with none of its
/// bytes consumed.
pub(crate) async fn serve_if_plain(
    stream: BoxedStream,
    handler: &dyn Handler,
    limit: Duration,
) -> io::Result<Option<BoxedStream>> {
    let serving = async {
        // Reads that are larger than the buffer bypass it, so only the first byte is copied.
        let mut stream = BufReader::with_capacity(1, stream);
        let is_plain = stream.fill_buf().await?.first() == MAGIC.first();
        let mut stream: BoxedStream = Box::new(stream);
        if !is_plain {
            return Ok(Some(stream));
        }
        let request = receive::<PlainRequest>(&mut stream).await?;
        let answer = handler.plain_request(request).await.ok_or(io::ErrorKind::Unsupported)?;
        send(&mut stream, &answer).await.map(|()| None)
    };
    timeout(limit, serving).await?
}

pub(crate) async fn send(stream: &mut (impl AsyncWrite + Unpin), message: &impl PlainMessage) -> io::Result<()> {
    let body = postcard::to_vec(message).map_err(io::Error::other)?;
    if body.len() > BODY_MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the message is too long"));
    }
    stream.write_all(&[&MAGIC[..], &(body.len() as u32).to_be_bytes(), &body].concat()).await?;
    stream.flush().await
}

pub(crate) async fn receive<M: PlainMessage>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let malformed = || io::Error::new(io::ErrorKind::InvalidData, "the peer is not a node of Flotilla");
    let mut magic = [0; MAGIC.len()];
    stream.read_exact(&mut magic).await?;
    let length = stream.read_u32().await? as usize;
    if magic != MAGIC || length > BODY_MAX_BYTES {
        return Err(malformed());
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    match postcard::take_from_bytes::<M>(&body) {
        Ok((message, [])) if message.proofs().len() <= PROOFS_MAX => Ok(message),
        _ => Err(malformed()),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use flotilla_model::NodeId;
    use tokio::time::Instant;

    use futures::future::BoxFuture;

    use super::*;
    use crate::{Refusal, TrafficClass};

    const LIMIT: Duration = Duration::from_secs(3);

    struct Echo;

    impl Handler for Echo {
        fn request(&self, _: NodeId, _: TrafficClass, body: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
            Box::pin(async move { Ok(body) })
        }

        fn plain_request(&self, request: PlainRequest) -> BoxFuture<'_, Option<PlainAnswer>> {
            Box::pin(async move { Some(PlainAnswer::Stopping { receipts: request.proofs().to_vec() }) })
        }
    }

    async fn served(sent: &[u8]) -> (tokio::io::DuplexStream, io::Result<Option<BoxedStream>>) {
        let (mut client, server) = tokio::io::duplex(64);
        client.write_all(sent).await.unwrap();
        (client, serve_if_plain(Box::new(server), &Echo, LIMIT).await)
    }

    async fn assert_encoding<M: PlainMessage + PartialEq + std::fmt::Debug>(message: M, body: &[u8]) {
        let mut sent = Vec::new();
        let frame = [&b"\xf1LP\x01\0\0\0"[..], &[body.len() as u8][..], body].concat();
        send(&mut sent, &message).await.unwrap();
        assert_eq!(sent, frame);
        assert_eq!(receive::<M>(&mut frame.as_slice()).await.unwrap(), message);
    }

    #[tokio::test]
    async fn messages_keep_their_encoding() {
        let list = || vec!["ab".to_owned()];
        assert_encoding(PlainRequest::Inquiry { proofs: list() }, b"\0\x01\x02ab").await;
        assert_encoding(PlainRequest::Notice { sealed: list() }, b"\x01\x01\x02ab").await;
        assert_encoding(PlainRequest::Receipt { receipts: list() }, b"\x02\x01\x02ab").await;
        assert_encoding(PlainRequest::Announcement { sealed: list() }, b"\x03\x01\x02ab").await;
        assert_encoding(PlainAnswer::Refused, b"\0").await;
        assert_encoding(PlainAnswer::Member { has_primary: true, is_closed: false }, b"\x01\x01\0").await;
        assert_encoding(PlainAnswer::Replaced { sealed: list() }, b"\x02\x01\x02ab").await;
        assert_encoding(PlainAnswer::Stopping { receipts: list() }, b"\x03\x01\x02ab").await;
        assert_encoding(PlainAnswer::Noted, b"\x04").await;
        assert_encoding(PlainAnswer::Reserve { complete_ms: 7 }, b"\x05\x07").await;
    }

    #[tokio::test(start_paused = true)]
    async fn plain_requests_are_answered_and_other_connections_keep_their_bytes() {
        let (mut client, rest) = served(b"\xf1LP\x01\0\0\0\x05\x01\x01\x02hi").await;
        assert!(rest.unwrap().is_none());
        let answer: PlainAnswer = receive(&mut client).await.unwrap();
        assert_eq!(answer, PlainAnswer::Stopping { receipts: vec!["hi".to_owned()] });
        let (_client, rest) = served(b"\x16\x03\x01").await;
        let mut record = [0; 3];
        rest.unwrap().unwrap().read_exact(&mut record).await.unwrap();
        assert_eq!(&record, b"\x16\x03\x01");
    }

    #[tokio::test(start_paused = true)]
    async fn a_malformed_large_or_slow_plain_request_gets_no_answer() {
        for (what, bytes, waited) in [
            ("silence", &b""[..], LIMIT),
            ("half a body", b"\xf1LP\x01\0\0\0\x02\0", LIMIT),
            ("4,097 bytes", b"\xf1LP\x01\0\0\x10\x01", Duration::ZERO),
            ("another version", b"\xf1LP\x02\0\0\0\x02\0\0", Duration::ZERO),
            ("an unknown request", b"\xf1LP\x01\0\0\0\x02\x09\0", Duration::ZERO),
            ("four proofs", b"\xf1LP\x01\0\0\0\x06\0\x04\0\0\0\0", Duration::ZERO),
            ("a surplus byte", b"\xf1LP\x01\0\0\0\x03\0\0\0", Duration::ZERO),
        ] {
            let begun = Instant::now();
            let mut answer = Vec::new();
            let (mut client, rest) = served(bytes).await;
            assert!(rest.is_err(), "{what}");
            client.read_to_end(&mut answer).await.unwrap();
            assert_eq!((begun.elapsed().as_secs(), answer.len()), (waited.as_secs(), 0), "{what}");
        }
    }
}
