//! Exports that were signed by a real state, and then changed in the ways that an auditor must notice.

use flotilla_api::{new_audit_key, sign_audit_log};
use flotilla_model::{
    AuditChange, AuditRecord, ChangeAuditLog, Command, CreateCluster, EncodedCommand, Origin, ParameterChange, Release,
    State,
};
use flotilla_pki::{ClusterSecret, SecretSet};

use super::*;
use crate::commands::audit_chain::follow_lines;

/// Three rows whose hashes were computed independently, following the reference page.
const UNSIGNED_EXPORT: &str = include_str!("export_unsigned.jsonl");
/// Version 1 of the signed form, also computed independently. Never change it.
const SIGNED_EXPORT: &str = include_str!("export_signed_v1.jsonl");
const SIGNED_EXPORT_KEY: &str = "a050837d85070582ccf7394b0988847cc312cb88259b894899f6f239cf1791a5";
const DAY_MS: u64 = 86_400_000;

struct Log {
    state: State,
    secrets: SecretSet,
}

impl Log {
    /// A log with this many rows, all signed.
    fn of(rows: u64) -> Self {
        let mut log = Self { state: State::default(), secrets: SecretSet::new(ClusterSecret::generate().unwrap()) };
        log.apply(&Command::Members(CreateCluster {
            id: 1,
            name: "bank".to_owned(),
            parameters: Vec::new(),
            now_ms: 1,
        }));
        log.apply(&log.state.use_formats(Release::newest(), "", 1));
        log.change(AuditChange::CreateKey(new_audit_key(&log.secrets, 1).unwrap()));
        (0..rows).for_each(|value| log.set("ada", "EventQueue.maxRetryCount", value));
        log.sign();
        log
    }

    fn apply(&mut self, command: &Command) {
        self.state.apply(command).unwrap();
    }

    fn change(&mut self, change: AuditChange) {
        self.apply(&Command::Audit(ChangeAuditLog { change, now_ms: 1 }));
    }

    fn set(&mut self, who: &str, name: &str, value: u64) {
        let name = name.to_owned();
        let value = Some(value.to_string());
        let changed_by = who.to_owned();
        let set =
            Command::set_parameter(ParameterChange { name, node: None, value, expected_version: None }, changed_by, 1);
        let origin = Origin { who: who.to_owned(), remote: "192.0.2.7".to_owned() };
        let credential = "password".to_owned();
        self.apply(&Command::Attributed { origin, credential, command: EncodedCommand::new(&set), now_ms: 1 });
    }

    fn sign(&mut self) {
        self.change(sign_audit_log(&self.state, &self.secrets, self.state.clock_ms()).unwrap().unwrap());
    }

    fn export(&self) -> Vec<AuditView> {
        self.state.audit.values().map(|row| AuditView::of(&self.state, row)).collect()
    }

    fn noted(&self) -> AuditExpectations {
        let key = Some(self.state.audit.key().unwrap().fingerprint().to_string());
        AuditExpectations { key, ..AuditExpectations::default() }
    }
}

fn verified(rows: &[AuditView], expected: &AuditExpectations) -> Result<Verified> {
    let mut check = AuditCheck::default();
    rows.iter().try_for_each(|row| check.follow(row))?;
    check.finish(expected, None)
}

fn verified_text(text: &str, expected: &AuditExpectations) -> Result<Verified> {
    follow_lines(text.as_bytes())?.finish_file(expected)
}

#[track_caller]
fn fails(result: Result<Verified>, wanted: &str) {
    let failure = result.map_or_else(|error| error.to_string(), |verified| verified.failure.unwrap_or_default());
    assert!(failure.contains(wanted), "{wanted:?} is not in {failure:?}");
}

#[track_caller]
fn passes(result: Result<Verified>) -> String {
    let verified = result.unwrap();
    assert_eq!(verified.failure, None);
    verified.text()
}

#[test]
fn an_export_without_signatures_still_verifies() {
    let verified = verified_text(UNSIGNED_EXPORT, &AuditExpectations::default()).unwrap();
    assert_eq!((verified.rows, verified.unlinked, verified.unsigned_rows), (3, 0, 3));
    let newest = AuditExpectations { newest: verified.newest_hash, ..AuditExpectations::default() };
    assert!(passes(verified_text(UNSIGNED_EXPORT, &newest)).starts_with("No row is covered by a signature."));
    let lines: Vec<&str> = UNSIGNED_EXPORT.lines().collect();
    fails(verified_text(&lines[..2].join("\n"), &newest), "removed or added at the end");
    passes(verified_text(&lines[1..].join("\n"), &newest));
}

#[test]
fn the_first_bad_line_is_reported() {
    let lines: Vec<&str> = UNSIGNED_EXPORT.lines().collect();
    let check = |lines: &[&str]| verified_text(&lines.join("\n"), &AuditExpectations::default());
    let altered = |line: &str| line.replace("\"who\":\"", "\"who\":\"x");
    fails(check(&[&altered(lines[0]), lines[1], lines[2]]), "row 1 does not match");
    fails(check(&[lines[0], lines[1], &altered(lines[2])]), "row 3 does not match");
    fails(check(&[lines[0], "{}"]), "line 2 is not from");
    fails(check(&[&"x".repeat(65 << 20)]), "longer than any row");
    let added = lines[1].replacen('{', r#"{"approved_by":"bob","#, 1);
    fails(check(&[lines[0], &added]), r#"row 2 has the field "approved_by""#);
    passes(verified_text(&format!("\u{feff}{}", lines.join("\r\n")), &AuditExpectations::default()));
}

#[test]
fn an_empty_file_passes_only_as_a_continuation() {
    fails(verified_text("", &AuditExpectations::default()), "has no rows");
    passes(verified_text("", &AuditExpectations { after: Some(3), ..AuditExpectations::default() }));
}

#[test]
fn version_1_of_the_signed_export_keeps_its_form() {
    let rows: Vec<AuditView> = SIGNED_EXPORT.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let written: String = rows.iter().map(|row| serde_json::to_string(row).unwrap() + "\n").collect();
    assert_eq!(written, SIGNED_EXPORT);
    let signature = rows[1].signature.as_ref().unwrap();
    assert_eq!(serde_json::to_string(&signature.check(&rows[1]).unwrap().0).unwrap(), signature.statement);
    assert!(fingerprint("MCowBQYDK2VwAyEA").is_err());
    for key in [SIGNED_EXPORT_KEY.to_uppercase(), signature.public_key.clone()] {
        let key = Some(fingerprint(&key).unwrap());
        let expected = AuditExpectations { key, accept_removed: Some(6), ..AuditExpectations::default() };
        let text = passes(verified_text(SIGNED_EXPORT, &expected));
        for wanted in ["Rows 7 to 8 were signed", "Rows 9 to 9 are not covered", "eve lowered Audit.retention"] {
            assert!(text.contains(wanted), "{text}");
        }
    }
}

#[test]
fn rows_after_the_signature_are_reported() {
    let mut log = Log::of(5);
    let all = AuditExpectations { all_signed: true, ..log.noted() };
    assert!(!passes(verified(&log.export(), &all)).contains("not covered"));
    log.set("ada", "Files.replicas", 2);
    assert!(passes(verified(&log.export(), &log.noted())).contains("Rows 6 to 6 are not covered by a signature yet"));
    fails(verified(&log.export(), &all), "1 rows are not covered");
    assert!(passes(verified(&log.export(), &AuditExpectations::default())).contains("was not checked"));
}

#[test]
fn every_change_to_a_signed_export_is_detected() {
    type Change = fn(&mut Vec<AuditView>);
    let changes: [(Change, &str); 8] = [
        (|rows| rows[2].who.push('x'), "row 3 does not match its hash"),
        (|rows| drop(rows.remove(2)), "row 2 is followed by row 4"),
        (|rows| rows.swap(1, 2), "row 1 is followed by row 3"),
        (|rows| drop(rows.remove(0)), "the start was cut off"),
        (|rows| drop(rows.pop()), "no row is signed"),
        (|rows| rows[3].signature = rows[4].signature.take(), "row 4 is not the row that was signed"),
        (|rows| rows[4].signature.as_mut().unwrap().statement.push(' '), "does not match its statement"),
        (|rows| rows[4].signature.as_mut().unwrap().version = 2, "use a later release"),
    ];
    let log = Log::of(5);
    for (change, wanted) in changes {
        let mut rows = log.export();
        change(&mut rows);
        fails(verified(&rows, &log.noted()), wanted);
    }
}

#[test]
fn recomputed_hashes_and_a_foreign_key_are_detected() {
    let log = Log::of(5);
    let mut records: Vec<AuditRecord> = log.state.audit.values().cloned().collect();
    records[1].origin.who = "bob".to_owned();
    for next in 2..records.len() {
        records[next].previous = Some(records[next - 1].hash());
    }
    let rows: Vec<AuditView> = records.iter().map(|row| AuditView::of(&log.state, row)).collect();
    fails(verified(&rows, &log.noted()), "the hashes were recomputed");
    // The other log has the same rows.
    fails(verified(&Log::of(5).export(), &log.noted()), "it is forged or from another cluster");
}

#[test]
fn a_continued_export_verifies_alone_and_with_its_predecessor_across_a_new_key() {
    let mut log = Log::of(5);
    let earlier = log.export();
    let earlier_key = log.noted();
    log.change(AuditChange::ReplaceKey(new_audit_key(&log.secrets, 1).unwrap()));
    (0..3).for_each(|value| log.set("ada", "Files.replicas", value));
    log.sign();
    let later = log.export().split_off(5);
    let continued = AuditExpectations { after: Some(5), ..log.noted() };
    passes(verified(&later, &continued));
    fails(verified(&later[1..], &continued), "the start was cut off");
    passes(verified(&earlier, &earlier_key));
    let both = [earlier, later].concat();
    passes(verified(&both, &log.noted()));
    fails(verified(&both, &earlier_key), "or the key was replaced");
}

#[test]
fn a_log_that_was_cut_to_100_rows_fails_until_the_loss_is_accepted_or_the_rows_have_expired() {
    let mut log = Log::of(907);
    log.set("eve", "Audit.maxRecords", 100);
    log.set("eve", "Audit.maxRecords", 100_000);
    log.sign();
    fails(verified(&log.export(), &log.noted()), "808 rows up to row 808 were removed before their time");
    let accepting = |log: &Log, row| AuditExpectations { accept_removed: Some(row), ..log.noted() };
    fails(verified(&log.export(), &accepting(&log, 807)), "--accept-removed 808");
    let lowered = "eve lowered Audit.maxRecords from 100000 to 100";
    assert!(passes(verified(&log.export(), &accepting(&log, 808))).contains(lowered));

    log.apply(&Command::Tick { now_ms: 402 * DAY_MS });
    log.change(AuditChange::Shorten);
    log.sign();
    let text = passes(verified(&log.export(), &log.noted()));
    assert!(text.contains(lowered) && text.contains("100 rows were removed after their time"), "{text}");
}

/// Row 1 of an administrator, rows 2 and 3 of a partner, the link, and another row of the administrator.
fn with_partner_rows() -> Log {
    let mut log = Log::of(1);
    ["partner ann", "partner ann", "ada"].into_iter().for_each(|who| log.set(who, "Files.replicas", 1));
    log.sign();
    log
}

#[test]
fn an_unsigned_link_excuses_no_gap() {
    let log = with_partner_rows();
    let (_, last) = log.state.audit.last().unwrap();
    let forged = AuditRecord {
        id: flotilla_model::AuditId(6),
        subject: "row 5".to_owned(),
        before: Some(last.hash().to_string()),
        after: Some("partners' rows removed up to row 3".to_owned()),
        previous: Some(last.hash()),
        ..log.state.audit.values().nth(3).unwrap().clone()
    };
    let mut rows = log.export();
    rows.drain(1..3);
    rows.push(AuditView::of(&log.state, &forged));
    fails(verified(&rows, &log.noted()), "missing before row 4, and no signed row");
    rows.iter_mut().for_each(|row| row.signature = None);
    fails(verified(&rows, &AuditExpectations::default()), "missing before row 4, and no signed row");
}

#[test]
fn a_continuation_cannot_lose_the_rows_before_its_first_link() {
    let log = with_partner_rows();
    let rows = log.export();
    let expected = AuditExpectations { after: Some(1), ..log.noted() };
    passes(verified(&rows[1..], &expected));
    fails(verified(&rows[3..], &expected), "missing before row 4, and no signed row");
}

#[test]
fn a_signed_link_excuses_the_gap_that_the_cluster_made() {
    let mut log = Log::of(1);
    log.set("ada", "Audit.maxRecords", 20);
    (0..60).for_each(|value| log.set("partner ann", "Files.replicas", value));
    log.sign();
    let text = passes(verified(&log.export(), &AuditExpectations { accept_removed: Some(99), ..log.noted() }));
    assert!(text.contains("old partner rows and reads were removed"), "{text}");
}

#[test]
fn the_hash_covers_the_description() {
    let log = Log::of(2);
    let text: String = log.export().iter().map(|row| serde_json::to_string(row).unwrap() + "\n").collect();
    passes(verified_text(&text, &log.noted()));
    for (genuine, forged, failure) in [
        (r#""new":"1""#, r#""new":"2""#, "row 2 does not match"),
        (r#""count":0"#, r#""count":1"#, "does not match"),
        (r#""effect":"change""#, r#""effect":"change","approved":true"#, "is not from an audit log"),
    ] {
        assert!(text.contains(genuine), "{text}");
        fails(verified_text(&text.replace(genuine, forged), &log.noted()), failure);
    }
}

#[test]
fn joined_exports_pass_although_the_log_has_removed_the_run_in_which_the_first_ends() {
    let mut log = Log::of(1);
    log.set("ada", "Audit.maxRecords", 20);
    log.set("partner ann", "Files.replicas", 1);
    log.sign();
    let mut earlier = log.export();
    let joined = |earlier: &[AuditView], log: &Log| {
        let later = log.export().into_iter().filter(|row| row.id > 3);
        let rows: Vec<_> = earlier.iter().cloned().chain(later).collect();
        verified(&rows, &AuditExpectations { accept_removed: Some(99), ..log.noted() })
    };
    (0..60).for_each(|value| log.set("partner ann", "Files.replicas", value));
    log.sign();
    passes(joined(&earlier, &log));
    log.change(AuditChange::ReplaceKey(new_audit_key(&log.secrets, 1).unwrap()));
    log.sign();
    fails(joined(&earlier, &log), "signed only by the key");
    earlier[2].signature = None;
    fails(joined(&earlier, &log), "row 3 is followed by row");
}
