//! A member is removed only if the remaining members do not depend on it.

use flotilla_api::ServersImport;
use flotilla_model::{
    BlobId, CertificateRecord, Command, CreateJoinToken, NodeId, ReplicaAdded, ReplicaLost, ReportCertificates,
    SessionId, Sha256,
};

use crate::harness::{Harness, NOW_MS, SESSION, admit, code, started};
use crate::queue::add_publisher;
use crate::scenes::stored;

/// Four members, of which the third is not running.
async fn scene() -> Harness {
    let harness = Harness::start().await;
    for node in [3, 4] {
        let token = Sha256([node as u8; 32]);
        harness.log.apply(Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms: NOW_MS + 1000,
            created_by: "test".to_owned(),
            now_ms: NOW_MS,
            host: None,
        }));
        harness.log.apply(admit(Some(token), &format!("node-{node}")));
    }
    for node in [1, 4] {
        harness.log.apply(started(node, SessionId(node)));
    }
    harness
}

#[actix_web::test]
async fn a_member_with_the_last_reachable_copy_is_not_removed() {
    let harness = scene().await;
    add_publisher(&harness.log, "ann", None);
    harness.log.apply(stored("ann", 1));
    for node in [3, 4] {
        harness.log.apply(Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(node) }));
    }
    for node in [1, 2] {
        harness.log.apply(Command::Contents(ReplicaLost { blob: BlobId(1), node: NodeId(node) }));
    }
    let client = harness.local();
    client.set_server_leaving(NodeId(4), true).await.unwrap();
    let contents = async || client.servers().await.unwrap()[3].leaving.map(|left| left.contents);
    assert_eq!(contents().await, Some(1), "the copy on node 3 is out of reach");
    assert_eq!(code(client.remove_server(NodeId(4)).await), "only-holder");
    harness.log.apply(Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(1) }));
    assert_eq!(contents().await, Some(1), "there would be one copy within reach, and two are wanted");
    harness.log.apply(Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(2) }));
    assert_eq!(contents().await, Some(0));
    client.remove_server(NodeId(4)).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_bulk_removal_is_refused_if_any_member_cannot_be_removed() {
    let harness = scene().await;
    harness.log.apply(started(3, SessionId(3)));
    add_publisher(&harness.log, "ann", None);
    harness.log.apply(stored("ann", 1));
    for node in [3, 4] {
        harness.log.apply(Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(node) }));
    }
    for node in [1, 2] {
        harness.log.apply(Command::Contents(ReplicaLost { blob: BlobId(1), node: NodeId(node) }));
    }
    let client = harness.local();
    let before = harness.log.state().digest();
    let text = "node-1\thttps://node-1:8444\nnode-2\thttps://node-2:8444\n".to_owned();
    let import = ServersImport { text, remove_missing: true, dry_run: true };
    assert_eq!(code(client.import_servers(&import).await), "only-holder", "either has a copy, but not both may go");
    let import = ServersImport { dry_run: false, ..import };
    assert_eq!(code(client.import_servers(&import).await), "only-holder");
    assert_eq!(harness.log.state().digest(), before);
    harness.log.apply(Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(1) }));
    assert_eq!(client.import_servers(&import).await.unwrap().removed, [NodeId(3), NodeId(4)]);
    assert_eq!(harness.log.state().members.len(), 2);
    harness.stop().await;
}

#[actix_web::test]
async fn a_member_is_not_removed_while_others_depend_on_its_ca() {
    let harness = scene().await;
    let certificate = |authority: &str| CertificateRecord {
        alias: "flotilla-cluster".to_owned(),
        chain_pem: String::new(),
        fingerprint: "f".to_owned(),
        serial: "1".to_owned(),
        subject: "CN=all".to_owned(),
        issuer: "CN=CA".to_owned(),
        authority: Some(authority.to_owned()),
        not_before_ms: NOW_MS,
        not_after_ms: u64::MAX,
    };
    let report = |node: u64, certificates| {
        let session = if node == 2 { SESSION } else { SessionId(node) };
        harness.log.apply(Command::Trust(ReportCertificates {
            node: NodeId(node),
            session,
            certificates,
            now_ms: NOW_MS,
        }));
    };
    let [of_second, of_fourth] =
        [2, 4].map(|node| harness.log.state().members.get(&NodeId(node)).unwrap().authority.clone());
    report(2, vec![certificate(&of_fourth)]);
    report(4, vec![certificate(&of_fourth)]);
    let client = harness.local();
    let before = harness.log.state().digest();
    for refused in [client.remove_server(NodeId(4)).await, client.set_server_leaving(NodeId(4), true).await] {
        let error = refused.unwrap_err();
        let problem = error.problem().unwrap();
        assert_eq!((problem.status, problem.code.as_str()), (409, "certificate-in-use"), "{problem:?}");
        let remedy = problem.remedy.as_deref().unwrap_or_default();
        assert!(remedy.contains("flotilla cert renew --node 2 --alias flotilla-cluster"), "{problem:?}");
    }
    assert_eq!(harness.log.state().digest(), before);
    // The renewed certificate comes from the node's own CA, and unused certificates do not matter.
    let spare = CertificateRecord { alias: "spare".to_owned(), ..certificate(&of_fourth) };
    report(2, vec![certificate(&of_second), spare]);
    client.remove_server(NodeId(4)).await.unwrap();
    harness.stop().await;
}
