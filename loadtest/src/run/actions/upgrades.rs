//! Downgrades, finishes an upgrade, and tries features that must wait until the upgrade is finished.

use anyhow::{Context, Result, anyhow, ensure};
use flotilla_api::{AccountChange, SshKeysRequest};
use flotilla_client::{Client, ClientError};
use flotilla_local_cluster::wait_until;

use super::{ActionRunner, ORDER_DEADLINE};

/// An account that generates no load.
const UNUSED_ACCOUNT: &str = "loadtest-unused";
/// SSH keys are the newest user-facing feature. The private key for this one does not exist.
const PUBLIC_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJhxV6cVjW9wGzPToAaPnfKay1tHyljtKtxfH/gg0jKe";
const FEATURE_OF_KEYS: &str = "SFTP";

impl ActionRunner {
    /// Restarts each node with the earlier binary.
    pub(super) async fn downgrade(&self) -> Result<()> {
        let previous = self.previous.as_deref().context("a downgrade requires --previous")?;
        self.roll(Some(previous)).await
    }

    pub(super) async fn finish_upgrade(&self) -> Result<()> {
        let mark = self.marks.note("the upgrade is finished".to_owned());
        for entrance in self.target.entrances() {
            self.try_new_feature(entrance.number).await?;
        }
        let view = self.target.ask(Client::finish_upgrade).await?;
        ensure!(view.is_finished && view.waiting_features.is_empty(), "the upgrade is not finished: {view:?}");
        for entrance in self.target.entrances() {
            let knows = async || Ok(entrance.administrator.upgrade().await?.is_finished.then_some(()));
            wait_until("the node reports that the upgrade is finished", ORDER_DEADLINE, knows).await?;
            self.try_new_feature(entrance.number).await?;
        }
        self.marks.over(mark);
        Ok(())
    }

    /// Whether a node warns load balancers before it stops. The first release has no such parameter.
    pub(super) async fn gives_notice(&self, number: u16) -> Result<bool> {
        match self.target.entrance(number)?.administrator.parameter("Http.ShutdownDelay").await {
            Ok(delay) => Ok(delay.value != "0"),
            Err(ClientError::Refused { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether a node runs a release that supports upgrades.
    pub(super) async fn knows_upgrades(&self, number: u16) -> Result<bool> {
        let answer = self.target.entrance(number)?.administrator.upgrade().await;
        Ok(!matches!(answer, Err(ClientError::Refused { problem, .. }) if problem.status == 404))
    }

    /// Uses a feature that an earlier release cannot read. Until the upgrade is finished, the request must be refused with a list of the
    /// nodes that block it. Afterwards it must succeed.
    pub(super) async fn try_new_feature(&self, number: u16) -> Result<()> {
        let administrator = &self.target.entrance(number)?.administrator;
        let account = AccountChange { password: Some(self.target.password.clone()), ..AccountChange::default() };
        administrator.put_account(UNUSED_ACCOUNT, &account, None).await?;
        let keys =
            SshKeysRequest { public_keys: PUBLIC_KEY.to_owned(), label: None, expires_at: None, networks: vec![] };
        let tried = wait_until("a new feature is either refused or accepted", ORDER_DEADLINE, async || {
            let view = administrator.upgrade().await?;
            let must_wait = view.waiting_features.iter().any(|feature| feature.contains(FEATURE_OF_KEYS));
            match administrator.add_ssh_keys(UNUSED_ACCOUNT, &keys).await {
                Ok(added) if !must_wait => {
                    for key in added {
                        administrator.remove_ssh_key(UNUSED_ACCOUNT, &key.id).await?;
                    }
                    Ok(Some(Ok(())))
                }
                Ok(_) => Ok(Some(Err(anyhow!("a new feature was not refused during the upgrade")))),
                Err(ClientError::Refused { problem, .. }) if !view.is_finished && problem.code == "wrong-state" => {
                    let is_named = view.older_nodes.iter().all(|node| problem.detail.contains(&node.name));
                    let unclear =
                        || anyhow!("a refusal does not name the nodes that run the earlier release: {problem:?}");
                    Ok(Some(if is_named { Ok(()) } else { Err(unclear()) }))
                }
                // The earlier release handled the request itself, and does not support such keys.
                Err(ClientError::Refused { problem, .. }) if problem.status == 404 => Ok(Some(Ok(()))),
                Err(error) => Err(error.into()),
            }
        });
        tried.await?
    }
}
