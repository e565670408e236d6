//! Encrypted event data: its record in commands and snapshots, its limits, and its move to another key.

use std::io;
use std::sync::Arc;

use flotilla_cipher::DataKey;
use flotilla_model::*;

use crate::common::*;

const CARD: &[u8] = br#"{"card":"4111111111111111"}"#;

/// Key N consists of the byte N.
struct Keys;

impl DataKeySource for Keys {
    fn data_key(&self, number: u32) -> io::Result<Arc<DataKey>> {
        Ok(Arc::new(DataKey::from_bytes(number, &[number as u8; 32]).unwrap()))
    }
}

fn encrypted(number: u32, clear: &[u8]) -> Payload {
    Payload::encrypt(&Keys.data_key(number).unwrap(), clear).unwrap()
}

fn event(kind: &str, data: Payload) -> NewEvent {
    NewEvent { data, ..new_event(kind) }
}

fn change(change: EncryptionChange) -> Command {
    ChangeEncryption { change, now_ms: CREATED_MS }.into()
}

fn convert(events: &[EventId], data: &Payload) -> Command {
    let events = events.iter().map(|event| ReencryptedData { event: *event, data: data.clone() });
    change(EncryptionChange::ConvertEvents(events.collect()))
}

fn with_keys(count: u32) -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    for number in 1..=count {
        state.apply(&change(EncryptionChange::AddKey { number, sealed: Sealed(vec![1]) })).unwrap();
    }
    state
}

/// Adds an event with encrypted data, for the sample of a snapshot.
pub(crate) fn fill(state: &mut State) {
    state.apply(&publish("a", 1, vec![event("unrouted", encrypted(2, CARD))])).unwrap();
}

/// Publishes four events that become a dead letter, a completed event, a ready event, and an entry that is only in the journal.
fn in_every_place(state: &mut State, data: &Payload) -> Vec<EventId> {
    let kinds = ["order.a", "order.a", "order.a", "unrouted"];
    let ids = published(state, "a", 1, kinds.map(|kind| event(kind, data.clone())).into());
    assert_eq!(claimed(state, 1, 2), ids[..2]);
    ended(state, ids[0], WorkEnd::Failed { reason: "no".to_owned(), retryable: false });
    ended(state, ids[1], WorkEnd::Done);
    ids
}

fn counts(state: &State) -> [u64; 3] {
    state.check_invariants().unwrap();
    [None, Some(1), Some(2)].map(|key| state.key_usage(key).events)
}

fn all_data(state: &State) -> Vec<Payload> {
    let queued = state.queue.events().values().filter_map(EventRecord::data);
    queued.chain(state.queue.journal().iter().map(|entry| &entry.data)).cloned().collect()
}

fn encoded(command: &Command) -> Vec<u8> {
    command.encode(Vec::new()).unwrap()
}

#[test]
fn a_snapshot_has_only_ciphertext_and_records_the_key() {
    let mut state = with_keys(1);
    in_every_place(&mut state, &encrypted(1, CARD));
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    assert!(!snapshot.windows(8).any(|bytes| bytes == b"41111111"));
    let read = State::decode_snapshot(&mut &snapshot[..]).unwrap();
    assert_eq!((counts(&read), read.digest()), ([0, 4, 0], state.digest()));
    let opened: Vec<_> = all_data(&read).iter().map(|data| data.open(&Keys).unwrap()).collect();
    assert_eq!(opened, [CARD; 6]);
}

#[test]
fn clear_data_that_looks_like_ciphertext_is_handed_out_unchanged() {
    let stored = encrypted(1, CARD).read().unwrap();
    let command = publish("a", 1, vec![event("order.a", Payload::new(&stored))]);
    let (read, _) = Command::decode(&encoded(&command)).unwrap();
    assert_eq!(read.payloads().next().unwrap().open(&Keys).unwrap(), stored);
}

#[test]
fn changed_data_is_an_error() {
    let mut bytes = encoded(&publish("a", 1, vec![event("order.a", encrypted(1, CARD))]));
    let within_the_data = bytes.len() - 40;
    bytes[within_the_data] ^= 1;
    let (read, _) = Command::decode(&bytes).unwrap();
    let error = read.payloads().next().unwrap().open(&Keys).unwrap_err();
    assert_eq!(error.to_string(), "chunk 0 of the encrypted data is damaged");
}

#[test]
fn limits_count_the_clear_length() {
    for (length, is_readable) in [(0, true), (Payload::MAX_LENGTH, true), (Payload::MAX_LENGTH + 1, false)] {
        let data = encrypted(1, &vec![b'1'; length]);
        let traced = NewEvent { trace_id: Some(3), ..event("order.a", data.clone()) };
        for command in [publish("a", 1, vec![traced]), convert(&[EventId(1)], &data)] {
            let read = Command::decode(&encoded(&command)).ok().map(|(read, _)| read);
            assert_eq!(read, is_readable.then_some(command), "{length} bytes");
        }
    }
    let [clear, hidden] = [Payload::new(CARD), encrypted(1, CARD)].map(|data| {
        let mut state = with_keys(1);
        in_every_place(&mut state, &data);
        (state.queue_statistics().data_bytes, state.queue.journal().bytes())
    });
    assert_eq!(clear, hidden);
}

#[test]
fn data_under_a_key_that_the_state_lacks_is_rejected() {
    let mut state = with_keys(1);
    let ids = published(&mut state, "a", 1, vec![event("order.a", Payload::new(CARD))]);
    let digest = state.digest();
    let unknown = encrypted(2, CARD);
    let mixed = vec![event("order.a", encrypted(1, CARD)), event("order.a", unknown.clone())];
    for command in [publish("a", 1, mixed), convert(&ids, &unknown)] {
        assert_eq!(state.apply(&command), Err(NoSuchDataKey { number: 2 }.into()));
    }
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_conversion_replaces_the_data_in_the_queue_and_the_journal() {
    let mut state = with_keys(2);
    let ids = in_every_place(&mut state, &Payload::new(CARD));
    assert_eq!(counts(&state), [4, 0, 0]);
    assert!(state.queue.published_data_after(ids[0]).map(|(id, _)| id).eq(ids[1..].iter().copied()));
    for wrong in [encrypted(2, b"{}"), Payload::new(CARD)] {
        assert_eq!(state.apply(&convert(&ids, &wrong)), Err(Rejection::ConditionFailed));
    }
    let command = convert(&[&ids[..], &[EventId(999)]].concat(), &encrypted(2, CARD));
    for _ in 0..2 {
        state.apply(&command).unwrap();
        assert_eq!(counts(&state), [0, 0, 4]);
    }
    assert!(all_data(&state).iter().all(|data| data.data_key() == Some(2) && data.open(&Keys).unwrap() == CARD));
    assert_eq!([state_name(&state, ids[0]), state_name(&state, ids[2])], ["dead", "ready"]);
}

#[test]
fn a_key_is_forgotten_only_when_no_event_needs_it() {
    let mut state = with_keys(2);
    let ids = in_every_place(&mut state, &encrypted(1, CARD));
    state.apply(&change(EncryptionChange::RetireKey { number: 1 })).unwrap();
    for node in [1, 2, 3].map(NodeId) {
        state.apply(&change(EncryptionChange::ReleaseKey { number: 1, node })).unwrap();
    }
    let forget = change(EncryptionChange::ForgetKey { number: 1 });
    for id in ids {
        assert_eq!(state.apply(&forget), Err(Rejection::ConditionFailed), "{id} is left");
        state.apply(&convert(&[id], &encrypted(2, CARD))).unwrap();
    }
    assert_eq!(state.apply(&forget), Ok(Outcome::Done));
}

#[test]
fn entries_that_leave_the_journal_are_no_longer_counted() {
    let mut state = with_keys(2);
    state.apply(&set(parameter_names::MAX_HISTORY, 4)).unwrap();
    in_every_place(&mut state, &encrypted(1, CARD));
    published(&mut state, "a", 1, vec![event("unrouted", encrypted(2, CARD)); 4]);
    assert_eq!(counts(&state), [0, 2, 4], "the dead letter and the ready event are still in the queue");
}

/// Python's `cryptography` encrypted the data. The bytes of these commands must never change.
#[test]
fn encrypted_data_keeps_its_encoding() {
    const DATA: &str = "0100000001924b88e6ac72584ffb123aadef2f6b1f6592b07d44dc5ddc8b888beef3ab05bf7db0bb109eed8186\
        4f69694b976b15bf8eaf555e35195f304cb2c75231931555da09e4c9ad6f5ca049c712e927ee78ffbd0ca6ecaa2b41af4927591dd73486d99c9418";
    let unhex = |text: String| -> Vec<u8> {
        (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
    };
    let bytes = unhex(format!("016168{DATA}0000000000020001"));
    let new: NewEvent = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(new.data.open(&Keys).unwrap(), CARD);
    assert_eq!(postcard::to_vec(&new).unwrap(), bytes);
    let subject = Subject::Data(new.data.clone());
    assert_eq!(postcard::to_vec(&subject).unwrap(), unhex(format!("0268{DATA}01")));
    let header = JournalHeader { kind: new.kind.clone(), account: name("b") };
    let entry = JournalEntry::new(EventId(7), header, new.data.clone(), 9);
    assert_eq!(postcard::to_vec(&entry).unwrap(), unhex(format!("070161016268{DATA}09020001")));
    let conversion = EncryptionChange::ConvertEvents(vec![ReencryptedData { event: EventId(7), data: new.data }]);
    assert_eq!(postcard::to_vec(&conversion).unwrap(), unhex(format!("07010768{DATA}0101")));
}
