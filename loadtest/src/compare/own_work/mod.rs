//! Measures the work that a cluster does by itself, and the programs that a script would use for it. Every case checks its result.
//!
//! | file | subject |
//! |---|---|
//! | `sites`, `ftps_sites`, `schedules`, `steps`, `as2`, `import` | one group each |
//! | `distant_site`, `relay` | OpenSSH's server behind a delay |
//! | `account` | an account that runs steps on its files |

mod account;
pub(super) mod as2;
mod distant_site;
pub(super) mod ftps_sites;
pub(super) mod import;
mod relay;
pub(super) mod schedules;
pub(super) mod sites;
pub(super) mod steps;

use std::time::{Duration, Instant};

use anyhow::Result;

use crate::meter::Meter;
use crate::testbed::Testbed;

/// The limit for one case. A release that sends one file after the other needs minutes.
const DEADLINE: Duration = Duration::from_secs(900);

/// The time that a piece of work took.
struct Spent {
    seconds: f64,
    /// The CPU time of all nodes.
    nodes_s: f64,
}

async fn timed(testbed: &Testbed, work: impl Future<Output = Result<()>>) -> Result<Spent> {
    let meter = Meter::start(testbed.process_ids())?;
    let begun = Instant::now();
    work.await?;
    Ok(Spent { seconds: begun.elapsed().as_secs_f64(), nodes_s: meter.stop()?.nodes_s })
}
