//! Checks whether the node could start again. It fetches its root key only at the start, so an expired token would go unnoticed until then.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::root_key::show_root_key;

/// Shorter than the timeout for a node's response.
const DEADLINE: Duration = Duration::from_secs(10);

/// A key service that hangs occupies one thread, however often the doctor runs.
static TURN: Semaphore = Semaphore::const_new(1);

/// Opens the cluster secret with the source that the node file names now, and returns that source in words.
pub(super) async fn look_at(node_file: PathBuf) -> Result<String> {
    let fetching = async {
        let turn = TURN.acquire().await?;
        let (sender, receiver) = oneshot::channel();
        // The runtime would wait for a blocking task when the node stops.
        let fetch = move || {
            let _turn = turn;
            let _ = sender.send(show_root_key(&node_file));
        };
        std::thread::Builder::new().name("root-key".to_owned()).spawn(fetch)?;
        let report = receiver.await??;
        report.source.context("the node file names no root key")
    };
    timeout(DEADLINE, fetching).await.with_context(|| format!("its source did not respond within {DEADLINE:?}"))?
}
