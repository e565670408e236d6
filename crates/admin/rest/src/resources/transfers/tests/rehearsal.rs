//! Replays the past of `ann` against changes.

use std::time::Duration;

use flotilla_api::{FindingKind, RehearsalReport};
use flotilla_model::*;

use super::records;
use super::scene::{HOUR_MS, REMOTE, Scene, name};
use crate::rehearsal::rehearse;

fn recorded(scene: &mut Scene, kind: ActivityKind, path: &str, client: LoginClient) {
    let now_ms = scene.now_ms();
    let row = Activity {
        account: name("ann"),
        kind,
        protocol: Protocol::Sftp,
        remote: REMOTE.to_owned(),
        path: path.to_owned(),
        target: None,
        bytes: 0,
        fetched: None,
        failure: None,
        at_ms: now_ms,
        login: None,
        client: None,
        file: None,
    };
    scene.apply(RecordActivity { rows: vec![row.with_client(client)], now_ms }.into());
}

fn add_host_key(scene: &mut Scene, algorithm: &str) {
    let text = || algorithm.to_owned();
    let algorithm = algorithm.to_owned();
    let key = SshHostKey {
        algorithm,
        fingerprint: text(),
        public: text(),
        private: Sealed(vec![1]),
        added_by: text(),
        added_ms: 1,
    };
    scene.apply(Command::Trust(ChangeSshHostKeys { change: SshHostKeyChange::Put(key), now_ms: scene.now_ms() }));
}

/// `ann` has logged in by an alias with a client that has one cipher, sent two files, and fetched one.
fn past() -> Scene {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    add_host_key(&mut scene, "ssh-rsa");
    change(&mut scene, StoredSetting::Aliases(vec!["Ann B".to_owned()]));
    let mut client = LoginClient { sent_name: Some("Ann B".to_owned()), ..LoginClient::default() };
    for offer in ["curve25519-sha256", "ssh-ed25519", "rsa-sha2-256", "aes128-ctr", "hmac-sha2-256"] {
        client.note_offer(offer);
    }
    recorded(&mut scene, ActivityKind::Login, "", client);
    recorded(&mut scene, ActivityKind::Download, "in/x", LoginClient::default());
    scene.upload("pay.csv");
    scene.upload("pay.txt");
    scene.settle();
    scene
}

/// Unlike `Scene::set`, this keeps the password.
fn change(scene: &mut Scene, setting: StoredSetting) {
    let put = PutAccount { settings: vec![setting], ..PutAccount::new(name("ann"), scene.now_ms()) };
    scene.apply(Command::Partners(PutAccount(put)));
}

fn set_parameter(scene: &mut Scene, parameter: &str, value: &str) {
    let name = parameter.to_owned();
    let value = Some(value.to_owned());
    let change = ParameterChange { name, node: None, value, expected_version: None };
    scene.apply(Command::set_parameter(change, "test".to_owned(), scene.now_ms()));
}

fn route_for(scene: &mut Scene, kind: &str, names: &str, steps: usize) {
    let selector = Box::new(Selector { names: vec![names.to_owned()], ..Selector::default() });
    let when = Step::When { selector, settings: "{}".to_owned() };
    scene.put_route(kind, [vec![when], vec![Step::CHECKSUM; steps]].concat());
}

fn rehearsed(before: &Scene, since_ms: u64, edit: impl FnOnce(&mut Scene)) -> RehearsalReport {
    let mut after = before.clone();
    edit(&mut after);
    rehearse(records(&before.state), &after.state, since_ms, Duration::from_secs(600))
}

#[test]
fn each_change_is_reported_by_its_effect() {
    use FindingKind::{LockedOut, NoRoute, OtherHostKey, OtherRoute, OtherSteps, Refused};
    type Case = (fn(&mut Scene), &'static [(FindingKind, &'static str)]);
    let cases: [Case; 12] = [
        (|scene| change(scene, StoredSetting::Notes("moved".to_owned())), &[]),
        (|scene| change(scene, StoredSetting::Aliases(Vec::new())), &[(LockedOut, "\"Ann B\" no longer leads")]),
        (|scene| change(scene, StoredSetting::KeysOnly(true)), &[(LockedOut, "only SSH keys")]),
        (|scene| change(scene, StoredSetting::RequiresKeyAndPassword(true)), &[(LockedOut, "a key and a password")]),
        (|scene| change(scene, StoredSetting::Protocols(vec![Protocol::Https])), &[(LockedOut, "over sftp")]),
        (|scene| set_parameter(scene, "Sftp.disabledAlgorithms", "aes256-ctr"), &[]),
        (
            |scene| set_parameter(scene, "Sftp.disabledAlgorithms", "aes128-ctr"),
            &[(LockedOut, "no common cipher: the client has only aes128-ctr")],
        ),
        (|scene| add_host_key(scene, "ssh-ed25519"), &[(OtherHostKey, "ssh-ed25519 instead of ssh-rsa")]),
        (
            |scene| {
                change(scene, StoredSetting::Rights(vec![FolderRights { folder: "in".to_owned(), rights: Vec::new() }]))
            },
            &[(Refused, "could no longer download")],
        ),
        (
            |scene| route_for(scene, "file.received", "*.txt", 1),
            &[(NoRoute, "no route instead of the default route"), (OtherRoute, "the default route instead of none")],
        ),
        (
            |scene| route_for(scene, "file.received.new", "*.csv", 1),
            &[(OtherRoute, "the route new instead of the default")],
        ),
        (|scene| route_for(scene, "file.received", "pay.c*", 2), &[(OtherSteps, "with other steps")]),
    ];
    let before = past();
    for (edit, expected) in cases {
        let report = rehearsed(&before, 0, edit);
        assert_eq!((report.logins, report.transfers, report.actions), (1, 2, 1), "{report:?}");
        assert_eq!(report.findings.len(), expected.len(), "{report:?}");
        for (found, (kind, words)) in report.findings.iter().zip(expected) {
            assert!(found.kind == *kind && found.effect.contains(words) && found.count == 1, "{found:?}");
        }
    }
}

#[test]
fn records_before_the_period_are_left_out() {
    let mut before = past();
    before.pass(HOUR_MS);
    before.upload("pay.csv");
    let report = rehearsed(&before, before.now_ms(), |scene| route_for(scene, "file.received", "*.doc", 1));
    assert_eq!((report.logins, report.transfers, report.findings[0].count), (0, 1, 1));
}

#[test]
fn what_the_records_cannot_show_is_named() {
    let mut before = past();
    recorded(&mut before, ActivityKind::Login, "", LoginClient::default());
    let report = rehearsed(&before, 0, |scene| {
        change(scene, StoredSetting::HomePath("/home/ann".to_owned()));
        set_parameter(scene, "Sftp.disabledAlgorithms", "aes256-ctr");
        set_parameter(scene, "Gateway.publicUrl", "https://x");
    });
    let expected = [
        "whether scripts fit the new home path or start folder, for: ann",
        "parameters: Gateway.publicUrl",
        "1 logins over SFTP were recorded without their algorithms",
    ];
    assert_eq!(report.not_judged, expected);
}
