//! Partners move in from OpenSSH and vsftpd, by the commands of `docs/how-to/migration.md`. `PARTNERS=50` is the long form.
//!
//! | file | subject |
//! |---|---|
//! | `partners` | the partners' clients |
//! | `traffic` | payments and statements, and the old server's jobs |
//! | `rehearsal` | a prediction, the change, and the same traffic again |
//! | `files` | imports from a folder, and administrators who handle files |
//! | `logins` | passwords that are learned over FTPS and HTTPS |

mod files;
mod logins;
mod partners;
mod rehearsal;
mod traffic;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;

use self::traffic::{SERVICE, Traffic};
use super::shell;
use crate::common::{DEADLINE, Scene, binary};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/how-to/migration.md");
/// Each client with a password, and each SFTP client with a key.
const PARTNERS: usize = 8;
/// The wave that moves back.
const RETURNING: usize = 2;

struct Move {
    scene: Scene,
    traffic: Traffic,
}

fn port_of(address: &str) -> Result<u16> {
    Ok(address.rsplit(':').next().context("no port")?.parse()?)
}

impl Move {
    /// Runs the commands of a section of the page, with real things in place of its invented ones.
    async fn follow(&self, title: &str, stand_ins: &[(&str, String)]) -> Result<()> {
        let page = fs::read_to_string(PAGE)?;
        let section =
            page.split("\n## ").find(|section| section.lines().next() == Some(title)).context("no such section")?;
        let commands: Vec<&str> = section.lines().filter_map(|line| line.strip_prefix("    ")).collect();
        ensure!(!commands.is_empty(), "{title} has no commands");
        let host = &self.traffic.host;
        let always = [
            ("old.example.org", format!("127.0.0.1:{}", host.sftp_port)),
            ("SHA256:…", host.fingerprint()?),
            ("/mnt/old", self.mounted()),
            ("--every 1m", format!("--every {}s", 2 + self.traffic.partners.len() / 8)),
            (" deletes'", " deletes stable_for=1s'".to_owned()),
        ];
        let script =
            always.iter().chain(stand_ins).fold(commands.join("\n"), |text, (shown, real)| text.replace(shown, real));
        let program = binary().display();
        let config = self.scene.cluster.nodes[0].config_file();
        // A file may leave the old server during an import. The imported files are checked at the end.
        let function = format!(
            "flotilla() {{ if [ $1 = import ]; then '{program}' \"$@\" >&2; else '{program}' \"$@\" --config '{}' >&2 || [ $? = 5 -a $1 = file ]; fi; }}",
            config.display()
        );
        shell(self.traffic.folder.path(), &format!("{function}\n{script}")).await.map(drop)
    }

    /// The old host's disk. Its `etc` is at the top, and its homes have the same paths as on this machine.
    fn mounted(&self) -> String {
        self.traffic.folder.path().join("mnt").display().to_string()
    }

    async fn prepare(&self) -> Result<()> {
        let at = self.traffic.host.folder.path().display();
        let mounted = self.mounted();
        let old_files = "for home in home/p??; do mkdir $home/empty; echo paid > $home/in/2019.csv; touch -d 2019-05-01T10:00Z $home/in/2019.csv; chown -R --reference=$home $home; done";
        shell(self.traffic.host.folder.path(), old_files).await?;
        let script = format!(
            "mkdir -p {mounted}{at}; cp -a {at}/etc {mounted}; cp -a {at}/etc {at}/home {mounted}{at}
             cp -a {at}/pam.d {mounted}/etc; install -D /bin/sh {mounted}/bin/sh
             cat {at}/server.key {at}/server.pem {at}/ca.pem > files.pem; echo '{}' > mover.txt",
            SERVICE.1
        );
        shell(self.traffic.folder.path(), &script).await.map(drop)
    }

    /// The account of each partner, by the partner's id.
    async fn accounts(&self) -> Result<BTreeMap<String, String>> {
        let file: toml::Table = fs::read_to_string(self.traffic.folder.path().join("accounts.toml"))?.parse()?;
        let accounts = file["accounts"].as_table().context("no accounts")?;
        let of =
            |id: &str| accounts.iter().find(|(_, row)| row["variables"].to_string().contains(&format!("/home/{id}\"")));
        let named = |partner: &partners::Partner| Some((partner.id.clone(), of(&partner.id)?.0.clone()));
        self.traffic.partners.iter().map(|partner| named(partner).context("a partner has no account")).collect()
    }

    /// In the short form, one wave stays and one moves back. Each has all kinds of client.
    fn waves(&self) -> usize {
        if self.traffic.partners.len() > PARTNERS { 3 } else { 2 }
    }

    fn wave(&self, number: usize) -> impl Iterator<Item = &partners::Partner> {
        let size = self.traffic.partners.len().div_ceil(self.waves());
        self.traffic.partners.iter().skip((number - 1) * size).take(size)
    }

    /// The routes that take over from the old server's jobs.
    async fn write_own_routes(&self) -> Result<()> {
        let inbox = self.traffic.home(SERVICE.0).join("in");
        let every = 2 + self.traffic.partners.len() / 8;
        let payments =
            format!("--step 'when folder=in' --step 'send site=old folder={}' --step delete", inbox.display());
        self.scene.run(&format!("route set --shared payments --group old-server {payments}")).await?;
        let statements = "--step 'fetch site=old folder={partner.old_home}.statements into=out deletes stable_for=1s'";
        self.scene
            .run(&format!("schedule set --shared statements --group old-server --every {every}s {statements}"))
            .await
            .map(drop)
    }

    async fn move_logins(&self) -> Result<()> {
        self.follow("Import the accounts", &[]).await?;
        self.follow("Keep the server's identity", &[]).await?;
        self.follow("Pass files on", &[]).await?;
        self.write_own_routes().await?;
        self.follow("Copy the files", &[]).await?;
        let node = &self.scene.cluster.nodes[1];
        self.traffic.addresses[0].redirect(port_of(&node.sftp_address())?);
        self.traffic.addresses[1].redirect(port_of(&node.ftps_address())?);
        self.traffic.whole_round().await?;
        self.follow("Move the address", &[]).await
    }

    async fn move_flows(&self) -> Result<()> {
        let accounts = self.accounts().await?;
        for number in 1..=self.waves() {
            let members: Vec<&str> = self.wave(number).map(|partner| accounts[&partner.id].as_str()).collect();
            self.traffic.ledger.lock().switched_off.extend(self.wave(number).map(|partner| partner.id.clone()));
            self.follow("Move a wave", &[("wave-1", format!("wave-{number}")), ("acme globex", members.join(" "))])
                .await?;
            self.traffic.whole_round().await?;
        }
        self.follow("Move a wave back", &[("wave-1", format!("wave-{RETURNING}"))]).await?;
        for partner in self.wave(RETURNING) {
            let runs = format!("queue list --account {} --kind file.scheduled.statements", accounts[&partner.id]);
            self.scene.shows(&runs, "\"items\":[]").await?;
            self.traffic.ledger.lock().switched_off.remove(&partner.id);
        }
        self.traffic.whole_round().await
    }

    /// The partners collect until all statements have arrived.
    async fn settle(&self) -> Result<()> {
        for state in ["failed", "undelivered"] {
            let found = self.scene.run(&format!("transfer list --state {state} --contains pay- --limit 3")).await?;
            ensure!(found["items"] == serde_json::json!([]), "{found}");
        }
        wait_until("each file has arrived once", 2 * DEADLINE, async || {
            let failures = self.traffic.round(false).await?;
            ensure!(failures.is_empty(), "{failures:?}");
            self.traffic.check_ledger().map(Some)
        })
        .await
    }

    /// Flotilla has delivered payments of every wave, and the old server has booked the last ones of the wave that moved back.
    fn check_ways(&self, last_round: usize) -> Result<()> {
        let ledger = self.traffic.ledger.lock();
        for (number, partner) in
            (1..=self.waves()).flat_map(|number| self.wave(number).map(move |partner| (number, partner)))
        {
            let last = format!("pay-{}-round-{last_round}.{}", partner.id, partner.format);
            ensure!(ledger.booked[usize::from(number != RETURNING)].contains(&last), "{last} took the wrong way");
            ensure!(
                ledger.booked[1].iter().any(|name| name.contains(&partner.id)),
                "Flotilla never delivered for {}",
                partner.id
            );
        }
        Ok(())
    }

    async fn check_status_and_old_files(&self) -> Result<()> {
        self.follow("Copy the files", &[]).await?;
        let status = self.scene.run("migration status --limit all").await?;
        let accounts = self.accounts().await?;
        let rows: Vec<flotilla_api::PartnerMove> =
            serde_json::from_value(status.get("items").unwrap_or(&status).clone())?;
        for (number, partner) in
            (1..=self.waves()).flat_map(|number| self.wave(number).map(move |partner| (number, partner)))
        {
            let account = &accounts[&partner.id];
            let row = rows.iter().find(|row| row.account == *account).context("no row")?;
            let facts =
                (row.files.is_some(), row.logged_in_at.is_some(), row.password.name() == "learned", row.is_flow_moved);
            assert_eq!(facts, (true, true, partner.password.is_some(), number != RETURNING), "{row:?}");
            assert_eq!(self.scene.paths(account).await?, ["in/2019.csv"], "{account}");
        }
        // Flotilla has sent the old server no wrong password of a partner.
        let log = fs::read_to_string(self.traffic.host.path("sshd.log"))?;
        let failed: Vec<_> =
            log.lines().filter(|line| line.starts_with("Failed") && !line.contains("invalid user")).collect();
        ensure!(failed.is_empty(), "{failed:?}");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn partners_move_in_waves_under_traffic_and_notice_nothing() -> Result<()> {
    let count = std::env::var("PARTNERS").map_or(Ok(PARTNERS), |text| text.parse())?;
    let (scene, traffic) = tokio::try_join!(Scene::start(3), Traffic::prepare(count))?;
    let moving = Move { scene, traffic };
    moving.prepare().await?;
    let known_hosts = || moving.traffic.partners.iter().map(partners::Partner::known_hosts).collect::<Result<Vec<_>>>();
    let known_before = known_hosts()?;
    let is_moved = Cell::new(false);
    let whole = async {
        let procedure = async {
            moving.move_logins().await?;
            moving.move_flows().await?;
            is_moved.set(true);
            Ok(())
        };
        tokio::try_join!(moving.traffic.go_on(|| is_moved.get()), procedure)?;
        let last_round = moving.traffic.ledger.lock().rounds - 1;
        moving.settle().await?;
        moving.check_ways(last_round)?;
        moving.check_status_and_old_files().await?;
        moving.settle().await?;
        ensure!(known_hosts()? == known_before, "a client has changed its known_hosts");
        println!("{count} partners, {} payments and as many statements", count * (last_round + 1));
        moving.rehearse_and_compare().await
    };
    tokio::select! {
        result = whole => result,
        result = moving.traffic.serve() => result,
    }
}
