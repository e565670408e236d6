//! Adds a node to a cluster. The node presents its token and its CA to a member, and receives its id, the cluster secret and the other
//! nodes' CAs.

use flotilla_api::JoinRequest;
use flotilla_api::join_token::{JoinToken, OpenError, Peers, TokenError, TokenSecret, open_secret};
use flotilla_client::{Client, ClientError, LocalToken, LocalTokenError, Login};
use flotilla_model::{MemberRole, NodeId, Release};
use flotilla_pki::{Fingerprint, StoreError, pinned_client_config, trusting_client_config};

use super::NodeLocation;
use super::preflight::{self, Obstacles};
use super::trust::{TrustError, load_or_make_authority, store_trust};
use crate::data_dir::{DataDir, DataDirError, Identity, Seed};
use crate::root_key::{Protection, RootKeyError, open_unfinished};

/// The settings with which `join` adds a node to an existing cluster.
#[derive(Clone, Debug)]
pub struct JoinOptions {
    pub place: NodeLocation,
    /// Admin URL of the node that created the token.
    pub primary: String,
    pub permission: Permission,
    pub role: MemberRole,
}

/// How a joining node is authorised.
#[derive(Clone, Debug)]
pub enum Permission {
    /// A token as printed by `flotilla join-token add`.
    Token(String),
    /// The folder already has the cluster secret and the other nodes' CAs, and this host was added with `flotilla node add`.
    ByHand,
    /// The host is one of these peers. `authority` is the fingerprint that the member has answered.
    Peer { peers: Peers, authority: Fingerprint },
}

/// The result of `join`: the new node's identity, configuration file and URLs.
#[derive(Clone, Debug)]
pub struct JoinReport {
    pub node: NodeId,
    pub cluster_id: String,
    pub cluster_name: String,
    pub authority_fingerprint: String,
    pub config_file: std::path::PathBuf,
    pub admin_url: String,
    pub transfer_url: String,
}

/// Why `join` failed. The command can be repeated with the same token and folder once the cause is fixed.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("--name: {0}")]
    Name(flotilla_config::Mismatch),
    #[error(transparent)]
    Obstacles(#[from] Obstacles),
    #[error("--token: {0}")]
    Token(#[from] TokenError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(
        "{0}: a manual join requires the cluster secret and the other nodes' CAs: run 'flotilla secret import --dir …' and \
         'flotilla ca import --dir …' first, or join with a token"
    )]
    Unprepared(String),
    #[error(
        "the cluster runs a release before {}, so this release cannot join it: upgrade the cluster first, or join with the cluster's \
         release",
        Release::PREVIOUS
    )]
    OutdatedCluster,
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(
        "{cause}\nthe cluster may know this node's CA, so its key stays in clear text in {folder}: keep that folder private, \
         and repeat the join with it"
    )]
    KeyKept { cause: Box<JoinError>, folder: String },
    #[error(transparent)]
    Secret(#[from] OpenError),
    #[error(transparent)]
    LocalToken(#[from] LocalTokenError),
}

/// The source of the secret in the join request.
enum Permit<'a> {
    Known(TokenSecret),
    /// A peer's secret depends on its CA, which may not exist yet.
    OfPeer(&'a Peers),
}

/// Creates a node and joins it to the cluster.
pub async fn join(options: &JoinOptions) -> Result<JoinReport, JoinError> {
    let place = &options.place;
    place.check().map_err(JoinError::Name)?;
    let (permit, tls, secret_fingerprint) = match &options.permission {
        Permission::Token(text) => {
            let token: JoinToken = text.trim().parse()?;
            let tls = pinned_client_config(token.authority)?;
            (Permit::Known(token.secret), tls, None)
        }
        Permission::ByHand => by_hand(place)?,
        Permission::Peer { peers, authority } => (Permit::OfPeer(peers), pinned_client_config(*authority)?, None),
    };
    let has_admin_port = matches!(permit, Permit::OfPeer(_));
    let place = &preflight::look(place, has_admin_port, &options.primary, &tls).await?;
    let client = Client::new(&options.primary, tls, Login::None)?;
    let dir = DataDir::create(&place.dir)?;
    let store = Protection::of_new_node(&dir, place.root_key.as_ref())?.apply()?;
    let is_authority_new = store.load_authority()?.is_none();
    let authority = load_or_make_authority(&store, place)?;
    let permit = match permit {
        Permit::Known(secret) => secret,
        Permit::OfPeer(peers) => peers.permit(&place.admin_url(), &authority.certificate_pem()),
    };

    let request = JoinRequest {
        secret: permit.to_text(),
        name: place.name.clone(),
        role: options.role,
        mesh_address: place.mesh_address(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
        authority_pem: authority.certificate_pem(),
        secret_fingerprint,
        zone: place.zone.as_ref().map(ToString::to_string),
    };
    let answer = client.join(&request).await;
    // Without the cluster secret, the CA's key cannot be sealed.
    let is_unused = is_authority_new && answer.as_ref().is_err_and(has_left_no_trace);
    if is_unused {
        store.discard_authority()?;
    }
    let is_key_clear = !is_unused && store.load_secrets().is_err();
    let explained = |cause: JoinError| {
        if is_key_clear {
            JoinError::KeyKept { cause: Box::new(cause), folder: place.dir.display().to_string() }
        } else {
            cause
        }
    };
    let answer = answer.map_err(|error| explained(refusal(error)))?;
    let secret = open_secret(&permit, &answer.sealed_secret).map_err(|error| explained(error.into()))?;
    let node = answer.node;
    store_trust(&store, &secret, &authority, place, node.0, &answer.certificate_alias, &answer.authorities_pem)?;
    LocalToken::load_or_create(dir.root())?;
    let others = answer.members.iter().filter(|member| member.node != node);
    let identity = Identity {
        format_version: Identity::FORMAT_VERSION,
        cluster_id: answer.cluster_id.clone(),
        cluster_name: answer.cluster_name.clone(),
        node,
        seeds: others.map(|member| Seed { node: member.node, mesh_address: member.mesh_address.clone() }).collect(),
    };
    dir.write_json(&dir.identity_file(), &identity)?;
    // The first commands of an interrupted `init` would create a second cluster at the first start.
    dir.remove(&dir.bootstrap_file())?;
    // Write the node file last, because it marks the node as complete.
    dir.write(&dir.config_file(), place.node_file().as_bytes())?;
    Ok(JoinReport {
        node,
        cluster_id: answer.cluster_id,
        cluster_name: answer.cluster_name,
        authority_fingerprint: authority.fingerprint().to_string(),
        config_file: dir.config_file(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
    })
}

/// Whether the cluster has certainly not recorded the node's CA, either for a member or in a request for approval.
fn has_left_no_trace(error: &ClientError) -> bool {
    match error {
        ClientError::Refused { problem, .. } => (400..500).contains(&problem.status) && !error.awaits_approval(),
        other => matches!(other, ClientError::Unreachable { .. } | ClientError::Unfound { .. }),
    }
}

/// A member from before release 0.9 refuses the zone as an unknown field, before it admits the node.
fn refusal(error: ClientError) -> JoinError {
    match error {
        ClientError::Refused { problem, .. } if problem.detail.contains("unknown field `zone`") => {
            JoinError::OutdatedCluster
        }
        other => other.into(),
    }
}

/// The permit, TLS configuration and secret fingerprint for a host whose secret and CAs were imported manually.
fn by_hand(place: &NodeLocation) -> Result<(Permit<'static>, rustls::ClientConfig, Option<String>), JoinError> {
    let store = open_unfinished(&DataDir::new(&place.dir), place.root_key.as_ref())?;
    let secrets = store.load_secrets().map_err(|error| JoinError::Unprepared(error.to_string()))?;
    let trust = store.load_trust()?;
    let own = store.load_authority()?.map(|authority| authority.fingerprint());
    if trust.list().all(|authority| Some(authority.fingerprint) == own) {
        return Err(JoinError::Unprepared("no CA of another node is trusted".to_owned()));
    }
    let permit = Permit::Known(TokenSecret::by_hand(secrets.current(), &place.name));
    Ok((permit, trusting_client_config(&trust)?, Some(secrets.current().fingerprint())))
}
