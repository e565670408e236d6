//! Servers whose log is already filled for a test.

use flotilla_api::AdministratorChange;
use flotilla_client::Client;
use flotilla_model::{
    AccountName, AdministratorRole, BlobId, Command, FilePath, FileStored, NodeId, Protocol, PutCondition, Release,
    Sha256,
};

use crate::harness::{Harness, NOW_MS, PASSWORD};
use crate::queue::{add_publisher, bury, event, publish};

pub fn stored(account: &str, blob: u128) -> Command {
    Command::from(FileStored {
        account: AccountName::parse(account).unwrap(),
        path: FilePath::parse("a.txt").unwrap(),
        blob: BlobId(blob),
        length: 10,
        sha256: Sha256([0; 32]),
        holders: vec![NodeId(1), NodeId(2)],
        node: NodeId(2),
        protocol: Protocol::Https,
        remote: String::new(),
        condition: PutCondition::Any,
        started_ms: NOW_MS,
        now_ms: NOW_MS,
    })
}

/// Accounts `ann` and `bob`, each with a file and a dead event (ids 1 and 2). The delegate `dora` manages `ann`.
pub async fn scene() -> (Harness, Client) {
    let harness = Harness::start().await;
    for account in ["ann", "bob"] {
        add_publisher(&harness.log, account, None);
        publish(&harness.log, account, vec![event("x")], 0);
    }
    bury(&harness.log, "gone");
    harness.log.apply(stored("ann", 1));
    harness.log.apply(stored("bob", 2));
    let dora = AdministratorChange {
        password: Some(PASSWORD.to_owned()),
        role: Some(AdministratorRole::Delegate),
        accounts: Some(vec!["ann".to_owned()]),
        ..AdministratorChange::default()
    };
    harness.local().put_administrator("dora", &dora).await.unwrap();
    let client = harness.with_password("dora", PASSWORD);
    (harness, client)
}

/// A cluster that has finished the upgrade to this release.
pub async fn upgraded() -> Harness {
    let harness = Harness::start().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    harness
}
