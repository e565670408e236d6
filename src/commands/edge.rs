//! `flotilla edge run`

use std::path::Path;

use anyhow::{Context, Result};
use flotilla_config::LogFormat;
use flotilla_edge::{Folder, Relay};
use flotilla_supervised_tasks::Loops;
use tokio::signal::unix::{SignalKind, signal};

use crate::{descriptors, logging};

/// Serves until a signal arrives. Partners' connections end with the process.
pub(super) fn relay(dir: &Path) -> Result<()> {
    let folder = Folder::open(dir)?;
    let _log = logging::start(LogFormat::Text, "info")?;
    descriptors::raise_limit();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("flotilla-edge").build();
    runtime.context("no runtime")?.block_on(async {
        let relay = Relay::bind(folder)?;
        let loops = Loops::default();
        let mut ended = signal(SignalKind::terminate())?;
        let mut interrupted = signal(SignalKind::interrupt())?;
        tokio::select! {
            () = relay.run(&loops) => {}
            _ = ended.recv() => {}
            _ = interrupted.recv() => {}
        }
        Ok(())
    })
}
