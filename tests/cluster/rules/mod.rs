//! Tests every partner rule with every access method ("way"), against one real node.
//!
//! Each cell has its own accounts, so cells run concurrently. `RULES=text` runs only the cells whose names contain the text.
//!
//! | file | subject |
//! |---|---|
//! | `table` | the rows, and the expected response in each cell |
//! | `access_methods` | the columns, and their requests for each operation |
//! | `attempts` | the files and operations that test each limit |
//! | `limits` | runs the cell for a limit |
//! | `changes` | runs the cell for a change during transfers |
//! | `fixture` | the node, and the accounts of a cell |
//! | `clients` | clients for HTTPS, SFTP, FTP and AS2 |

/// Concatenates one list per variant of an enum. It fails to compile if a variant is missing.
macro_rules! for_every {
    ($kind:ty { $($variant:pat => $items:expr,)* }) => {{
        let _is_exhaustive = |value: $kind| match value { $($variant => (),)* };
        std::iter::empty()$(.chain($items))*.collect::<Vec<_>>()
    }};
}

mod access_methods;
mod attempts;
mod changes;
mod clients;
mod fixture;
mod limits;
mod table;

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::{StreamExt, stream};

use self::access_methods::Way;
use self::attempts::Plan;
use self::clients::Outcome;
use self::fixture::Server;
use self::table::{Expected, Rule, Source};
use crate::common::DEADLINE;

/// A cell opens up to four connections at a time, and a port accepts 64 unauthenticated connections per address.
const CELLS_AT_A_TIME: usize = 16;

/// The result of one cell.
#[derive(Default)]
struct Findings {
    faults: Vec<String>,
    /// The number of requests made under the rule, excluding the control runs.
    requests: usize,
    /// The longest time from a change to the end of a session or transfer, and which one that was.
    slowest_end: (Duration, String),
}

impl Findings {
    fn ended_after(&mut self, time: Duration, what: &str) {
        if time > self.slowest_end.0 {
            self.slowest_end = (time, what.to_owned());
        }
    }
}

/// Formats an outcome as one line.
fn brief(outcome: &Outcome) -> String {
    let line = |text: &str| {
        let text = text.split_once("<main").map_or(text, |(_, main)| main);
        format!("{:.240}", text.split_whitespace().collect::<Vec<_>>().join(" ")).replace(char::is_control, "")
    };
    match outcome {
        Ok(text) => format!("succeeded ({:.60})", line(text)),
        Err(reply) => format!("got {:?} ({})", reply.status, line(&reply.text)),
    }
}

async fn run_cell(server: &Server, number: usize, rule: Rule, source: Source, way: Way) -> Option<Findings> {
    let mut findings = Findings::default();
    let status = match table::expected(rule, source, way) {
        Expected::Refusal(status) => Some(status),
        Expected::NoRefusal => None,
        Expected::NotApplicable(reason) => {
            // Once an access method supports an operation, it must no longer be exempt.
            let Rule::Limit(limit) = rule else { return None };
            let (_, action) = Plan::of(limit, source, way).attempts.pop()?;
            findings.faults.push(format!("the table says \"{reason}\", but the way has {action:?}"));
            return Some(findings);
        }
    };
    let account = format!("cell{number}");
    let running = async {
        match rule {
            Rule::Limit(limit) => limits::run(server, account, limit, source, way, status, &mut findings).await,
            Rule::Change(change) => changes::run(server, account, change, source, way, status, &mut findings).await,
        }
    };
    match tokio::time::timeout(DEADLINE, running).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => findings.faults.push(format!("{error:#}")),
        Err(_) => findings.faults.push(format!("the cell has not ended within {DEADLINE:?}")),
    }
    Some(findings)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_rule_holds_for_every_access_method() -> Result<()> {
    let server = &Server::start().await?;
    let filter = std::env::var("RULES").unwrap_or_default();
    let name = |(rule, source, way): (Rule, Source, Way)| format!("{rule:?} on {source:?} over {way:?}");
    let cells =
        table::rows().into_iter().flat_map(|(rule, source)| Way::all().into_iter().map(move |way| (rule, source, way)));
    // An AS2 partner has no login of its own.
    let cells = cells.filter(|(_, source, way)| !source.has_further_login() || *way != Way::As2);
    let cells = cells.filter(|cell| name(*cell).contains(&filter)).enumerate();
    let runs = cells.map(async |(number, cell)| {
        let (rule, source, way) = cell;
        Some((name(cell), run_cell(server, number, rule, source, way).await?))
    });
    let results: Vec<_> = stream::iter(runs).buffer_unordered(CELLS_AT_A_TIME).collect().await;
    let mut results: Vec<_> = results.into_iter().flatten().collect();
    ensure!(!results.is_empty(), "no cell that applies has {filter:?} in its name");
    results.sort_by(|(one, _), (other, _)| one.cmp(other));

    let requests: usize = results.iter().map(|(_, findings)| findings.requests).sum();
    println!("{} cells apply, with {requests} requests under their rules", results.len());
    if let Some((cell, findings)) = results.iter().max_by_key(|(_, findings)| findings.slowest_end.0) {
        println!("slowest end after a change: {:.2?}, {} in {cell}", findings.slowest_end.0, findings.slowest_end.1);
    }
    let failed = results.iter().filter(|(_, findings)| !findings.faults.is_empty());
    let failed: Vec<_> =
        failed.map(|(cell, findings)| format!("{cell}\n    {}", findings.faults.join("\n    "))).collect();
    ensure!(failed.is_empty(), "{} of {} cells fail:\n{}", failed.len(), results.len(), failed.join("\n"));
    Ok(())
}
