//! Delegates for a group: they add and change its members, and reach nothing else.

use flotilla_api::{AccessQuery, SheetQuery};
use flotilla_client::Client;
use flotilla_model::{AccountName, Command, FilePath, Release, RemoveFile};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::harness::{Harness, NOW_MS, PASSWORD, code};
use crate::scenes::scene;

fn document<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn member_of(groups: &[&str]) -> Value {
    json!({"groups": groups, "is_keys_only": true})
}

/// Uwe has the groups `corp` and `free`, and Dora has `ann` by name. `ann` is in `corp`, and `bob` in `retail`.
async fn unit() -> (Harness, Client, Client) {
    let (harness, dora) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let root = harness.local();
    let corp = json!({"protocols": ["sftp"], "quota_bytes": 1000, "folders": [{"path": "in", "direction": "send"}]});
    for (group, settings) in [("corp", corp), ("free", json!({})), ("retail", json!({}))] {
        root.put_group(group, &document(settings), None).await.unwrap();
    }
    for (account, group) in [("ann", "corp"), ("bob", "retail")] {
        root.put_account(account, &document(json!({"groups": [group]})), None).await.unwrap();
    }
    let uwe = json!({"password": PASSWORD, "role": "delegate", "groups": ["corp", "free"]});
    root.put_administrator("uwe", &document(uwe)).await.unwrap();
    let uwe = harness.with_password("uwe", PASSWORD);
    (harness, uwe, dora)
}

#[actix_web::test]
async fn a_delegate_adds_and_changes_the_members_of_their_groups() {
    let (harness, uwe, dora) = unit().await;
    uwe.put_account("cy", &document(member_of(&["corp"])), None).await.unwrap();
    let change = json!({
        "contact": "cy@example.org", "networks": ["192.0.2.0/24"], "is_enabled": false, "quota_files": 5,
        "folders": [{"path": "out", "direction": "collect"}], "site": null,
    });
    uwe.put_account("cy", &document(change.clone()), None).await.unwrap();
    uwe.put_account("cy", &document(json!({"groups": ["free"]})), None).await.unwrap();
    let names: Vec<_> = uwe.accounts().await.unwrap().into_iter().map(|row| row.name).collect();
    assert_eq!(names, ["ann", "cy"]);
    let groups: Vec<_> = uwe.groups().await.unwrap().into_iter().map(|row| row.name).collect();
    assert_eq!(groups, ["corp", "free"]);
    assert_eq!(code(uwe.group("retail").await), "forbidden");
    assert_eq!(code(uwe.account_sheet("bob", &SheetQuery::default()).await), "forbidden");
    uwe.account_sheet("ann", &SheetQuery::default()).await.unwrap();

    // A delegate for single accounts gains nothing, although its account is in the group.
    assert_eq!(code(dora.put_account("ann", &document(change), None).await), "forbidden");
    assert_eq!(code(dora.put_account("di", &document(member_of(&["corp"])), None).await), "forbidden");
    assert_eq!(code(dora.groups().await), "forbidden");
    assert_eq!(code(dora.account_sheet("ann", &SheetQuery::default()).await), "forbidden");

    // A new password keeps the groups, and only an administrator changes them.
    let own = json!({"password": "violet tractor marmalade", "groups": ["retail"]});
    assert_eq!(code(uwe.put_administrator("uwe", &document(own)).await), "forbidden");
    uwe.put_administrator("uwe", &document(json!({"password": "violet tractor marmalade"}))).await.unwrap();
    let uwe = harness.with_password("uwe", "violet tractor marmalade");
    assert_eq!(uwe.administrator("uwe").await.unwrap().groups, ["corp", "free"]);
    harness.local().put_administrator("uwe", &document(json!({"groups": ["free"]}))).await.unwrap();
    assert_eq!(code(uwe.account("ann").await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_lifts_no_limit_of_an_administrator_and_takes_no_alias() {
    let (harness, uwe, _) = unit().await;
    let root = harness.local();
    let enable = async |client: &Client, is_enabled: bool| {
        client.put_account("ann", &document(json!({"is_enabled": is_enabled})), None).await
    };
    for (client, is_enabled) in [(&uwe, false), (&uwe, true), (&uwe, false), (&root, false), (&uwe, false)] {
        enable(client, is_enabled).await.unwrap();
    }
    assert_eq!(code(enable(&uwe, true).await), "forbidden");

    let until = |year: u32| json!({"kind": "program", "expires_at": format!("{year}-01-01T00:00:00Z")});
    let switch = |is_enabled: bool| json!({"is_enabled": is_enabled});
    for (login, narrow, wide) in [("erp", until(2090), until(2091)), ("ann", switch(false), switch(true))] {
        for (client, change) in [(&uwe, &narrow), (&uwe, &wide), (&root, &narrow), (&uwe, &narrow)] {
            client.put_partner_login("ann", login, &document(change.clone()), None).await.unwrap();
        }
        assert_eq!(code(uwe.put_partner_login("ann", login, &document(wide), None).await), "forbidden");
    }
    assert_eq!(code(uwe.delete_partner_login("ann", "erp").await), "forbidden");
    let program = document(json!({"kind": "program"}));
    assert_eq!(code(uwe.put_partner_login("ann", "erp2", &program, None).await), "forbidden");
    root.delete_partner_login("ann", "erp").await.unwrap();
    assert_eq!(code(uwe.put_partner_login("ann", "erp2", &program, None).await), "forbidden");
    root.put_partner_login("ann", "ann", &document(switch(true)), None).await.unwrap();
    uwe.put_partner_login("ann", "erp2", &program, None).await.unwrap();

    root.put_group("corp", &document(json!({"expires_at": "2090-01-01T00:00:00Z"})), None).await.unwrap();
    assert_eq!(code(uwe.put_account("ann", &document(json!({"groups": ["free"]})), None).await), "forbidden");

    let read_only = json!({"rights": [{"folder": "", "rights": ["list", "read"]}]});
    root.put_group("corp", &document(read_only), None).await.unwrap();
    for (direction, is_allowed) in [("send", false), ("collect", true)] {
        let change = json!({"folders": [{"path": "more", "direction": direction}]});
        assert_eq!(uwe.put_account("ann", &document(change), None).await.is_ok(), is_allowed);
    }

    root.put_account("bob", &document(json!({"aliases": ["Mueller"]})), None).await.unwrap();
    assert_eq!(code(uwe.put_account("mueller", &document(member_of(&["corp"])), None).await), "forbidden");
    let login = document(json!({"kind": "program"}));
    assert_eq!(code(uwe.put_partner_login("ann", "mueller", &login, None).await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn the_settings_of_a_member_name_no_other_unit() {
    let (harness, uwe, _) = unit().await;
    let root = harness.local();
    root.put_account("ann", &document(json!({"groups": ["corp", "retail"]})), None).await.unwrap();
    let route =
        json!({"groups": ["corp", "retail"], "steps": [{"type": "publish", "account": "bob", "folder": "bids"}]});
    root.put_shared_route("file.received.on", &document(route), None).await.unwrap();
    for (client, is_shown) in [(&root, true), (&uwe, false)] {
        let seen = json!([client.account("ann").await.unwrap(), client.shared_routes(None).await.unwrap()]).to_string();
        assert_eq!(["bob", "bids", "retail"].map(|name| seen.contains(name)), [is_shown; 3], "{seen}");
        assert!(seen.contains("publish"), "{seen}");
        let of_retail = AccessQuery { group: Some("retail".to_owned()), ..AccessQuery::default() };
        assert_eq!(client.login_reviews(&of_retail).await.is_ok(), is_shown);
        let review = json!(client.login_reviews(&AccessQuery::default()).await.unwrap().items).to_string();
        assert!(is_shown || !review.contains("retail"), "{review}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_cannot_reach_beyond_their_groups() {
    let (harness, uwe, _) = unit().await;
    let root = harness.local();
    root.put_account("both", &document(member_of(&["retail", "free"])), None).await.unwrap();
    let wide = json!({"groups": ["free"], "is_keys_only": true, "protocols": ["https"]});
    uwe.put_account("wide", &document(wide), None).await.unwrap();
    for (account, change) in [
        ("bob", member_of(&["corp"])),
        ("BOB", member_of(&["corp"])),
        ("new", member_of(&[])),
        ("new", member_of(&["corp", "retail"])),
        ("ann", json!({"groups": []})),
        ("ann", json!({"groups": ["corp", "retail"]})),
        ("both", json!({"groups": ["free", "retail"]})),
        ("wide", json!({"groups": ["corp"]})),
        ("wide", json!({"protocols": ["ftp"]})),
        ("ann", json!({"site": "core"})),
        ("ann", json!({"pgp_key": "ours"})),
        ("ann", json!({"hold_until_scanned": "other"})),
        ("ann", json!({"variables": ["number=4711"]})),
        ("ann", json!({"archive_days": 1})),
        ("ann", json!({"password_hash": "$argon2id$"})),
        ("ann", json!({"protocols": ["https"]})),
        ("ann", json!({"quota_bytes": 2000})),
        ("ann", json!({"folders": [{"path": "in/free", "direction": "both"}]})),
        ("ann", json!({"rights": [{"folder": "in", "rights": ["delete"]}]})),
    ] {
        assert_eq!(
            code(uwe.put_account(account, &document(change.clone()), None).await),
            "forbidden",
            "{account}: {change}"
        );
    }
    assert_eq!(code(uwe.delete_account("wide").await), "forbidden");
    assert_eq!(code(uwe.put_group("corp", &document(json!({})), None).await), "forbidden");

    // The logs keep the rows of a removed account under its name.
    let account = AccountName::parse("bob").unwrap();
    let path = FilePath::parse("a.txt").unwrap();
    harness.log.apply(Command::Files(RemoveFile { account, path, expected: None }));
    root.discard_events(&[2]).await.unwrap();
    root.delete_account("bob").await.unwrap();
    assert_eq!(code(uwe.put_account("bob", &document(member_of(&["corp"])), None).await), "forbidden");

    for (group, is_allowed) in [(None, false), (Some("retail"), true)] {
        let route = json!({"steps": [{"type": "publish", "account": "{part:1}", "group": group}]});
        root.put_route("both", None, &document(route), None).await.unwrap();
        assert_eq!(uwe.put_account("4711", &document(member_of(&["corp"])), None).await.is_ok(), is_allowed);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_cannot_hide_a_lock_out_by_removing_keys() {
    let (harness, uwe, _) = unit().await;
    let root = harness.local();
    uwe.put_account("cy", &document(member_of(&["corp"])), None).await.unwrap();
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGN1R44E09Pz/HoLS8y5N4E0+vpUrVds9hh2g5DFoFlM";
    let keys = uwe.add_ssh_keys("cy", &document(json!({"public_keys": key}))).await.unwrap();
    root.put_partner_login("cy", "cy", &document(json!({"is_enabled": false})), None).await.unwrap();
    assert_eq!(code(uwe.remove_ssh_key("cy", &keys[0].id).await), "forbidden");
    let program = document(json!({"kind": "program"}));
    assert_eq!(code(uwe.put_partner_login("cy", "erp", &program, None).await), "forbidden");
    root.remove_ssh_key("cy", &keys[0].id).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn only_an_administrator_makes_a_person_of_a_directory_local() {
    use flotilla_model::{DirectoryPerson, Integration, Password, PutAccount, PutIntegration};
    let (harness, uwe, dora) = unit().await;
    let source = || "people".parse().unwrap();
    let integration = Integration { kind: Integration::SIGN_ON.to_owned(), ..Integration::default() };
    harness.log.apply(Command::from(PutIntegration {
        name: source(),
        integration,
        expected_version: None,
        now_ms: NOW_MS,
    }));
    let password =
        Some(Password::Directory(DirectoryPerson { directory: source(), id: "1".to_owned(), is_gone: true }));
    harness.log.apply(Command::Partners(PutAccount(PutAccount {
        password,
        ..PutAccount::new("ann".parse().unwrap(), NOW_MS)
    })));

    let reset = json!({"password": "violet tractor marmalade"});
    for delegate in [&uwe, &dora] {
        assert_eq!(code(delegate.put_account("ann", &document(reset.clone()), None).await), "forbidden");
        assert_eq!(code(delegate.put_partner_login("ann", "ann", &document(reset.clone()), None).await), "forbidden");
    }
    let done = harness.local().put_account("ann", &document(reset), None).await.unwrap();
    assert!(done.remedies.concat().contains("independent of people"), "{done:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_request_is_stale_once_its_delegate_could_no_longer_make_it() {
    use flotilla_model::{PutAccount, StoredSetting};
    let (harness, uwe, dora) = unit().await;
    let second = json!({"password": PASSWORD, "role": "administrator"});
    harness.local().put_administrator("second", &document(second)).await.unwrap();
    uwe.put_account("ann", &document(json!({"is_enabled": false})), None).await.unwrap();
    harness.local().put_four_eyes(&document(json!({"enabled": true}))).await.unwrap();
    uwe.put_account("ann", &document(json!({"is_enabled": true})), None).await.unwrap_err();
    uwe.put_partner_login("ann", "erp", &document(json!({"kind": "program"})), None).await.unwrap_err();
    dora.put_account("ann", &document(json!({"password": "violet tractor marmalade"})), None).await.unwrap_err();
    let ids: Vec<u64> = harness.log.state().approvals.requests().iter().map(|(id, _)| *id).collect();

    let approver = harness.with_password("second", PASSWORD);
    let ann = || PutAccount::new("ann".parse().unwrap(), NOW_MS);
    let lock_out = PutAccount { enabled: Some(false), ..ann() };
    let moving = PutAccount { settings: vec![StoredSetting::Groups(vec!["retail".parse().unwrap()])], ..ann() };
    for (change, id) in [(lock_out, ids[0]), (moving, ids[1])] {
        assert_eq!(approver.approval(id).await.unwrap().obstacle, None);
        assert_eq!(approver.approval(ids[2]).await.unwrap().obstacle, None);
        harness.log.apply(Command::Partners(PutAccount(change)));
        assert!(approver.approval(id).await.unwrap().request.is_stale);
        assert!(approver.approve(id).await.unwrap_err().to_string().contains("stale"));
        let mut approvable = 0;
        for id in &ids {
            approvable += u64::from(!approver.approval(*id).await.unwrap().request.is_stale);
        }
        assert_eq!(approver.four_eyes().await.unwrap().waiting, approvable);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn the_review_of_a_moved_partner_withholds_the_delegate_of_its_former_unit() {
    let (harness, uwe, dora) = unit().await;
    let root = harness.local();
    uwe.put_account("ann", &document(json!({"password": "violet tractor marmalade"})), None).await.unwrap();
    root.put_account("ann", &document(json!({"groups": ["retail"]})), None).await.unwrap();
    for (reader, maker) in [(&root, "uwe"), (&dora, "(withheld)")] {
        let review = json!(reader.login_reviews(&AccessQuery::default()).await.unwrap().items).to_string();
        assert!(review.contains(&format!("password from its former manager {maker}")), "{review}");
    }
    harness.stop().await;
}
