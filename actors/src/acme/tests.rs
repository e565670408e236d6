//! Tests of the pure core.

use flotilla_model::{
    AcmeCertificate, AcmeChange, AcmeFailure, AcmeIssue, AcmeSettings, CertificateRecord, ChangeAcmeCertificate,
    Command, NodeId, ReportCertificates, Sealed, SessionId,
};

use super::core::{AcmeConfig, AcmeCore, Effect};
use crate::ports::{Now, OrderRefusal};
use crate::testing::Cluster;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

fn at(ms: u64) -> Now {
    Now { unix_ms: ms, monotonic_ms: ms }
}

fn core(node: u64) -> AcmeCore {
    AcmeCore::new(AcmeConfig { node: NodeId(node), session: SessionId(node * 1000) })
}

fn change(cluster: &mut Cluster, change: AcmeChange) {
    cluster.apply(Command::Trust(ChangeAcmeCertificate { alias: "site".to_owned(), change, now_ms: 1 })).unwrap();
}

fn want(cluster: &mut Cluster, name: &str) {
    let settings = AcmeSettings { names: vec![name.to_owned()], ..AcmeSettings::default() };
    change(cluster, AcmeChange::Configure(settings));
}

fn version(cluster: &Cluster) -> u64 {
    cluster.state().trust.acme_certificates().get(&"site".to_owned()).unwrap().version
}

fn issue(cluster: &mut Cluster, name: &str, fingerprint: &str, from_ms: u64) {
    let issue = AcmeIssue {
        directory_url: String::new(),
        names: vec![name.to_owned()],
        chain_pem: String::new(),
        key: Sealed(vec![1]),
        fingerprint: fingerprint.to_owned(),
        not_before_ms: from_ms,
        not_after_ms: from_ms + 90 * DAY_MS,
    };
    let version = version(cluster);
    change(cluster, AcmeChange::Issued { version, issue: Box::new(issue) });
}

fn orders(effects: &[Effect]) -> usize {
    effects.iter().filter(|effect| matches!(effect, Effect::Order { .. })).count()
}

#[test]
fn the_primary_orders_one_certificate_at_a_time() {
    let mut cluster = Cluster::new(2);
    let mut primary = core(1);
    let mut other = core(2);
    assert_eq!(primary.decide(cluster.state(), true, at(0)), []);
    want(&mut cluster, "a.example");
    assert_eq!(orders(&other.decide(cluster.state(), false, at(0))), 0);
    assert_eq!(orders(&primary.decide(cluster.state(), true, at(0))), 1);
    assert_eq!(orders(&primary.decide(cluster.state(), true, at(1))), 0, "one is under way");
    primary.on_ordered(false, false, at(2));
    assert_eq!(orders(&primary.decide(cluster.state(), true, at(3))), 0, "the log could not be told");
    assert_eq!(orders(&primary.decide(cluster.state(), true, at(2 + 5 * MINUTE_MS))), 1);
}

#[test]
fn every_primary_waits_for_the_recorded_retry_time_of_a_refused_order() {
    let mut cluster = Cluster::new(2);
    want(&mut cluster, "a.example");
    let failed = |version| AcmeChange::Failed { version, reason: "no".to_owned(), next_ms: DAY_MS + MINUTE_MS };
    let known = version(&cluster);
    change(&mut cluster, failed(known));
    for node in [1, 2] {
        assert_eq!(orders(&core(node).decide(cluster.state(), true, at(DAY_MS))), 0);
        assert_eq!(orders(&core(node).decide(cluster.state(), true, at(DAY_MS + MINUTE_MS))), 1);
    }
    // The retry time was recorded with a clock that was weeks ahead.
    assert_eq!(orders(&core(1).decide(cluster.state(), true, at(0))), 0, "within a week it may be right");
    change(&mut cluster, AcmeChange::Failed { version: known, reason: "no".to_owned(), next_ms: 60 * DAY_MS });
    assert_eq!(orders(&core(1).decide(cluster.state(), true, at(DAY_MS))), 1);
    // An operator has changed the order and wants to see whether it works now.
    change(&mut cluster, failed(known));
    want(&mut cluster, "a.example");
    assert_eq!(orders(&core(1).decide(cluster.state(), true, at(DAY_MS))), 1);
}

#[test]
fn retry_pauses_respect_ca_rate_limits() {
    let refusal = |retry_after_ms| OrderRefusal { reason: String::new(), retry_after_ms };
    let after = |count, retry_after_ms| {
        let failure = AcmeFailure { count, reason: String::new(), failed_ms: 0, next_ms: 0 };
        let wanted = AcmeCertificate { failure: (count > 0).then_some(failure), ..AcmeCertificate::default() };
        AcmeCore::pause_ms(&wanted, &refusal(retry_after_ms)) / MINUTE_MS
    };
    assert_eq!([0, 1, 2, 3, 4, 5, 99].map(|count| after(count, None)), [1, 5, 15, 60, 180, 720, 720]);
    assert_eq!(after(0, Some(30 * MINUTE_MS)), 30, "the CA asks for more");
    assert_eq!(after(0, Some(900 * DAY_MS)), 7 * 24 * 60);
}

#[test]
fn renewal_is_due_at_two_thirds_of_the_lifetime_or_after_a_settings_change() {
    let mut cluster = Cluster::new(1);
    want(&mut cluster, "a.example");
    issue(&mut cluster, "a.example", "f1", DAY_MS);
    let is_due = |cluster: &Cluster, day: u64| orders(&core(1).decide(cluster.state(), true, at(day * DAY_MS))) == 1;
    assert!(!is_due(&cluster, 60) && is_due(&cluster, 61));
    want(&mut cluster, "a.example");
    assert!(!is_due(&cluster, 2), "nothing else is wanted than what there is");
    want(&mut cluster, "b.example");
    assert!(is_due(&cluster, 2));
    want(&mut cluster, "a.example");
    change(&mut cluster, AcmeChange::Renew);
    assert!(is_due(&cluster, 2));
}

#[test]
fn a_clock_that_is_ahead_causes_at_most_one_order() {
    let mut cluster = Cluster::new(1);
    want(&mut cluster, "a.example");
    issue(&mut cluster, "a.example", "f1", DAY_MS);
    let mut core = core(1);
    let ahead = |monotonic_ms| Now { unix_ms: 700 * DAY_MS, monotonic_ms };
    core.on_clock(true);
    assert_eq!(orders(&core.decide(cluster.state(), true, ahead(0))), 0, "the others' clocks say so");
    core.on_clock(false);
    assert_eq!(orders(&core.decide(cluster.state(), true, ahead(1))), 1);
    core.on_ordered(true, true, ahead(2));
    assert_eq!(orders(&core.decide(cluster.state(), true, ahead(3))), 0);
    assert_eq!(orders(&core.decide(cluster.state(), true, ahead(10 * DAY_MS))), 1);
}

#[test]
fn every_node_installs_issued_certificates() {
    let mut cluster = Cluster::new(2);
    want(&mut cluster, "a.example");
    issue(&mut cluster, "a.example", "f1", DAY_MS);
    let mut core = core(2);
    let mut installed = |cluster: &Cluster, ms| {
        let effects = core.decide(cluster.state(), false, at(ms));
        let installed = effects.iter().map(|effect| match effect {
            Effect::Install { issue, .. } => issue.fingerprint.clone(),
            Effect::Order { .. } => panic!("{effect:?}"),
        });
        let installed: Vec<_> = installed.collect();
        for fingerprint in &installed {
            let answer = if ms == 0 { Err("the disk is full".into()) } else { Ok(()) };
            core.on_installed("site", fingerprint, answer, at(ms));
        }
        installed
    };
    assert_eq!(installed(&cluster, 0), ["f1"]);
    assert_eq!(installed(&cluster, 9_999), [""; 0], "after a failure it rests");
    assert_eq!(installed(&cluster, 10_000), ["f1"]);
    assert_eq!(installed(&cluster, 10_001), [""; 0], "the log is told a little later");
    issue(&mut cluster, "a.example", "f2", 2 * DAY_MS);
    assert_eq!(installed(&cluster, 10_002), ["f2"]);
    // If the log shows that the certificate is in the store, the next process does not install it again.
    let record = CertificateRecord {
        alias: "site".to_owned(),
        chain_pem: String::new(),
        fingerprint: "f2".to_owned(),
        serial: "1".to_owned(),
        subject: String::new(),
        issuer: String::new(),
        authority: None,
        not_before_ms: 0,
        not_after_ms: 1,
    };
    let report = Command::Trust(ReportCertificates {
        node: NodeId(2),
        session: SessionId(2000),
        certificates: vec![record],
        now_ms: 1,
    });
    cluster.apply(report).unwrap();
    assert_eq!(self::core(2).decide(cluster.state(), false, at(0)), []);
    let mut former = AcmeCore::new(AcmeConfig { node: NodeId(1), session: SessionId(7) });
    assert_eq!(former.decide(cluster.state(), false, at(0)), [], "its view may be old");
}
