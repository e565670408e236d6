//! Reported certificates, CAs, revocations, and the check before an alias switch.

use std::time::Duration;

use flotilla_api::{
    BulkParameterChange, ExportCertificate, GenerateCertificate, Hidden, ImportCertificate, NodeId, Password,
    RenewAuthority, RevokeCertificate,
};
use flotilla_model::{CertificateRecord, Command, ReportCertificates, SessionId};
use flotilla_pki::{Authority, IssueParameters, KeyAlgorithm, LocalCertificate};
use flotilla_replicated_log::ProposalFault;

use crate::harness::{Harness, NOW_MS, PASSWORD, SESSION, authority, code, started};

const ALIAS: &str = "Cluster.Crypto.Alias";
const DAY: Duration = Duration::from_secs(86_400);

fn issue(authority: &Authority, alias: &str, node: Option<u64>, lifetime: Duration) -> LocalCertificate {
    let parameters = IssueParameters {
        common_name: "node".to_owned(),
        names: vec!["localhost".to_owned()],
        node_id: node,
        lifetime,
        algorithm: KeyAlgorithm::default(),
    };
    authority.issue(alias.parse().unwrap(), &parameters).unwrap()
}

fn record(local: &LocalCertificate, authority: Option<&Authority>) -> CertificateRecord {
    let info = local.info().unwrap();
    CertificateRecord {
        alias: local.alias.as_str().to_owned(),
        chain_pem: local.chain_pem(),
        fingerprint: info.fingerprint.to_string(),
        serial: info.serial.to_string(),
        subject: info.subject,
        issuer: info.issuer,
        authority: authority.map(|authority| authority.fingerprint().to_string()),
        not_before_ms: info.not_before_ms,
        not_after_ms: info.not_after_ms,
    }
}

/// Marks node 1 as running, like node 2.
fn start_first(harness: &Harness) {
    harness.log.apply(started(1, SessionId(1)));
}

fn report(harness: &Harness, node: u64, certificates: Vec<CertificateRecord>) {
    let session = if node == 1 { SessionId(1) } else { SESSION };
    harness.log.apply(Command::Trust(ReportCertificates { node: NodeId(node), session, certificates, now_ms: NOW_MS }));
}

#[actix_web::test]
async fn an_alias_is_switched_only_if_every_node_has_a_usable_certificate() {
    let harness = Harness::start().await;
    start_first(&harness);
    let client = harness.with_password("root", PASSWORD);
    let ca = authority("cluster");
    let foreign = authority("foreign");
    client.import_authorities(&ca.certificate_pem()).await.unwrap();
    let first = record(&issue(&ca, "mesh", Some(1), 30 * DAY), Some(&ca));
    report(&harness, 1, vec![first]);
    let refused = async |what: &str| {
        let error = client.set_parameter(ALIAS, Some("mesh"), None).await.unwrap_err();
        let problem = error.problem().unwrap();
        assert_eq!((problem.status, problem.code.as_str()), (409, "alias-unusable"));
        assert!(problem.detail.contains("node 2 (node-2)") && problem.detail.contains(what), "{}", problem.detail);
        assert!(!problem.detail.contains("node 1 ("), "{}", problem.detail);
        // The same check applies to a bulk parameter change.
        let change = BulkParameterChange {
            name: ALIAS.to_owned(),
            node: None,
            value: Some("mesh".to_owned()),
            expected_version: None,
        };
        assert_eq!(code(client.set_parameters(vec![change]).await), "alias-unusable");
    };
    refused("has no certificate mesh").await;
    let second = |local: &LocalCertificate| report(&harness, 2, vec![record(local, Some(&ca))]);
    second(&issue(&foreign, "mesh", Some(2), 30 * DAY));
    refused("a CA that the cluster does not trust").await;
    second(&issue(&ca, "mesh", Some(1), 30 * DAY));
    refused("is bound to node 1").await;
    let mut ended = record(&issue(&ca, "mesh", Some(2), 30 * DAY), Some(&ca));
    ended.not_after_ms = NOW_MS;
    report(&harness, 2, vec![ended]);
    refused("expired at 2023-11-14").await;
    let mut early = record(&issue(&ca, "mesh", Some(2), 30 * DAY), Some(&ca));
    early.not_before_ms = early.not_after_ms - 1;
    report(&harness, 2, vec![early]);
    refused("is not valid before").await;
    let good = issue(&ca, "mesh", Some(2), 30 * DAY);
    second(&good);
    let serial = good.info().unwrap().serial.to_string();
    client.revoke_certificate(&RevokeCertificate { serial: Some(serial), ..Default::default() }).await.unwrap();
    refused("is revoked").await;
    second(&issue(&ca, "mesh", None, 30 * DAY));
    client.set_parameter(ALIAS, Some("mesh"), None).await.unwrap();
    let shown = client.certificates(Some(NodeId(2))).await.unwrap();
    assert_eq!((shown.len(), shown[0].is_in_use, shown[0].bound_to), (1, true, None));
    // The alias in use is not checked again: setting the same value is not a switch.
    report(&harness, 2, Vec::new());
    client.set_parameter(ALIAS, Some("mesh"), None).await.unwrap();
    assert_eq!(
        code(client.set_parameter(ALIAS, None, None).await),
        "alias-unusable",
        "back to the default is a switch"
    );
    harness.stop().await;
}

/// A certificate for these hosts, stored under an alias.
fn named(authority: &Authority, alias: &str, names: &[&str], algorithm: KeyAlgorithm) -> CertificateRecord {
    let parameters = IssueParameters {
        common_name: "site".to_owned(),
        names: names.iter().map(|name| (*name).to_owned()).collect(),
        node_id: None,
        lifetime: 30 * DAY,
        algorithm,
    };
    record(&authority.issue(alias.parse().unwrap(), &parameters).unwrap(), Some(authority))
}

#[actix_web::test]
async fn a_switch_that_would_lock_people_out_is_refused() {
    let harness = Harness::start().await;
    start_first(&harness);
    let client = harness.with_password("root", PASSWORD);
    let ca = authority("cluster");
    let public = authority("public");
    client.import_authorities(&ca.certificate_pem()).await.unwrap();
    let ecdsa = KeyAlgorithm::default();
    for node in 1..=2 {
        let host = format!("node-{node}");
        let certificates = vec![
            named(&ca, "ed25519", &[&host], KeyAlgorithm::Ed25519),
            named(&ca, "files", &["files.example.org"], ecdsa),
            named(&ca, "flotilla-cluster", &[&host, "localhost"], ecdsa),
            named(&public, "public", &[&host], ecdsa),
            named(&public, "site", &["files.example.org"], ecdsa),
        ];
        report(&harness, node, certificates);
    }
    let set = async |name: &str, value: &str| match client.set_parameter(name, Some(value), None).await {
        Ok(_) => String::new(),
        Err(error) => {
            let problem = error.problem().unwrap();
            assert_eq!(problem.code, "alias-unusable", "{problem:?}");
            problem.detail.clone()
        }
    };
    let lacks_name =
        "node 1 (node-1) has a certificate files that does not cover node-1, which operators use to reach the node";
    for (name, value, expected) in [
        (ALIAS, "files", lacks_name),
        ("Admin.Crypto.Alias", "site", "does not cover node-1"),
        (ALIAS, "ed25519", "Ed25519 key or signature, which browsers do not support"),
        ("Gateway.Crypto.Alias", "ed25519", "Ed25519 key or signature, which browsers do not support"),
        (ALIAS, "public", "a CA that the cluster does not trust"),
        ("Gateway.Crypto.Alias", "nothing", "has no certificate nothing"),
        // Partners connect to a name that no node has, and use their own trust stores.
        ("Gateway.Crypto.Alias", "site", ""),
        ("Admin.Crypto.Alias", "public", ""),
        // The admin and partner ports now have their own certificates.
        (ALIAS, "files", ""),
        (ALIAS, "ed25519", ""),
        ("Admin.Crypto.Alias", "", "Ed25519"),
    ] {
        let detail = set(name, value).await;
        assert!(detail.contains(expected) && detail.is_empty() == expected.is_empty(), "{name} = {value}: {detail}");
    }
    let rows = client.certificates(Some(NodeId(1))).await.unwrap();
    let used: Vec<_> =
        rows.iter().filter(|row| row.is_in_use).map(|row| (row.alias.as_str(), row.ports.join(" "))).collect();
    let expected = [("ed25519", "cluster"), ("public", "administration"), ("site", "partners")];
    assert_eq!(used, expected.map(|(alias, ports)| (alias, ports.to_owned())));
    assert!(rows.iter().all(|row| !row.is_in_use || row.refusal.is_none()), "{rows:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_certificate_in_use_is_revoked_only_by_force() {
    let harness = Harness::start().await;
    start_first(&harness);
    let client = harness.with_password("root", PASSWORD);
    let ca = authority("cluster");
    client.import_authorities(&ca.certificate_pem()).await.unwrap();
    let used = issue(&ca, "flotilla-cluster", Some(1), DAY);
    let spare = issue(&ca, "spare", Some(1), DAY);
    report(&harness, 1, vec![record(&used, Some(&ca)), record(&spare, Some(&ca))]);
    let by_alias = |alias: &str, force| RevokeCertificate {
        node: Some(NodeId(1)),
        alias: Some(alias.to_owned()),
        reason: "lost".to_owned(),
        force,
        ..Default::default()
    };
    assert_eq!(code(client.revoke_certificate(&by_alias("flotilla-cluster", false)).await), "certificate-in-use");
    assert_eq!(code(client.revoke_certificate(&by_alias("nothing", false)).await), "not-found");
    client.revoke_certificate(&by_alias("spare", false)).await.unwrap();
    assert_eq!(
        code(client.revoke_certificate(&by_alias("spare", false)).await),
        "wrong-state",
        "it is revoked already"
    );
    client.revoke_certificate(&by_alias("flotilla-cluster", true)).await.unwrap();
    for bad in ["", "xyz", "0000"] {
        let request = RevokeCertificate { serial: Some(bad.to_owned()), ..Default::default() };
        assert_eq!(code(client.revoke_certificate(&request).await), "invalid-value");
    }
    assert_eq!(code(client.revoke_certificate(&RevokeCertificate::default()).await), "invalid-value");
    // A serial number may be given in any notation, even for a certificate that no node has.
    let strange = RevokeCertificate { serial: Some("00:AB:CD".to_owned()), ..Default::default() };
    client.revoke_certificate(&strange).await.unwrap();
    let rows = client.revocations().await.unwrap();
    assert!(rows.iter().any(|row| row.serial == "abcd" && row.subject == "unknown"), "{rows:?}");
    let shown = client.certificate(NodeId(1), "spare").await.unwrap();
    assert!(shown.is_revoked && shown.chain_pem.unwrap().contains("BEGIN CERTIFICATE"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_ca_with_unexpired_certificates_is_removed_only_by_force() {
    let harness = Harness::start().await;
    start_first(&harness);
    let client = harness.with_password("root", PASSWORD);
    let ca = authority("cluster");
    let added = client.import_authorities(&ca.certificate_pem()).await.unwrap();
    let fingerprint = ca.fingerprint().to_string();
    assert_eq!((added[0].name.as_str(), added[0].fingerprint.as_str()), ("imported", fingerprint.as_str()));
    report(&harness, 1, vec![record(&issue(&ca, "spare", Some(1), DAY), Some(&ca))]);
    assert_eq!(client.authority(&fingerprint).await.unwrap().live_certificates, 1);
    assert_eq!(code(client.remove_authority(&fingerprint, false).await), "authority-in-use");
    client.remove_authority(&fingerprint, true).await.unwrap();
    assert_eq!(code(client.remove_authority(&fingerprint, true).await), "not-found");
    assert_eq!(code(client.import_authorities("junk").await), "invalid-value");
    let leaf = issue(&ca, "spare", Some(1), DAY).chain_pem();
    assert_eq!(code(client.import_authorities(&leaf).await), "invalid-value", "no CA");
    harness.stop().await;
}

#[actix_web::test]
async fn node_operations_are_forwarded_and_require_an_administrator() {
    let harness = Harness::start().await;
    let root = harness.with_password("root", PASSWORD);
    let auditor = harness.with_password("auditor", PASSWORD);
    let node = Some(NodeId(2));
    let generate = GenerateCertificate { alias: "mesh".to_owned(), node, ..Default::default() };
    assert_eq!(code(root.generate_certificate(&generate).await), "unavailable", "the node is not reached");
    assert_eq!(code(auditor.generate_certificate(&generate).await), "forbidden");
    let unknown = GenerateCertificate { node: Some(NodeId(9)), ..generate };
    assert_eq!(code(root.generate_certificate(&unknown).await), "not-found");
    assert_eq!(code(auditor.export_certificate(NodeId(2), "mesh", &ExportCertificate::default()).await), "forbidden");
    assert!(auditor.certificates(None).await.unwrap().is_empty());
    assert_eq!(auditor.authorities().await.unwrap().len(), 0, "the CAs of this log cannot be read, and are left out");
    harness.stop().await;
}

#[actix_web::test]
async fn a_node_operation_is_audited_before_it_runs() {
    let harness = Harness::start().await;
    let root = harness.with_password("root", PASSWORD);
    let node = NodeId(2);
    let generate = GenerateCertificate { alias: "mesh".to_owned(), node: Some(node), ..Default::default() };
    let export = ExportCertificate::default();
    let ask = async || {
        [
            ("certificate.generate", code(root.generate_certificate(&generate).await)),
            ("certificate.export", code(root.export_certificate(node, "mesh", &export).await)),
            ("certificate.delete", code(root.delete_certificate(node, "mesh").await)),
            ("certificate.delete-request", code(root.delete_certificate_request(node, "mesh").await)),
            (
                "authority.renew",
                code(root.renew_authority(&RenewAuthority { node: Some(node), ..Default::default() }).await),
            ),
            ("primary.hand-over", code(root.hand_over(Some(node)).await)),
        ]
    };
    for (operation, code) in ask().await {
        assert_eq!(code, "unavailable", "{operation}: the node is not reached");
    }
    let rows = harness.log.state().audit.rows().clone();
    let written: Vec<_> = rows.values().map(|row| row.operation.clone()).collect();
    assert_eq!(written, ask().await.map(|(operation, _)| operation));
    assert_eq!(
        rows.first().unwrap().1.after,
        serde_json::to_string(&generate).ok(),
        "the row has the certificate's settings"
    );
    // If the log refuses the audit row, the node is never asked.
    harness.log.trouble_always(Some(ProposalFault::Refused));
    let refused = root.generate_certificate(&generate).await.unwrap_err().to_string();
    assert!(refused.contains("no majority"), "{refused}");
    harness.stop().await;
}

#[test]
fn debug_output_hides_passwords_and_files() {
    let request = ImportCertificate {
        file: Hidden::new(*b"a private key"),
        password: Some(Password::new("hush")),
        ..Default::default()
    };
    let shown = format!("{request:?}");
    assert!(!shown.contains("hush") && !shown.contains("private"), "{shown}");
}
