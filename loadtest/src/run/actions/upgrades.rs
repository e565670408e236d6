//! Goes back to the previous release, or finishes an upgrade.

use anyhow::{Context, Result, ensure};
use flotilla_client::{Client, ClientError};
use flotilla_local_cluster::wait_until;

use super::{ActionRunner, ORDER_DEADLINE};

impl ActionRunner {
    /// Restarts each node with the earlier binary.
    pub(super) async fn downgrade(&self) -> Result<()> {
        let previous = self.previous.as_deref().context("a downgrade requires --previous")?;
        self.roll(Some(previous)).await
    }

    pub(super) async fn finish_upgrade(&self) -> Result<()> {
        let mark = self.marks.note("the upgrade is finished".to_owned());
        let view = self.target.ask(Client::finish_upgrade).await?;
        ensure!(view.is_finished && view.waiting_features.is_empty(), "the upgrade is not finished: {view:?}");
        for entrance in self.target.entrances() {
            let knows = async || Ok(entrance.administrator.upgrade().await?.is_finished.then_some(()));
            wait_until("the node reports that the upgrade is finished", ORDER_DEADLINE, knows).await?;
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
}
