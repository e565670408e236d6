//! Data keys, encrypted contents, and their conversion to another key.

use flotilla_model::encryption;
use flotilla_model::*;
use proptest::prelude::*;

use crate::common::*;
use crate::folders::begin;

const OVERHEAD: u64 = 80;

pub(crate) fn change(change: EncryptionChange) -> Command {
    ChangeEncryption { change, now_ms: CREATED_MS }.into()
}

pub(crate) fn add_key(number: u32) -> Command {
    change(EncryptionChange::AddKey { number, sealed: Sealed(vec![number as u8]) })
}

pub(crate) fn retire(number: u32) -> Command {
    change(EncryptionChange::RetireKey { number })
}

pub(crate) fn release(number: u32, node: u64) -> Command {
    change(EncryptionChange::ReleaseKey { number, node: NodeId(node) })
}

fn forget(number: u32) -> Command {
    change(EncryptionChange::ForgetKey { number })
}

fn ciphertext(key: u32) -> Ciphertext {
    Ciphertext { key, length: OVERHEAD + 10, hash: Sha256([0xcc; 32]).into() }
}

pub(crate) fn encrypted(key: u32, command: &Command) -> Command {
    Command::WithContents { ciphertext: Some(ciphertext(key)), carried: None, command: EncodedCommand::new(command) }
}

fn carried(key: u32, command: &Command, length: u64) -> Command {
    let carried = Some(Payload::new(&vec![7; length as usize]));
    Command::WithContents { ciphertext: Some(ciphertext(key)), carried, command: EncodedCommand::new(command) }
}

fn conversion(from: u128, to: u128, key: u32) -> Conversion {
    Conversion { from: BlobId(from), to: BlobId(to), ciphertext: ciphertext(key), holders: vec![NodeId(2), NodeId(3)] }
}

pub(crate) fn convert(from: u128, to: u128, key: u32) -> Command {
    change(EncryptionChange::Convert(vec![conversion(from, to, key)]))
}

/// Converts the blobs that the other random commands create.
pub(crate) fn any_command_of_encryption() -> impl Strategy<Value = Command> {
    let key = || 1u32..4;
    prop_oneof![
        3 => key().prop_map(add_key),
        1 => key().prop_map(retire),
        2 => (key(), 1u64..5).prop_map(|(number, node)| release(number, node)),
        1 => key().prop_map(forget),
        2 => (key(), 110u128..120).prop_map(|(key, blob)| encrypted(key, &stored("a", "x", blob, 1))),
        1 => (key(), 110u128..120).prop_map(|(key, blob)| carried(key, &stored("b", "in/x", blob, 2), OVERHEAD + 10)),
        3 => (key(), 1u128..3).prop_map(|(key, round)| {
            let all = ((round - 1) * 1000..).take(120).map(|from| conversion(from, from + 1000, key));
            change(EncryptionChange::Convert(all.collect()))
        }),
    ]
}

/// Adds rows to the tables of encryption and erasure, for the sample of a snapshot.
pub(crate) fn fill(state: &mut State) {
    let file = encrypted(1, &stored("b", "encrypted", 4000, 1));
    let erase = Command::erase(CREATED_MS);
    let convert = Command::Encryption(ChangeEncryption {
        change: EncryptionChange::Convert(vec![Conversion {
            holders: vec![NodeId(1), NodeId(2)],
            ..conversion(1001, 4001, 2)
        }]),
        now_ms: state.clock_ms(),
    });
    for command in [add_key(1), file, add_key(2), retire(1), release(1, 2), convert, erase] {
        state.apply(&command).unwrap();
    }
}

struct Scene(State);

impl Scene {
    fn new(commands: &[Command]) -> Self {
        let mut scene = Self(three_nodes());
        scene.apply_all(&[begin()]);
        scene.apply_all(commands);
        scene
    }

    fn apply_all(&mut self, commands: &[Command]) {
        for command in commands {
            self.0.apply(command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
            self.0.check_invariants().unwrap();
        }
    }

    fn refusal(&mut self, command: &Command) -> Rejection {
        let before = self.0.digest();
        let rejection = self.0.apply(command).unwrap_err();
        assert_eq!(self.0.digest(), before);
        rejection
    }

    fn blobs(&self) -> Vec<u128> {
        self.0.contents.iter().map(|(id, _)| id.0).collect()
    }

    fn counts(&self, keys: &[Option<u32>]) -> Vec<u64> {
        keys.iter().map(|key| self.0.key_usage(*key).contents).collect()
    }
}

fn remove(file: &str) -> Command {
    RemoveFile { account: name("b"), path: path(file), expected: None }.into()
}

#[test]
fn changes_of_encryption_keep_their_encoding() {
    let converted = [&[5_u8, 1, 7, 8, 2, 90][..], &[0xcc; 32], &[2, 2, 3]].concat();
    for (change, bytes) in [
        (EncryptionChange::AddKey { number: 1, sealed: Sealed(vec![7]) }, vec![0, 1, 1, 7]),
        (EncryptionChange::RetireKey { number: 2 }, vec![1, 2]),
        (
            EncryptionChange::SealKey { number: 1, former: Sealed(vec![7]), sealed: Sealed(vec![8]) },
            vec![2, 1, 1, 7, 1, 8],
        ),
        (EncryptionChange::ReleaseKey { number: 1, node: NodeId(3) }, vec![3, 1, 3]),
        (EncryptionChange::ForgetKey { number: 1 }, vec![4, 1]),
        (EncryptionChange::Convert(vec![conversion(7, 8, 2)]), converted),
        (EncryptionChange::RequestErasure, vec![6]),
    ] {
        assert_eq!(postcard::to_vec(&change).unwrap(), bytes);
    }
}

#[test]
fn a_file_has_its_clear_length_and_checksum_and_its_blob_has_the_stored_ones() {
    let scene = Scene::new(&[add_key(1), encrypted(1, &stored("b", "x", 7, 1))]);
    let file = scene.0.file(&name("b"), &path("x")).unwrap();
    assert_eq!((file.length, file.sha256), (10, Sha256([7; 32])));
    let row = scene.0.contents.get(&BlobId(7)).unwrap();
    assert_eq!((row.length, row.hash), (OVERHEAD + 10, BlobHash([0xcc; 32])));
    assert_eq!(scene.0.key_usage(Some(1)), KeyUsage { contents: 1, bytes: OVERHEAD + 10, events: 0 });
    assert_eq!(scene.0.key_usage(None), KeyUsage::default());
}

#[test]
fn contents_under_an_unknown_key_or_with_other_carried_bytes_are_refused() {
    let mut scene = Scene::new(&[add_key(1)]);
    let file = stored("b", "x", 7, 1);
    assert_eq!(scene.refusal(&encrypted(2, &file)), Rejection::Encryption(NoSuchDataKey { number: 2 }));
    assert_eq!(scene.refusal(&carried(1, &file, 10)), Rejection::NestedCommand);
    assert_eq!(scene.refusal(&encrypted(1, &remove("x"))), Rejection::NestedCommand);
    scene.apply_all(&[carried(1, &file, OVERHEAD + 10)]);
    assert_eq!(scene.0.contents.carried_bytes(), OVERHEAD + 10);
}

#[test]
fn converted_contents_keep_their_id_and_all_their_names() {
    let account = name("b");
    let replaces = Replaces::Nothing;
    let copy = CopyEntry {
        account,
        from: path("x"),
        to: path("y"),
        replaces,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    };
    let mut scene = Scene::new(&[stored("b", "x", 7, 1), add_key(1)]);
    assert_eq!(encryption::left_to_convert(&scene.0), KeyUsage { contents: 1, bytes: 10, events: 0 });
    scene.apply_all(&[convert(7, 100, 1), Command::Files(CopyEntry(copy)), add_key(2), convert(100, 200, 2)]);
    assert_eq!((scene.blobs(), scene.counts(&[None, Some(1), Some(2)])), (vec![200], vec![0, 0, 1]));
    assert_eq!(scene.0.file(&name("b"), &path("y")).unwrap().blob, BlobId(7));
    assert_eq!(scene.0.contents.row_of(BlobId(7)).unwrap().holders, [NodeId(2), NodeId(3)]);

    let mut snapshot = Vec::new();
    scene.0.encode_snapshot(&mut snapshot).unwrap();
    let mut scene = Scene(State::decode_snapshot(&mut snapshot.as_slice()).unwrap());
    scene.apply_all(&[remove("x")]);
    assert_eq!(scene.0.contents.clear_digest(BlobId(7)), Some((10, Sha256([7; 32]))));
    scene.apply_all(&[remove("y")]);
    assert_eq!((scene.blobs(), scene.counts(&[Some(2)])), (vec![], vec![0]));
}

#[test]
fn a_conversion_that_no_longer_applies_changes_nothing() {
    let mut scene = Scene::new(&[stored("b", "x", 7, 1), stored("b", "y", 14, 1), add_key(1), convert(7, 100, 1)]);
    let before = scene.0.digest();
    let without_holders =
        change(EncryptionChange::Convert(vec![Conversion { holders: vec![], ..conversion(14, 102, 1) }]));
    scene.apply_all(&[convert(7, 100, 1), convert(7, 101, 1), convert(14, 7, 1), convert(14, 102, 9), without_holders]);
    assert_eq!(scene.0.digest(), before);
    passes(&mut scene.0, 600_000);
    assert_eq!(scene.refusal(&convert(14, 102, 1)), Rejection::ConditionFailed, "its blob may have been swept");
}

#[test]
fn an_encrypted_or_converted_part_becomes_a_file_without_losing_its_key() {
    let part = append("b", 1, 0, 50, 10, 2);
    for (commands, blob) in [(vec![encrypted(1, &part)], 50), (vec![part.clone(), convert(50, 100, 1)], 100)] {
        let mut scene = Scene::new(&[add_key(1), open_upload("b", 1, "x", 10)]);
        scene.apply_all(&commands);
        scene.apply_all(&[finish_upload("b", 1, "x", 10, 50)]);
        assert_eq!((scene.blobs(), scene.0.contents.key_of(BlobId(blob))), (vec![blob], Some(1)));
        assert_eq!(scene.0.contents.get(&BlobId(blob)).unwrap().length, OVERHEAD + 10);
        assert_eq!(scene.0.file(&name("b"), &path("x")).unwrap().sha256, Sha256([50; 32]));
    }
}

#[test]
fn a_key_is_forgotten_only_when_nothing_uses_it_and_all_running_nodes_have_released_it() {
    let mut scene = Scene::new(&[add_key(1), encrypted(1, &stored("b", "x", 7, 1))]);
    assert_eq!(scene.refusal(&retire(1)), Rejection::Encryption(CurrentDataKey { number: 1 }));
    assert_eq!(scene.refusal(&retire(5)), Rejection::Encryption(NoSuchDataKey { number: 5 }));
    scene.apply_all(&[add_key(2), release(1, 3), retire(1), release(1, 1), release(1, 2), convert(7, 100, 2)]);
    assert_eq!(scene.refusal(&forget(1)), Rejection::ConditionFailed, "node 3 released it too early");
    scene.apply_all(&[encrypted(1, &stored("b", "late", 14, 3)), release(1, 3)]);
    assert_eq!(scene.refusal(&forget(1)), Rejection::ConditionFailed, "an upload has ended meanwhile");
    scene.apply_all(&[convert(14, 101, 2), forget(1)]);
    assert_eq!((scene.0.encryption.data_keys().len(), scene.0.encryption.next_data_key()), (1, 3));
}

#[test]
fn only_one_of_two_simultaneous_new_keys_is_added() {
    let mut scene = Scene::new(&[add_key(1), add_key(1)]);
    let other = change(EncryptionChange::AddKey { number: 1, sealed: Sealed(vec![9]) });
    assert_eq!(scene.refusal(&other), Rejection::Encryption(DataKeyAddedMeanwhile));
    assert_eq!(scene.refusal(&add_key(3)), Rejection::Encryption(DataKeyAddedMeanwhile));
}

#[test]
fn the_end_of_a_conversion_requests_one_erasure() {
    let request = change(EncryptionChange::RequestErasure);
    let [a, b] = ["a", "b"].map(|account| Command::Partners(RemoveAccount { name: name(account) }));
    assert!(
        !encryption::is_erasure_of_converted_due(&Scene::new(&[a, b, add_key(1)]).0),
        "a new cluster has nothing to erase"
    );
    assert!(
        encryption::is_erasure_of_converted_due(&Scene::new(&[add_key(1)]).0),
        "an account's first upload may be running"
    );
    let mut scene = Scene::new(&[stored("b", "x", 7, 1), add_key(1), add_key(2)]);
    assert_eq!(scene.refusal(&request), Rejection::ConditionFailed, "the file is still clear");
    scene.apply_all(&[convert(7, 100, 2), request.clone()]);
    assert_eq!(scene.0.encryption.erasure().number, 1);
    assert_eq!(scene.refusal(&request), Rejection::ConditionFailed);
}
