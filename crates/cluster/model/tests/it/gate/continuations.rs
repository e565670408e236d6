//! Files that arrive by appending, or in blocks.

use super::*;

const BLOCK_BYTES: u64 = 64 << 10;

pub(super) fn cluster_that(when_in_doubt: &str, steps: Vec<Step>) -> State {
    let mut state = cluster(steps);
    set_when_in_doubt(&mut state, when_in_doubt);
    state
}

/// Adds bytes to the file `pay`, and returns the new event.
fn grow(state: &mut State, bytes: u64, way: fn(Option<Sha256>) -> PutCondition) -> EventId {
    append_to(state, "pay", bytes, way);
    state.queue.events().last().unwrap().id
}

fn append_to(state: &mut State, target: &str, bytes: u64, way: fn(Option<Sha256>) -> PutCondition) {
    let blob = u128::from(state.last_transfer().0 + 1);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", target, blob, 1) else { unreachable!() };
    let former = state.file(&name("a"), &path(target));
    let length = bytes + former.map_or(0, |former| former.length);
    let condition = way(former.map(|former| former.sha256));
    apply(state, [FileStored { length, condition, ..file }.into()]);
}

fn rename(from: &str, to: &str) -> Command {
    Command::Files(MoveEntry(MoveEntry {
        account: name("a"),
        from: path(from),
        to: path(to),
        replaces: Replaces::Nothing,
        expected: None,
        now_ms: CREATED_MS,
        source_sha256: None,
    }))
}

fn work(state: &mut State, id: EventId) -> bool {
    assert_eq!(claimed(state, 1, 1), [id]);
    deliver(state, id)
}

#[test]
fn an_append_without_a_guard_is_held_if_it_would_repeat_lines_and_the_cluster_asks() {
    let replacing = step(ActionKind::Send, r#""site":"site","replaces":true"#);
    for (when_in_doubt, delivery, passes) in
        [("ask", send(), false), ("ask", replacing, true), ("deliver", send(), true)]
    {
        let mut state = cluster_that(when_in_doubt, vec![delivery]);
        let first = grow(&mut state, 10, PutCondition::Extends);
        assert!(work(&mut state, first));

        let second = grow(&mut state, 10, PutCondition::Extends);
        assert_eq!(work(&mut state, second), passes);
        if !passes {
            assert_eq!(reason(&state, second), "pay continues transfer 1, whose contents it would deliver again");
            assert!(!release(&mut state, second, 0));
            assert!(release(&mut state, second, 1) && deliver(&mut state, second));
        }
    }
}

#[test]
fn blocks_that_follow_each_other_are_one_delivery() {
    let mut state = cluster_that("ask", vec![send()]);
    let [.., last] = [BLOCK_BYTES, BLOCK_BYTES, 0].map(|bytes| grow(&mut state, bytes, PutCondition::Block));
    assert!(work(&mut state, last));
    assert_eq!(state.queue.events().len(), 0);
}

#[test]
fn a_file_without_its_last_block_is_held_until_that_block_or_a_release() {
    let mut state = cluster_that("ask", vec![send()]);
    let first = grow(&mut state, BLOCK_BYTES, PutCondition::Block);
    passes(&mut state, 60_000);
    assert!(!work(&mut state, first));
    assert!(reason(&state, first).starts_with("pay may be incomplete"));

    let mut continued = state.clone();
    let last = grow(&mut continued, 10, PutCondition::Block);
    assert!(work(&mut continued, last));
    assert_eq!(continued.queue.events().len(), 0);
    let beginning = continued.transfer(TransferId(1)).unwrap();
    assert_eq!((beginning.standing().state, beginning.continued_by()), (TransferState::Processed, Some(TransferId(2))));

    let mut restarted = state.clone();
    let whole = arrives(&mut restarted, "pay", 2);
    assert!(deliver(&mut restarted, whole));
    assert!(release(&mut restarted, first, 0) && !deliver(&mut restarted, first));
    assert!(reason(&restarted, first).starts_with("pay may be the beginning of transfer 2"));

    assert!(release(&mut state, first, 0) && deliver(&mut state, first));
    let last = grow(&mut state, 10, PutCondition::Block);
    assert!(!work(&mut state, last));
}

#[test]
fn a_new_guard_holds_the_continuation_of_a_file_that_was_sent_without_it() {
    let mut state = cluster_that("deliver", vec![send()]);
    let first = grow(&mut state, 10, PutCondition::Extends);
    assert!(work(&mut state, first));

    apply(&mut state, [route("a", "file.received", guarded_with(send()))]);
    let second = grow(&mut state, 10, PutCondition::Extends);
    claimed(&mut state, 1, 1);
    change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
    assert!(!deliver(&mut state, second));
}

#[test]
fn an_append_under_a_temporary_name_is_held_if_its_beginning_was_routed() {
    let mut state = cluster_that("ask", vec![send()]);
    for passes in [true, false] {
        (0..2).for_each(|_| append_to(&mut state, "pay.part", 10, PutCondition::Extends));
        apply(&mut state, [rename("pay.part", "pay")]);
        let id = state.queue.events().last().unwrap().id;
        assert_eq!(work(&mut state, id), passes);
        apply(&mut state, [rename("pay", "pay.part")]);
    }
}

#[test]
fn an_append_to_a_file_that_a_discarded_run_has_delivered_is_held() {
    let mut state = cluster_that("ask", Vec::new());
    apply(&mut state, [stored("a", "pay1", 1, 1), stored("a", "pay2", 2, 1)]);
    discard_half_of_batch(&mut state);
    let mut renamed = state.clone();
    append_to(&mut state, "pay1", 10, PutCondition::Extends);
    apply(&mut renamed, [rename("pay1", "pay1.part")]);
    append_to(&mut renamed, "pay1.part", 10, PutCondition::Extends);
    apply(&mut renamed, [rename("pay1.part", "pay1")]);

    for mut state in [state, renamed] {
        let id = batch(&mut state, send());
        assert!(!deliver(&mut state, id));
        assert!(reason(&state, id).starts_with("pay1 continues transfer 1"));
    }
}

#[test]
fn undelivered_files_do_not_displace_the_length_of_the_last_delivered_one() {
    let mut state = cluster(guarded_with(send()));
    let check = GuardCheck { compares_contents: true, files: vec![GuardedFile::default()], ..with_id("1") };
    for number in 1..=7 {
        let id = grow(&mut state, 10, |_| PutCondition::Any);
        claimed(&mut state, 1, 1);
        change(&mut state, id, RunChange::Guard(Box::new(check.clone())));
        if number <= 2 {
            assert!(deliver(&mut state, id));
        }
    }
    let id = grow(&mut state, 10, |_| PutCondition::Any);
    let files = state.runs.work_files(event(&state, id));
    assert_eq!(
        guards::beginnings_to_hash(&state, event(&state, id), &check, &files),
        [(0, 20), (0, 50), (0, 60), (0, 70)]
    );
}

#[test]
fn a_truncated_file_is_a_twin_under_any_name_and_in_either_order() {
    let whole = (130, vec![1, 2, 3]);
    let truncated = (100, vec![1, 2]);
    let other = (100, vec![1, 9]);
    for (first, second, passes) in [(&whole, &truncated, false), (&truncated, &whole, false), (&whole, &other, true)] {
        let mut state = cluster_that("ask", guarded_with(send()));
        for (target, (length, prefixes), passes) in [("one", first, true), ("two", second, passes)] {
            append_to(&mut state, target, *length, |_| PutCondition::Any);
            let id = claimed(&mut state, 1, 1)[0];
            let check = GuardCheck { prefixes: vec![(0, prefixes.clone())], ..crate::guards::by_contents() };
            let files = state.runs.work_files(event(&state, id));
            assert_eq!(guards::prefixes_to_hash(&state, &check, &files)[0].1.len(), prefixes.len());
            change(&mut state, id, RunChange::Guard(Box::new(check)));
            assert_eq!(deliver(&mut state, id), passes);
            assert!(passes || reason(&state, id).starts_with("two begins like transfer 1, so one may be"));
        }
    }
}

fn deliver_hashed(state: &mut State, length: u64, prefixes: Vec<u32>) -> bool {
    append_to(state, &format!("pay{length}"), length, |_| PutCondition::Any);
    let id = claimed(state, 1, 1)[0];
    let check = GuardCheck { prefixes: vec![(0, prefixes)], ..crate::guards::by_contents() };
    change(state, id, RunChange::Guard(Box::new(check)));
    deliver(state, id)
}

#[test]
fn a_deleted_file_with_a_wide_header_is_told_apart_by_its_lines() {
    let check_of = |text: &str| {
        let lines = guards::line_prefixes(text.as_bytes(), text.len() as u64, &Sha256([7; 32])).unwrap();
        GuardCheck { prefixes: vec![(0, vec![1]), (0, lines)], ..crate::guards::by_contents() }
    };
    let header = "column;".repeat(95);
    for (row, passes) in [("470003;125.00", true), ("470001;125.00", false)] {
        let mut state = cluster_that("ask", guarded_with(send()));
        let whole = format!("{header}\n470001;125.00\n470002;80.45\n");
        append_to(&mut state, "whole", whole.len() as u64, |_| PutCondition::Any);
        let first = claimed(&mut state, 1, 1)[0];
        change(&mut state, first, RunChange::Guard(Box::new(check_of(&whole))));
        assert!(deliver(&mut state, first));

        let text = format!("{header}\n{row}\n");
        let id = grow(&mut state, text.len() as u64, |_| PutCondition::Any);
        claimed(&mut state, 1, 1);
        append_to(&mut state, "whole", 1, |_| PutCondition::Any);
        let mut check = check_of(&text);
        let files = state.runs.work_files(event(&state, id));
        let search = guards::ExactSearch::new(&state, event(&state, id), &check, &files).unwrap();
        let found = search.lookalikes(0, text.as_bytes());
        let distinct = found.distinct.iter().map(|other| (TransferId(2), *other)).collect();
        check.exact = Some(guards::ExactComparison { last_seen: search.last_seen(), pairs: [].into(), distinct });
        change(&mut state, id, RunChange::Guard(Box::new(check)));
        assert_eq!(deliver(&mut state, id), passes);
    }
}

#[test]
fn later_files_do_not_hide_a_truncated_copy() {
    let mut state = cluster_that("ask", guarded_with(send()));
    for number in 0..60_u32 {
        assert!(deliver_hashed(&mut state, 900 + u64::from(number), vec![1, number, 3]));
    }
    assert!(!deliver_hashed(&mut state, 700, vec![1, 0]));
}

#[test]
fn short_files_that_differ_only_at_their_end_need_one_release() {
    let mut state = cluster_that("ask", guarded_with(send()));
    assert!(deliver_hashed(&mut state, 70, vec![1]));
    assert!(!deliver_hashed(&mut state, 71, vec![1]));
    let id = state.queue.events().last().unwrap().id;
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    assert!(deliver_hashed(&mut state, 72, vec![1]));
    assert!(!deliver_hashed(&mut state, 130, vec![1, 2, 3]), "the whole file follows its truncated copies");
}

#[test]
fn a_beginning_that_different_delivered_files_share_makes_no_twins() {
    let mut state = cluster_that("ask", guarded_with(send()));
    for (length, prefixes, passes) in [
        (700, vec![1, 2], true),
        (701, vec![1, 3], true),
        (600, vec![1], true),
        (702, vec![1, 4], true),
        (650, vec![1, 4], false),
    ] {
        assert_eq!(deliver_hashed(&mut state, length, prefixes), passes, "{length}");
    }
}

#[test]
fn an_append_to_an_imported_file_is_held_under_any_name() {
    use crate::migration::{begin_import, imported};
    let mut state = cluster_that("ask", Vec::new());
    apply(&mut state, [begin_import("a"), imported("a", "pay1", 70), rename("pay1", "pay1.part")]);
    append_to(&mut state, "pay1.part", 10, PutCondition::Extends);
    apply(&mut state, [rename("pay1.part", "pay1")]);
    let id = batch(&mut state, send());
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).starts_with("pay1 continues an imported file"));
}

#[test]
fn an_append_to_a_delivered_file_is_held_although_its_guard_is_gone() {
    let mut state = cluster_that("ask", guarded_with(send()));
    let id = payment(&mut state, 1);
    assert!(deliver(&mut state, id));
    apply(&mut state, [route("a", "file.received", Vec::new())]);
    append_to(&mut state, "pay1", 10, PutCondition::Extends);
    let id = batch(&mut state, send());
    assert!(!deliver(&mut state, id));
}

#[test]
fn the_member_of_a_share_gets_a_continuation_only_after_a_release() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("payments", "a", "out")]);
    apply(&mut state, [crate::account_settings::group("readers", vec![folders])]);
    let is_withheld = |state: &State| state.withheld_in_share(&name("b"), "payments/pay").is_some();
    apply(&mut state, [crate::account_settings::with("b", vec![StoredSetting::Groups(vec![name("readers")])])]);
    for (payment_id, is_held) in [("1", false), ("2", true)] {
        append_to(&mut state, "out/pay", 10, PutCondition::Extends);
        let id = claimed(&mut state, 1, 1)[0];
        change(&mut state, id, RunChange::Guard(Box::new(with_id(payment_id))));
        ended(&mut state, id, if is_held { WorkEnd::Returned } else { WorkEnd::Done });
        assert_eq!(is_withheld(&state), is_held);
    }

    let id = state.queue.events().last().unwrap().id;
    assert!(!release(&mut state, id, 0));
    release(&mut state, id, 1);
    assert!(!is_withheld(&state));
}

#[test]
fn a_large_run_is_hashed_as_far_as_its_command_has_room() {
    for (length, count, is_whole) in [(2000, 1000, true), (2000, 1001, false), (20 << 20, 1000, false)] {
        let mut state = cluster_that("ask", guarded_with(send()));
        let id = grow(&mut state, length, |_| PutCondition::Any);
        let files = vec![state.runs.work_files(event(&state, id))[0].clone(); count];
        let check = GuardCheck { files: vec![GuardedFile::default(); count], ..crate::guards::by_contents() };
        let hashed = guards::prefixes_to_hash(&state, &check, &files).len();
        assert_eq!(guards::unhashed_remark(&state, &check, &files, hashed).is_none(), is_whole);
    }
}

#[test]
fn a_file_within_a_common_beginning_is_compared_with_the_contents() {
    let mut state = cluster_that("ask", guarded_with(send()));
    assert!(deliver_hashed(&mut state, 700, vec![1, 2]) && deliver_hashed(&mut state, 701, vec![1, 3]));
    let id = grow(&mut state, 600, |_| PutCondition::Any);
    claimed(&mut state, 1, 1);
    let check = GuardCheck { prefixes: vec![(0, vec![1])], ..crate::guards::by_contents() };
    let files = state.runs.work_files(event(&state, id));
    let longer = |state: &State| {
        guards::ExactSearch::new(state, event(state, id), &check, &files).unwrap().longer_files(0, b"<")
    };
    assert!(longer(&state).stored.len() == 2 && !longer(&state).is_incomplete);

    let mut overwritten = state.clone();
    append_to(&mut overwritten, "pay700", 1, |_| PutCondition::Any);
    assert!(longer(&overwritten).is_incomplete);

    let after = |last_seen| {
        let pairs = [(TransferId(3), TransferId(1))].into();
        let exact =
            Some(guards::ExactComparison { last_seen: Some(TransferId(last_seen)), pairs, distinct: [].into() });
        RunChange::Guard(Box::new(GuardCheck { exact, ..check.clone() }))
    };
    assert_eq!(state.apply(&change_of(&state, id, after(1))), Err(Rejection::ConditionFailed));
    change(&mut state, id, after(2));
    assert!(!deliver(&mut state, id));
}

#[test]
fn a_deleted_file_below_the_first_prefix_casts_doubt_only_on_its_beginnings() {
    let whole = guards::opening_bits(b"DE02120300;9.00 DE02500105;7.50").unwrap();
    assert_eq!(whole, [u32::MAX, 2_861_626_632, 0, 31], "stored lists depend on these values");
    for (contents, is_doubted) in [("DE02120300;9.00 DE", true), ("DE89370400;4.00 DE", false), ("DE0212", false)] {
        let mut state = cluster_that("ask", guarded_with(send()));
        assert!(deliver_hashed(&mut state, 31, whole.clone()));
        let id = grow(&mut state, contents.len() as u64, |_| PutCondition::Any);
        append_to(&mut state, "pay31", 1, |_| PutCondition::Any);
        let files = state.runs.work_files(event(&state, id));
        let search = guards::ExactSearch::new(&state, event(&state, id), &crate::guards::by_contents(), &files);
        assert_eq!(search.unwrap().longer_files(0, contents.as_bytes()).is_incomplete, is_doubted);
    }
}

#[test]
fn a_cluster_that_asks_records_the_upload_of_a_file_without_a_guard() {
    for (when_in_doubt, recorded) in [("deliver", None), ("ask", Some(1)), ("strict", Some(1))] {
        let mut state = cluster_that(when_in_doubt, vec![send()]);
        let id = crate::automation::arrives(&mut state, "report", 1);
        change(&mut state, id, RunChange::NoteUpload { position: 0, generation: 1, is_begun: true });
        assert_eq!(gate::begun_upload(&reloaded(&state), id, 0, 0), recorded);
        assert!(deliver(&mut state, id));
        assert_eq!(gate::begun_upload(&state, id, 0, 0), None);
    }
}
