//! Files with missing contents are counted and listed.

use flotilla_files::{MissingFiles, is_nowhere};
use flotilla_model::*;

fn alice() -> AccountName {
    AccountName::parse("alice").unwrap()
}

/// One node, and an account whose route keeps an event for each file.
fn cluster() -> State {
    let authority = Authority { fingerprint: "ca".to_owned(), certificate_pem: String::new(), node: None, added_ms: 1 };
    let mut state = State::default();
    for command in [
        Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 }),
        Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "ft1".to_owned(),
            role: MemberRole::Full,
            mesh_address: "ft1:1".to_owned(),
            admin_url: String::new(),
            transfer_url: String::new(),
            authority,
            zone: None,
            now_ms: 1,
        })),
        Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(alice(), 1)
        })),
        Command::put_file_route(alice(), vec![Step::CHECKSUM]),
    ] {
        state.apply(&command).unwrap();
    }
    state
}

fn store(state: &mut State, blob: u128) {
    let stored = Command::from(FileStored {
        account: alice(),
        path: FilePath::parse(&format!("in/{blob}")).unwrap(),
        blob: BlobId(blob),
        length: 1,
        sha256: Sha256([1; 32]),
        holders: vec![NodeId(1)],
        node: NodeId(1),
        protocol: Protocol::Https,
        remote: String::new(),
        condition: PutCondition::Any,
        started_ms: 1,
        now_ms: 1,
    });
    state.apply(&stored).unwrap();
}

fn append(state: &mut State, blob: u128) {
    let id = UploadId(1);
    let expires_ms = 100_000;
    let open = Command::Uploads(OpenUpload(OpenUpload {
        account: alice(),
        id,
        path: FilePath::parse("large").unwrap(),
        length: 10,
        sha256: None,
        condition: PutCondition::Any,
        expires_ms,
        now_ms: 1,
    }));
    let append = Command::Uploads(AppendToUpload(AppendToUpload {
        account: alice(),
        id,
        offset: 0,
        blob: BlobId(blob),
        length: 1,
        sha256: Sha256([1; 32]),
        holders: vec![NodeId(1)],
        expires_ms,
        now_ms: 1,
    }));
    for command in [open, append] {
        state.apply(&command).unwrap();
    }
}

fn lost(state: &State) -> MissingFiles {
    MissingFiles::find(state, |blob| is_nowhere(state, blob))
}

#[test]
fn every_reference_to_an_unrecorded_blob_is_listed() {
    let mut state = cluster();
    store(&mut state, 1);
    append(&mut state, 2);
    assert!(lost(&state).is_empty());
    state.contents = Contents::default();
    store(&mut state, 3);
    let expected = "3 files: alice/in/1, alice/large (part of an upload), alice/in/1 (event 1)";
    assert_eq!(lost(&state).to_string(), expected);
}

#[test]
fn blobs_without_a_holder_are_counted_and_the_first_ten_are_listed() {
    let mut state = cluster();
    (1..=20).for_each(|blob| store(&mut state, blob));
    state.members = Members::default();
    let found = lost(&state);
    assert_eq!((found.count, found.names.len()), (40, 10));
    assert!(found.to_string().ends_with(" and 30 more"), "{found}");
}
