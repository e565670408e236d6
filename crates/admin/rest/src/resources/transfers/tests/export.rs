//! An export has every matching row once, or reports the gap.

use flotilla_api::from_ms;
use flotilla_model::{Authority, NewHome, Step};
use serde_json::{Value, json};

use super::scene::{HOUR_MS, Scene};
use crate::resources::transfer_export::part;
use crate::resources::transfer_filter::TransferFilter;
use crate::server::Scope;

/// The ids in one part, its cursor, and whether it reports a gap.
fn exported(scene: &Scene, scope: Scope, query: Value) -> (Vec<u64>, Option<u64>, bool) {
    let filter = TransferFilter::new(serde_json::from_value(query).unwrap(), scope).unwrap();
    let part = part(super::records(&scene.state), &filter, 2);
    (part.items.iter().map(|row| row.id.0).collect(), part.next_cursor, part.incomplete_until.is_some())
}

#[test]
fn parts_continue_each_other_and_show_only_the_callers_accounts() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    for name in ["a.txt", "b.xml", "c.txt"] {
        scene.upload(name);
    }
    assert_eq!(exported(&scene, Scope::All, json!({})), (vec![1, 2], Some(2), false));
    assert_eq!(exported(&scene, Scope::All, json!({"cursor": 2})), (vec![3], None, false));
    assert_eq!(exported(&scene, Scope::All, json!({"cursor": u64::MAX})), (vec![], None, false));
    assert_eq!(exported(&scene, Scope::All, json!({"contains": ".txt"})), (vec![1, 3], None, false));
    assert_eq!(exported(&scene, super::delegate("bob"), json!({})), (vec![], None, false));
}

#[test]
fn a_gap_behind_an_unfinished_transfer_is_reported_if_it_is_in_the_period() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.limit_log(3);
    // Only the first file has a route, and no worker runs it.
    let times = ["pay.csv", "b.txt", "c.txt", "d.txt"].map(|name| {
        scene.pass(HOUR_MS);
        scene.upload(name);
        from_ms(scene.now_ms())
    });
    assert_eq!(exported(&scene, Scope::All, json!({"state": "undelivered"})).0, [2, 3]);
    // The row of a waiting file stays for as long as the file does.
    let path = flotilla_model::FilePath::parse("b.txt").unwrap();
    scene.apply(flotilla_model::RemoveFile { account: super::name("ann"), path, expected: None }.into());
    assert_eq!(exported(&scene, Scope::All, json!({})), (vec![1, 3], Some(3), true));
    assert_eq!(exported(&scene, Scope::All, json!({"since": times[1]})), (vec![3, 4], None, true));
    assert_eq!(exported(&scene, Scope::All, json!({"since": times[3]})), (vec![4], None, false));
    assert_eq!(exported(&scene, Scope::All, json!({"cursor": 2})), (vec![3, 4], None, false));
}

#[test]
fn the_gap_of_a_restore_is_reported_before_the_next_transfer() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.upload("a.txt");
    let now_ms = scene.now_ms() + HOUR_MS;
    let authority =
        Authority { fingerprint: "new".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: now_ms };
    let home = NewHome {
        cluster_id: 8,
        name: "new".to_owned(),
        mesh_address: "new:1".to_owned(),
        admin_url: String::new(),
        transfer_url: String::new(),
        authority,
        way: flotilla_model::recovery::Way::Restore,
        waivers: Default::default(),
        is_stopped: true,
        now_ms,
    };
    scene.state.settle(&home).unwrap();
    assert_eq!(exported(&scene, Scope::All, json!({})), (vec![1], None, true));
    assert_eq!(exported(&scene, Scope::All, json!({"cursor": 1})), (vec![], None, true));
    assert_eq!(exported(&scene, Scope::All, json!({"since": from_ms(now_ms + 1)})), (vec![], None, false));
}
