//! The conversation before a partner's bytes: documents in JSON with their lengths, and single bytes.

use std::io;
use std::net::SocketAddr;

use flotilla_config::{EdgeService, EdgeSettings};
use flotilla_pki::Fingerprint;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::admission::EdgeCounts;

/// The form of this conversation.
pub(crate) const VERSION: u32 = 1;
/// The longest settings are shorter.
const DOCUMENT_BYTES_MAX: u32 = 64 << 10;

/// Both sides send it while a connection waits. On a control connection it asks for an [`EdgeReport`].
pub(crate) const PING: u8 = 0;
/// From the relay: a partner has come, and an [`Assignment`] follows.
pub(crate) const PARTNER: u8 = 1;
/// From the node: the partner's bytes may come. The last byte inside TLS.
pub(crate) const TAKEN: u8 = 2;
/// From the relay, the first byte outside TLS. The node sends nothing before it, so that no TLS buffer can swallow bytes for the partner.
pub(crate) const JOINED: u8 = 3;

/// The remedy for a cluster that is refused because the Edge serves another one.
pub(crate) const TAKE_OVER: &str = "if that cluster is gone, run 'flotilla edge take-over' with the name of the Edge";

/// The first document of a node. The relay reads the intent only after it has compared the version.
#[derive(Serialize, Deserialize)]
pub(crate) struct Hello<I> {
    pub(crate) version: u32,
    pub(crate) node: String,
    /// Nodes before release 0.9 send none.
    #[serde(default)]
    pub(crate) cluster: Option<NodeCluster>,
    pub(crate) intent: I,
}

/// The cluster of a node. Its key does not identify it, because a restored copy has the same key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeCluster {
    pub(crate) id: String,
    /// Its key comes from a backup, and it has not taken the Edge over.
    pub(crate) has_inherited_key: bool,
    /// None of its nodes is too old to name it.
    pub(crate) is_always_named: bool,
}

/// The purpose of a connection.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Intent {
    /// Makes the cluster the owner, by the secret of the code.
    Pair { secret: String },
    /// Brings the settings, whose version rises with each change, and asks for reports.
    Control { version: u64, settings: Box<EdgeSettings> },
    /// Waits for a partner of one of these services.
    Serve { services: Vec<EdgeService> },
    /// Announces the cluster's next certificate, and asks for the relay's.
    Renew {
        owner: Fingerprint,
        /// The cluster replaces the one that is served. An Edge before release 0.9 only renews the keys, which also shuts that one out.
        #[serde(default)]
        takes_over: bool,
    },
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Welcome {
    /// Why the node is not let in.
    pub(crate) refusal: Option<String>,
    /// The relay's next certificate, in answer to [`Intent::Renew`].
    pub(crate) renewed: Option<Fingerprint>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct EdgeReport {
    /// Ports that cannot be opened, with the reason.
    pub(crate) problems: Vec<String>,
    pub(crate) counts: EdgeCounts,
    /// Other clusters that were refused recently, in words.
    #[serde(default)]
    pub(crate) refused_clusters: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) service: EdgeService,
    pub(crate) client: SocketAddr,
}

pub(crate) async fn send(stream: &mut (impl AsyncWrite + Unpin), document: &impl Serialize) -> io::Result<()> {
    let bytes = serde_json::to_vec(document)?;
    stream.write_all(&[&(bytes.len() as u32).to_be_bytes()[..], &bytes[..]].concat()).await?;
    stream.flush().await
}

pub(crate) async fn receive<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    let length = stream.read_u32().await?;
    if length > DOCUMENT_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the other side does not speak as an Edge does"));
    }
    let mut bytes = vec![0; length as usize];
    stream.read_exact(&mut bytes).await?;
    Ok(serde_json::from_slice(&bytes)?)
}

pub(crate) async fn send_byte(stream: &mut (impl AsyncWrite + Unpin), byte: u8) -> io::Result<()> {
    stream.write_all(&[byte]).await?;
    stream.flush().await
}

/// The next byte. Can be dropped and called again.
pub(crate) async fn receive_byte(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<u8> {
    let mut byte = [0];
    match stream.read(&mut byte).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(byte[0]),
    }
}
