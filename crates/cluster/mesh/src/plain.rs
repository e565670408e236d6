//! Single requests to the cluster port outside TLS, for nodes that no longer trust each other's certificates or belong to different
//! clusters.
//!
//! The mesh neither encrypts nor authenticates these messages; their handler has to check what they claim. A request and its response are
//! each `MAGIC, length u32, body`.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::handler::Handler;
use crate::network::{BoxedStream, Network};

/// No TLS record begins with the first byte.
const MAGIC: [u8; 4] = [0xf1, b'L', b'T', b'P'];
/// The sender is unknown, so the limit is tight.
const BODY_MAX_BYTES: usize = 4096;

/// Sends a request to the cluster port at `address`, and returns the response of [`Handler::plain_request`].
pub async fn plain_call(network: &dyn Network, address: &str, body: &[u8], limit: Duration) -> io::Result<Bytes> {
    let calling = async {
        let mut stream = network.dial(address, limit).await?;
        send(&mut stream, body).await?;
        receive(&mut stream).await
    };
    timeout(limit, calling).await?
}

/// Serves an accepted connection if it carries a plain request. Returns any other connection, with none of its bytes consumed.
pub(crate) async fn serve_if_plain(
    stream: BoxedStream,
    handler: &dyn Handler,
    limit: Duration,
) -> io::Result<Option<BoxedStream>> {
    // Reads that are larger than the buffer bypass it, so only the first byte is copied.
    let mut stream = BufReader::with_capacity(1, stream);
    let is_plain = timeout(limit, stream.fill_buf()).await??.first() == MAGIC.first();
    let mut stream: BoxedStream = Box::new(stream);
    if !is_plain {
        return Ok(Some(stream));
    }
    let serving = async {
        let response = handler.plain_request(receive(&mut stream).await?).await;
        send(&mut stream, &response.ok_or(io::ErrorKind::Unsupported)?).await
    };
    timeout(limit, serving).await?.map(|()| None)
}

async fn send(stream: &mut BoxedStream, body: &[u8]) -> io::Result<()> {
    if body.len() > BODY_MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the message is too long"));
    }
    stream.write_all(&[&MAGIC[..], &(body.len() as u32).to_be_bytes(), body].concat()).await?;
    stream.flush().await
}

async fn receive(stream: &mut BoxedStream) -> io::Result<Bytes> {
    let mut magic = [0; MAGIC.len()];
    stream.read_exact(&mut magic).await?;
    let length = stream.read_u32().await? as usize;
    if magic != MAGIC || length > BODY_MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the peer is not a node of Flotilla"));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    Ok(body.into())
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;
    use crate::{Refusal, TrafficClass};

    struct Echo;

    #[async_trait::async_trait]
    impl Handler for Echo {
        async fn request(&self, _: NodeId, _: TrafficClass, body: Bytes) -> Result<Bytes, Refusal> {
            Ok(body)
        }

        async fn plain_request(&self, body: Bytes) -> Option<Bytes> {
            Some(body)
        }
    }

    async fn served(sent: &[u8]) -> (BoxedStream, io::Result<Option<BoxedStream>>) {
        let (mut client, server) = tokio::io::duplex(64);
        client.write_all(sent).await.unwrap();
        (Box::new(client), serve_if_plain(Box::new(server), &Echo, Duration::from_secs(3)).await)
    }

    #[tokio::test(start_paused = true)]
    async fn plain_requests_are_answered_and_other_connections_keep_their_bytes() {
        let (mut client, rest) = served(b"\xf1LTP\0\0\0\x02hi").await;
        assert!(rest.unwrap().is_none());
        assert_eq!(receive(&mut client).await.unwrap(), "hi");
        let (_client, rest) = served(b"\x16\x03\x01").await;
        let mut record = [0; 3];
        rest.unwrap().unwrap().read_exact(&mut record).await.unwrap();
        assert_eq!(&record, b"\x16\x03\x01");
        for bad in [&b""[..], b"\xf1LTP\0\0\0\x02h", b"\xf1LTP\xff\xff\xff\xff", b"\xf1abc\0\0\0\0"] {
            assert!(served(bad).await.1.is_err(), "{bad:?}");
        }
    }
}
