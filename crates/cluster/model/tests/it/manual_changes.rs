//! A file learns which changes by hand it overwrites, and which of them were emergencies.

mod rights;

use flotilla_model::configuration;
use flotilla_model::*;
use serde_json::{Value, json};

use crate::batches::{stage, upgraded};
use crate::common::{CREATED_MS, account, attributed, kind_route, name, three_nodes};

const NOW_MS: u64 = CREATED_MS + 1000;

fn settings_of(settings: Value) -> Vec<StoredSetting> {
    vec![serde_json::from_value(settings).unwrap()]
}

fn setting(settings: Value) -> Command {
    Command::Partners(PutAccount(PutAccount {
        settings: settings_of(settings),
        ..PutAccount::new(name("a"), CREATED_MS)
    }))
}

fn enabled(is_enabled: bool) -> Command {
    Command::Partners(PutAccount(PutAccount { enabled: Some(is_enabled), ..PutAccount::new(name("a"), CREATED_MS) }))
}

fn password(hash: &str) -> Command {
    let password = Some(Password::Hash(hash.to_owned()));
    Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("a"), CREATED_MS) }))
}

fn group(settings: Value) -> Command {
    Command::Partners(PutPartnerGroup(PutPartnerGroup {
        name: name("g"),
        settings: settings_of(settings),
        quota_bytes: None,
        quota_files: None,
        expected_version: None,
        now_ms: CREATED_MS,
    }))
}

fn key(fingerprint: &str, networks: &[&str]) -> Command {
    let change = SshAccessChange::PutKey(SshKey {
        fingerprint: fingerprint.to_owned(),
        public: String::new(),
        label: String::new(),
        expires_ms: None,
        networks: networks.iter().map(ToString::to_string).collect(),
        added_by: String::new(),
        added_ms: 0,
        used_ms: None,
    });
    ChangeSshAccess { account: name("a"), change, now_ms: CREATED_MS }.into()
}

fn no_key(fingerprint: &str) -> Command {
    let change = SshAccessChange::RemoveKey { fingerprint: fingerprint.to_owned() };
    ChangeSshAccess { account: name("a"), change, now_ms: CREATED_MS }.into()
}

fn service(kind: &str, settings: Value) -> Command {
    let settings = Value::Object([(kind.to_owned(), settings)].into_iter().collect()).to_string();
    let integration = Integration { kind: kind.to_owned(), settings, ..Integration::default() };
    Command::Integrations(PutIntegration { name: name("s"), integration, expected_version: None, now_ms: CREATED_MS })
}

fn route(kind: &str, steps: Vec<Step>) -> Command {
    let kind = KindPattern::parse(kind).unwrap();
    Command::Routes(PutKindRoute {
        account: name("a"),
        kind,
        steps,
        lane: None,
        priority: None,
        expected_version: None,
    })
}

fn schedule(is_paused: bool) -> Command {
    let settings = json!({"type": "schedule", "every": "1h", "paused": is_paused}).to_string();
    route("file.scheduled.pay", vec![Step::Action { kind: ActionKind::Schedule, settings }, Step::CHECKSUM])
}

fn publishing(to: &[&str]) -> Command {
    let steps = to.iter().map(|to| Step::Publish { account: name(to), folder: String::new(), replaces: false });
    route("file.received", steps.chain([Step::CHECKSUM]).collect())
}

fn shared(accounts: &[&str]) -> Command {
    let change = SharedRouteChange::Put {
        kind: KindPattern::parse("file.received.all").unwrap(),
        route: Route { steps: vec![Step::CHECKSUM], ..Route::default() },
        groups: Vec::new(),
        accounts: accounts.iter().map(|account| name(account)).collect(),
        expected_version: None,
    };
    ChangeSharedRoutes { change, now_ms: CREATED_MS }.into()
}

fn parameter(name: &str, value: &str) -> Command {
    let name = name.to_owned();
    let value = Some(value.to_owned());
    let changed_by = String::new();
    Command::set_parameter(ParameterChange { name, node: None, value, expected_version: None }, changed_by, CREATED_MS)
}

fn by_hand(state: &mut State, command: &Command) {
    state.apply(&attributed("password", command)).unwrap();
}

fn by_partner(state: &mut State, command: &Command) {
    let origin = Origin { who: "partner a".to_owned(), remote: String::new() };
    let credential = String::new();
    let command = EncodedCommand::new(command);
    state.apply(&Command::Attributed { origin, credential, command, now_ms: CREATED_MS }).unwrap();
}

fn after(state: &State, commands: &[Command]) -> State {
    let mut after = state.clone();
    commands.iter().for_each(|command| _ = after.apply(command).unwrap());
    after
}

/// Stages a file that has these commands and describes the account `a`, and returns the command that commits it.
fn staged_file(state: &mut State, commands: &[Command]) -> Command {
    let items = [(ConfigurationItem::Account(name("a")), Stated { secrets: false, ssh_keys: true })];
    let settlement = configuration::settlement(state, &after(state, commands), commands, items.into());
    stage(state, &[commands, &settlement].concat(), 1)
}

fn by_file(state: &mut State, commands: &[Command]) {
    let commit = staged_file(state, commands);
    state.apply(&commit).unwrap();
}

fn overwritten(state: &State, command: &Command) -> Vec<OverwrittenChange> {
    let after = after(state, std::slice::from_ref(command));
    ManualReview::new(state, &after, NOW_MS).of(&command.configuration_items()[0])
}

fn stops(state: &State, command: &Command) -> bool {
    overwritten(state, command).iter().any(|change| change.is_emergency)
}

fn restarted(state: &State) -> State {
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    State::decode_snapshot(&mut snapshot.as_slice()).unwrap()
}

/// Applies `file`, changes it by hand, and returns what applying it again would overwrite.
fn reversal(file: &Command, hand: &Command) -> OverwrittenChange {
    let mut state = upgraded();
    by_file(&mut state, &[group(json!({"networks": ["192.0.2.1"]})), file.clone()]);
    by_hand(&mut state, hand);
    let found = overwritten(&restarted(&state), file);
    let first = found.first().unwrap_or_else(|| panic!("{hand:?} is not named")).clone();
    assert_eq!(first.author.as_ref().map(|(by, _)| by.as_str()), Some("ada"), "{hand:?}");
    by_file(&mut state, std::slice::from_ref(file));
    by_file(&mut state, std::slice::from_ref(hand));
    assert_eq!(overwritten(&state, file), [], "the file may reverse its own {hand:?}");
    first
}

#[test]
fn a_flow_that_was_set_back_stays_so() {
    for item in [setting, group] {
        let [old, moved] = ["old", "moved"].map(|flow| item(json!({"flow": flow})));
        assert!(reversal(&moved, &old).is_emergency && !reversal(&old, &moved).is_emergency);
    }
}

#[test]
fn undoing_an_emergency_of_a_partner_is_recognised() {
    let rights = |rights: &[&str]| setting(json!({"rights": [{"folder": "in", "rights": rights}]}));
    let networks = |networks: &[&str]| setting(json!({"networks": networks}));
    let share = |rights: &[&str]| {
        group(json!({"shared_folders": [{"name": "n", "owner": "b", "folder": "f", "rights": rights}]}))
    };
    for (file, hand, expected) in [
        (enabled(true), enabled(false), "it was disabled"),
        (account("c"), Command::Partners(RemoveAccount { name: name("c") }), "it was removed"),
        (setting(json!({"expires_ms": null})), setting(json!({"expires_ms": 5})), "expires_at was brought forward"),
        (password("leaked"), password("new"), "its password was replaced"),
        (key("K", &[]), no_key("K"), "the SSH key K was removed"),
        (key("K", &[]), key("K", &["::1"]), "networks of the SSH key K was narrowed"),
        (networks(&[]), networks(&["192.0.2.1"]), "networks was narrowed"),
        (networks(&["10.0.0.0/8"]), networks(&["10.1.0.0/16"]), "networks was narrowed"),
        (setting(json!({"protocols": []})), setting(json!({"protocols": ["sftp"]})), "protocols was narrowed"),
        (rights(&["list", "write"]), rights(&["list"]), "rights was narrowed"),
        (
            setting(json!({"folders": []})),
            setting(json!({"folders": [{"path": "in", "direction": "collect", "title": "", "names": []}]})),
            "a folder was declared with fewer rights",
        ),
        (setting(json!({"keys_only": false})), setting(json!({"keys_only": true})), "is_keys_only was set"),
        (setting(json!({"groups": []})), setting(json!({"groups": ["g"]})), "its access was narrowed through groups"),
        (group(json!({"expires_ms": null})), group(json!({"expires_ms": 5})), "expires_at was brought forward"),
        (share(&["read", "write"]), share(&["read"]), "an entry was removed from shared_folders"),
    ] {
        let found = reversal(&file, &hand);
        assert_eq!((found.change.as_str(), found.is_emergency), (expected, true));
    }
}

#[test]
fn undoing_an_emergency_of_a_route_or_service_is_recognised() {
    let pem = |body: &str| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
    let as2 = |bodies: &[&str]| {
        service("as2-partner", json!({"certificates": bodies.iter().map(|body| pem(body)).collect::<String>()}))
    };
    let site = |settings| service("site", settings);
    let authorities = "Sftp.certificateAuthorities";
    let pgp = |key: &str| service("pgp-key", json!({"public_key": key}));
    for (file, hand, expected) in [
        (schedule(false), schedule(true), "it was paused"),
        (publishing(&["b"]), route("file.received", Vec::new()), "it was removed"),
        (publishing(&["b"]), publishing(&[]), "a step that passes files on was removed"),
        (shared(&["a", "b"]), shared(&["a"]), "b was removed from accounts"),
        (site(json!({"host_keys": ["old"]})), site(json!({"host_keys": ["new"]})), "the host key old was removed"),
        (site(json!({"edges": ["a", "b"]})), site(json!({"edges": ["a"]})), "an entry was removed from edges"),
        (site(json!({})), site(json!({"certificates": ["pin"]})), "a certificate was pinned"),
        (
            site(json!({})),
            Command::Integrations(RemoveIntegration { name: name("s"), expected_version: None }),
            "it was removed",
        ),
        (as2(&["AA", "BB"]), as2(&["BB"]), "a certificate was removed"),
        (pgp("old"), pgp("revoked"), "the key was replaced"),
        (
            service("scanner", json!({"pass_when_down": true})),
            service("scanner", json!({})),
            "pass_when_down was switched off",
        ),
        (parameter(authorities, "ssh-rsa A, ssh-rsa B"), parameter(authorities, "ssh-rsa B"), "a CA was removed"),
    ] {
        let found = reversal(&file, &hand);
        assert_eq!((found.change.as_str(), found.is_emergency), (expected, true));
    }
}

#[test]
fn other_changes_by_hand_are_only_named() {
    let networks = |network: &str| setting(json!({"networks": [network]}));
    for (file, hand, expected) in [
        (setting(json!({"notes": "a"})), setting(json!({"notes": "b"})), "notes was changed"),
        (networks("10.1.0.0/16"), networks("10.0.0.0/8"), "networks was changed"),
        (schedule(true), schedule(false), "paused was changed"),
        (publishing(&["b"]), publishing(&["a"]), "steps was changed"),
        (parameter("Files.maxSize", "1"), parameter("Files.maxSize", "2"), "its value was changed"),
    ] {
        let found = reversal(&file, &hand);
        assert_eq!((found.change.as_str(), found.is_emergency), (expected, false));
    }
}

#[test]
fn a_file_may_build_on_a_restriction_that_it_has_seen() {
    let networks = |networks: &[&str]| setting(json!({"networks": networks}));
    let mut state = upgraded();
    by_hand(&mut state, &networks(&["192.0.2.1", "192.0.2.2"]));
    by_hand(&mut state, &networks(&["192.0.2.1"]));
    assert!(!stops(&state, &networks(&["192.0.2.1", "192.0.2.3"])));
    assert!(stops(&state, &networks(&["192.0.2.1", "192.0.2.2", "192.0.2.3"])));
    assert!(stops(&state, &networks(&["192.0.2.3"])));
    assert!(stops(&state, &networks(&["192.0.2.1", "192.0.2.0/24"])));
}

#[test]
fn a_removed_key_is_recognised_in_any_notation() {
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
    for (field, removed, other) in [
        ("host_keys", "SHA256:UCUiLr7Pjs9wFFJMDByLgc3NrtdU344OgUM45wZPcIQ", format!("bank.example {key} comment")),
        ("certificates", "abcd", "SHA256:AB:CD".to_owned()),
    ] {
        let mut state = upgraded();
        let site = |entries: &[&str]| service("site", json!({ field: entries }));
        by_hand(&mut state, &site(&[removed, "kept"]));
        by_hand(&mut state, &site(&["kept"]));
        assert!(stops(&state, &site(&[other.as_str(), "kept"])), "{field}");
    }
}

#[test]
fn an_account_cannot_escape_the_lock_out_of_its_group() {
    let Command::Partners(PutPartnerGroup(put)) = group(json!({"networks": ["10.0.0.0/8"]})) else { unreachable!() };
    let wide = Command::Partners(PutPartnerGroup(PutPartnerGroup { name: name("wide"), ..put }));
    let groups = |groups: &[&str]| setting(json!({"groups": groups}));
    let mut state = upgraded();
    by_file(&mut state, &[wide, group(json!({"notes": "n"})), groups(&["g"])]);
    by_hand(&mut state, &group(json!({"networks": ["10.0.0.1"]})));
    for escape in [groups(&[]), groups(&["wide", "g"]), setting(json!({"networks": ["0.0.0.0/0"]}))] {
        assert!(stops(&state, &escape), "{escape:?}");
    }
    assert!(!stops(&state, &groups(&["g", "wide"])));

    by_file(&mut state, &[group(json!({"notes": "taken over"})), groups(&["wide", "g"])]);
    by_hand(&mut state, &groups(&["g", "wide"]));
    assert_eq!(overwritten(&state, &groups(&["wide", "g"]))[0].change, "its access was narrowed through groups");
}

#[test]
fn a_file_takes_over_a_lock_out_but_not_a_removed_key_or_a_secret_that_it_lacks() {
    let mut state = upgraded();
    for command in [key("K", &[]), no_key("K"), enabled(false), password("new")] {
        by_hand(&mut state, &command);
    }
    by_file(&mut state, &[]);
    assert_eq!(overwritten(&state, &enabled(true)), []);
    assert!(stops(&state, &key("K", &[])) && stops(&state, &password("leaked")));
    let items = [(ConfigurationItem::Account(name("a")), Stated { secrets: false, ssh_keys: true })];
    assert_eq!(configuration::settlement(&state, &state, &[], items.into()), [], "a second apply writes nothing");
}

#[test]
fn a_route_cannot_leave_a_paused_lane() {
    let mut state = upgraded();
    let lane = LaneName::parse("held").unwrap();
    by_file(&mut state, &[kind_route("a", "order.*", Some("held"))]);
    by_hand(&mut state, &Command::Queue(SetLane { lane, weight: None, is_paused: Some(true), now_ms: CREATED_MS }));
    assert!(stops(&state, &kind_route("a", "order.*", None)));
}

#[test]
fn pruning_ends_neither_a_hold_nor_a_lock_out() {
    let mut state = upgraded();
    by_hand(&mut state, &route("file.received.hold", vec![Step::CHECKSUM]));
    assert!(stops(&state, &route("file.received.hold", Vec::new())), "the unnamed route publishes");
    by_hand(&mut state, &enabled(false));
    by_file(&mut state, &[Command::Partners(RemoveAccount { name: name("a") })]);
    assert!(stops(&state, &account("a")));
}

#[test]
fn a_partner_cannot_push_a_removal_out_of_the_record() {
    let mut state = upgraded();
    by_hand(&mut state, &key("K", &[]));
    by_hand(&mut state, &no_key("K"));
    for fingerprint in (0..300).map(|number| number.to_string()) {
        by_partner(&mut state, &key(&fingerprint, &[]));
        by_partner(&mut state, &no_key(&fingerprint));
    }
    assert!(stops(&state, &key("K", &[])));
    assert!(
        state.configuration.has_partner_removed(&name("a"), "299")
            && !state.configuration.has_partner_removed(&name("a"), "0")
    );
}

#[test]
fn an_emergency_after_the_plan_is_not_taken_over() {
    let mut state = upgraded();
    let commit = staged_file(&mut state, &[kind_route("a", "other", None)]);
    by_hand(&mut state, &enabled(false));
    state.apply(&commit).unwrap();
    assert!(stops(&state, &enabled(true)));
}

#[test]
fn emergencies_from_before_the_upgrade_stop_a_file_too() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.9").unwrap(), "", CREATED_MS)).unwrap();
    for command in [key("K", &[]), key("L", &[]), no_key("K"), enabled(false)] {
        by_hand(&mut state, &command);
    }
    by_file(&mut state, &[no_key("L")]);
    let raised = after(&state, &[state.use_formats(Release::PREVIOUS, "", NOW_MS)]);
    let upgraded = after(&raised, &[raised.use_formats(Release::newest(), "", NOW_MS)]);
    for state in [restarted(&state), raised, upgraded] {
        assert!(stops(&state, &key("K", &[])) && !stops(&state, &key("L", &[])));
        let expected = OverwrittenChange { change: "it was disabled".to_owned(), author: None, is_emergency: true };
        assert_eq!(overwritten(&state, &enabled(true)), [expected]);
    }
}

#[test]
fn the_record_keeps_its_encoding() {
    let mut state = upgraded();
    for command in [setting(json!({"expires_ms": 5})), setting(json!({"expires_ms": 4})), key("K", &[]), key("L", &[])]
    {
        by_hand(&mut state, &command);
    }
    by_file(&mut state, &[]);
    for command in [setting(json!({"expires_ms": 3})), no_key("K"), key("M", &[])] {
        by_hand(&mut state, &command);
    }
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    let change = |field: &str, rest: &str| format!(r#"{{"field":"{field}","by":"ada","at_ms":{CREATED_MS},{rest}}}"#);
    let changes = [
        change("expires_at", r#""former":4"#),
        change("ssh_keys", r#""left":["K"]"#),
        change("ssh_keys", r#""joined":["M"]"#),
    ];
    let row = format!(r#"{{"version":1,"value":{{"changes":[{}],"is_applied":true}}}}"#, changes.join(","));
    assert!(String::from_utf8_lossy(&snapshot).contains(&row));
}

#[test]
fn a_file_gives_back_nothing_that_a_declared_setting_has_withdrawn() {
    for (field, open, closed) in [
        ("links", json!("all"), json!("staff")),
        ("links", json!("staff"), json!("off")),
        ("code_protocols", json!([]), json!(["sftp"])),
        ("contact", json!("Ann <ann@example.org>"), json!("Ann")),
        ("aliases", json!(["one", "two"]), json!(["one"])),
        ("variables", json!(["n=1", "old_home=/home/b"]), json!(["n=1"])),
        ("password_until_ms", json!(NOW_MS + 9), json!(5)),
    ] {
        let [open, closed] = [open, closed].map(|value| setting(json!({ field: value })));
        assert!(reversal(&open, &closed).is_emergency && !reversal(&closed, &open).is_emergency, "{field}");
    }
    for (name, open, closed) in [
        ("Links.enabled", "true", "false"),
        ("Mail.server", "relay", ""),
        ("Access.maxLoginFailures", "0", "3"),
        ("Passwords.minLength", "8", "12"),
        ("Access.keepUnused", "a, b", "a"),
        ("Sftp.disabledAlgorithms", "x", "x y"),
    ] {
        let [open, closed] = [open, closed].map(|value| parameter(name, value));
        assert!(reversal(&open, &closed).is_emergency && !reversal(&closed, &open).is_emergency, "{name}");
    }
    let [unset, only_https] = [json!([]), json!(["https"])].map(|list| setting(json!({"code_protocols": list})));
    assert!(reversal(&unset, &only_https).is_emergency && reversal(&only_https, &unset).is_emergency);
    let contact = |text: &str| setting(json!({"contact": text}));
    let mut state = upgraded();
    by_hand(&mut state, &contact("stolen@example.org"));
    by_hand(&mut state, &contact("safe@example.org"));
    assert!(stops(&state, &contact("Ann <Stolen@example.org>")) && !stops(&state, &contact("third@example.org")));
}

#[test]
fn another_group_does_not_lift_a_lock_out() {
    let early = |settings| {
        let Command::Partners(PutPartnerGroup(put)) = group(settings) else { unreachable!() };
        Command::Partners(PutPartnerGroup(PutPartnerGroup { name: name("early"), ..put }))
    };
    let mut state = upgraded();
    let member = setting(json!({"groups": ["early", "g"]}));
    by_file(&mut state, &[early(json!({"notes": "n"})), group(json!({"links": "all"})), member]);
    let wide = early(json!({"networks": ["10.0.0.0/8"]}));
    assert!(!stops(&state, &wide));
    let commit = staged_file(&mut state, std::slice::from_ref(&wide));
    by_hand(&mut state, &group(json!({"networks": ["192.0.2.1"]})));
    assert!(stops(&state, &wide) && state.apply(&commit).is_err());

    let mut of_account = state.clone();
    by_hand(&mut of_account, &setting(json!({"links": "off"})));
    assert!(stops(&of_account, &setting(json!({"links": null}))));
    by_hand(&mut state, &early(json!({"links": "off"})));
    assert!(stops(&state, &early(json!({"links": null}))));
}

#[test]
fn a_replaced_address_does_not_come_back() {
    for kind in [Integration::SITE, Integration::SIGN_ON] {
        let at = |hosts: &[&str]| {
            let urls = hosts.iter().map(|host| format!("https://{host}.example")).collect();
            let settings = json!({"saml": false}).to_string();
            let integration = Integration { kind: kind.to_owned(), urls, settings, ..Integration::default() };
            Command::Integrations(PutIntegration {
                name: name("s"),
                integration,
                expected_version: None,
                now_ms: CREATED_MS,
            })
        };
        let mut state = upgraded();
        by_hand(&mut state, &at(&["lost"]));
        by_hand(&mut state, &at(&["safe"]));
        assert!(stops(&state, &at(&["lost"])) && stops(&state, &at(&["safe", "lost"])), "{kind}");
        assert!(!stops(&state, &at(&["third"])), "{kind}");
    }
}
