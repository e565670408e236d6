//! Runs the cell for a limit: makes the attempts under the rule, and then repeats the refused ones without it.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use super::access_methods::{Action, Operation, Way};
use super::attempts::{HIDDEN_NAME, Plan, TWINS, Verdict};
use super::clients::{Flow, Outcome, Status, Visitor};
use super::fixture::{CONTENTS, FILE_BYTES, Fixture, SCANNER, SHARED_FOLDER, Server, contents};
use super::table::{Limit, Source};
use super::{Findings, brief};

const BYTES_PER_SECOND: usize = 20_000;
/// In the bandwidth row, a file takes two seconds. The first file may pass without delay, so two are sent.
const SLOWED_BYTES: usize = 2 * BYTES_PER_SECOND;
const SLOWED_MIN: Duration = Duration::from_millis(1500);

struct LimitCell<'a> {
    fixture: &'a Fixture<'a>,
    limit: Limit,
    source: Source,
    way: Way,
    plan: Plan,
    /// The status of a refusal.
    status: Option<Status>,
}

/// The parts of a rule that are not settings.
#[derive(Default)]
struct Imposed<'a> {
    /// Paths and tokens.
    locks: Vec<(String, String)>,
    /// The only connection that the account may have.
    occupant: Option<Visitor<'a>>,
}

pub(super) async fn run(
    server: &Server,
    account: String,
    limit: Limit,
    source: Source,
    way: Way,
    status: Option<Status>,
    findings: &mut Findings,
) -> Result<()> {
    let owner = matches!(source, Source::Share | Source::Member).then(|| format!("{account}-owner"));
    let fixture = Fixture::new(server, account, owner, source, way).await?;
    let cell = LimitCell { fixture: &fixture, limit, source, way, plan: Plan::of(limit, source, way), status };
    let is_refusing = cell.plan.attempts.iter().any(|(verdict, _)| *verdict == Verdict::Refused);
    ensure!(!cell.plan.attempts.is_empty(), "the cell tries nothing");
    ensure!(is_refusing == status.is_some(), "the table and the attempts disagree on whether anything is refused");

    let imposed = cell.impose().await?;
    let mut visitor = Visitor::new(&fixture, way);
    let mut files = fixture.files().await?;
    for (verdict, verb, action) in cell.requests() {
        let mut fault = cell.attempt(&mut visitor, verdict, verb, action).await.err();
        if action.operation.changes_files() {
            let former = std::mem::replace(&mut files, fixture.files().await?);
            let is_refused = verdict == Verdict::Refused;
            if fault.is_none() && is_refused && former != files {
                fault = Some(format!("was refused, but changed the files from {former:?} to {files:?}"));
            }
        }
        findings.faults.extend(fault.map(|fault| format!("{}: {fault}", name(verb, action))));
        findings.requests += 1;
    }
    // If an attempt wrongly succeeded, the files that the control runs need may be gone.
    if findings.faults.is_empty() {
        cell.lift(imposed).await?;
        cell.run_controls(&mut visitor, findings).await;
    }
    Ok(())
}

fn name(verb: &str, action: &Action) -> String {
    format!("{:?} by {verb} {} {}", action.operation, action.path, action.target).trim_end().to_owned()
}

/// The secret that a text reveals, if any.
fn revealed(text: &str) -> Option<&'static str> {
    let checksum = ring::digest::digest(&ring::digest::SHA256, &contents(FILE_BYTES));
    let checksum: String = checksum.as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    let secrets = [(HIDDEN_NAME, "a name"), (CONTENTS, "contents"), (&checksum, "a checksum")];
    secrets.into_iter().find(|(secret, _)| text.contains(secret)).map(|(_, what)| what)
}

fn text_of(outcome: &Outcome) -> &str {
    outcome.as_ref().unwrap_or_else(|reply| &reply.text)
}

/// The same path with the other word of [`TWINS`].
fn twin(path: &str) -> Option<String> {
    let [present, missing] = TWINS;
    let swap = |one, other| path.contains(one).then(|| path.replace(one, other));
    swap(present, missing).or_else(|| swap(missing, present))
}

impl<'a> LimitCell<'a> {
    fn requests(&self) -> impl Iterator<Item = (Verdict, &'static str, &Action)> {
        self.plan.attempts.iter().flat_map(|(verdict, action)| {
            self.way.verbs(action.operation).iter().map(move |verb| (*verdict, *verb, action))
        })
    }

    fn file_bytes(&self) -> usize {
        if self.limit == Limit::Bandwidth { SLOWED_BYTES } else { FILE_BYTES }
    }

    /// The plan's files that this access method needs.
    fn files(&self) -> impl Iterator<Item = &String> {
        let paths = || self.plan.attempts.iter().flat_map(|(_, action)| [&action.path, &action.target]);
        let plain = |path: &str| path.replace("a\u{308}", "\u{e4}").replace(TWINS[1], TWINS[0]);
        let is_needed = move |file: &str| paths().any(|path| !path.is_empty() && plain(file).starts_with(&plain(path)));
        self.plan
            .files
            .iter()
            .enumerate()
            .filter(move |(index, file)| *index == 0 || is_needed(file))
            .map(|(_, file)| file)
    }

    async fn store_files(&self) -> Result<()> {
        let Fixture { server, account, .. } = self.fixture;
        // The partner's page shows a login the names that it has sent itself, so a name is hidden only if another login has sent it.
        let is_hidden = |path: &String| path.contains(HIDDEN_NAME);
        let colleague = if self.files().any(is_hidden) { Some(self.fixture.add_colleague().await?) } else { None };
        for path in self.files() {
            if path.ends_with('/') {
                server.prepare(account, "MKCOL", path, |request| request).await?;
            } else if let Some(colleague) = colleague.as_deref().filter(|_| is_hidden(path)) {
                server.put(colleague, path, contents(self.file_bytes())).await?;
            } else {
                server.put(account, path, contents(self.file_bytes())).await?;
            }
        }
        if self.limit == Limit::Held {
            // A folder with a held file can be copied. The copy must be held, too.
            let target = format!("{}/files/copies", server.node().transfer_url());
            let complete = |copy: RequestBuilder| copy.header("destination", target).header("overwrite", "T");
            server.prepare(account, "COPY", "box/copied", complete).await?;
        }
        Ok(())
    }

    /// The setting that imposes the rule, and its value.
    fn setting(&self) -> Option<(&'static str, Value)> {
        match self.limit {
            Limit::Held | Limit::Unscanned => Some(("hold_until_scanned", json!(SCANNER))),
            Limit::Unrouted => Some(("unrouted_files", json!("refuse"))),
            Limit::QuotaBytes => Some(("quota_bytes", json!(FILE_BYTES))),
            Limit::QuotaFiles => Some(("quota_files", json!(1))),
            Limit::Sessions => Some(("sessions_max", json!(1))),
            Limit::Bandwidth => Some(("bytes_per_second", json!(BYTES_PER_SECOND))),
            Limit::Without(_)
            | Limit::WithoutBelow(_)
            | Limit::Only(_)
            | Limit::NoRights
            | Limit::TemporaryName
            | Limit::Spelled { .. }
            | Limit::LockedFile
            | Limit::LockedFolder => None,
        }
    }

    async fn impose(&self) -> Result<Imposed<'a>> {
        let mut imposed = Imposed::default();
        // Only files that arrive under the rule are held.
        if self.limit != Limit::Held {
            self.store_files().await?;
        }
        if let Some((setting, value)) = self.setting() {
            self.fixture.set(self.source, json!({setting: value})).await?;
        }
        if !self.plan.rights.is_empty() {
            self.fixture.set_rights(self.source, &self.plan.rights).await?;
        }
        match self.limit {
            Limit::Held => self.store_files().await?,
            Limit::Unrouted => {
                let steps = json!([{"type": "when", "names": ["*.pgp"]}, {"type": "checksum"}]);
                self.fixture.server.set(&format!("routes/{}", self.fixture.account), json!({"steps": steps})).await?;
            }
            Limit::LockedFolder => imposed.locks.push(self.lock("box").await?),
            Limit::LockedFile => {
                let files = self.files().filter(|path| path.starts_with("box/"));
                imposed.locks = try_join_all(files.map(|path| self.lock(path))).await?;
            }
            Limit::Sessions => {
                let way = if self.way == Way::Ftp { Way::Ftp } else { Way::Ftps };
                let occupant = imposed.occupant.insert(Visitor::new(self.fixture, way));
                let entered = occupant.perform("CWD", &Operation::Enter.on(""), &Flow::quick(0)).await;
                ensure!(entered.is_ok(), "the first connection: {}", brief(&entered));
            }
            _ => {}
        }
        Ok(imposed)
    }

    /// The owner of a shared folder locks the files in it.
    fn locker(&self) -> &str {
        self.fixture.owner.as_deref().unwrap_or(&self.fixture.account)
    }

    async fn lock(&self, path: &str) -> Result<(String, String)> {
        let path = if self.fixture.owner.is_some() { path.replacen("box", SHARED_FOLDER, 1) } else { path.to_owned() };
        let token = self.fixture.server.lock(self.locker(), &path).await?;
        Ok((path, token))
    }

    async fn lift(&self, imposed: Imposed<'_>) -> Result<()> {
        if let Some((setting, _)) = self.setting() {
            self.fixture.set(self.source, json!({setting: null})).await?;
        }
        if !self.plan.rights.is_empty() {
            self.fixture.set_rights(self.source, &[]).await?;
        }
        for (path, token) in &imposed.locks {
            self.fixture
                .server
                .prepare(self.locker(), "UNLOCK", path, |unlock| unlock.header("lock-token", token))
                .await?;
        }
        if self.limit == Limit::Held {
            self.store_files().await?;
        }
        Ok(())
    }

    async fn attempt(
        &self,
        visitor: &mut Visitor<'_>,
        verdict: Verdict,
        verb: &str,
        action: &Action,
    ) -> Result<(), String> {
        let (start, flow) = (Instant::now(), Flow::quick(self.file_bytes()));
        let mut outcome = visitor.perform(verb, action, &flow).await;
        if verdict == Verdict::Slowed && outcome.is_ok() {
            outcome = visitor.perform(verb, action, &flow).await;
        }
        let status = outcome.as_ref().err().map(|reply| reply.status);
        match verdict {
            Verdict::Allowed | Verdict::Slowed if outcome.is_err() => {
                return Err(format!("must succeed, but {}", brief(&outcome)));
            }
            Verdict::Slowed if start.elapsed() < SLOWED_MIN => return Err(format!("took only {:?}", start.elapsed())),
            Verdict::Allowed | Verdict::Slowed => return Ok(()),
            Verdict::Refused if status != self.status => {
                return Err(format!("must get {:?}, but {}", self.status.unwrap_or(Status::Broken), brief(&outcome)));
            }
            Verdict::Concealed if status == Some(Status::Broken) => return Err(brief(&outcome)),
            Verdict::Refused | Verdict::Concealed => {}
        }
        if let Some(secret) = revealed(text_of(&outcome)) {
            return Err(format!("reveals {secret}: {}", brief(&outcome)));
        }
        let Some(path) = twin(&action.path) else { return Ok(()) };
        let other = visitor.perform(verb, &Action { path, ..action.clone() }, &flow).await;
        let neutral = |outcome| text_of(outcome).replace(TWINS[1], TWINS[0]);
        if other.as_ref().err().map(|reply| reply.status) != status || neutral(&other) != neutral(&outcome) {
            return Err(format!(
                "reveals whether the entry exists: it {}; its twin {}",
                brief(&outcome),
                brief(&other)
            ));
        }
        Ok(())
    }

    async fn run_controls(&self, visitor: &mut Visitor<'_>, findings: &mut Findings) {
        let is_hindered = |verdict| matches!(verdict, Verdict::Refused | Verdict::Concealed);
        for (_, verb, action) in self.requests().filter(|(verdict, ..)| is_hindered(*verdict)) {
            let outcome = visitor.perform(verb, action, &Flow::quick(FILE_BYTES)).await;
            if outcome.is_err() || (action.operation.reveals() && revealed(text_of(&outcome)).is_none()) {
                findings.faults.push(format!(
                    "{}: the control without the rule {}",
                    name(verb, action),
                    brief(&outcome)
                ));
            }
        }
    }
}
