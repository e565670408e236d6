//! How a running node reacts to signals from terminals, service managers and log rotation. The table is in `docs/reference/process.md`.

use std::fs::File;
use std::future::poll_fn;
use std::io;
use std::task::Poll;
use std::time::{Duration, Instant};

use flotilla_host::hang_up::is_hang_up_ignored;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// `timeout` and some container init processes send a signal twice, to the process and to its group. Signals within this time count as one.
const SAME_ORDER: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    /// Stop gracefully. A second signal ends the process immediately.
    Stop,
    /// The terminal was closed. Stop gracefully, even if the signal is repeated.
    StopOnce,
    /// Log the signal and continue. The default action would kill the process.
    GoOn,
}

/// `lxc-stop` sends this signal, which normally announces a power failure.
const POWER_FAILURE: SignalKind = SignalKind::from_raw(30);

const REACTIONS: [(&str, SignalKind, Reaction); 7] = [
    ("SIGTERM", SignalKind::terminate(), Reaction::Stop),
    ("SIGINT", SignalKind::interrupt(), Reaction::Stop),
    ("SIGQUIT", SignalKind::quit(), Reaction::Stop),
    ("SIGPWR", POWER_FAILURE, Reaction::Stop),
    ("SIGUSR1", SignalKind::user_defined1(), Reaction::GoOn),
    ("SIGUSR2", SignalKind::user_defined2(), Reaction::GoOn),
    ("SIGALRM", SignalKind::alarm(), Reaction::GoOn),
];

struct SignalHandler {
    name: &'static str,
    reaction: Reaction,
    signal: Signal,
}

/// The signal handlers of this process. Once they are installed, none of these signals kills the process by default.
pub struct Signals {
    handled: Vec<SignalHandler>,
    ordered: Option<Instant>,
}

impl Signals {
    /// Must be called on a tokio runtime.
    pub fn new() -> io::Result<Self> {
        let hang_up = (!is_hang_up_ignored()).then(|| ("SIGHUP", SignalKind::hangup(), on_hang_up()));
        let handle = |(name, kind, reaction)| Ok(SignalHandler { name, reaction, signal: signal(kind)? });
        let handled = REACTIONS.into_iter().chain(hang_up).map(handle).collect::<io::Result<_>>()?;
        Ok(Self { handled, ordered: None })
    }

    async fn next(&mut self) -> (&'static str, Reaction) {
        poll_fn(|context| {
            for handled in &mut self.handled {
                if handled.signal.poll_recv(context).is_ready() {
                    return Poll::Ready((handled.name, handled.reaction));
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Waits for the next stop signal, and logs all other signals.
    async fn next_order(&mut self) -> Reaction {
        loop {
            let (signal, reaction) = self.next().await;
            if reaction != Reaction::GoOn {
                tracing::info!(signal, "received a stop signal");
                return reaction;
            }
            tracing::info!(
                signal,
                "nothing to do: parameters take effect without a signal, and the node file requires a restart"
            );
        }
    }

    /// Waits for a stop signal.
    pub async fn stop(&mut self) {
        self.next_order().await;
        self.ordered = Some(Instant::now());
    }

    /// Waits for the second stop signal. If the node is stopping on its own, the next signal counts as the first.
    pub(crate) async fn end_now(&mut self) {
        loop {
            let reaction = self.next_order().await;
            let is_second = self.ordered.is_some_and(|first| first.elapsed() >= SAME_ORDER);
            if is_second && reaction == Reaction::Stop {
                return;
            }
            self.ordered.get_or_insert_with(Instant::now);
        }
    }
}

/// With a terminal, SIGHUP means that the terminal was closed. Without one, it comes from log rotation or `systemctl kill`.
fn on_hang_up() -> Reaction {
    if File::open("/dev/tty").is_ok() { Reaction::StopOnce } else { Reaction::GoOn }
}
