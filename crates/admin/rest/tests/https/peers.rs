//! Hosts that join with the join secret, and replace the nodes that they were.

use flotilla_api::join_token::{PeerState, Peers, open_secret};
use flotilla_api::{AuditQuery, FindingLevel, FourEyesChange, JoinAnswer, JoinRequest};
use flotilla_client::{Client, ClientError, Login};
use flotilla_config::{PeerSettings, parse_peers};
use flotilla_model::{ApprovalStatus, Command, MemberRole, NodeId, NodeLost, Release, SessionId};
use serde_json::json;

use crate::harness::{Harness, NOW_MS, PASSWORD, authority, code, started};
use crate::partner_settings::document;

const SECRET: &str = "6f1c0e8a4b7d2c9e5a3f8b1d7e4c2a90";

fn read_peers(secret: &[u8]) -> Result<Peers, flotilla_api::join_token::JoinSecretError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), secret).unwrap();
    let addresses = parse_peers("node-1 node-3 node-4", 8444).unwrap();
    Peers::read(&PeerSettings { addresses, secret_file: file.path().to_owned(), zone: None }, "NODE-1", 8444)
}

async fn member() -> (Harness, Peers) {
    let peers = read_peers(SECRET.as_bytes()).unwrap();
    let harness = Harness::start_among(peers.clone()).await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    (harness, peers)
}

/// The request of a host with a new disk.
fn request(peers: &Peers, name: &str) -> JoinRequest {
    let admin_url = format!("https://{name}:8444");
    let authority_pem = authority(name).certificate_pem();
    JoinRequest {
        secret: peers.permit(&admin_url, &authority_pem).to_text(),
        name: name.to_owned(),
        role: MemberRole::Full,
        mesh_address: format!("{name}:44431"),
        admin_url,
        transfer_url: format!("https://{name}:8443"),
        authority_pem,
        secret_fingerprint: None,
        zone: None,
    }
}

async fn join(harness: &Harness, request: &JoinRequest) -> Result<JoinAnswer, ClientError> {
    harness.client(Login::None).join(request).await
}

fn lose(harness: &Harness, node: u64) {
    let lost = NodeLost { node: NodeId(node), session: SessionId(node), reason: String::new(), now_ms: NOW_MS };
    harness.log.apply(Command::Members(lost));
}

fn members(harness: &Harness) -> Vec<u64> {
    harness.log.state().servers().iter().map(|node| node.0).collect()
}

#[test]
fn a_join_secret_is_one_long_line_in_any_encoding() {
    let permit = |bytes: &[u8]| read_peers(bytes).map(|peers| peers.permit("", "")).map_err(|error| error.to_string());
    let utf16: Vec<u8> = format!("\u{feff}{SECRET}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(permit(&utf16).unwrap(), permit(SECRET.as_bytes()).unwrap());
    for wrong in [SECRET[1..].to_owned(), SECRET.repeat(200), format!("-----BEGIN OPENSSH PRIVATE KEY-----\n{SECRET}")]
    {
        assert!(permit(wrong.as_bytes()).unwrap_err().contains("one line of 32 to 4096"));
    }
    assert!(permit(b"\n").unwrap_err().contains("contains no join secret"));
}

#[actix_web::test]
async fn only_a_listed_host_with_the_secret_finds_and_joins_the_cluster() {
    let (harness, peers) = member().await;
    let stranger = read_peers(SECRET.to_uppercase().as_bytes()).unwrap();
    let asking = Client::new(&harness.url(), flotilla_pki::discovery_client_config().unwrap(), Login::None).unwrap();
    assert_eq!(code(asking.discover(&stranger.question(&peers.own).unwrap()).await), "join-token-refused");
    let question = peers.question(&peers.own).unwrap();
    let state = peers.open_answer(&question, &asking.discover(&question).await.unwrap()).unwrap();
    let PeerState::Member { authority, .. } = state else { panic!("{state:?}") };
    let pinned = flotilla_pki::pinned_client_config(authority.parse().unwrap()).unwrap();
    let client = Client::new(&harness.url(), pinned, Login::None).unwrap();

    let disguised = JoinRequest { name: "node-9".to_owned(), ..request(&peers, "node-3") };
    let stolen = JoinRequest { secret: request(&peers, "node-3").secret, ..request(&peers, "node-3") };
    for refused in [request(&stranger, "node-3"), request(&peers, "node-9"), disguised, stolen] {
        assert_eq!(code(client.join(&refused).await), "join-token-refused", "{refused:?}");
    }
    assert_eq!(members(&harness), [1, 2]);

    let listed = request(&peers, "node-3");
    let answer = client.join(&listed).await.unwrap();
    let permit = peers.permit(&listed.admin_url, &listed.authority_pem);
    assert_eq!(open_secret(&permit, &answer.sealed_secret), Ok(harness.secret.clone()));
    let again = client.join(&listed).await.unwrap();
    assert_eq!((again.node, again.again), (NodeId(3), true));

    let findings = harness.local().examine(None).await.unwrap().items;
    let findings: Vec<_> = findings.iter().filter(|finding| finding.check == "peers").collect();
    let [absent, unlisted] = findings[..] else { panic!("{findings:?}") };
    assert_eq!((absent.level, absent.detail.as_str()), (FindingLevel::Warning, "the peer node-4:8444 is not a member"));
    assert!(unlisted.detail.starts_with("node 2 (node-2) is not among the peers"), "{unlisted:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_new_disk_replaces_only_a_node_that_is_down_and_never_gets_its_number() {
    let (harness, peers) = member().await;
    let old_disk = request(&peers, "node-3");
    let new_disk = request(&peers, "node-3");
    join(&harness, &old_disk).await.unwrap();
    harness.log.apply(started(3, SessionId(3)));
    assert_eq!(code(join(&harness, &new_disk).await), "name-taken");
    lose(&harness, 3);
    assert_eq!(code(join(&harness, &old_disk).await), "name-taken", "a folder that has lost only its log");
    let invalid = JoinRequest { zone: Some("Not A Zone".to_owned()), ..new_disk.clone() };
    assert_eq!(code(join(&harness, &invalid).await), "invalid-value");
    let witness = JoinRequest { role: MemberRole::Witness, ..new_disk.clone() };
    let moved = JoinRequest { zone: Some("east".to_owned()), ..new_disk.clone() };
    for other in [witness, moved] {
        let refusal = join(&harness, &other).await.unwrap_err().to_string();
        assert!(refusal.contains("has the role full and no zone"), "{refusal}");
    }
    assert_eq!(members(&harness), [1, 2, 3]);

    assert_eq!(join(&harness, &new_disk).await.unwrap().node, NodeId(4));
    assert_eq!(members(&harness), [1, 2, 4]);
    let rows = harness.local().audit_log(&AuditQuery::default()).await.unwrap().items;
    let removal = rows.iter().find(|row| row.operation.ends_with(".remove")).unwrap();
    assert_eq!(removal.who, "peer node-3:8444");
    harness.stop().await;
}

#[actix_web::test]
async fn with_four_eyes_a_peer_waits_for_two_approvers() {
    let (harness, peers) = member().await;
    let bob = document(json!({"password": PASSWORD, "role": "administrator"}));
    harness.local().put_administrator("bob", &bob).await.unwrap();
    let root = harness.with_password("root", PASSWORD);
    let bob = harness.with_password("bob", PASSWORD);
    join(&harness, &request(&peers, "node-3")).await.unwrap();
    root.put_four_eyes(&FourEyesChange { enabled: true, kinds: None, lifetime_s: None }).await.unwrap();

    let new_disk = request(&peers, "node-3");
    let held = async || join(&harness, &new_disk).await.unwrap_err().problem().unwrap().approval.unwrap();
    // First the removal waits, and then the token.
    for before in [&[1, 2, 3][..], &[1, 2]] {
        let request = held().await;
        assert_eq!(root.approve(request).await.unwrap().status, ApprovalStatus::Waiting);
        assert_eq!((held().await, members(&harness)), (request, before.to_vec()));
        bob.approve(request).await.unwrap();
    }
    assert_eq!(join(&harness, &new_disk).await.unwrap().node, NodeId(4));
    harness.stop().await;
}
