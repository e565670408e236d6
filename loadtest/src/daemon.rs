//! Starts the process of a third-party server, and stops it on drop.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use flotilla_local_cluster::wait_until;
use rustix::process::{Pid, Signal, kill_process};

const START_DEADLINE: Duration = Duration::from_secs(20);
const LOOK: Duration = Duration::from_millis(200);

pub(crate) struct Daemon {
    child: Child,
}

impl Daemon {
    /// Starts the server and waits until it listens on `port` of the loopback interface. Its output goes to `log`.
    pub(crate) async fn start(command: Command, port: u16, log: &Path) -> Result<Self> {
        Self::start_at(command, SocketAddr::from(([127, 0, 0, 1], port)), log).await
    }

    /// Like [`Self::start`], for any address.
    pub(crate) async fn start_at(mut command: Command, address: SocketAddr, log: &Path) -> Result<Self> {
        let output = std::fs::File::create(log).with_context(|| format!("cannot create {}", log.display()))?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        let child = command.spawn().with_context(|| format!("cannot start {:?}", command.get_program()))?;
        let mut daemon = Self { child };
        wait_until("the server is listening", START_DEADLINE, async || {
            if let Some(status) = daemon.child.try_wait()? {
                let text = std::fs::read_to_string(log).unwrap_or_default();
                bail!("the server exited with {status}: {}", text.trim());
            }
            Ok(TcpStream::connect_timeout(&address, LOOK).is_ok().then_some(()))
        })
        .await?;
        Ok(daemon)
    }

    pub(crate) fn process_id(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // Errors cannot be reported during drop. Send TERM rather than KILL, so that the server also stops its workers.
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        let _ = id.map(|id| kill_process(id, Signal::TERM));
        let _ = self.child.wait();
    }
}
