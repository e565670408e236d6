//! Stores the last known addresses of the other nodes on disk. A node can then find its peers when it starts during a DNS outage, and
//! commands on this host can find them while the node is down.

use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::View;
use flotilla_host::addresses::Addresses;
use flotilla_model::NodeId;
use flotilla_tcp::Dialler;
use tokio::sync::watch;

use crate::data_dir::DataDir;

/// A dialler preloaded with the addresses that an earlier process saved.
pub(crate) fn dialler(dir: &DataDir) -> Dialler {
    let dialler = Dialler::default();
    match dir.read_json::<Addresses>(&dir.addresses_file()) {
        Ok(Some(known)) => known.hosts.iter().for_each(|(host, address)| dialler.remember(host, *address)),
        Ok(None) => {}
        Err(error) => tracing::warn!(%error, "the saved addresses of the other nodes cannot be read"),
    }
    dialler
}

/// The polling interval. The view changes thousands of times a second, which is too often to react to each change.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A receiver that is notified when the view changes.
pub(crate) type Views = watch::Receiver<Arc<View>>;

/// Writes every change to disk. Ends when the dialler is dropped.
pub(crate) async fn keep(dir: &DataDir, dialler: &Dialler, node: NodeId, mut views: Views) {
    let mut changes = dialler.changes();
    loop {
        let (admin_urls, members) = {
            let view = views.borrow_and_update();
            let others = view.state.members.values().filter(|member| member.id != node);
            (others.map(|member| member.admin_url.clone()).collect(), view.state.members.digest())
        };
        let known = Addresses { format_version: Addresses::FORMAT_VERSION, hosts: dialler.remembered(), admin_urls };
        let is_written =
            matches!(dir.read_json::<Addresses>(&dir.addresses_file()), Ok(Some(written)) if written == known);
        if !is_written && let Err(error) = dir.write_json(&dir.addresses_file(), &known) {
            tracing::warn!(%error, "the addresses of the other nodes could not be saved");
        }
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            changed = members_changed(&mut views, members) => if changed.is_err() { return },
        }
    }
}

async fn members_changed(views: &mut Views, digest: u64) -> Result<(), watch::error::RecvError> {
    loop {
        views.changed().await?;
        if views.borrow().state.members.digest() != digest {
            return Ok(());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::wait_until;

    #[tokio::test]
    async fn learnt_addresses_are_available_to_the_next_process() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        let first = dialler(&dir);
        assert!(first.remembered().is_empty());
        first.remember("n2.test", [10, 0, 0, 2].into());
        let kept_dir = dir.clone();
        let kept = first.clone();
        let (views, seen) = watch::channel(Arc::<View>::default());
        let keeping = tokio::spawn(async move { keep(&kept_dir, &kept, NodeId(1), seen).await });
        wait_until("the first address is written", || dialler(&dir).remembered() == first.remembered()).await;
        first.remember("n3.test", [10, 0, 0, 3].into());
        wait_until("the second address is written", || dialler(&dir).remembered().len() == 2).await;
        keeping.abort();
        drop(views);
        std::fs::write(dir.addresses_file(), "{").unwrap();
        assert!(dialler(&dir).remembered().is_empty(), "a damaged file stops no node");
    }
}
