//! Runs the cell for a change: starts sessions and slow transfers, changes the account, and checks that they end.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use flotilla_local_cluster::wait_closely;
use flotilla_model::Protocol;
use futures::future::join_all;
use jiff::Timestamp;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::timeout;

use super::access_methods::{Action, Operation, Way};
use super::clients::{Flow, Outcome, Status, Visitor};
use super::fixture::{FILE_BYTES, Fixture, LIBRARY, Server, contents};
use super::table::{Change, Source};
use super::{Findings, brief};

/// The guarantee is two seconds; the rest allows for a busy machine. Slow transfers last at least 25 s on any machine.
const END_DEADLINE: Duration = Duration::from_secs(20);
/// At this rate, downloading the library's large file takes 25 s.
const BYTES_PER_SECOND: u64 = 250_000;
const EXPIRES_IN: Duration = Duration::from_millis(1500);

/// A transfer or stream that is held open.
struct Running {
    action: Action,
    flow: Arc<Flow>,
    /// The upload sends its remaining bytes immediately after the change, so only a check at its end can refuse it.
    hurries: bool,
    end: watch::Sender<Option<(Instant, Outcome)>>,
}

impl Running {
    async fn run(&self, fixture: &Fixture<'_>, way: Way) {
        let verb = way.verbs(self.action.operation)[0];
        let outcome = Visitor::new(fixture, way).perform(verb, &self.action, &self.flow).await;
        self.end.send_replace(Some((Instant::now(), outcome)));
    }

    async fn ended(&self) -> (Instant, Outcome) {
        let mut end = self.end.subscribe();
        loop {
            if let Some(end) = end.borrow_and_update().clone() {
                return end;
            }
            let _ = end.changed().await;
        }
    }

    fn name(&self) -> String {
        format!("{}{:?}", if self.hurries { "hurried " } else { "running " }, self.action.operation)
    }
}

struct ChangeCell<'a> {
    fixture: &'a Fixture<'a>,
    change: Change,
    source: Source,
    way: Way,
    /// The status that a new session gets afterwards. `None` means that everything continues.
    status: Option<Status>,
    /// The REST resource of the account's SSH key.
    key: String,
}

pub(super) async fn run(
    server: &Server,
    account: String,
    change: Change,
    source: Source,
    way: Way,
    status: Option<Status>,
    findings: &mut Findings,
) -> Result<()> {
    let mut fixture = Fixture::new(server, account, Some(LIBRARY.to_owned()), source, way).await?;
    let has_key = matches!(change, Change::KeyRemoved | Change::KeysOnlyWithKey);
    let key = if has_key { fixture.use_key().await? } else { String::new() };
    fixture.set(Source::Group, json!({"bytes_per_second": BYTES_PER_SECOND})).await?;
    let cell = ChangeCell { fixture: &fixture, change, source, way, status, key };
    if change == Change::Locked {
        server.put(&fixture.account, &cell.upload_path(true), contents(FILE_BYTES)).await?;
    }
    let running = cell.transfers();
    let transfers = async {
        join_all(running.iter().map(|transfer| transfer.run(&fixture, way))).await;
        std::future::pending().await
    };
    tokio::select! {
        result = cell.observe(&running, findings) => result,
        never = transfers => never,
    }
}

impl ChangeCell<'_> {
    /// Each cell's uploads have unique names, even in the library.
    fn upload_path(&self, hurries: bool) -> String {
        let folder = if self.source == Source::Share { "box" } else { "in" };
        format!("{folder}/{}-upload-{}", self.fixture.account, if hurries { "hurried" } else { "slow" })
    }

    fn transfers(&self) -> Vec<Running> {
        let all = [
            (Operation::Put.on(&self.upload_path(true)), true),
            (Operation::Put.on(&self.upload_path(false)), false),
            (Operation::Read.on("box/large"), false),
            (Operation::Publish.on(""), false),
            (Operation::Follow.on(""), false),
        ];
        // A lock does not have to interrupt a running upload.
        let is_tried = |(action, hurries): &(Action, bool)| {
            self.way.offers(action.operation) && (*hurries || self.change != Change::Locked)
        };
        let hold = |(action, hurries)| Running { action, flow: Flow::slow(), hurries, end: watch::Sender::new(None) };
        all.into_iter().filter(is_tried).map(hold).collect()
    }

    /// A short request that shows whether a session works. It leaves the account without files, so that it can be removed.
    async fn probe(&self, visitor: &mut Visitor<'_>) -> Outcome {
        let action = match (self.change, self.way) {
            (Change::Locked, _) => Operation::Put.on(&self.upload_path(true)),
            (_, Way::Https | Way::Zip | Way::Page) => Operation::Read.on("box/small"),
            (_, Way::WebDav | Way::Sftp | Way::Ftps | Way::Ftp) => Operation::Stat.on("box/small"),
            (_, Way::Tus | Way::As2) => Operation::Put.on("box/probe"),
            (_, Way::Events) => Operation::Publish.on(""),
        };
        let verbs = self.way.verbs(action.operation);
        visitor.perform(verbs[usize::from(self.way == Way::Events)], &action, &Flow::quick(1)).await
    }

    async fn observe(&self, running: &[Running], findings: &mut Findings) -> Result<()> {
        let mut session = Visitor::new(self.fixture, self.way);
        let control = self.probe(&mut session).await;
        ensure!(control.is_ok(), "the control before the change {}", brief(&control));
        for transfer in running {
            tokio::select! {
                biased;
                (_, outcome) = transfer.ended() => bail!("before the change, {} {}", transfer.name(), brief(&outcome)),
                () = transfer.flow.begun() => {}
            }
        }
        let before = self.uploaded().await?;
        let changed = self.apply().await?;
        findings.requests += running.len() + 2;
        let Some(status) = self.status else { return self.expect_to_continue(running, &mut session, findings).await };

        running.iter().filter(|transfer| transfer.hurries).for_each(|transfer| transfer.flow.finish());
        let refused = async || Ok(self.probe(&mut session).await.err().map(|_| Instant::now()));
        let ends = join_all(running.iter().map(|transfer| timeout(END_DEADLINE, transfer.ended())));
        let (session_end, ends) = tokio::join!(wait_closely("an open session ends", END_DEADLINE, refused), ends);
        match session_end {
            Ok(at) => findings.ended_after(at.saturating_duration_since(changed), "an open session"),
            Err(error) => findings.faults.push(error.to_string()),
        }
        for (transfer, end) in running.iter().zip(ends) {
            match end {
                Ok((_, Ok(_))) => findings.faults.push(format!("{} succeeded after the change", transfer.name())),
                // The client itself decided when this transfer ended.
                Ok(_) if transfer.hurries => {}
                Ok((at, _)) => findings.ended_after(at.saturating_duration_since(changed), &transfer.name()),
                Err(_) => findings.faults.push(format!("{} continues after {END_DEADLINE:?}", transfer.name())),
            }
        }
        let outcome = self.probe(&mut Visitor::new(self.fixture, self.way)).await;
        if outcome.as_ref().err().map(|reply| reply.status) != Some(status) {
            findings.faults.push(format!("a new session must get {status:?}, but {}", brief(&outcome)));
        }
        let after = self.uploaded().await?;
        ensure!(after == before, "an upload was stored after the change: {after:?}");
        Ok(())
    }

    async fn expect_to_continue(
        &self,
        running: &[Running],
        session: &mut Visitor<'_>,
        findings: &mut Findings,
    ) -> Result<()> {
        let probes = [self.probe(session).await, self.probe(&mut Visitor::new(self.fixture, self.way)).await];
        for (name, outcome) in ["an open session", "a new session"].iter().zip(probes) {
            findings.faults.extend(outcome.is_err().then(|| format!("{name} must work, but {}", brief(&outcome))));
        }
        self.fixture.set(Source::Group, json!({"bytes_per_second": null})).await?;
        for transfer in running {
            transfer.flow.finish();
            let (_, outcome) = transfer.ended().await;
            findings
                .faults
                .extend(outcome.is_err().then(|| format!("{} must finish, but {}", transfer.name(), brief(&outcome))));
        }
        let uploads = running.iter().filter(|transfer| transfer.action.operation == Operation::Put).count();
        let stored = self.uploaded().await?;
        ensure!(stored.len() == uploads, "{uploads} uploads must be stored, but there are {stored:?}");
        Ok(())
    }

    async fn uploaded(&self) -> Result<Vec<String>> {
        let name = format!("{}-upload-", self.fixture.account);
        Ok(self.fixture.files().await?.into_iter().filter(|file| file.contains(&name)).collect())
    }

    /// Returns the time from which the change applies.
    async fn apply(&self) -> Result<Instant> {
        let Fixture { server, account, login, .. } = self.fixture;
        let set = async |settings| self.fixture.set(self.source, settings).await;
        let delete = async |resource: &str| server.administer(Method::DELETE, resource, Value::Null).await.map(drop);
        match self.change {
            Change::Notes => set(json!({"notes": "a new contract"})).await?,
            Change::Disabled => set(json!({"is_enabled": false})).await?,
            Change::LoginsOnly => set(json!({"is_logins_only": true})).await?,
            Change::Removed if self.source == Source::Login => {
                delete(&format!("accounts/{account}/logins/{login}")).await?
            }
            Change::Removed => {
                // An account cannot be removed before its AS2 partners.
                let partners = self.fixture.as2_folders.lock().await.len();
                for number in 0..partners {
                    delete(&format!("integrations/{account}-as2-{number}")).await?;
                }
                delete(&format!("accounts/{account}")).await?;
            }
            Change::Expired => set(json!({"expires_at": "2020-01-01T00:00:00Z"})).await?,
            Change::ExpiryReached => {
                let at = Timestamp::try_from(flotilla_clock::now())? + EXPIRES_IN;
                let reached = tokio::time::sleep(EXPIRES_IN);
                set(json!({"expires_at": at})).await?;
                reached.await;
            }
            Change::OtherNetwork => set(json!({"networks": ["192.0.2.0/24"]})).await?,
            Change::OtherProtocols => {
                let mut others = vec![Protocol::Https, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp, Protocol::As2];
                others.retain(|protocol| *protocol != self.way.protocol());
                set(json!({"protocols": others})).await?;
            }
            Change::NewPassword => set(json!({"password": "another-long-password"})).await?,
            Change::CodeForHttps => set(json!({"code_protocols": ["https"]})).await?,
            Change::KeyRemoved => delete(&self.key).await?,
            Change::KeysOnly | Change::KeysOnlyWithKey => set(json!({"is_keys_only": true})).await?,
            Change::KeyAndPassword => set(json!({"requires_key_and_password": true})).await?,
            Change::RightsWithdrawn => {
                let folder = if self.source == Source::Share { "box" } else { "" };
                self.fixture.set_rights(self.source, &[(folder.to_owned(), Vec::new())]).await?;
            }
            Change::Locked => drop(server.lock(account, &self.upload_path(true)).await?),
        }
        Ok(Instant::now())
    }
}
