//! Signals that end a long-running command: Ctrl-C, SIGTERM, or the hang-up of its terminal.

use anyhow::{Context, Result};
use flotilla_host::hang_up::is_hang_up_ignored;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub(crate) struct Signals {
    interrupted: Signal,
    terminated: Signal,
    /// `None` if the command is meant to outlive its terminal, as under `nohup`.
    hung_up: Option<Signal>,
}

impl Signals {
    /// Installs the handlers. From then on, the signals no longer terminate the process.
    pub(crate) fn new() -> Result<Self> {
        let hung_up = if is_hang_up_ignored() { None } else { Some(signal(SignalKind::hangup())) };
        Ok(Self {
            interrupted: signal(SignalKind::interrupt()).context("cannot handle SIGINT")?,
            terminated: signal(SignalKind::terminate()).context("cannot handle SIGTERM")?,
            hung_up: hung_up.transpose().context("cannot handle SIGHUP")?,
        })
    }

    /// Waits for the next signal.
    pub(crate) async fn any(&mut self) {
        let hung_up = async {
            match &mut self.hung_up {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupted.recv() => {}
            _ = self.terminated.recv() => {}
            _ = hung_up => {}
        }
    }
}
