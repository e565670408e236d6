//! The hosts that share a join secret, and the messages by which an empty one finds its cluster.
//!
//! An empty node knows no CA, so these messages cannot rely on TLS. Both are sealed with the join secret. A question names the peer that it
//! is meant for, and an answer opens only with its question, so that neither can be diverted or replayed. A question changes nothing.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_config::{HostPort, PeerSettings, text};
use flotilla_pki::{ClusterSecret, KeyError, Purpose, exposed_mode};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use zeroize::Zeroizing;

use super::TokenSecret;
use crate::DiscoveryMessage;

/// The context of a question. That of an answer is its question, which is longer.
const QUESTION: &[u8] = b"question";
const FILE_BYTES_MAX: u64 = 16 * 1024;

/// A peer's answer to the question whether it belongs to a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum PeerState {
    /// The peer's folder holds no node.
    Empty {
        /// A random number that changes with each start of the peer, and after each attempt to join.
        epoch: u64,
        /// The peer's own list of peers.
        peers: Vec<String>,
    },
    /// The peer is joining or creating a cluster, or has not received its log yet.
    Joining,
    Member {
        cluster_id: String,
        /// The fingerprint to pin when joining through this peer.
        authority: String,
    },
}

/// Why the file contains no join secret.
#[derive(Debug, Error)]
pub enum JoinSecretError {
    #[error("the join secret cannot be read from {path:?}: {source}")]
    Read { path: PathBuf, source: std::io::Error },
    #[error("the join secret in {path:?} is accessible to other users (mode {mode:04o}): give it the mode 600")]
    Exposed { path: PathBuf, mode: u32 },
    #[error("{path:?} contains no join secret: {source}")]
    Text { path: PathBuf, source: text::SecretTextError },
    #[error(
        "the join secret in {path:?} must be one line of 32 to 4096 characters: create it with 'openssl rand -hex 32'"
    )]
    Length { path: PathBuf },
}

/// Why a message of a peer is not accepted.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DiscoveryError {
    #[error("the join secrets differ; give all peers the same file")]
    OtherSecret,
    #[error("the question for {asked} has reached {own}; correct DNS, or the list of peers")]
    OtherPeer { asked: String, own: HostPort },
    #[error("the answer is in an unknown form; use the same release on all peers")]
    Unknown,
    #[error("the system's random number generator failed")]
    NoRandomness,
}

impl From<KeyError> for DiscoveryError {
    fn from(error: KeyError) -> Self {
        match error {
            KeyError::Random => Self::NoRandomness,
            KeyError::Open => Self::OtherSecret,
        }
    }
}

/// One node's list of peers, and their join secret.
#[derive(Debug, Clone)]
pub struct Peers {
    /// This node's name in lower case, and its admin port.
    pub own: HostPort,
    pub addresses: Vec<HostPort>,
    /// The zone that this node was started with.
    pub zone: Option<String>,
    secret: ClusterSecret,
}

impl Peers {
    /// Reads the join secret for the node with this name and admin port.
    pub fn read(settings: &PeerSettings, name: &str, admin_port: u16) -> Result<Self, JoinSecretError> {
        let path = || settings.secret_file.clone();
        let mut bytes = Zeroizing::new(Vec::new());
        let mut read = || {
            let file = File::open(path())?;
            (&file).take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
            exposed_mode(&path(), &file.metadata()?)
        };
        if let Some(mode) = read().map_err(|source| JoinSecretError::Read { path: path(), source })? {
            return Err(JoinSecretError::Exposed { path: path(), mode });
        }
        let line = text::saved_secret(&bytes).map_err(|source| JoinSecretError::Text { path: path(), source })?;
        // The first line of a key in PEM is the same for everybody.
        let is_one_line = text::decode(&bytes).is_ok_and(|all| !Zeroizing::new(all).trim().contains('\n'));
        let secret = ClusterSecret::from_bytes(Zeroizing::new(line.as_bytes().to_vec())).ok().filter(|_| is_one_line);
        Ok(Self {
            own: HostPort { host: name.to_ascii_lowercase(), port: admin_port },
            addresses: settings.addresses.clone(),
            zone: settings.zone.clone(),
            secret: secret.ok_or_else(|| JoinSecretError::Length { path: path() })?,
        })
    }

    /// The secret with which the peer at `admin_url` joins, if it has this CA.
    pub fn permit(&self, admin_url: &str, authority_pem: &str) -> TokenSecret {
        TokenSecret::of_peer(&self.secret, admin_url, authority_pem)
    }

    pub fn question(&self, asked: &HostPort) -> Result<DiscoveryMessage, DiscoveryError> {
        self.seal(QUESTION, asked.to_string().as_bytes())
    }

    /// Answers a question that is meant for this node.
    pub fn answer(&self, question: &DiscoveryMessage, state: &PeerState) -> Result<DiscoveryMessage, DiscoveryError> {
        let asked = String::from_utf8_lossy(&self.open(QUESTION, question)?).into_owned();
        if asked != self.own.to_string() {
            return Err(DiscoveryError::OtherPeer { asked, own: self.own.clone() });
        }
        self.seal(question.sealed.as_bytes(), &serde_json::to_vec(state).map_err(|_| DiscoveryError::Unknown)?)
    }

    pub fn open_answer(
        &self,
        question: &DiscoveryMessage,
        answer: &DiscoveryMessage,
    ) -> Result<PeerState, DiscoveryError> {
        serde_json::from_slice(&self.open(question.sealed.as_bytes(), answer)?).map_err(|_| DiscoveryError::Unknown)
    }

    fn seal(&self, context: &[u8], plain: &[u8]) -> Result<DiscoveryMessage, DiscoveryError> {
        Ok(DiscoveryMessage { sealed: STANDARD.encode(self.secret.derive(Purpose::Discovery).seal(context, plain)?) })
    }

    fn open(&self, context: &[u8], message: &DiscoveryMessage) -> Result<Zeroizing<Vec<u8>>, DiscoveryError> {
        let sealed = STANDARD.decode(&message.sealed).map_err(|_| DiscoveryError::OtherSecret)?;
        Ok(self.secret.derive(Purpose::Discovery).open(context, &sealed)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(own: &str, secret: u8) -> Peers {
        let secret = ClusterSecret::from_bytes(Zeroizing::new(vec![secret; 32])).unwrap();
        Peers { own: own.parse().unwrap(), addresses: Vec::new(), zone: None, secret }
    }

    #[test]
    fn an_answer_counts_only_for_its_question_its_peer_and_the_shared_secret() {
        let asking = peers("ft1:1", 7);
        let asked = peers("ft2:1", 7);
        let question = asking.question(&asked.own).unwrap();
        let answer = asked.answer(&question, &PeerState::Joining).unwrap();
        assert_eq!(asking.open_answer(&question, &answer), Ok(PeerState::Joining));

        let later = asking.question(&asked.own).unwrap();
        assert_eq!(asking.open_answer(&later, &answer), Err(DiscoveryError::OtherSecret), "a replayed answer");
        assert_eq!(asking.open_answer(&question, &question), Err(DiscoveryError::OtherSecret), "an echo");
        assert_eq!(peers("ft2:1", 8).answer(&question, &PeerState::Joining), Err(DiscoveryError::OtherSecret));
        let diverted = peers("ft3:1", 7).answer(&question, &PeerState::Joining).unwrap_err();
        assert!(diverted.to_string().starts_with("the question for ft2:1 has reached ft3:1"), "{diverted}");
    }

    #[test]
    fn the_states_keep_their_form() {
        for (state, json) in [
            (
                PeerState::Empty { epoch: 7, peers: vec!["ft1:1".to_owned()] },
                r#"{"state":"empty","epoch":7,"peers":["ft1:1"]}"#,
            ),
            (PeerState::Joining, r#"{"state":"joining"}"#),
            (
                PeerState::Member { cluster_id: "c".to_owned(), authority: "a".to_owned() },
                r#"{"state":"member","cluster_id":"c","authority":"a"}"#,
            ),
        ] {
            assert_eq!(serde_json::to_string(&state).unwrap(), json);
        }
    }
}
