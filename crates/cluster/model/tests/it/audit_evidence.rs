//! The audit log's retention, its key and signature, and the record of removed rows.

use flotilla_model::audit;
use flotilla_model::*;

use crate::audit::{by, reloaded, verified, with_limits, write_rows};
use crate::common::*;

const DAY_S: u64 = 86_400;
const RETENTION: &str = "Audit.retention";
const ROWS: &str = "Audit.maxRecords";

pub(crate) fn samples() -> Vec<Command> {
    vec![change(AuditChange::Shorten)]
}

fn change(change: AuditChange) -> Command {
    ChangeAuditLog { change, now_ms: CREATED_MS }.into()
}

fn key(number: u8) -> AuditKey {
    AuditKey { public: vec![number], private: Sealed(vec![number]), created_ms: 5 }
}

fn signing(state: &State, key: &AuditKey) -> Command {
    let row = state.audit.last().unwrap().1;
    let signature = AuditSignature {
        row: row.id,
        hash: row.hash(),
        revision: state.audit.shortening().revision(),
        signed_ms: state.clock_ms(),
        statement: String::new(),
        value: Vec::new(),
    };
    change(AuditChange::Sign { key: key.fingerprint(), signature })
}

/// Adds a key and a signature, for the sample of a snapshot.
pub(crate) fn fill(state: &mut State) {
    state.apply(&change(AuditChange::CreateKey(key(1)))).unwrap();
    state.apply(&signing(state, &key(1))).unwrap();
}

/// Lets days pass, with the commands that the primary would propose.
fn pass_days(state: &mut State, days: u64) {
    for _ in 0..days {
        state.apply(&Command::Tick { now_ms: state.clock_ms() + DAY_S * 1000 }).unwrap();
        while audit::is_shortening_due(state) {
            state.apply(&change(AuditChange::Shorten)).unwrap();
        }
    }
    state.check_invariants().unwrap();
}

fn operations(state: &State) -> Vec<&str> {
    state.audit.values().map(|row| row.operation.as_str()).collect()
}

#[test]
fn changes_of_the_audit_log_keep_their_encoding() {
    let signature = AuditSignature {
        row: AuditId(1),
        hash: Sha256([9; 32]),
        revision: 2,
        signed_ms: 3,
        statement: "s".to_owned(),
        value: vec![4],
    };
    let signed = [&[3_u8][..], &[8; 32], &[1], &[9; 32], &[2, 3, 1, b's', 1, 4]].concat();
    for (change, bytes) in [
        (AuditChange::CreateKey(key(7)), vec![0, 1, 7, 1, 7, 5]),
        (AuditChange::ReplaceKey(key(7)), vec![1, 1, 7, 1, 7, 5]),
        (AuditChange::SealKey { former: Sealed(vec![7]), secret: Sealed(vec![8]) }, vec![2, 1, 7, 1, 8]),
        (AuditChange::Sign { key: Sha256([8; 32]), signature }, signed),
    ] {
        assert_eq!(postcard::to_vec(&change).unwrap(), bytes);
    }
}

#[test]
fn rows_are_kept_for_400_days_and_an_idle_log_does_not_grow() {
    let mut state = with_limits(100_000);
    write_rows(&mut state, "ada", 2500);
    pass_days(&mut state, 100);
    write_rows(&mut state, "ada", 1);
    pass_days(&mut state, 300);
    assert_eq!(state.audit.len(), 2501);
    pass_days(&mut state, 1);
    assert_eq!(operations(&state), ["account.put-with-password", "audit.shorten"]);
    assert_eq!(state.audit.shortening().removed_rows, 2500);
    for _ in 0..20 {
        pass_days(&mut state, 100);
        assert!(state.audit.len() <= 2, "{:?}", operations(&state));
        verified(state.audit.values()).unwrap();
    }
    assert_eq!(state.audit.shortening().early, None);
}

#[test]
fn an_isolated_copy_keeps_its_expired_rows() {
    let mut state = with_limits(100);
    write_rows(&mut state, "ada", 3);
    state.apply(&set(parameter_names::ISOLATED, 1)).unwrap();
    pass_days(&mut state, 500);
    state.apply(&change(AuditChange::Shorten)).unwrap();
    assert_eq!(state.audit.len(), 3);
}

#[test]
fn a_lowered_row_limit_stays_on_record_after_its_own_row_is_gone() {
    let mut state = with_limits(1000);
    write_rows(&mut state, "ada", 907);
    state.apply(&by("eve", &set(ROWS, 100))).unwrap();
    assert_eq!(state.audit.shortening().early_rows(), 808);
    write_rows(&mut state, "ada", 200);
    state.apply(&by("ada", &set(ROWS, 1000))).unwrap();
    assert!(state.audit.values().all(|row| row.origin.who != "eve"));
    let record = reloaded(&state).audit.shortening();
    let [lowering] = &record.lowerings[..] else { panic!("{record:?}") };
    assert_eq!((lowering.origin.who.as_str(), lowering.from, lowering.to), ("eve", 1000, 100));
    let early = record.early.unwrap();
    assert_eq!((early.rows, early.administrator_rows, early.last_row), (1008, 1008, AuditId(1008)));
}

#[test]
fn rows_that_a_lowered_retention_removes_count_as_early() {
    let mut state = with_limits(1000);
    write_rows(&mut state, "ada", 5);
    state.apply(&by("eve", &set(RETENTION, DAY_S))).unwrap();
    pass_days(&mut state, 1);
    write_rows(&mut state, "ada", 3);
    pass_days(&mut state, 10);
    let record = state.audit.shortening();
    let early = record.early.unwrap();
    assert!(record.removed_rows >= 9);
    assert_eq!((early.rows, early.due_ms), (6, CREATED_MS + 400 * DAY_S * 1000), "later rows had only a day");
}

#[test]
fn a_full_log_notes_its_early_removals_once() {
    let mut state = with_limits(100);
    write_rows(&mut state, "ada", 1);
    write_rows(&mut state, "partner a", 300);
    pass_days(&mut state, 5);
    assert_eq!(operations(&state).iter().filter(|operation| **operation == "audit.shorten").count(), 1);
    let early = state.audit.shortening().early.unwrap();
    let kept = state.audit.values().filter(|row| row.origin.who == "partner a").count() as u64;
    assert_eq!((early.rows, early.administrator_rows), (300 - kept, 0));
}

#[test]
fn further_lowerings_cannot_displace_a_recent_one() {
    let mut state = with_limits(1000);
    state.apply(&by("eve", &set(RETENTION, DAY_S))).unwrap();
    for rows in (981..1000).rev() {
        state.apply(&by("ada", &set(ROWS, rows))).unwrap();
    }
    pass_days(&mut state, 399);
    let before = state.digest();
    let refused = Err(Rejection::Audit(TooManyAuditLowerings { limit: 20 }));
    assert_eq!(state.apply(&by("ada", &set(ROWS, 900))), refused);
    assert_eq!(state.digest(), before);
    state.apply(&by("ada", &set(ROWS, 200_000))).unwrap();
    pass_days(&mut state, 1);
    let reset = ParameterChange { name: ROWS.to_owned(), node: None, value: None, expected_version: None };
    let import = Command::Parameters(SetParameters {
        changes: ParameterChanges::Import(vec![reset]),
        changed_by: String::new(),
        now_ms: CREATED_MS,
    });
    state.apply(&by("bob", &import)).unwrap();
    let record = state.audit.shortening();
    assert_eq!((record.lowerings.len(), record.lowerings_count, record.lowerings[19].to), (20, 21, 100_000));
}

#[test]
fn a_signature_is_due_after_the_interval_or_a_removal_and_never_for_an_unchanged_log() {
    let mut state = with_limits(100);
    state.apply(&change(AuditChange::CreateKey(key(1)))).unwrap();
    assert!(!audit::is_signature_due(&state, CREATED_MS));
    write_rows(&mut state, "ada", 1);
    assert!(audit::is_signature_due(&state, CREATED_MS));
    state.apply(&signing(&state, &key(1))).unwrap();
    assert!(!audit::is_signature_due(&state, u64::MAX));
    write_rows(&mut state, "ada", 99);
    assert_eq!([59_999, 60_000].map(|ms| audit::is_signature_due(&state, CREATED_MS + ms)), [false, true]);
    write_rows(&mut state, "ada", 1);
    assert!(audit::is_signature_due(&state, CREATED_MS));
}

#[test]
fn only_the_newest_signature_of_the_current_key_is_kept() {
    let mut state = with_limits(100);
    for number in [1, 2] {
        state.apply(&change(AuditChange::CreateKey(key(number)))).unwrap();
    }
    write_rows(&mut state, "ada", 1);
    let older = signing(&state, &key(1));
    write_rows(&mut state, "ada", 1);
    for command in [signing(&state, &key(1)), older] {
        state.apply(&command).unwrap();
    }
    assert_eq!(reloaded(&state).audit.signature().unwrap().row, AuditId(2));

    state.apply(&by("ada", &change(AuditChange::ReplaceKey(key(3))))).unwrap();
    let row = state.audit.last().unwrap().1.clone();
    assert_eq!([row.before, row.after], [1, 3].map(|number| Some(key(number).fingerprint().to_string())));
    state.apply(&signing(&state, &key(1))).unwrap();
    assert_eq!(state.audit.signature(), None);
    for (former, secret) in [(3, 4), (3, 5)] {
        let former = Sealed(vec![former]);
        let secret = Sealed(vec![secret]);
        state.apply(&change(AuditChange::SealKey { former, secret })).unwrap();
    }
    assert_eq!(state.audit.key().unwrap().private, Sealed(vec![4]));
}

#[test]
fn an_old_log_replays_without_a_record_of_removed_rows() {
    let mut state = three_nodes();
    write_rows(&mut state, "ada", 5);
    state.apply(&by("eve", &set(ROWS, 2))).unwrap();
    assert_eq!((state.audit.len(), state.audit.shortening()), (2, AuditShortening::default()));
}
