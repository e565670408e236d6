//! Generated histories of payments, outages and operators' commands, on three nodes of which one is killed in each round.
//!
//! `PAYMENT_HISTORIES=200` runs the long form. A seed fixes the actions of a history, but not their timing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{EventView, Page};
use flotilla_local_cluster::wait_until;
use futures::future::try_join_all;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use reqwest::{Method, RequestBuilder};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::node_key;
use crate::common::{DEADLINE, PASSWORD, Scene};

const HISTORIES_PER_ROUND: usize = 8;
const DRAWN_ACTIONS: usize = 12;
const NAMES: [&str; 4] = ["a.xml", "b.xml", "c.xml", "d.xml"];
/// A wait can span a request that hangs, an election and a restart.
const HANG_LIMIT: Duration = DEADLINE.saturating_mul(3);

/// A payment's number is also its size, so that events and transfers identify it even if the response to its upload is lost.
type Payment = u64;

#[derive(Clone, Copy, Debug)]
enum Action {
    Upload(Payment, &'static str),
    RefuseOrRecover(usize),
    RetryAll,
    ReleaseAll,
    Release,
    Reject,
    Discard,
    Resubmit,
    Resend(usize),
    RunSchedule,
}

/// Each history begins with a payment and its twin, so that the operator has a hold to decide.
fn draw(random: &mut ChaCha8Rng, is_scheduled: bool) -> Vec<Action> {
    let mut actions = vec![Action::Upload(1, NAMES[0]), Action::Upload(1, NAMES[1])];
    let mut latest = 1;
    for _ in 0..DRAWN_ACTIONS {
        let name = NAMES[random.random_range(0..NAMES.len())];
        let site = random.random_range(0..2);
        actions.push(match random.random_range(0..if is_scheduled { 22 } else { 17 }) {
            0..3 => {
                latest += 1;
                Action::Upload(latest, name)
            }
            3..5 => Action::Upload(random.random_range(1..=latest), name),
            5..8 => Action::RefuseOrRecover(site),
            8 => Action::RetryAll,
            9..11 => Action::ReleaseAll,
            11..13 => Action::Release,
            13 => Action::Reject,
            14 => Action::Discard,
            15 => Action::Resubmit,
            16 => Action::Resend(site),
            _ => Action::RunSchedule,
        });
    }
    actions
}

/// A client of the node that stays up during a round.
struct Survivor {
    client: reqwest::Client,
    admin_url: String,
    transfer_url: String,
    token: String,
}

impl Survivor {
    fn request(&self, method: Method, resource: &str) -> RequestBuilder {
        let url = format!("{}/api/v2.0/{resource}", self.admin_url);
        self.client.request(method, url).bearer_auth(self.token.trim()).timeout(DEADLINE)
    }

    async fn list<T: DeserializeOwned>(&self, resource: &str, account: &str) -> Result<Vec<T>> {
        let resource = format!("{resource}?account={account}&limit=1000");
        wait_until(&format!("{resource} is listed"), HANG_LIMIT, async || {
            let response = self.request(Method::GET, &resource).send().await?.error_for_status()?;
            Ok(Some(response.json::<Page<T>>().await?.items))
        })
        .await
    }

    async fn save(&self, resource: &str, body: Value) -> Result<()> {
        wait_until(&format!("{resource} is saved"), HANG_LIMIT, async || {
            let response = self.request(Method::PUT, resource).json(&body).send().await?;
            ensure!(response.status().is_success(), "{}", response.text().await?);
            Ok(Some(()))
        })
        .await
    }
}

/// A partner's folder. The partner collects its files, because a resend uses the name of the first delivery.
struct CountingSite {
    name: String,
    root: PathBuf,
    is_refusing: bool,
    /// The payments, each with the name under which it was uploaded.
    arrivals: Vec<(Payment, String)>,
}

impl CountingSite {
    /// A file takes the place of the folder. The exchange is atomic, because a node would create a missing folder.
    fn refuse_or_recover(&mut self) -> Result<()> {
        self.is_refusing = !self.is_refusing;
        Ok(renameat_with(CWD, self.root.join("in"), CWD, self.root.join("spare"), RenameFlags::EXCHANGE)?)
    }

    fn collect(&mut self) -> Result<()> {
        for entry in fs::read_dir(self.root.join(if self.is_refusing { "spare" } else { "in" }))? {
            let entry = entry?;
            // Temporary names have no underscore.
            if let Some((_, name)) = entry.file_name().to_string_lossy().split_once('_') {
                let payment = fs::read_to_string(entry.path())?.parse()?;
                fs::remove_file(entry.path())?;
                self.arrivals.push((payment, name.to_owned()));
            }
        }
        Ok(())
    }

    fn count(&self, payment: Payment) -> usize {
        self.arrivals.iter().filter(|(arrived, _)| *arrived == payment).count()
    }
}

#[derive(Deserialize)]
struct LoggedPayment {
    id: u64,
    size_bytes: Payment,
}

/// The requests of a history. A request that permits something counts even without an acknowledgement.
#[derive(Default)]
struct Requests {
    uploads: Vec<(Payment, String)>,
    acknowledged: BTreeSet<Payment>,
    consents: Vec<Payment>,
    given_up: BTreeSet<Payment>,
    /// The acknowledged rejections at the guard, by transfer.
    rejected: BTreeMap<u64, (Payment, String)>,
    resubmitted: BTreeSet<u64>,
}

struct PaymentHistory<'a> {
    node: &'a Survivor,
    seed: usize,
    account: String,
    is_scheduled: bool,
    sites: Vec<CountingSite>,
    requests: Requests,
    has_held: bool,
    log: Vec<String>,
}

impl<'a> PaymentHistory<'a> {
    async fn set_up(node: &'a Survivor, folder: &Path, seed: usize) -> Result<Self> {
        let account = format!("payer-{seed}");
        node.save(&format!("accounts/{account}"), json!({"password": PASSWORD, "archive_days": 30})).await?;
        let names = [format!("bank-{seed}"), format!("books-{seed}")];
        let mut sites = Vec::new();
        for name in &names {
            let root = folder.join(name);
            fs::create_dir_all(root.join("in"))?;
            fs::write(root.join("spare"), "")?;
            let settings = json!({"urls": [format!("file://{}", root.display())], "service": {"site": {}}});
            node.save(&format!("integrations/{name}"), settings).await?;
            sites.push(CountingSite { name: name.clone(), root, is_refusing: false, arrivals: Vec::new() });
        }
        let mut route = vec![json!({"type": "guard", "same": ["contents"]})];
        let send = json!({"type": "send", "sites": names, "folder": "in", "name": "{counter}_{name}"});
        let delete = json!({"type": "afterwards", "original": "delete"});
        let is_scheduled = seed % 3 == 2;
        if is_scheduled {
            let schedule = json!({"type": "schedule", "cron": "@yearly", "paused": true});
            let steps = json!({"steps": [schedule, {"type": "select"}, send, delete]});
            node.save(&format!("routes/{account}?kind=file.scheduled.pay"), steps).await?;
        } else {
            route.extend([send, delete]);
        }
        node.save(&format!("routes/{account}"), json!({"steps": route})).await?;
        Ok(Self {
            node,
            seed,
            account,
            is_scheduled,
            sites,
            requests: Requests::default(),
            has_held: false,
            log: Vec::new(),
        })
    }

    async fn play(&mut self, progress: &watch::Sender<usize>) -> Result<()> {
        let mut random = ChaCha8Rng::seed_from_u64(self.seed as u64);
        for action in draw(&mut random, self.is_scheduled) {
            // A quarter of the actions race with the work of earlier ones.
            let events = if random.random_ratio(1, 4) { self.observe().await? } else { self.idle().await? };
            self.check_arrivals()?;
            self.act(action, &events, random.random_range(0..1000)).await?;
            progress.send_modify(|actions| *actions += 1);
        }
        Ok(())
    }

    /// The events are read before the folders, so that a delivery in between appears in at least one of them.
    async fn observe(&mut self) -> Result<Vec<EventView>> {
        let events: Vec<EventView> = self.node.list("events", &self.account).await?;
        self.has_held |= events.iter().any(|event| event.hold.is_some());
        self.sites.iter_mut().try_for_each(CountingSite::collect)?;
        Ok(events)
    }

    async fn idle(&mut self) -> Result<Vec<EventView>> {
        wait_until("the account's work is idle", HANG_LIMIT, async || {
            let events = self.observe().await?;
            ensure!(!events.iter().any(is_working), "{events:?}");
            Ok(Some(events))
        })
        .await
    }

    /// The result is `true` if the request was acknowledged. Any other request may have had its effect too.
    async fn send(&mut self, request: RequestBuilder) -> bool {
        let status = request.send().await.map(|response| response.status());
        self.log.push(format!("    {status:?}"));
        status.is_ok_and(|status| status.is_success())
    }

    async fn post(&mut self, resource: &str, body: Value) -> bool {
        self.log.push(format!("    {resource} {body}"));
        self.send(self.node.request(Method::POST, resource).json(&body)).await
    }

    /// `choice` selects the event or transfer. An action without a suitable one does nothing.
    async fn act(&mut self, action: Action, events: &[EventView], choice: usize) -> Result<()> {
        self.log.push(format!("{action:?}"));
        let held: Vec<_> = events.iter().filter(|event| event.hold.is_some()).collect();
        let stalled: Vec<_> = events.iter().filter(|event| matches!(&*event.state, "dead" | "waiting")).collect();
        match action {
            Action::Upload(payment, name) => self.upload(payment, name).await,
            Action::RefuseOrRecover(site) => self.sites[site].refuse_or_recover()?,
            Action::RetryAll => self.change_all("retry", &stalled).await,
            Action::ReleaseAll => self.change_all("release", &held).await,
            Action::Release | Action::Reject => {
                let Some(event) = pick(&held, choice) else { return Ok(()) };
                self.decide(action, event).await?;
            }
            Action::Discard => {
                let Some(event) = pick(&stalled, choice) else { return Ok(()) };
                let payments = self.payments_of(event).await?;
                self.requests.given_up.extend(payments);
                self.post(&format!("events/{}/operations/discard", event.id), json!({})).await;
            }
            Action::Resubmit | Action::Resend(_) => {
                let transfers = self.transfers().await?;
                let Some(transfer) = pick(&transfers, choice) else { return Ok(()) };
                let mut resource = format!("logs/transfers/{}/operations/resubmit", transfer.id);
                if let Action::Resend(site) = action {
                    resource = format!("{resource}?to={}", self.sites[site].name);
                } else {
                    self.requests.resubmitted.insert(transfer.id);
                }
                self.post(&resource, json!({})).await;
            }
            Action::RunSchedule => {
                self.post(&format!("schedules/{}/pay/operations/run", self.account), json!({})).await;
            }
        }
        Ok(())
    }

    async fn upload(&mut self, payment: Payment, name: &str) {
        let contents = format!("{payment:0width$}", width = payment as usize);
        let mut request = self.node.client.put(format!("{}/files/{name}", self.node.transfer_url)).body(contents);
        if self.is_scheduled {
            // A schedule never selects a payment that its sender has overwritten.
            request = request.header("if-none-match", "*");
        }
        self.requests.uploads.push((payment, name.to_owned()));
        if self.send(request.basic_auth(&self.account, Some(PASSWORD)).timeout(DEADLINE)).await {
            self.requests.acknowledged.insert(payment);
        }
    }

    async fn change_all(&mut self, operation: &str, events: &[&EventView]) {
        let ids: Vec<_> = events.iter().map(|event| event.id).collect();
        if !ids.is_empty() {
            self.post(&format!("events/operations/{operation}"), json!({"ids": ids})).await;
        }
    }

    async fn decide(&mut self, action: Action, event: &EventView) -> Result<()> {
        let hold = event.hold.as_ref().context("the event has no hold")?;
        let copies = hold.copies.unwrap_or(0);
        let reviewed = json!({"attempt": hold.attempt, "copies": copies});
        let payments = self.payments_of(event).await?;
        if matches!(action, Action::Release) {
            if copies > 0 {
                self.requests.consents.extend(payments);
            }
            self.post(&format!("events/{}/operations/release", event.id), reviewed).await;
            return Ok(());
        }
        self.requests.given_up.extend(payments);
        let is_rejected = self.post(&format!("events/{}/operations/reject", event.id), reviewed).await;
        if is_rejected && event.kind == "file.received" && hold.step == 0 {
            let transfer = event.transfer.context("the event has no transfer")?;
            let name = event.path.clone().context("the event has no path")?;
            self.requests.rejected.insert(transfer.0, (event.size_bytes, name));
        }
        Ok(())
    }

    async fn transfers(&self) -> Result<Vec<LoggedPayment>> {
        self.node.list("logs/transfers", &self.account).await
    }

    /// The payment of each of the event's files. A scheduled run that does not name its files may have any payment.
    async fn payments_of(&self, event: &EventView) -> Result<Vec<Payment>> {
        let is_included = |row: &LoggedPayment| match &event.held_files {
            Some(files) => files.items.iter().any(|file| file.transfer == row.id),
            None => event.transfer.is_none_or(|transfer| transfer.0 == row.id),
        };
        Ok(self.transfers().await?.into_iter().filter(is_included).map(|row| row.size_bytes).collect())
    }

    fn check_arrivals(&self) -> Result<()> {
        let Requests { uploads, consents, rejected, resubmitted, .. } = &self.requests;
        for site in &self.sites {
            for arrival in &site.arrivals {
                let count = site.count(arrival.0);
                let allowed = 1 + consents.iter().filter(|payment| **payment == arrival.0).count();
                ensure!(count <= allowed, "{} got {arrival:?} {count} times instead of {allowed}", site.name);
                // A site cannot distinguish twins with the same name, so one of them must be free to arrive.
                let barred = rejected.iter().filter(|(id, file)| *file == arrival && !resubmitted.contains(id)).count();
                let uploaded = uploads.iter().filter(|file| *file == arrival).count();
                ensure!(barred == 0 || barred < uploaded, "{} got the rejected file {arrival:?}", site.name);
            }
        }
        Ok(())
    }

    async fn finish(&mut self) -> Result<()> {
        self.log.push("All sites recover".to_owned());
        self.sites.iter_mut().filter(|site| site.is_refusing).try_for_each(CountingSite::refuse_or_recover)?;
        let events = self.idle().await?;
        self.act(Action::RetryAll, &events, 0).await?;
        // A schedule may need several runs, because a request can be refused and a rejected file ends its run.
        wait_until("each payment is delivered or open", HANG_LIMIT, async || {
            if self.is_scheduled {
                self.act(Action::RunSchedule, &[], 0).await?;
            }
            let mut missing = &self.requests.acknowledged - &self.requests.given_up;
            for event in self.idle().await? {
                let open = self.payments_of(&event).await?;
                missing.retain(|payment| !open.contains(payment));
            }
            missing.retain(|payment| self.sites.iter().any(|site| site.count(*payment) == 0));
            ensure!(missing.is_empty(), "the payments {missing:?} are neither");
            Ok(Some(()))
        })
        .await?;
        self.check_arrivals()
    }

    fn report(&self) -> String {
        let arrivals: Vec<_> = self.sites.iter().map(|site| (&site.name, &site.arrivals)).collect();
        format!("seed {}:\n{}\narrivals: {arrivals:?}", self.seed, self.log.join("\n"))
    }
}

fn pick<T>(items: &[T], choice: usize) -> Option<&T> {
    items.get(choice.checked_rem(items.len())?)
}

/// A wait at the gate is open rather than working, because the event ahead of it may need an operator.
fn is_working(event: &EventView) -> bool {
    match event.state.as_str() {
        "waiting" => !event.reason.as_ref().is_some_and(|reason| reason.contains("waiting for event")),
        state => matches!(state, "ready" | "leased"),
    }
}

/// The result is the number of histories that had both a delivery and a hold.
async fn play_round(scene: &mut Scene, folder: &Path, seeds: Range<usize>) -> Result<usize> {
    let mut random = ChaCha8Rng::seed_from_u64(seeds.start as u64);
    let victim = random.random_range(0..3);
    let kill_after = random.random_range(3 * seeds.len()..9 * seeds.len());
    let survivor = &scene.cluster.nodes[(victim + 1) % 3];
    let node = Survivor {
        client: scene.cluster.client().clone(),
        admin_url: survivor.admin_url(),
        transfer_url: survivor.transfer_url(),
        token: fs::read_to_string(survivor.dir.join("admin.token"))?,
    };
    let mut histories = try_join_all(seeds.map(|seed| PaymentHistory::set_up(&node, folder, seed))).await?;

    let (progress, mut actions) = watch::channel(0);
    let plays = histories.iter_mut().map(|history| async { history.play(&progress).await.context(history.report()) });
    let crash = async {
        actions.wait_for(|count| *count >= kill_after).await?;
        scene.crash(victim).await
    };
    tokio::try_join!(try_join_all(plays), crash)?;
    scene.settled().await?;

    let ends = histories.iter_mut().map(|history| async { history.finish().await.context(history.report()) });
    try_join_all(ends).await?;
    histories.retain(|history| history.has_held && history.sites.iter().any(|site| !site.arrivals.is_empty()));
    Ok(histories.len())
}

#[tokio::test]
async fn no_payment_is_lost_or_repeated_without_consent_while_nodes_die() -> Result<()> {
    let count: usize = std::env::var("PAYMENT_HISTORIES").map_or(Ok(HISTORIES_PER_ROUND), |text| text.parse())?;
    let folder = tempfile::tempdir()?;
    let mut scene = Scene::automated(3, &node_key("SITES_DIR", folder.path())).await?;
    let mut exercised = 0;
    for first in (0..count).step_by(HISTORIES_PER_ROUND) {
        exercised += play_round(&mut scene, folder.path(), first..count.min(first + HISTORIES_PER_ROUND)).await?;
    }
    ensure!(exercised > 0, "no history had both a delivery and a hold");
    Ok(())
}
