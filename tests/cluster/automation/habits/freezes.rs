//! A node freezes before each request of `send` and `fetch` in turn. Another node finishes the step, the partner uses the name again, and
//! the first node wakes up. It must change nothing, and its requests that were on their way must not damage the delivered file.
//!
//! Each case has its own server, so one freeze serves many cases. `ALL_FREEZES=1` runs every case, and `ALL_FREEZES=Smb,Api` those of
//! some kinds. The default is a sample.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use flotilla_api::{EventView, Page, TransferView};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{Fault, FaultAnswer, Habit, HabitServer, HeldPart, Operation, ServerKind};
use reqwest::Method;
use serde_json::{Value, json};

use crate::common::{DEADLINE, PASSWORD, Scene};

/// The index of the node that freezes. It is not the first one, which the test talks to.
pub(super) const SLEEPER: usize = 2;
const CASES_PER_FREEZE: usize = 60;
/// The sample has every so many cases. A prime, so that it has each kind of hold.
const SAMPLE_STRIDE: usize = 13;
const KINDS: [ServerKind; 7] = [
    ServerKind::Sftp,
    ServerKind::Ftps,
    ServerKind::WebDav,
    ServerKind::S3,
    ServerKind::Azure,
    ServerKind::Smb,
    ServerKind::Api,
];
const FILE: &str = "box/file";
const TAKEN: &str = "taken/file";
const NEXT_CONTENTS: &[u8] = b"the partner's next file";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Job {
    Send,
    /// The first upload is cut after one block.
    Resume,
    Replace,
    FetchAndDelete,
    FetchAndMove,
}

#[derive(Debug, Clone, Copy)]
struct FreezeCase {
    kind: ServerKind,
    job: Job,
    /// The number of a request, and its part that the server holds while the node freezes.
    hold: Option<(u32, HeldPart)>,
}

struct BegunCase {
    case: FreezeCase,
    /// The name of the site and the account.
    name: String,
    server: HabitServer,
}

pub(super) fn wants_all() -> bool {
    std::env::var_os("ALL_FREEZES").is_some()
}

/// Three blocks of SFTP.
fn contents() -> Vec<u8> {
    (0..70_000_u32).map(|at| (at % 251) as u8).collect()
}

impl FreezeCase {
    fn sends(self) -> bool {
        matches!(self.job, Job::Send | Job::Resume | Job::Replace)
    }

    fn exists(self) -> bool {
        match self.job {
            Job::Resume => matches!(self.kind, ServerKind::Sftp | ServerKind::Ftps),
            _ => self.sends() || self.kind != ServerKind::Api,
        }
    }

    /// Only HTTP has conditions, and an API has no ETags. Without them, nothing can stop a removal or a replacement that is on its way.
    fn parts(self) -> &'static [HeldPart] {
        match (self.sends(), self.kind) {
            (_, ServerKind::Api) if self.job == Job::Replace => &[HeldPart::Answer],
            (_, ServerKind::S3 | ServerKind::Azure | ServerKind::Api) | (false, ServerKind::WebDav) => {
                &[HeldPart::Answer, HeldPart::Request]
            }
            (true, _) => &[HeldPart::Answer, HeldPart::Request, HeldPart::RequestUntilRename],
            (false, _) => &[HeldPart::Answer],
        }
    }

    fn step(self, site: &str) -> Value {
        match self.job {
            Job::Send | Job::Resume => json!({ "type": "send", "site": site }),
            Job::Replace => json!({ "type": "send", "site": site, "replaces": true }),
            Job::FetchAndDelete => json!({ "type": "fetch", "site": site, "stable_for": "0s", "deletes": true }),
            Job::FetchAndMove => json!({ "type": "fetch", "site": site, "stable_for": "0s", "move_to": "done" }),
        }
    }

    fn habits(self) -> Vec<Habit> {
        let answer = FaultAnswer::Disconnect;
        match self.job {
            Job::Resume => {
                vec![Habit::Fault(Fault {
                    operation: Operation::Write,
                    after: 1,
                    times: 1,
                    takes_effect: false,
                    answer,
                })]
            }
            Job::Replace => vec![Habit::NeverReplaces],
            _ => Vec::new(),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_wakes_up_changes_nothing_at_a_server() -> Result<()> {
    let scene = Scene::for_freezes(&[]).await?;
    let mut undisturbed = Vec::new();
    let named = std::env::var("ALL_FREEZES").ok().filter(|names| names != "1");
    let is_wanted = |kind: &ServerKind| named.as_ref().is_none_or(|names| names.contains(&format!("{kind:?}")));
    for kind in KINDS.into_iter().filter(is_wanted) {
        let jobs = [Job::Send, Job::Resume, Job::Replace, Job::FetchAndDelete, Job::FetchAndMove];
        undisturbed
            .extend(jobs.map(|job| FreezeCase { kind, job, hold: None }).into_iter().filter(|case| case.exists()));
    }
    ensure!(!undisturbed.is_empty(), "ALL_FREEZES must be 1, or name some of {KINDS:?}");
    let counted = scene.begin_cases("plain", &undisturbed).await?;
    scene.drained(0).await?;
    let mut cases = Vec::new();
    for BegunCase { case, server, .. } in counted {
        let holds =
            (0..server.requests_total()).flat_map(|request| case.parts().iter().map(move |part| (request, *part)));
        cases.extend(holds.map(|hold| FreezeCase { hold: Some(hold), ..case }));
    }
    let cases: Vec<_> = cases.into_iter().step_by(if wants_all() { 1 } else { SAMPLE_STRIDE }).collect();
    let mut breaches = Vec::new();
    let mut held = 0;
    for (number, batch) in cases.chunks(CASES_PER_FREEZE).enumerate() {
        held += scene.freeze_during(&format!("batch{number}"), batch, &mut breaches).await?;
    }
    println!("{held} of {} cases were frozen at their request", cases.len());
    ensure!(breaches.is_empty(), "{} breaches in {} cases:\n{}", breaches.len(), cases.len(), breaches.join("\n"));
    // The number of requests varies a little, so a case may end before its last one.
    ensure!(held * 10 >= cases.len() * 9, "only {held} of {} cases have reached their request", cases.len());
    Ok(())
}

impl Scene {
    pub(super) async fn for_freezes(environment: &[(String, String)]) -> Result<Self> {
        let scene = Self::start_with(3, environment).await?;
        for parameter in [
            "EventQueue.retryDelayInterval 0".to_owned(),
            "EventQueue.internalRetryDelayInterval 0".to_owned(),
            "EventQueue.poisonLimit 10".to_owned(),
            // Many logins at the same time must not close the fence.
            "Cluster.connectionTimeout 2500".to_owned(),
            format!("Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads {CASES_PER_FREEZE}"),
        ] {
            scene.run(&format!("param set {parameter}")).await?;
        }
        Ok(scene)
    }

    /// With `stop`, leaves all new events to the node that will freeze.
    pub(super) async fn switch_other_nodes(&self, verb: &str) -> Result<()> {
        for node in 1..=SLEEPER {
            self.run(&format!("tm {verb} {node}")).await?;
        }
        Ok(())
    }

    /// Waits until the signal has stopped the process.
    pub(super) async fn until_frozen(&self) -> Result<()> {
        let status =
            format!("/proc/{}/status", self.cluster.nodes[SLEEPER].process_id().context("the node has ended")?);
        let is_stopped = async || Ok(std::fs::read_to_string(&status)?.contains("T (stopped)").then_some(()));
        wait_until("the node is frozen", DEADLINE, is_stopped).await
    }

    /// Returns when the node has dropped its runs, and is a member again.
    pub(super) async fn wake_sleeper(&self) -> Result<()> {
        self.cluster.nodes[SLEEPER].resume()?;
        let is_idle = async || Ok((self.node_status(SLEEPER).await?.gmp.busy == 0).then_some(()));
        wait_until("the node has no work", DEADLINE, is_idle).await?;
        self.settled().await.map(drop)
    }

    /// Gives the account `name` a route or a schedule with this step, and starts a run.
    pub(super) async fn start_step(&self, name: &str, step: Value, upload: Option<Vec<u8>>) -> Result<()> {
        self.set(&format!("accounts/{name}"), json!({ "password": PASSWORD })).await?;
        if let Some(contents) = upload {
            self.set(&format!("routes/{name}"), json!({ "steps": [step] })).await?;
            return self.upload(0, name, "file", contents).await.map(drop);
        }
        let steps = json!({ "steps": [{ "type": "schedule", "every": "1d", "paused": true }, step] });
        self.set(&format!("routes/{name}?kind=file.scheduled.fetch"), steps).await?;
        self.rest::<Value>(Method::POST, &format!("schedules/{name}/fetch/operations/run"), None).await.map(drop)
    }

    pub(super) async fn open_events(&self) -> Result<Vec<EventView>> {
        Ok(self.rest::<Page<EventView>>(Method::GET, "events?limit=1000", None).await?.items)
    }

    /// The lengths of the files that an account has received.
    pub(super) async fn received(&self, name: &str) -> Result<Vec<u64>> {
        let transfers: Page<TransferView> =
            self.rest(Method::GET, &format!("logs/transfers?account={name}"), None).await?;
        Ok(transfers.items.iter().filter(|row| !row.blob.is_empty()).map(|row| row.size_bytes).collect())
    }

    async fn begin_cases(&self, prefix: &str, cases: &[FreezeCase]) -> Result<Vec<BegunCase>> {
        let mut begun = Vec::new();
        for (number, &case) in cases.iter().enumerate() {
            let name = format!("{prefix}-{number}");
            let server = HabitServer::start(case.kind, &case.habits()).await?;
            case.hold.into_iter().for_each(|(request, part)| server.hold(request, part));
            match case.job {
                Job::Send | Job::Resume => {}
                Job::Replace => server.put(FILE, "an earlier file"),
                Job::FetchAndDelete | Job::FetchAndMove => server.put(FILE, contents()),
            }
            self.add_site(&name, &server, json!({ "timeout": "5m" })).await?;
            self.start_step(&name, case.step(&name), case.sends().then(contents)).await?;
            begun.push(BegunCase { case, name, server });
        }
        Ok(begun)
    }

    /// Runs cases through one freeze. Returns how many of them were held at their request.
    async fn freeze_during(&self, prefix: &str, cases: &[FreezeCase], breaches: &mut Vec<String>) -> Result<usize> {
        self.switch_other_nodes("stop").await?;
        let begun = self.begin_cases(prefix, cases).await?;
        wait_until("each case is held, or has ended", DEADLINE, async || {
            let is_held =
                |event: &EventView| begun.iter().any(|one| one.name == event.account && one.server.is_holding());
            Ok(self.open_events().await?.iter().all(|event| is_held(event) || event.state == "dead").then_some(()))
        })
        .await?;
        let held = begun.iter().filter(|one| one.server.is_holding()).count();
        self.switch_other_nodes("start").await?;
        self.cluster.nodes[SLEEPER].pause()?;
        self.until_frozen().await?;
        for one in begun.iter().filter(|one| matches!(one.case.hold, Some((_, HeldPart::Answer)))) {
            one.server.release().await;
        }
        self.finish_elsewhere(&begun, breaches).await?;

        let mut before = Vec::new();
        for BegunCase { server, .. } in &begun {
            server.move_away(FILE, TAKEN);
            server.put(FILE, NEXT_CONTENTS);
            before.push(server.ledger().remaining);
            server.release().await;
        }
        self.wake_sleeper().await?;
        for (one, before) in begun.iter().zip(before) {
            let found = self.breaches_of(one, before).await?;
            breaches.extend(found.into_iter().map(|text| format!("{:?}: {text}", one.case)));
        }
        Ok(held)
    }

    async fn finish_elsewhere(&self, begun: &[BegunCase], breaches: &mut Vec<String>) -> Result<()> {
        self.drained(0).await?;
        for event in self.open_events().await? {
            let BegunCase { case, server, .. } =
                begun.iter().find(|one| one.name == event.account).context("an event of no case")?;
            // A complete PUT that the server holds looks like a collected file.
            let is_put_missing = case.kind == ServerKind::WebDav
                && !matches!(case.hold, Some((_, HeldPart::Answer)))
                && event.reason.as_ref().is_some_and(|reason| reason.contains("the partner may have taken it"));
            // A bucket has no temporary name, so only an operator can know that the object has not been collected.
            if (is_put_missing || matches!(case.kind, ServerKind::S3 | ServerKind::Azure))
                && event.state == "outcome-unknown"
            {
                self.run(&format!("queue resolve {} --do-it-again", event.id)).await?;
            } else if case.kind == ServerKind::Api && event.state == "outcome-unknown" {
                // An API shows nothing, so the operator asks the partner.
                let has_arrived = server.ledger().remaining.get(FILE.as_bytes()) == Some(&contents());
                let answer = if has_arrived { "--happened" } else { "--do-it-again" };
                self.run(&format!("queue resolve {} {answer}", event.id)).await?;
            } else if event.reason.as_ref().is_some_and(|reason| reason.contains("its removal got no answer")) {
                // Only an operator can know that the file is no identical next message.
                self.run(&format!("queue discard {}", event.id)).await?;
                let mut step = case.step(&event.account);
                step["skip_second_read"] = true.into();
                self.start_step(&event.account, step, None).await?;
            } else {
                breaches.push(format!("{case:?}: {}: {:?}", event.state, event.reason));
                let verb = if event.state == "dead" { "discard" } else { "resolve --happened" };
                self.run(&format!("queue {verb} {}", event.id)).await?;
            }
        }
        self.drained(0).await.map(drop)
    }

    async fn breaches_of(&self, one: &BegunCase, mut before: BTreeMap<Vec<u8>, Vec<u8>>) -> Result<Vec<&'static str>> {
        let case = one.case;
        let mut after = one.server.ledger().remaining;
        // A request that was on its way may leave a temporary file behind.
        if !matches!(case.hold, Some((_, HeldPart::Answer))) {
            for files in [&mut before, &mut after] {
                files.retain(|path, _| !path.starts_with(b"box/.flotilla-"));
            }
        }
        let kept = match case.job {
            Job::FetchAndDelete => None,
            Job::FetchAndMove => Some("box/done/file"),
            Job::Send | Job::Resume | Job::Replace => Some(TAKEN),
        };
        let checks = [
            (after.get(FILE.as_bytes()).is_none_or(|next| next != NEXT_CONTENTS), "the next file is gone or changed"),
            (
                kept.is_some_and(|path| after.get(path.as_bytes()) != Some(&contents())),
                "the file is missing or damaged",
            ),
            (!case.sends() && after.contains_key(TAKEN.as_bytes()), "the fetched file has stayed"),
            (self.received(&one.name).await? != [contents().len() as u64], "the account has not received one file"),
            (before != after, "the site has changed after the other node had finished"),
        ];
        Ok(checks.into_iter().filter(|(is_breached, _)| *is_breached).map(|(_, text)| text).collect())
    }
}
