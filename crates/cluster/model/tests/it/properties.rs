//! Any sequence of commands preserves the invariants, and any two replicas that apply it end up identical.

use crate::common::{name, path, stored, three_nodes};
use crate::drawn::any_history;
use crate::encryption::{add_key, encrypted};
use flotilla_model::{BlobId, State};
use proptest::prelude::*;

fn snapshot(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    bytes
}

fn read_beside(earlier: &State, snapshot: &[u8]) -> State {
    State::decode_snapshot_sharing(&mut &snapshot[..], &mut |_, _| (), earlier).unwrap()
}

#[test]
fn a_snapshot_that_replaces_a_state_shares_its_unchanged_rows() {
    let file = |number: u128| format!("{}{number:03}", ["", "in/deep/"][number as usize % 2]);
    let store = |state: &mut State, number| state.apply(&encrypted(1, &stored("b", &file(number), number, 1))).unwrap();
    let mut earlier = three_nodes();
    for command in [crate::folders::begin(), add_key(1)] {
        earlier.apply(&command).unwrap();
    }
    for number in 0..400 {
        store(&mut earlier, number);
    }
    let mut later = earlier.clone();
    for number in 400..410 {
        store(&mut later, number);
    }
    let read = read_beside(&earlier, &snapshot(&later));
    read.check_invariants().unwrap();
    let addresses = |state: &State, number| {
        let file = state.file(&name("b"), &path(&file(number)));
        let blob = state.contents.get(&BlobId(number));
        (std::ptr::from_ref(file.unwrap()), std::ptr::from_ref(blob.unwrap()))
    };
    assert!((0..350).all(|number| addresses(&read, number) == addresses(&earlier, number)));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_after_every_command(commands in any_history()) {
        let mut state = three_nodes();
        for command in &commands {
            let before = state.digest();
            let view = state.clone();
            let answer = state.apply(command);
            prop_assert!(state.check_invariants().is_ok(), "{:?} after {command:?}", state.check_invariants());
            prop_assert_eq!(view.digest(), before, "a view changed under {:?}", command);
            if answer.is_err() {
                prop_assert_eq!(state.digest(), before, "{:?} was refused and changed something", command);
            }
        }
    }

    #[test]
    fn invariants_hold_while_transfers_leave_the_log_and_return(commands in any_history(), every in 1usize..20) {
        let mut state = three_nodes();
        let begin = [crate::history::begin(), crate::common::set("TransferLog.maxRecords", 1)];
        for command in [state.use_formats(flotilla_model::Release::newest(), "test", state.clock_ms())].into_iter().chain(begin) {
            state.apply(&command).unwrap();
        }
        for batch in commands.chunks(every) {
            batch.iter().for_each(|command| drop(state.apply(command)));
            let rows = (1..=state.last_transfer().0).map(|id| (flotilla_model::TransferId(id), None)).collect();
            let _ = state.apply(&flotilla_model::AmendTransfers { written: 0, rows }.into());
            prop_assert!(state.check_invariants().is_ok(), "{:?} after {batch:?}", state.check_invariants());
        }
    }

    #[test]
    fn replicas_end_with_the_same_digest(commands in any_history(), cut in 0usize..120) {
        let mut first = three_nodes();
        let mut second = three_nodes();
        let mut earlier = three_nodes();
        for (index, command) in commands.iter().enumerate() {
            // The second replica decodes the command from its wire format, and is restored from a snapshot along the way.
            let decoded = flotilla_model::EncodedCommand::new(command).decode().unwrap();
            prop_assert_eq!(&decoded, command);
            prop_assert_eq!(first.apply(command), second.apply(&decoded));
            prop_assert_eq!(first.digest(), second.digest());
            if index == cut {
                earlier = first.clone();
                second = State::decode_snapshot(&mut snapshot(&second).as_slice()).unwrap();
                prop_assert!(second.check_invariants().is_ok());
            }
        }
        prop_assert_eq!(snapshot(&first), snapshot(&second));
        // The state that a snapshot replaces has no effect on the result.
        for (replaced, wanted) in [(&earlier, snapshot(&first)), (&first, snapshot(&earlier))] {
            let read = read_beside(replaced, &wanted);
            prop_assert!(read.check_invariants().is_ok(), "{:?}", read.check_invariants());
            prop_assert_eq!(snapshot(&read), wanted);
        }
        prop_assert_eq!(crate::limits::reloaded(&first).digest(), first.digest());
    }

    #[test]
    fn damaged_snapshots_are_refused(at in 0usize..4000, flip in 1u8..=255) {
        let good = snapshot(&three_nodes());
        let mut bad = good.clone();
        let at = at % bad.len();
        bad[at] ^= flip;
        // A digest does not detect all damage; the snapshot file's own checksum does. The only requirement here is that decoding does not
        // panic.
        let _ = State::decode_snapshot(&mut bad.as_slice());
        prop_assert!(State::decode_snapshot(&mut &good[..at]).is_err());
    }
}
