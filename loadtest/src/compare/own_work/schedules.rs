//! Many schedules that each look into an empty folder of one site. All are due at the same moment.
//!
//! The kernel reports when the site's server opens a folder. So the delays do not rest on the cluster's own account, and measuring them costs
//! the nodes nothing.

use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{AccountChange, RouteChange};
use flotilla_local_cluster::wait_closely;
use jiff::Timestamp;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use serde_json::json;

use super::account::failed_attempts;
use super::distant_site::DistantSite;
use super::{DEADLINE, timed};
use crate::clients::share_out;
use crate::compare::Values;
use crate::compare::sizes::Sizes;
use crate::statistics::Figure;
use crate::testbed::{PASSWORD, Testbed};

const SITE: &str = "polled";
/// Release 0.8 allows 64 schedules for an account.
const SCHEDULES_OF_ACCOUNT: u64 = 50;
const CLIENTS: usize = 16;
/// The measurement begins this long before the schedules are due, so that it misses no look.
const LEAD_MS: i64 = 200;

pub(in crate::compare) async fn measure(testbed: &Testbed, dir: &Path, sizes: &Sizes) -> Result<Values> {
    let site = DistantSite::start(dir, sizes).await?;
    let relay = site.add_to(testbed, SITE).await?;
    for number in 0..sizes.schedules {
        site.folder(&format!("{SITE}/{number}"))?;
    }
    add_schedules(testbed, sizes).await?;

    // An interval fires at its multiples since 1970.
    let interval_ms = sizes.interval_seconds as i64 * 1000;
    let due_ms = ((now_ms() + LEAD_MS) / interval_ms + 1) * interval_ms;
    tokio::time::sleep(Duration::from_millis((due_ms - LEAD_MS - now_ms()).max(0) as u64)).await;
    let mut looks = Looks::watch(&site.folder(SITE)?, due_ms)?;
    let logins_before = relay.connections();
    let has_passed = async || looks.refresh().map(|()| (now_ms() >= due_ms - LEAD_MS + interval_ms).then_some(()));
    let deadline = DEADLINE + Duration::from_secs(sizes.interval_seconds);
    let spent = timed(testbed, wait_closely("the interval has passed", deadline, has_passed)).await?;
    let logins = relay.connections() - logins_before;
    let count = sizes.schedules as usize;
    let all_have_looked = async || looks.refresh().map(|()| (looks.delays_ms.len() == count).then_some(()));
    wait_closely("every schedule has looked into its folder", DEADLINE, all_have_looked).await?;
    ensure!(!looks.has_overflowed, "the kernel has dropped reports of looks: use fewer --schedules");
    let failed = failed_attempts(testbed).await?;
    ensure!(failed == 0, "{failed} attempts of scheduled runs have failed");

    let late = looks.delays_ms.values().filter(|delay_ms| **delay_ms >= interval_ms).count();
    let delays = Figure::of("delay", "s", looks.delays_ms.values().map(|ms| *ms as f64 / 1000.0).collect());
    let values = [
        ("looks", delays.runs.len() as f64),
        ("late", late as f64),
        ("delay_p50_s", delays.median),
        ("delay_max_s", delays.max),
        ("logins", logins as f64),
        ("processors", spent.nodes_s / spent.seconds),
    ];
    Ok(values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
}

fn now_ms() -> i64 {
    Timestamp::now().as_millisecond()
}

async fn add_schedules(testbed: &Testbed, sizes: &Sizes) -> Result<()> {
    let client = testbed.administrator(0)?;
    let account = AccountChange { password: Some(PASSWORD.into()), ..AccountChange::default() };
    for number in 0..sizes.schedules.div_ceil(SCHEDULES_OF_ACCOUNT) {
        client.put_account(&format!("poller-{number}"), &account, None).await?;
    }
    let interval_seconds = sizes.interval_seconds;
    let clients = (0..CLIENTS).map(|_| testbed.administrator(0));
    share_out("schedules", sizes.schedules, clients, move |client, number| async move {
        let times = json!({ "type": "schedule", "every": format!("{interval_seconds}s") });
        let fetch = json!({ "type": "fetch", "site": SITE, "folder": number.to_string() });
        let change: RouteChange = serde_json::from_value(json!({ "steps": [times, fetch] }))?;
        let account = format!("poller-{}", number / SCHEDULES_OF_ACCOUNT);
        let kind = format!("file.scheduled.look-{number}");
        client.put_route(&account, Some(&kind), &change, None).await?;
        Ok(())
    })
    .await
}

/// The first look into each subfolder after the due time.
struct Looks {
    events: OwnedFd,
    due_ms: i64,
    /// The time from the due time to the look, by the name of the folder.
    delays_ms: BTreeMap<Vec<u8>, i64>,
    has_overflowed: bool,
}

impl Looks {
    fn watch(dir: &Path, due_ms: i64) -> Result<Self> {
        let events = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
        inotify::add_watch(&events, dir, WatchFlags::OPEN)
            .with_context(|| format!("cannot watch {}", dir.display()))?;
        Ok(Self { events, due_ms, delays_ms: BTreeMap::new(), has_overflowed: false })
    }

    /// Records the looks since the last call, with the time of this call.
    fn refresh(&mut self) -> Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        loop {
            let event = match reader.next() {
                Err(rustix::io::Errno::WOULDBLOCK) => return Ok(()),
                event => event.context("cannot read the looks at the site")?,
            };
            self.has_overflowed |= event.events().contains(ReadFlags::QUEUE_OVERFLOW);
            let delay_ms = now_ms() - self.due_ms;
            if let Some(name) = event.file_name().filter(|_| delay_ms >= 0) {
                self.delays_ms.entry(name.to_bytes().to_vec()).or_insert(delay_ms);
            }
        }
    }
}
