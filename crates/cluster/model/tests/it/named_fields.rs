//! Rows that people edit have named fields, and fall back to their old forms while an upgrade is in progress.

use flotilla_model::*;

use crate::account_settings::{contact, group, with};
use crate::common::{CREATED_MS, name, path, stored, three_nodes};
use crate::golden::command_step;

/// A route that no old form can hold, because those imply that a command that returns files is idempotent.
fn route_with_named_fields() -> Command {
    Command::put_file_route(name("a"), vec![command_step(false, true)])
}

const ROUTE_JSON: &str = r#"{"version":1,"value":{"PutKindRoute":{"account":"a","kind":"file.received","steps":[{"command":{"program":"p","timeout_ms":5,"returns_files":true}}],"lane":null,"priority":null,"expected_version":null}}}"#;

fn named_command(json: &str) -> Vec<u8> {
    postcard::to_vec(&(10_000_u32, json)).unwrap()
}

fn snapshot(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    bytes
}

fn upgraded() -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    state
}

#[test]
fn a_command_without_an_old_form_is_written_with_named_fields() {
    let bytes = route_with_named_fields().encode(Vec::new()).unwrap();
    assert_eq!(bytes, named_command(ROUTE_JSON));
    let followed = [bytes, vec![7]].concat();
    assert_eq!(Command::decode(&followed).unwrap(), (route_with_named_fields(), &[7][..]));
}

#[test]
fn a_rename_names_its_fields_only_if_it_expects_contents() {
    let rename = |expected| {
        let account = name("a");
        let from = path("x.part");
        let to = path("x");
        Command::Files(MoveEntry(MoveEntry {
            account,
            from,
            to,
            replaces: Replaces::File,
            now_ms: 1,
            expected,
            source_sha256: None,
        }))
    };
    let json = r#"{"version":1,"value":{"MoveEntry":{"account":"a","from":"x.part","to":"x","replaces":"File","now_ms":1,"expected":{"contents":7,"account_version":2,"audit_row":3}}}}"#;
    let basis = RenameBasis { contents: BlobId(7), account_version: 2, audit_row: Some(AuditId(3)) };
    assert_eq!(rename(Some(basis)).encode(Vec::new()).unwrap(), named_command(json));
    assert_eq!(Command::decode(&named_command(json)).unwrap().0, rename(Some(basis)));
    assert_eq!(rename(None).encode(Vec::new()).unwrap(), b"\x49\x01a\x06x.part\x01x\x01\x01");
}

#[test]
fn a_move_or_copy_without_a_condition_keeps_its_bytes() {
    for old in [&b"\x49\x01a\x01x\x01y\x01\x01"[..], &b"\x4a\x01a\x01x\x01y\x01\x00\x01"[..]] {
        assert_eq!(Command::decode(old).unwrap().0.encode(Vec::new()).unwrap(), old);
    }
}

#[test]
fn the_named_twins_of_the_previous_release_are_read() {
    let route = r#"{"version":1,"value":{"PutRoute":{"account":"a","steps":[{"command":{"program":"p","timeout_ms":5,"returns_files":true}}],"expected_version":null}}}"#;
    assert_eq!(Command::decode(&named_command(route)).unwrap().0, route_with_named_fields());

    let delegate = r#"{"version":1,"value":{"PutDelegate":{"name":"dora","password":{"hash":"$directory$corp$1"},"must_change_password":false,"accounts":["a"],"now_ms":1}}}"#;
    let command = Command::Administrators(PutAdministrator {
        handles_files: None,
        name: name("dora"),
        password: Some(Password::Hash("$directory$corp$1".to_owned())),
        role: Some(AdministratorRole::Delegate),
        accounts: Some(vec![name("a")]),
        groups: Vec::new(),
        must_change_password: false,
        now_ms: 1,
    });
    assert_eq!(command.encode(Vec::new()).unwrap(), named_command(delegate));
    assert_eq!(Command::decode(&named_command(delegate)).unwrap().0, command);
}

#[test]
fn named_fields_distinguish_removing_a_quota_from_keeping_it() {
    let password = Some(Password::Hash("$directory$corp$1".to_owned()));
    let put = Command::Partners(PutAccount(PutAccount {
        password,
        quota_bytes: Some(None),
        ..PutAccount::new(name("a"), 1)
    }));
    assert_eq!(EncodedCommand::new(&put).decode(), Some(put));
}

#[test]
fn unknown_fields_and_versions_are_refused() {
    for (known, unknown, named_in_error) in [
        (r#""program""#, r#""colour":1,"program""#, "colour"),
        (r#""account""#, r#""colour":1,"account""#, "colour"),
        (r#""version":1"#, r#""version":2"#, "version 2"),
    ] {
        let error = Command::decode(&named_command(&ROUTE_JSON.replace(known, unknown))).unwrap_err();
        assert!(error.to_string().contains(named_in_error), "{error}");
    }
}

#[test]
fn a_field_without_an_old_form_is_in_the_snapshot_and_the_digest() {
    let with_route = |idempotent| {
        let mut state = upgraded();
        let steps = vec![command_step(idempotent, true)];
        state.apply(&Command::put_file_route(name("a"), steps)).unwrap();
        state.apply(&stored("a", "x", 1, 1)).unwrap();
        state
    };
    let state = with_route(false);
    assert_ne!(state.digest(), with_route(true).digest());
    let read = State::decode_snapshot(&mut snapshot(&state).as_slice()).unwrap();
    let routes =
        [read.routes.file_routes().get(&name("a")).unwrap(), &read.queue.events().values().next().unwrap().route];
    assert_eq!(routes.map(|route| route.steps.clone()), [(); 2].map(|()| vec![command_step(false, true)]));
}

/// Version 18 holds the old forms, and version 19 holds the same state with named fields.
#[test]
fn both_forms_of_a_state_have_the_same_rows_and_digest() {
    let read = |version| {
        let file = format!("{}/tests/golden/snapshot-v{version}.bin", env!("CARGO_MANIFEST_DIR"));
        State::decode_snapshot(&mut std::fs::File::open(file).unwrap()).unwrap()
    };
    let old = read(18);
    let named = read(19);
    assert_eq!(old.digest(), named.digest());
    assert!(
        old.partners.accounts().iter().eq(named.partners.accounts().iter())
            && old.administrators.iter().eq(named.administrators.iter())
    );
    assert!(
        old.routes.file_routes().iter().eq(named.routes.file_routes().iter())
            && old.routes.kind_routes().iter().eq(named.routes.kind_routes().iter())
    );
    assert!(old.partners.groups().iter().eq(named.partners.groups().iter()));
    assert!(old.integrations.iter().eq(named.integrations.iter()));
}

#[test]
fn a_snapshot_names_the_fields_of_an_account() {
    let mut state = upgraded();
    for command in
        [group("banks", Vec::new()), with("b", vec![StoredSetting::Groups(vec![name("banks")]), contact("Bob")])]
    {
        state.apply(&command).unwrap();
    }
    let row = r#"{"version":1,"value":{"name":"b","password":{"hash":"$argon2id$"},"enabled":true,"settings":[{"groups":["banks"]},{"contact":"Bob"}],"#;
    assert!(String::from_utf8_lossy(&snapshot(&state)).contains(row));
}

#[test]
fn a_snapshot_names_the_limits_that_a_delegate_has_set() {
    let mut state = upgraded();
    state
        .apply(&Command::Administrators(PutAdministrator {
            handles_files: None,
            name: name("dora"),
            password: Some(Password::Hash("$argon2id$".to_owned())),
            role: Some(AdministratorRole::Delegate),
            accounts: Some(vec![name("a")]),
            groups: Vec::new(),
            must_change_password: false,
            now_ms: CREATED_MS,
        }))
        .unwrap();
    let put = Command::Partners(PutAccount(PutAccount {
        enabled: Some(false),
        settings: vec![StoredSetting::ExpiresMs(Some(5))],
        ..PutAccount::new(name("a"), CREATED_MS)
    }));
    for (author, is_noted) in [("dora", true), ("ada", false), ("dora", false)] {
        state.apply(&crate::audit::by(author, &put)).unwrap();
        for field in [r#""is_disabled_by_delegate":true"#, r#""limits_of_delegate":[{"expires_ms":5}]"#] {
            assert_eq!(String::from_utf8_lossy(&snapshot(&state)).contains(field), is_noted, "{author}: {field}");
        }
    }
}

#[test]
fn a_guard_names_its_fields_for_an_exact_comparison() {
    let pairs = [(TransferId(3), TransferId(1))].into();
    let exact = Some(guards::ExactComparison { last_seen: Some(TransferId(2)), pairs, distinct: [].into() });
    let mut state = crate::automation::cluster(vec![crate::automation::action(ActionKind::Guard)]);
    let event = crate::automation::arrives(&mut state, "pay", 1);
    let change = RunChange::Guard(Box::new(GuardCheck { exact, ..GuardCheck::default() }));
    let command = crate::automation::change_of(&state, event, change);
    let bytes = command.encode(Vec::new()).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""files":[],"exact":{"last_seen":2,"pairs":[[3,1]]}}"#));
    assert_eq!(Command::decode(&bytes).unwrap().0, command);
}
