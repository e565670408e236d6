//! Measures the memory used by a million files in a thousand folders, and how long each large operation blocks all other commands.
//!
//! `cargo run --release -p flotilla-model --example large_tree -- 200000`. The argument is the number of transfers kept in the log.
//! With the arguments `guards 10000000`, it measures the memory of guards instead.

#![expect(clippy::print_stdout, reason = "a measurement for a terminal")]

mod cluster;
mod guards;
mod runs;

use std::time::Instant;

// Use the same allocator as the server.
use flotilla_allocator as _;
use flotilla_model::{
    AccountName, Command, CopyEntry, EventKey, KindName, MakeFolder, MoveEntry, NewEvent, NodeId, Payload,
    PublishEvents, RemoveAccount, RemoveFolder, RemoveMember, Replaces, State,
};

use cluster::{Cluster, Failure, NOW_MS, path};

const FILES: usize = 1_000_000;
const FOLDERS: usize = 1000;

fn resident_mb() -> Result<u64, Failure> {
    let pages: u64 = std::fs::read_to_string("/proc/self/statm")?.split(' ').nth(1).ok_or("no pages")?.parse()?;
    Ok(pages * 4096 / 1_000_000)
}

fn main() -> Result<(), Failure> {
    if std::env::args().nth(1).is_some_and(|word| word == "guards") {
        return guards::measure(std::env::args().nth(2).ok_or("give the number of files")?.parse()?);
    }
    let mut cluster = Cluster::new(std::env::args().nth(1).unwrap_or_else(|| "1000".to_owned()))?;
    let account = cluster.add_account("ann")?;
    let empty_mb = resident_mb()?;
    for number in 0..FILES {
        cluster.store(&account, &format!("in/{}/report-{number}.csv", number % FOLDERS))?;
    }
    println!("{FILES} files: {} MB", resident_mb()? - empty_mb);
    measure_reads(&cluster.state, &account)?;
    println!("\n{:<62} {:>8} {:>6} {:>8}", "operation", "ms", "ticks", "longest");
    runs::measure(&mut cluster, &account)?;
    measure_removal_of_account(&mut cluster)?;
    cluster.measure(
        "remove a member that holds all contents",
        &Command::Members(RemoveMember { node: NodeId(2), now_ms: NOW_MS }),
    )?;
    measure_folders(&mut cluster, &account)
}

fn measure_reads(state: &State, account: &AccountName) -> Result<(), Failure> {
    let begin = Instant::now();
    let count = state.list_folder(account, "in/7", None).count();
    println!("list {count} files: {:.2} ms", begin.elapsed().as_secs_f64() * 1e3);
    let begin = Instant::now();
    let found =
        state.transfers.values().filter(|row| row.path.as_str().to_lowercase().contains("report-7.csv")).count();
    let took_ms = begin.elapsed().as_secs_f64() * 1e3;
    let of = state.transfers.len();
    println!("search a name among {of} transfers: {found} in {took_ms:.0} ms");
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot)?;
    let begin = Instant::now();
    let before_mb = resident_mb()?;
    State::check_snapshot(&mut snapshot.as_slice())?;
    let took_s = begin.elapsed().as_secs_f64();
    let more_mb = resident_mb()?.saturating_sub(before_mb);
    println!("read back a snapshot of {} MB: {took_s:.1} s, {more_mb} MB more memory", snapshot.len() / 1_000_000);
    Ok(())
}

fn measure_folders(cluster: &mut Cluster, account: &AccountName) -> Result<(), Failure> {
    let from = path("in")?;
    let to = path("copy")?;
    let replaces = Replaces::Nothing;
    let now_ms = NOW_MS;
    let copy = CopyEntry {
        account: account.clone(),
        from: from.clone(),
        to,
        replaces,
        is_shallow: false,
        now_ms,
        source_sha256: None,
    };
    cluster.measure("copy a folder of a million files", &Command::Files(CopyEntry(copy)))?;
    let relocate = MoveEntry {
        account: account.clone(),
        from,
        to: path("old/in")?,
        replaces,
        now_ms,
        expected: None,
        source_sha256: None,
    };
    cluster.measure("move it", &Command::Files(MoveEntry(relocate)))?;
    for (operation, folder) in [("remove the copy", "copy"), ("remove the original", "old")] {
        let path = path(folder)?;
        cluster.measure(
            operation,
            &Command::Files(RemoveFolder { account: account.clone(), path, with_contents: true, now_ms }),
        )?;
    }
    Ok(())
}

fn measure_removal_of_account(cluster: &mut Cluster) -> Result<(), Failure> {
    let account = cluster.add_account("bob")?;
    for number in 0..200_000 {
        cluster.apply(&Command::Files(MakeFolder {
            account: account.clone(),
            path: path(&number.to_string())?,
            now_ms: NOW_MS,
        }))?;
    }
    for number in 0..100_000 {
        let idempotency_key = Some(EventKey::parse(&number.to_string())?);
        let events = vec![NewEvent { idempotency_key, ..NewEvent::new(KindName::parse("order")?, Payload::new(b"")) }];
        cluster.apply(&Command::Queue(PublishEvents {
            account: account.clone(),
            node: NodeId(1),
            events,
            now_ms: NOW_MS,
        }))?;
    }
    cluster.measure(
        "remove an account with 200,000 folders and 100,000 event keys",
        &Command::Partners(RemoveAccount { name: account }),
    )
}
