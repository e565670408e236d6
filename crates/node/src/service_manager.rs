//! Notifications to the service manager that started this process, as in `sd_notify(3)`. They report that the node is ready, alive or
//! stopping, or that it needs more time. Without a service manager, nothing is sent.

use std::convert::Infallible;
use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{env, io, thread};

use tokio::time::MissedTickBehavior;

/// How often a starting node asks for more time, and how much it asks for.
const ASK_EVERY: Duration = Duration::from_secs(10);
const ASKED_TIME: Duration = Duration::from_secs(60);
/// How often the status is sent, unless the watchdog requires a shorter interval.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// A service manager that does not read its socket must not block the node.
const SEND_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(crate) struct ServiceManager {
    socket: Option<Arc<UnixDatagram>>,
    /// The watchdog timeout: the service manager ends a process that sends no keep-alive for this long.
    watchdog: Option<Duration>,
}

/// Keeps requesting more time until it is dropped.
pub(crate) struct MoreTime {
    _end: Sender<()>,
}

impl ServiceManager {
    pub(crate) fn of_this_process() -> Self {
        let socket = env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()).and_then(|name| {
            let connected = connect(&name);
            connected.inspect_err(|error| tracing::warn!(?name, %error, "cannot connect to the service manager")).ok()
        });
        let variable = |name| env::var(name).ok();
        let watchdog = watchdog(variable("WATCHDOG_USEC"), variable("WATCHDOG_PID"), std::process::id());
        Self { socket: socket.map(Arc::new), watchdog }
    }

    fn tell(&self, lines: &str) {
        if let Some(socket) = &self.socket
            && let Err(error) = socket.send(lines.as_bytes())
        {
            tracing::debug!(%error, "the service manager could not be notified");
        }
    }

    /// Start-up takes longer with a long log, or while the cluster has no majority. Neither is a reason to kill the process.
    pub(crate) fn starting(&self) -> MoreTime {
        let (end, ended) = mpsc::channel();
        let this = self.clone();
        if self.socket.is_some() {
            // Use a separate thread, because the runtime may be busy with the log.
            thread::spawn(move || {
                let ask = format!("STATUS=starting: reading the log and looking for the cluster\n{}", more(ASKED_TIME));
                loop {
                    this.tell(&ask);
                    if ended.recv_timeout(ASK_EVERY) != Err(RecvTimeoutError::Timeout) {
                        return;
                    }
                }
            });
        }
        MoreTime { _end: end }
    }

    pub(crate) fn ready(&self, status: &str) {
        self.tell(&format!("READY=1\nSTATUS={status}"));
    }

    /// Sends a keep-alive each time `status` returns.
    pub(crate) async fn keep(&self, status: impl AsyncFn() -> String) -> Infallible {
        if self.socket.is_none() {
            // Without a service manager, nobody expects a keep-alive, and this wait never ends.
            std::future::pending::<()>().await;
        }
        let every = self.watchdog.map_or(TELL_EVERY, |watchdog| TELL_EVERY.min(watchdog / 3));
        let mut ticks = tokio::time::interval(every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let status = status().await;
            self.tell(&format!("WATCHDOG=1\nSTATUS={status}"));
        }
    }

    pub(crate) fn stopping(&self, budget: Duration) {
        self.tell(&format!("STOPPING=1\nSTATUS=stopping\n{}", more(budget)));
    }

    /// Reports that the process is stopping all components and will then restart without exiting.
    pub(crate) fn restarting(&self, budget: Duration) {
        self.tell(&format!("STATUS=restarting with the primary's state\n{}", more(budget)));
    }
}

fn more(time: Duration) -> String {
    format!("EXTEND_TIMEOUT_USEC={}", time.as_micros())
}

/// `@` represents the leading zero byte of a name in the abstract namespace.
fn connect(name: &OsStr) -> io::Result<UnixDatagram> {
    let address = match name.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.connect_addr(&address)?;
    Ok(socket)
}

/// As in `sd_watchdog_enabled(3)`, the variables may be meant for another process.
fn watchdog(usec: Option<String>, process: Option<String>, own: u32) -> Option<Duration> {
    if process.is_some_and(|process| process.parse() != Ok(own)) {
        return None;
    }
    let usec = usec?.parse::<u64>().ok().filter(|usec| *usec > 0)?;
    Some(Duration::from_micros(usec))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_settings_for_another_process_are_ignored() {
        let text = |text: &str| Some(text.to_owned());
        let second = Some(Duration::from_secs(1));
        for (usec, process, expected) in [
            (None, None, None),
            (text("1000000"), None, second),
            (text("1000000"), text("7"), second),
            (text("1000000"), text("8"), None),
            (text("0"), text("7"), None),
            (text("soon"), text("7"), None),
        ] {
            assert_eq!(watchdog(usec.clone(), process.clone(), 7), expected, "{usec:?} {process:?}");
        }
    }

    #[test]
    fn the_socket_can_be_a_path_or_an_abstract_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let name = format!("flotilla-test-{}", std::process::id());
        let abstract_address = SocketAddr::from_abstract_name(&name).unwrap();
        for (socket, name) in [
            (UnixDatagram::bind(&path).unwrap(), path.into_os_string()),
            (UnixDatagram::bind_addr(&abstract_address).unwrap(), format!("@{name}").into()),
        ] {
            let manager = ServiceManager { socket: Some(Arc::new(connect(&name).unwrap())), watchdog: None };
            manager.ready("serves");
            let mut buffer = [0; 64];
            let length = socket.recv(&mut buffer).unwrap();
            assert_eq!(&buffer[..length], b"READY=1\nSTATUS=serves", "{name:?}");
        }
        assert!(connect(OsStr::new("/no/such/socket")).is_err());
    }
}
