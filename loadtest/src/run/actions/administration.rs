//! Administrative changes made while the load is running.

use std::sync::atomic::Ordering;

use anyhow::{Context, Result, ensure};
use flotilla_api::{LaneChange, RenewAuthority};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::{ActionRunner, ORDER_DEADLINE};
use crate::scenario::NodeSelector;

/// The alias of the certificate that nodes generate themselves and present by default.
const ALIAS: &str = "flotilla-cluster";

impl ActionRunner {
    pub(super) async fn hand_over(&self) -> Result<()> {
        let mark = self.marks.note("hand over the primary role".to_owned());
        let ask = async || self.target.ask(|client| client.hand_over(None)).await.map(Some);
        let answer = wait_until("the primary role is handed over", ORDER_DEADLINE, ask).await?;
        self.marks.over_with(mark, format!("primary role handed over to node {} in {} ms", answer.to, answer.took_ms));
        Ok(())
    }

    pub(super) async fn set(&self, parameter: &str, value: &str) -> Result<()> {
        self.marks.note(format!("{} = {value}", parameter.rsplit('.').next().unwrap_or(parameter)));
        self.target.ask(|client| client.set_parameter(parameter, Some(value), None)).await.map(|_| ())
    }

    pub(super) async fn set_lanes(&self, is_paused: bool) -> Result<()> {
        self.marks.note(if is_paused { "lanes paused" } else { "lanes resumed" }.to_owned());
        self.are_lanes_paused.store(is_paused, Ordering::Relaxed);
        let change = LaneChange { is_paused: Some(is_paused), ..LaneChange::default() };
        for load in self.loads.iter().filter(|load| load.load.work.is_some()) {
            for number in 0..u64::from(load.load.accounts) {
                let lane = load.account(number);
                self.target
                    .ask(|client| client.set_lane(&lane, &change))
                    .await
                    .with_context(|| format!("lane {lane}"))?;
            }
        }
        Ok(())
    }

    pub(super) async fn rotate_secret(&self) -> Result<()> {
        let before = wait_until("the secret's status is available", ORDER_DEADLINE, async || {
            self.target.ask(Client::secret).await.map(Some)
        })
        .await?;
        let mark = self.marks.note("the cluster gets a new secret".to_owned());
        wait_until("all nodes have only the new secret", ORDER_DEADLINE, async || {
            let now = self.target.ask(Client::secret).await?;
            let is_under_way = now.rotation.as_ref().is_some_and(|rotation| rotation.finished_at.is_none());
            if now.fingerprint == before.fingerprint && !is_under_way {
                // This also covers an earlier attempt that had no effect and whose response was lost.
                self.target.ask(|client| client.rotate_secret(None)).await?;
                return Ok(None);
            }
            let missing = now.rotation.iter().flat_map(|rotation| &rotation.missing).count();
            ensure!(!is_under_way, "{missing} nodes do not have the new secret yet");
            Ok(now.previous.is_none().then_some(()))
        })
        .await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn renew_authority(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let node = self.id_of(held.number).await?;
        let mark = self.marks.note(format!("{} gets a new CA", held.name));
        let request = RenewAuthority { node: Some(node), algorithm: None, lifetime_s: None };
        wait_until("the CA is renewed", ORDER_DEADLINE, async || {
            self.target.ask(|client| client.renew_authority(&request)).await.map(Some)
        })
        .await?;
        self.own()?.open(held.number, &self.target)?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn renew_certificate(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let node = self.id_of(held.number).await?;
        let mark = self.marks.note(format!("{} gets a new certificate", held.name));
        // Reload the trusted CAs: the new certificate may be issued by a new CA.
        self.own()?.open(held.number, &self.target)?;
        wait_until("the certificate is renewed", ORDER_DEADLINE, async || {
            self.target.ask(|client| client.renew_certificate(node, ALIAS)).await.map(Some)
        })
        .await?;
        self.back(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }
}
