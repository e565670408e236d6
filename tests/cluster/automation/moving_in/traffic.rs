//! The business that goes on during the move: payments to the mainframe, statements from it, and the old server's jobs between them.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::counting_relay::CountingRelay;
use flotilla_test_servers::old_host::{OldHost, OldUser};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::partners::{self, Failures, Partner, names_in};
use crate::common::DEADLINE;

/// The user with which Flotilla reaches all homes. Its own folder `in` is the mainframe's inbox.
pub(super) const SERVICE: (&str, &str) = ("mover", "correct horse");

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) rounds: usize,
    payments: Vec<String>,
    statements: Vec<String>,
    /// The payments that have reached the mainframe through the old server's job, and those that Flotilla has delivered.
    pub(super) booked: [Vec<String>; 2],
    collected: Vec<String>,
    /// The homes for which the old server no longer hands out statements.
    pub(super) switched_off: BTreeSet<String>,
}

pub(super) struct Traffic {
    pub(super) host: OldHost,
    pub(super) partners: Vec<Partner>,
    /// The addresses that the partners know, for SFTP and FTPS.
    pub(super) addresses: [CountingRelay; 2],
    pub(super) ledger: Mutex<Ledger>,
    pub(super) folder: TempDir,
}

/// Each file contains its own name.
fn take(folder: &Path, name: String) -> Result<String> {
    ensure!(fs::read_to_string(folder.join(&name))? == name, "{name} in {folder:?} has other contents");
    fs::remove_file(folder.join(&name))?;
    Ok(name)
}

fn sorted(names: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut names = Vec::from_iter(names);
    names.sort();
    names
}

impl Traffic {
    pub(super) async fn prepare(count: usize) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut partners = Vec::new();
        for number in 0..count {
            partners.push(Partner::create(number, folder.path()).await?);
        }
        let service = OldUser {
            name: SERVICE.0.to_owned(),
            home: SERVICE.0.to_owned(),
            password: Some(SERVICE.1.to_owned()),
            is_partner: false,
            key: None,
        };
        let users = partners.iter().map(Partner::old_user).chain([Ok(service)]).collect::<Result<Vec<_>>>()?;
        let (host, ()) = tokio::try_join!(OldHost::start(&users), partners::compile(folder.path()))?;
        let addresses = [CountingRelay::start(host.sftp_port).await?, CountingRelay::start(host.ftps_port).await?];
        let traffic = Self { host, partners, addresses, ledger: Mutex::default(), folder };
        for partner in &traffic.partners {
            partner.meet(&traffic.host, traffic.addresses[0].port)?;
            fs::create_dir(traffic.outbox(partner))?;
            chown(traffic.outbox(partner), Some(OldHost::USER_ID), None)?;
        }
        Ok(traffic)
    }

    pub(super) fn home(&self, id: &str) -> PathBuf {
        self.host.path("home").join(id)
    }

    /// Where the mainframe puts the partner's statements.
    fn outbox(&self, partner: &Partner) -> PathBuf {
        self.home(&format!("{}.statements", partner.id))
    }

    /// Each partner visits once. If there is `business`, it has a new payment, and the mainframe has a new statement for it.
    pub(super) async fn round(&self, business: bool) -> Result<Failures> {
        let round = format!("round-{}", self.ledger.lock().rounds);
        for partner in &self.partners {
            fs::create_dir(partner.folder.join(&round))?;
            if business {
                let payment = format!("pay-{}-{round}.{}", partner.id, partner.format);
                let statement = format!("{}-{round}.txt", partner.id);
                fs::write(partner.folder.join("send").join(&payment), &payment)?;
                fs::write(self.host.path(&statement), &statement)?;
                fs::rename(self.host.path(&statement), self.outbox(partner).join(&statement))?;
                self.ledger.lock().statements.push(statement);
            }
        }
        let ports = [self.addresses[0].port, self.addresses[1].port];
        let failures = partners::visit(&self.partners, self.folder.path(), ports, &round).await?;
        let mut ledger = self.ledger.lock();
        for partner in self.partners.iter().filter(|partner| !failures.contains_key(&partner.name)) {
            for name in names_in(&partner.folder.join("send"))? {
                ledger.payments.push(take(&partner.folder.join("send"), name)?);
            }
            for name in names_in(&partner.folder.join(&round))? {
                ensure!(name.starts_with(&partner.id), "{} got {name}", partner.id);
                ledger.collected.push(take(&partner.folder.join(&round), name)?);
            }
        }
        ledger.rounds += 1;
        Ok(failures)
    }

    /// Repeats rounds, in which no visit may fail.
    pub(super) async fn go_on(&self, is_last: impl Fn() -> bool) -> Result<()> {
        while !is_last() {
            let failures = self.round(true).await?;
            ensure!(failures.is_empty(), "round {}: {failures:#?}", self.ledger.lock().rounds);
        }
        Ok(())
    }

    /// Waits until each partner has begun and ended a visit.
    pub(super) async fn whole_round(&self) -> Result<()> {
        let wanted = self.ledger.lock().rounds + 2;
        wait_until("a whole round", 4 * DEADLINE, async || Ok((self.ledger.lock().rounds >= wanted).then_some(())))
            .await
    }

    /// Runs the old server's jobs and the mainframe. Ends only with an error.
    pub(super) async fn serve(&self) -> Result<()> {
        let mut ticks = tokio::time::interval(Duration::from_millis(200));
        loop {
            ticks.tick().await;
            self.run_jobs()?;
        }
    }

    fn run_jobs(&self) -> Result<()> {
        let mut ledger = self.ledger.lock();
        let is_complete = |name: &String| name.ends_with(".csv") || name.ends_with(".xml");
        for partner in &self.partners {
            let inbox = self.home(&partner.id).join("in");
            for name in names_in(&inbox)?.into_iter().filter(|name| is_complete(name) && name.starts_with("pay-")) {
                ledger.booked[0].push(take(&inbox, name)?);
            }
            let from = self.outbox(partner);
            let to = self.home(&partner.id).join("out");
            for name in names_in(&from)?.iter().filter(|_| !ledger.switched_off.contains(&partner.id)) {
                fs::rename(from.join(name), to.join(name))?;
            }
        }
        // The mainframe books whatever Flotilla delivers, so an old file would be found.
        let inbox = self.home(SERVICE.0).join("in");
        for name in names_in(&inbox)?.into_iter().filter(is_complete) {
            ledger.booked[1].push(take(&inbox, name)?);
        }
        Ok(())
    }

    /// Whether each payment is booked once and each statement is collected once, and nothing else.
    pub(super) fn check_ledger(&self) -> Result<()> {
        let ledger = self.ledger.lock();
        let pairs = [(&ledger.payments, ledger.booked.concat()), (&ledger.statements, ledger.collected.clone())];
        for (made, arrived) in pairs {
            let count = |name: &String| arrived.iter().filter(|other| *other == name).count();
            let wrong =
                made.iter().filter(|name| count(name) != 1).chain(arrived.iter().filter(|name| !made.contains(name)));
            let wrong = sorted(wrong.map(|name| format!("{name} arrived {} times", count(name))));
            ensure!(wrong.is_empty(), "{wrong:#?}");
        }
        Ok(())
    }
}
