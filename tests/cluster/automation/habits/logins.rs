//! Logins with a wrong secret on servers that lock the account after three rejections.

use anyhow::Result;
use flotilla_api::{EventView, Page};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{HabitServer, ServerKind};
use reqwest::Method;
use serde_json::{Value, json};

use crate::common::{DEADLINE, Scene};

const FILES: usize = 8;

#[tokio::test]
async fn a_wrong_secret_does_not_lock_the_account() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    for (name, kind) in [("sftp", ServerKind::Sftp), ("dav", ServerKind::WebDav)] {
        let server = HabitServer::start(kind, &[]).await?;
        let set_secret = async |secret: &str| {
            let site = json!({ "user": HabitServer::USER, "host_keys": server.host_keys() });
            let request = json!({ "urls": [server.url()], "password": secret, "service": { "site": site } });
            scene.set(&format!("integrations/{name}"), request).await
        };
        let events = async || scene.rest::<Page<EventView>>(Method::GET, "events", None).await.map(|page| page.items);
        set_secret("wrong").await?;
        scene.set("routes/alice", json!({ "steps": [{ "type": "send", "site": name }] })).await?;
        for number in 0..FILES {
            scene.upload(0, "alice", &format!("{name}{number}"), vec![1]).await?;
        }
        let stopped = wait_until("each file has been tried", DEADLINE, async || {
            let has_stopped = |event: &EventView| matches!(&*event.state, "dead" | "waiting") && event.reason.is_some();
            Ok(Some(events().await?).filter(|events| events.iter().all(has_stopped)))
        })
        .await?;
        assert_eq!((stopped.len(), server.ledger().rejected_logins), (FILES, 1), "{stopped:?}");

        set_secret(HabitServer::PASSWORD).await?;
        for event in events().await?.iter().filter(|event| event.state == "dead") {
            let path = format!("events/{}/operations/retry", event.id.0);
            scene.rest::<Value>(Method::POST, &path, Some(json!({}))).await?;
        }
        scene.drained(0).await?;
        let ledger = server.ledger();
        assert_eq!((ledger.remaining.len(), ledger.is_locked), (FILES, false));
    }
    Ok(())
}
