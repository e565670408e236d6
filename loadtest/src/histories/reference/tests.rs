use super::*;

const OLD: Source = Source { number: 0, length: 100 };
const NEW: Source = Source { number: 1, length: 300 };
const LINE: Source = Source { number: 2, length: 20 };

fn bytes(pieces: &[Piece]) -> Vec<u8> {
    pieces.iter().flat_map(|piece| piece.bytes()).collect()
}

fn put(reference: &mut Reference, id: TransferId, source: Source) {
    reference.begin_put(id, 0);
    assert!(reference.acknowledged(Change::Commit(id, source.from(0))));
}

fn with_old_file() -> Reference {
    let mut reference = Reference::default();
    put(&mut reference, 0, OLD);
    reference
}

/// A reference in which an overwrite of the old file has sent 150 bytes.
fn with_part() -> Reference {
    let mut reference = with_old_file();
    assert!(reference.acknowledged(Change::Mark(0, NEW)));
    reference.sent(Piece { source: NEW, from: 0, to: 150 });
    reference
}

#[test]
fn only_the_first_of_two_appends_may_succeed() {
    let mut reference = with_old_file();
    reference.begin_append(1, 0);
    reference.begin_append(2, 0);
    let first = Change::Commit(1, LINE.from(0));
    let second = Change::Commit(2, NEW.from(0));
    assert!(!reference.may_refuse(first) && reference.acknowledged(first));
    assert!(reference.may_refuse(second) && !reference.acknowledged(second));
    assert!(!reference.saw_file(0, &LINE.from(0).bytes()), "the append has replaced the file");
    assert!(reference.saw_file(0, &bytes(&[OLD.from(0), LINE.from(0)])));
}

#[test]
fn a_resume_must_not_continue_the_old_file() {
    let mut reference = with_part();
    assert!(!reference.saw_size(0, Some(151)) && !reference.saw_size(0, None));
    assert!(reference.begin_at_size(1, 0, Some(OLD.length), false) && reference.is_resume(1));
    assert!(reference.would_mix(1, LINE) && !reference.would_mix(1, NEW));
    assert!(reference.acknowledged(Change::Commit(1, NEW.from(OLD.length))));
    let mixed = bytes(&[OLD.from(0), NEW.from(OLD.length)]);
    assert!(!reference.saw_file(0, &mixed) && reference.version_with(0, &mixed).is_none());
    assert_eq!(describe(&mixed, &[OLD, NEW, LINE]), "A[0..100] + B[100..300]");
    assert!(reference.saw_file(0, &NEW.from(0).bytes()));
}

#[test]
fn a_partial_upload_hides_the_old_file_only_from_sftp_and_ftps() {
    let mut reference = with_part();
    let old = OLD.from(0).bytes();
    assert!(!reference.saw_file(0, &old) && reference.may_be_current(0, &old) && !reference.saw_no_file(0));
    assert!(!reference.acknowledged(Change::Rename { from: 0, sees_parts: true }));
    reference.begin_append(1, 0);
    assert!(!reference.acknowledged(Change::Commit(1, LINE.from(0))));
    assert!(reference.acknowledged(Change::Rename { from: 0, sees_parts: false }) && reference.saw_file(1, &old));
}

#[test]
fn a_newer_file_prevents_resuming_a_partial_upload() {
    let mut reference = with_part();
    assert!(reference.begin_at_size(1, 0, Some(140), false));
    put(&mut reference, 2, LINE);
    assert!(!reference.saw_size(0, Some(140)) && !reference.may_show_part(0));
    assert!(!reference.acknowledged(Change::Commit(1, NEW.from(140))));
}

#[test]
fn an_append_at_a_stale_size_cannot_succeed() {
    let mut reference = with_old_file();
    put(&mut reference, 1, LINE);
    assert!(!reference.begin_at_size(2, 0, Some(OLD.length), false));
    assert!(reference.begin_at_size(2, 0, Some(OLD.length), true));
    assert!(!reference.acknowledged(Change::Commit(2, NEW.from(OLD.length))));
}

#[test]
fn an_unacknowledged_change_may_take_effect_later_but_only_once() {
    let mut reference = with_old_file();
    let deletion = Change::Delete { name: 0, sees_parts: true };
    assert!(!reference.saw_size(0, None));
    reference.unknown(deletion);
    assert_eq!(reference.expectation(0), "A[0..100]; or no file");
    assert!(reference.saw_size(0, Some(OLD.length)) && reference.saw_size(0, None));
    assert!(!reference.saw_size(0, Some(OLD.length)), "the deleted file is back");
    put(&mut reference, 1, NEW);
    assert!(!reference.saw_no_file(0));
}

#[test]
fn a_refused_in_place_edit_restores_the_file_only_if_it_is_longer() {
    let mut reference = with_old_file();
    assert!(reference.acknowledged(Change::Mark(0, LINE)));
    reference.edit_refused(0, LINE);
    assert!(reference.saw_file(0, &OLD.from(0).bytes()));

    let mut reference = with_part();
    reference.edit_refused(0, NEW);
    assert!(!reference.saw_file(0, &OLD.from(0).bytes()));
}
