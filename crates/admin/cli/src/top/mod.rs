//! `flotilla top`: a live view of a cluster in the terminal.
//!
//! [`collect`] polls, [`app`] holds the data and handles keys, and [`view`] draws. Nothing here changes anything
//! in the cluster.
//!
//! | file | subject |
//! |---|---|
//! | `collect`, `snapshot`, `rates` | polling the cluster, and the resulting data |
//! | `app`, `keys`, `sort` | selection, key handling and sorting |
//! | `view` | drawing |

mod app;
mod collect;
mod keys;
mod rates;
mod snapshot;
mod sort;
mod view;

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;
use tokio::sync::mpsc;

use crate::cli::{ConnectionArguments, units};
use crate::connection::access;
use crate::exit::{USAGE, coded};
use crate::output::Format;
use crate::signals::Signals;
use app::{App, Next};

#[derive(Debug, Args)]
pub(crate) struct TopArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// Polling interval, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = units::seconds::<1, 60>)]
    pub(crate) every: u64,
}

/// The age of the data is shown in seconds.
const REDRAW_EVERY: Duration = Duration::from_secs(1);
/// The number of reports that may be queued. Drawing is much faster than polling.
const REPORTS_MAX: usize = 4;
/// The number of keys that may be queued.
const KEYS_MAX: usize = 64;

pub(crate) async fn run(arguments: &TopArguments, format: Format) -> Result<()> {
    if format == Format::Json {
        return Err(coded(USAGE, "top has no JSON output: use 'flotilla --json status --watch'"));
    }
    if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
        return Err(coded(USAGE, "top needs a terminal: use 'flotilla status --watch'"));
    }
    let access = access(&arguments.connection)?;
    let mut signals = Signals::new()?;
    let (reporter, mut reports) = mpsc::channel(REPORTS_MAX);
    let (presser, mut keys) = mpsc::channel(KEYS_MAX);
    let mut app = App::new(access.name.clone(), Instant::now());
    let collecting = tokio::spawn(collect::run(access, Duration::from_secs(arguments.every), reporter));
    let mut terminal = ratatui::try_init().context("cannot initialise the terminal")?;
    // The thread ends when the key receiver is dropped.
    let reading = std::thread::Builder::new().name("keys".to_owned()).spawn(move || keys::read(&presser));
    let mut clock = tokio::time::interval(REDRAW_EVERY);
    let result = loop {
        if let Err(error) = terminal.draw(|frame| view::draw(frame, &app, Instant::now())) {
            break Err(error).context("the terminal was closed");
        }
        let next = tokio::select! {
            () = signals.any() => Next::End,
            _ = clock.tick() => Next::GoOn,
            key = keys.recv() => key.map_or(Next::End, |key| app.press(key)),
            report = reports.recv() => match report {
                Some(report) => app.take(report, Instant::now()),
                None => break Err(anyhow::anyhow!("polling of the cluster has stopped")),
            },
        };
        if next == Next::End {
            break Ok(());
        }
    };
    ratatui::try_restore().context("cannot restore the terminal")?;
    collecting.abort();
    drop(keys);
    reading.context("cannot read the keyboard")?;
    result
}
