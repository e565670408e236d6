//! The load of a drill. Each partner stays with one node, as if each zone had its own address, and uploads one file after another.

use std::ops::{Range, RangeBounds};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_local_cluster::wait_closely;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::plan::{FULL_NODES, Zone};
use crate::driver::Target;
use crate::histories::clients::{AccessPath, Client, ClientResult, Failure, OpenMode, Protocol};
use crate::run::Contents;
use crate::scenario::Size;

/// The account whose files stay in the cluster.
pub(super) const ARCHIVE: &str = "archive";
/// The account whose files a schedule sends to the site.
pub(super) const PAYMENTS: &str = "payments";
/// The account whose files a route sends to the site.
pub(super) const ORDERS: &str = "orders";
/// The sizes of a partner's files, in turn.
pub(super) const SIZES_KIB: [u64; 4] = [1, 4, 20, 100];
/// Partners of [`PAYMENTS`] and [`ORDERS`] upload this many times less often than the others.
pub(super) const PAYMENT_SPACING: u32 = 4;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const SEED: u64 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DrillPartner {
    index: usize,
    pub(super) path: AccessPath,
    pub(super) account: &'static str,
    /// Each second file is uploaded under a temporary name, and counts as acknowledged when its rename is.
    renames: bool,
}

impl DrillPartner {
    /// Each node has a partner for each protocol, and one for payments.
    fn all() -> Vec<Self> {
        let of_node = |node: u16| {
            let payments = if node.is_multiple_of(2) { Protocol::Sftp } else { Protocol::Https };
            [(Protocol::Sftp, ARCHIVE), (Protocol::Https, ARCHIVE), (payments, PAYMENTS)]
                .map(|(protocol, account)| (AccessPath { protocol, node }, account))
        };
        let partners = FULL_NODES.into_iter().flat_map(of_node).enumerate();
        partners.map(|(index, (path, account))| Self { index, path, account, renames: false }).collect()
    }

    /// The partners of a main site that consists of the first zone.
    fn of_one_site() -> Vec<Self> {
        let partners = Self::all().into_iter().filter(|partner| partner.is_in(Zone::East));
        let with_route = partners
            .clone()
            .filter(|partner| partner.account == PAYMENTS)
            .map(|partner| Self { account: ORDERS, ..partner });
        partners
            .chain(with_route)
            .enumerate()
            .map(|(index, partner)| Self { index, renames: true, ..partner })
            .collect()
    }

    pub(super) fn is_in(self, zone: Zone) -> bool {
        zone.nodes().contains(&self.path.node)
    }
}

/// An acknowledged upload.
#[derive(Clone, Debug)]
pub(super) struct Upload {
    pub(super) partner: DrillPartner,
    pub(super) name: String,
    pub(super) contents: Contents,
    /// The start of the first attempt. The partner has waited since then.
    pub(super) first_tried: Instant,
    /// The start of the attempt that succeeded.
    pub(super) begun: Instant,
    pub(super) acknowledged: Instant,
    /// The failure of the previous attempt, if the partner had to try again.
    pub(super) after_failure: Option<Failure>,
}

#[derive(Default)]
struct Ledger {
    /// In the order of their acknowledgements.
    uploads: Vec<Upload>,
    /// Each partner's latest failure, by the partner's index.
    failures: std::collections::BTreeMap<usize, Failure>,
}

/// The running partners. Dropping this value stops them.
pub(super) struct DrillLoad {
    partners: Vec<DrillPartner>,
    ledger: Arc<Mutex<Ledger>>,
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl DrillLoad {
    /// Starts the partners. A partner of [`ARCHIVE`] begins an upload at each `interval`, unless its previous one is still open.
    pub(super) fn start(target: &Arc<Target>, interval: Duration) -> Self {
        Self::of(DrillPartner::all(), target, interval)
    }

    /// Like [`Self::start`], for the first zone only, with partners of [`ORDERS`], and with uploads under temporary names.
    pub(super) fn with_temporary_names(target: &Arc<Target>, interval: Duration) -> Self {
        Self::of(DrillPartner::of_one_site(), target, interval)
    }

    fn of(partners: Vec<DrillPartner>, target: &Arc<Target>, interval: Duration) -> Self {
        let stop = watch::Sender::new(false);
        let ledger = Arc::<Mutex<Ledger>>::default();
        let mut tasks = JoinSet::new();
        for partner in &partners {
            let interval = if partner.account == ARCHIVE { interval } else { interval * PAYMENT_SPACING };
            let offset = interval.mul_f64(partner.index as f64 / partners.len() as f64);
            let first = tokio::time::Instant::now() + offset;
            let pace = tokio::time::interval_at(first, interval);
            tasks.spawn(keep_uploading(*partner, Arc::clone(target), Arc::clone(&ledger), pace, stop.subscribe()));
        }
        Self { partners, ledger, stop, tasks }
    }

    /// Lets each partner end its current attempt.
    pub(super) async fn stop(&mut self) {
        self.stop.send_replace(true);
        while self.tasks.join_next().await.is_some() {}
    }

    pub(super) fn uploads(&self) -> Vec<Upload> {
        self.ledger.lock().uploads.clone()
    }

    /// Waits until all partners of one of the `zones` have had an upload acknowledged that began after `since`. Returns that zone.
    pub(super) async fn continued(&self, zones: &[Zone], since: Instant, deadline: Duration) -> anyhow::Result<Zone> {
        wait_closely("uploads continue", deadline, async || {
            let ledger = self.ledger.lock();
            let recent = || ledger.uploads.iter().rev().take_while(|upload| upload.acknowledged >= since);
            let waits = |partner: &&DrillPartner| !recent().any(|one| one.partner == **partner && one.begun >= since);
            let mut reasons = Vec::new();
            for zone in zones {
                let Some(waiting) = self.partners.iter().filter(|partner| partner.is_in(*zone)).find(waits) else {
                    return Ok(Some(*zone));
                };
                let failure = ledger.failures.get(&waiting.index).map(Failure::to_string);
                reasons.push(format!("{}: {}", waiting.path, failure.as_deref().unwrap_or("no response")));
            }
            Err(anyhow::anyhow!(reasons.join("; ")))
        })
        .await
    }
}

/// The longest wait of a partner in `zone`, among the uploads that ended after `from` and were first tried within `tried`.
pub(super) fn longest_wait(
    uploads: &[Upload],
    zone: Zone,
    from: Instant,
    tried: impl RangeBounds<Instant>,
) -> Option<Duration> {
    let counts =
        |one: &&Upload| one.partner.is_in(zone) && one.acknowledged >= from && tried.contains(&one.first_tried);
    uploads.iter().filter(counts).map(|upload| upload.acknowledged - upload.first_tried).max()
}

/// The uploads in `zone` that began and were acknowledged within `period`.
pub(super) fn within(uploads: &[Upload], zone: Zone, period: Range<Instant>) -> Vec<&Upload> {
    let counts = |one: &&Upload| one.partner.is_in(zone) && one.begun >= period.start && one.acknowledged < period.end;
    uploads.iter().filter(counts).collect()
}

/// Describes the uploads in `zone` that ended after `from`, and needed more than one attempt.
pub(super) fn retried(uploads: &[Upload], zone: Zone, from: Instant) -> Vec<String> {
    let recent = uploads.iter().filter(|one| one.partner.is_in(zone) && one.acknowledged >= from);
    recent.filter_map(|one| Some(format!("{}: {}", one.partner.path, one.after_failure.as_ref()?))).collect()
}

async fn keep_uploading(
    partner: DrillPartner,
    target: Arc<Target>,
    ledger: Arc<Mutex<Ledger>>,
    mut pace: tokio::time::Interval,
    stop: watch::Receiver<bool>,
) {
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    let mut session = None;
    let mut waiting_since = None;
    // Each attempt has a new name. A repeated name would let a file with an unknown outcome reach the site twice, through no fault of the
    // cluster.
    for number in 0_u64.. {
        if waiting_since.is_none() {
            pace.tick().await;
        }
        if *stop.borrow() {
            return;
        }
        let begun = Instant::now();
        let first_tried = *waiting_since.get_or_insert(begun);
        let name = format!("node{}-partner{}-{number}.bin", partner.path.node, partner.index);
        let size = Size::fixed(SIZES_KIB[number as usize % SIZES_KIB.len()] << 10);
        let contents = Contents::of(SEED, partner.index, number, &size);
        let sender = DrillPartner { renames: partner.renames && number.is_multiple_of(2), ..partner };
        let attempt = put(&target, sender, session.take(), &name, contents);
        let outcome = tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await;
        match outcome.unwrap_or_else(|_| Err(Failure::NoAnswer(format!("waited {ATTEMPT_TIMEOUT:?}")))) {
            Ok(client) => {
                (session, waiting_since) = (Some(client), None);
                let mut ledger = ledger.lock();
                let after_failure = ledger.failures.remove(&partner.index);
                ledger.uploads.push(Upload {
                    partner,
                    name,
                    contents,
                    first_tried,
                    begun,
                    acknowledged: Instant::now(),
                    after_failure,
                });
            }
            Err(failure) => {
                ledger.lock().failures.insert(partner.index, failure);
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Uploads a single file over HTTPS, to find out whether a node accepts uploads.
pub(super) async fn put_one(target: &Target, node: u16, account: &'static str) -> anyhow::Result<()> {
    let partner =
        DrillPartner { index: 0, path: AccessPath { protocol: Protocol::Https, node }, account, renames: false };
    let attempt = put(target, partner, None, "probe.bin", Contents::of(SEED, 0, 0, &Size::default()));
    tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await?.map(drop).map_err(|failure| anyhow::anyhow!("{failure}"))
}

/// Uploads one file, and returns the session for the next one. After a failure the partner logs in again.
async fn put(
    target: &Target,
    partner: DrillPartner,
    session: Option<Client>,
    name: &str,
    contents: Contents,
) -> ClientResult<Client> {
    let mut client = match session {
        Some(client) => client,
        None => Client::log_in(target, partner.path, partner.account).await?,
    };
    let first_name = if partner.renames { format!("{name}.part") } else { name.to_owned() };
    client.open(&first_name, OpenMode::Truncate, contents.length as usize).await?;
    for chunk in contents.chunks() {
        client.send(chunk).await?;
    }
    client.finish().await?;
    if partner.renames {
        client.rename(&first_name, name).await?;
    }
    Ok(client)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// An upload of 100 bytes through `node`, first tried and acknowledged at these milliseconds after `start`.
    pub(in crate::drill) fn upload(name: &str, node: u16, start: Instant, [tried_ms, done_ms]: [u64; 2]) -> Upload {
        let partner = DrillPartner::all().into_iter().find(|partner| partner.path.node == node).unwrap();
        let [first_tried, acknowledged] = [tried_ms, done_ms].map(|ms| start + Duration::from_millis(ms));
        let contents = Contents::of(SEED, partner.index, tried_ms, &Size::fixed(100));
        Upload {
            partner,
            name: name.to_owned(),
            contents,
            first_tried,
            begun: first_tried,
            acknowledged,
            after_failure: None,
        }
    }

    #[test]
    fn the_interruption_is_the_longest_wait_that_overlaps_the_fault_in_the_surviving_zone() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let uploads = [
            upload("before the fault", 1, start, [0, 4000]),
            upload("open when the fault begins", 1, start, [4900, 6100]),
            upload("during the fault", 2, start, [6100, 6200]),
            upload("in the lost zone", 3, start, [5000, 9500]),
            upload("after the return", 2, start, [9000, 12_000]),
        ];
        let wait_ms = |wait: Option<Duration>| wait.map(|wait| wait.as_millis());
        assert_eq!(wait_ms(longest_wait(&uploads, Zone::East, at(5000), ..at(9000))), Some(1200));
        assert_eq!(wait_ms(longest_wait(&uploads, Zone::East, at(5000), at(9000)..)), Some(3000));
        assert_eq!(longest_wait(&uploads, Zone::West, at(10_000), ..), None);
    }

    #[test]
    fn an_upload_counts_for_a_fault_only_if_it_lies_within_it() {
        let start = Instant::now();
        let uploads = [
            upload("open when the fault begins", 3, start, [4900, 5100]),
            upload("during the fault", 4, start, [6000, 6100]),
            upload("in the other zone", 1, start, [6000, 6100]),
            upload("open when the fault ends", 3, start, [8000, 9100]),
        ];
        let found = within(&uploads, Zone::West, start + Duration::from_secs(5)..start + Duration::from_secs(9));
        assert_eq!(found.iter().map(|upload| upload.name.as_str()).collect::<Vec<_>>(), ["during the fault"]);
    }
}
