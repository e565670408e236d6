//! A member's service to the hosts that share its join secret: it tells them its cluster, and does for them what an administrator does
//! before a join. The reasons are in `docs/design/forming-a-cluster.md`.

use actix_web::web;
use flotilla_api::join_token::{DiscoveryError, PeerState, Peers, TokenSecret};
use flotilla_api::{DiscoveryMessage, JoinRequest};
use flotilla_config::HostPort;
use flotilla_model::{AdmitMember, Command, CreateJoinToken, Member, State};

use super::join::{check_row, checked_admission};
use super::join_tokens::{LIFETIME_S_DEFAULT, authority, expiry_ms};
use super::servers::remove_one;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Access, Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Caller, now_ms};

pub(crate) const DISCOVERY_PATH: &str = "/cluster/discovery";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Servers);
    routes
        .post(DISCOVERY_PATH, discover)
        .named("discoverCluster", "Tells a peer whether this node has a cluster; called by `flotilla start`")
        .open_to(Access::JoinToken)
        .refuses(&[Code::JoinTokenRefused]);
}

async fn discover(
    admin: web::Data<Admin>,
    Body(question): Body<DiscoveryMessage>,
) -> Result<web::Json<DiscoveryMessage>, ApiError> {
    let peers = admin.parts().peers.as_ref().ok_or_else(|| {
        ApiError::new(Code::JoinTokenRefused, "this node has no join secret")
            .remedy("run it with 'flotilla start', or set cluster.peers in its node file")
    })?;
    let state = match admin.view().state.cluster().id {
        0 => PeerState::Joining,
        id => PeerState::Member { cluster_id: format!("{id:032x}"), authority: authority(&admin)?.to_string() },
    };
    answer(peers, &question, &state)
}

pub(crate) fn answer(
    peers: &Peers,
    question: &DiscoveryMessage,
    state: &PeerState,
) -> Result<web::Json<DiscoveryMessage>, ApiError> {
    peers.answer(question, state).map(web::Json).map_err(|error| match error {
        DiscoveryError::OtherSecret | DiscoveryError::OtherPeer { .. } => {
            let text = error.to_string();
            let (detail, remedy) = text.split_once("; ").unwrap_or((&text, ""));
            ApiError::new(Code::JoinTokenRefused, detail).remedy(remedy)
        }
        DiscoveryError::Unknown | DiscoveryError::NoRandomness => ApiError::internal(error.to_string()),
    })
}

/// If `secret` is a peer's permit, removes the node that the peer was before it lost its disk, and makes the permit a join token.
pub(super) async fn invite(
    admin: &Admin,
    request: &JoinRequest,
    secret: &TokenSecret,
    remote: &str,
) -> Result<(), ApiError> {
    let is_permit = |peers: &&Peers| peers.permit(&request.admin_url, &request.authority_pem).hash() == secret.hash();
    let Some(peers) = admin.parts().peers.as_ref().filter(is_permit) else { return Ok(()) };
    let caller = Caller::peer(listed(peers, request)?, remote.to_owned());
    prepare_join(admin, caller, request, secret).await.map_err(|error| match error.code {
        Code::ApprovalRequired => {
            error.remedy("two administrators have to approve it; the node then continues by itself")
        }
        Code::Unavailable => {
            error.remedy("start the other members; if the disks of a majority are lost, see 'flotilla recover --help'")
        }
        _ => error,
    })
}

async fn prepare_join(
    admin: &Admin,
    mut caller: Caller,
    request: &JoinRequest,
    secret: &TokenSecret,
) -> Result<(), ApiError> {
    let state = admin.fresh_view().await?.state;
    caller.give_reason(&state, "name", "this host has an empty folder, and asks to join with the join secret")?;
    let used_by = state.members.join_tokens().get(&secret.hash()).and_then(|row| row.used_by);
    if check_row(&state, secret).is_ok() && used_by.is_none_or(|node| state.members.contains(&node)) {
        return Ok(());
    }
    // A request that would be refused afterwards must not remove a member.
    let joining = checked_admission(&state, request, secret)?;
    if let Some(former) = former_node(&state, &joining)? {
        remove_one(admin, &caller, former.id, flotilla_api::ServerRemoval::default()).await.map_err(|mut error| {
            error.detail = format!("its former node {} cannot be removed yet: {}", former.id, error.detail);
            error
        })?;
        tracing::warn!(node = %former.id, name = %former.name, "a node was removed, because its host has an empty folder");
    }
    let now_ms = now_ms();
    let expires_ms = expiry_ms(&state, now_ms, LIFETIME_S_DEFAULT);
    let token =
        CreateJoinToken { secret_hash: secret.hash(), expires_ms, created_by: caller.name.clone(), now_ms, host: None };
    admin.change(&caller, Command::Members(token)).await.map(drop)
}

fn listed<'a>(peers: &'a Peers, request: &JoinRequest) -> Result<&'a HostPort, ApiError> {
    let is_named = |peer: &&HostPort| {
        request.name.eq_ignore_ascii_case(&peer.host)
            && request.admin_url.eq_ignore_ascii_case(&format!("https://{peer}"))
    };
    peers.addresses.iter().find(is_named).ok_or_else(|| {
        ApiError::new(Code::JoinTokenRefused, format!("{} is not among the peers of {}", request.admin_url, peers.own))
            .remedy("add it to --peers of a running node, and restart that node")
    })
}

/// The member that the joining host was. Refuses the join unless that member's disk appears to be gone.
fn former_node<'a>(state: &'a State, joining: &AdmitMember) -> Result<Option<&'a Member>, ApiError> {
    let is_same_host = |member: &&Member| {
        member.name.eq_ignore_ascii_case(&joining.name)
            && (member.admin_url.eq_ignore_ascii_case(&joining.admin_url)
                || member.mesh_address.eq_ignore_ascii_case(&joining.mesh_address))
    };
    let Some(former) = state.members.values().find(is_same_host) else { return Ok(None) };
    let taken =
        |detail: &str| ApiError::new(Code::NameTaken, format!("node {} has this address, and {detail}", former.id));
    if former.is_up() {
        return Err(taken("counts as running").remedy("stop it if it runs; the cluster notices that within seconds"));
    }
    if former.has_run() && former.authority == joining.authority.fingerprint {
        return Err(taken("has run with this folder's CA").remedy("put the rest of the folder back, or empty it"));
    }
    if (former.role, &former.zone) != (joining.role, &joining.zone) {
        let zone = former.zone.as_ref().map_or_else(|| "no zone".to_owned(), |zone| format!("the zone {zone}"));
        let role = format!("{:?}", former.role).to_lowercase();
        return Err(taken(&format!("has the role {role} and {zone}"))
            .remedy(format!("start with the same role and zone, or run 'flotilla node remove {}'", former.id)));
    }
    Ok(Some(former))
}
