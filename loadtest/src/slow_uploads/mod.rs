//! Holds many slow uploads on one node, times a quick one meanwhile, and reports what the slow ones cost each process.
//!
//! Each slow upload begins with a burst, so that it is past the sizes of small files, and then sends 1 KiB every few seconds.
//!
//! | file | subject |
//! |---|---|
//! | `setup` | the accounts, AS2 partners, file requests and the Edge |
//! | `client` | one upload over any protocol |
//! | `http` | HTTP requests from a chosen address, with a body that is sent piece by piece |

mod client;
mod http;
mod setup;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use flotilla_api::FileQuery;
use flotilla_model::Sha256;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::client::{Entrance, UPLOADS_PER_ACCOUNT, UploadWay};
use crate::arguments::ClusterArguments;
use crate::collector::{Collector, progress};
use crate::partner::contents;
use crate::process::{StatusFile, reset_peak_memory};
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// This many uploads begin or end at the same time. An address may have 64 connections before login.
const AT_A_TIME: usize = 32;
/// HTTPS requires 4 KiB in 30 s.
const TRICKLE_BYTES: usize = 1024;
const TRICKLE_PAUSE: Duration = Duration::from_secs(4);
/// The bytes after the burst, which last for 17 minutes.
const REST_BYTES: usize = 256 * TRICKLE_BYTES;
const QUICK_BYTES: usize = 4096;
const QUICK_UPLOADS: u32 = 5;

/// Options for the number and kind of the slow uploads.
#[derive(Debug, clap::Args)]
pub(crate) struct SlowUploadsArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// The protocols, which are measured one after the other. `request` needs Python with aiosmtpd.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "https")]
    protocol: Vec<UploadWay>,
    /// Number of slow uploads.
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    uploads: u32,
    /// The KiB that each upload sends at full speed before it slows down.
    #[arg(long, default_value_t = 320, value_parser = clap::value_parser!(u32).range(1..=16_384))]
    burst_kib: u32,
    /// How long all slow uploads are held, in seconds.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(0..=600))]
    seconds: u64,
    /// Send all uploads through an Edge.
    #[arg(long)]
    edge: bool,
}

/// The resources of one process.
#[derive(Clone, Copy)]
struct Footprint {
    resident_mib: f64,
    peak_mib: f64,
    threads: f64,
    open_files: f64,
}

impl Footprint {
    fn of(process: u32) -> Result<Self> {
        let status = StatusFile::read(process)?;
        let resident_mib = status.mib("VmRSS:")?;
        let peak_mib = status.mib("VmHWM:")?;
        let open_files = std::fs::read_dir(format!("/proc/{process}/fd"))?.count() as f64;
        Ok(Self { resident_mib, peak_mib, threads: status.number("Threads:")?, open_files })
    }

    fn of_all(processes: &[(String, u32)]) -> Result<Vec<Self>> {
        processes.iter().map(|(_, process)| Self::of(*process)).collect()
    }
}

pub(crate) async fn run(arguments: &SlowUploadsArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    // The nodes inherit the limit.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: Some(maximum.unwrap_or(u64::MAX).min(65_536)), maximum })?;
    let binary = arguments.cluster.binary()?;
    let mut testbed = Testbed::start(&binary, dir).await?;
    let mut entrance = setup::entrance(&testbed, arguments.uploads).await?;
    let mut processes: Vec<_> =
        (1..).zip(testbed.process_ids()).map(|(node, id)| (format!("node {node}"), id)).collect();
    let edge = if arguments.edge { Some(setup::start_edge(&testbed, &binary, &mut entrance).await?) } else { None };
    processes.extend(edge.iter().map(|edge| ("Edge".to_owned(), edge.process_id())));
    for way in &arguments.protocol {
        let (entrance, _servers) = setup::prepare(&testbed, entrance.clone(), *way).await?;
        measure(arguments, &Arc::new(entrance), &processes, collector).await?;
    }
    let stored = count_whole_files(&testbed, &whole_file(arguments)).await?;
    let expected = arguments.uploads as usize * arguments.protocol.len();
    ensure!(stored == expected, "{stored} of {expected} slow uploads are stored with their contents");
    collector.add(Figure::of("slow uploads stored", "", vec![stored as f64]));
    testbed.cluster.stop().await
}

fn whole_file(arguments: &SlowUploadsArguments) -> Bytes {
    contents(((arguments.burst_kib as usize) << 10) + REST_BYTES)
}

async fn measure(
    arguments: &SlowUploadsArguments,
    entrance: &Arc<Entrance>,
    processes: &[(String, u32)],
    collector: &mut Collector,
) -> Result<()> {
    let way = entrance.way.name();
    let file = whole_file(arguments);
    // A burst fits into the socket's buffers, so thousands of requests would overtake their accounts' first checks of the password.
    if matches!(entrance.way, UploadWay::Https | UploadWay::Resumable) {
        for number in (0..arguments.uploads).step_by(UPLOADS_PER_ACCOUNT as usize) {
            upload_quickly(entrance, Some(number), &format!("{way}-first")).await?;
        }
    }
    let alone = time_quick_uploads(entrance, "alone").await?;
    for (_, process) in processes {
        reset_peak_memory(*process)?;
    }
    let before = Footprint::of_all(processes)?;
    progress(format!("{way}: starting {} slow uploads", arguments.uploads));
    let turns =
        Arc::new(Turns { starting: Semaphore::new(AT_A_TIME), started: Semaphore::new(0), ending: Semaphore::new(0) });
    let mut uploads = JoinSet::new();
    for number in 0..arguments.uploads {
        uploads.spawn(upload_slowly(Arc::clone(entrance), number, file.clone(), Arc::clone(&turns)));
    }
    let holding = async {
        turns.started.acquire_many(arguments.uploads).await?.forget();
        progress(format!("{way}: all slow uploads are running"));
        sleep(Duration::from_secs(arguments.seconds)).await;
        anyhow::Ok((time_quick_uploads(entrance, "among").await?, Footprint::of_all(processes)?))
    };
    let (among, held) = tokio::select! {
        measured = holding => measured?,
        Some(ended) = uploads.join_next() => return ended?.and_then(|()| bail!("a slow upload has ended early")),
    };
    turns.ending.add_permits(AT_A_TIME);
    while let Some(ended) = uploads.join_next().await {
        ended??;
    }
    collector.add(Figure::of(format!("{way}: quick upload, alone"), "ms", alone));
    collector.add(Figure::of(format!("{way}: quick upload, among slow ones"), "ms", among));
    for (((name, process), before), held) in processes.iter().zip(before).zip(held) {
        for (what, unit, value) in [
            ("more memory", "MiB", held.resident_mib - before.resident_mib),
            ("more memory at the peak", "MiB", Footprint::of(*process)?.peak_mib - before.resident_mib),
            ("threads", "", held.threads),
            ("open files", "", held.open_files),
        ] {
            collector.add(Figure::of(format!("{way}: {name}, {what}"), unit, vec![value]));
        }
    }
    Ok(())
}

/// The phases of the slow uploads.
struct Turns {
    starting: Semaphore,
    /// Has a permit for each upload that has sent its burst.
    started: Semaphore,
    /// Has no permit until the measurement is over.
    ending: Semaphore,
}

async fn upload_slowly(entrance: Arc<Entrance>, number: u32, mut file: Bytes, turns: Arc<Turns>) -> Result<()> {
    let turn = turns.starting.acquire().await?;
    let name = format!("{}-slow-{number}", entrance.way.name());
    let mut upload = entrance.begin(Some(number), &name, file.len()).await.context(name.clone())?;
    upload.send(file.split_to(file.len() - REST_BYTES)).await.context(name.clone())?;
    drop(turn);
    turns.started.add_permits(1);
    let mut ending = std::pin::pin!(turns.ending.acquire());
    let _turn = loop {
        if let Ok(turn) = tokio::time::timeout(TRICKLE_PAUSE, &mut ending).await {
            break turn?;
        }
        ensure!(file.len() > TRICKLE_BYTES, "{name} has no bytes left: the machine is too slow for this many uploads");
        upload.send(file.split_to(TRICKLE_BYTES)).await.context(name.clone())?;
    };
    upload.send(file).await.context(name.clone())?;
    upload.finish().await.context(name)
}

/// Uses the account and the address of the slow upload with the number `slow`, if one is given.
async fn upload_quickly(entrance: &Entrance, slow: Option<u32>, name: &str) -> Result<()> {
    let uploading = async {
        let mut upload = entrance.begin(slow, name, QUICK_BYTES).await?;
        upload.send(contents(QUICK_BYTES)).await?;
        upload.finish().await
    };
    uploading.await.with_context(|| name.to_owned())
}

/// The milliseconds of each, from the connection and the login to the acknowledgement.
async fn time_quick_uploads(entrance: &Entrance, phase: &str) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    for turn in 0..=QUICK_UPLOADS {
        let begun = Instant::now();
        let name = format!("{}-quick-{phase}-{turn}", entrance.way.name());
        upload_quickly(entrance, None, &name).await?;
        times.push(begun.elapsed().as_secs_f64() * 1000.0);
    }
    // The first login may have to hash the password.
    Ok(times.split_off(1))
}

async fn count_whole_files(testbed: &Testbed, file: &[u8]) -> Result<usize> {
    let sha256 = Sha256(ring::digest::digest(&ring::digest::SHA256, file).as_ref().try_into()?).to_string();
    let client = testbed.administrator(0)?;
    let mut count = 0;
    let mut query = FileQuery { limit: Some(1000), ..FileQuery::default() };
    loop {
        let page = client.files(&query).await?;
        count += page.items.iter().filter(|file| file.sha256 == sha256).count();
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(count);
        }
    }
}
