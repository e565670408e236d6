//! A day of the bank in `docs/examples/bank.toml`, with a duplicate, a dead site and a killed primary.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::Ordering;

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{DataSet, HabitServer, ZosServer};
use flotilla_test_servers::{smtp::SmtpServer, sshd::Sshd};
use futures::future::try_join_all;
use serde_json::Value;

use super::outages::Switch;
use crate::common::{DEADLINE, PASSWORD, Scene};

const CUSTOMERS: usize = 300;

/// The example as it is on a working day's morning, for a mail server without TLS.
fn example() -> String {
    let zones = ["Asia/Dhaka", "Africa/Abidjan", "America/Guatemala", "Pacific/Tarawa"];
    let zone = zones[(flotilla_clock::now_ms() / 3_600_000 % 24 / 6) as usize];
    let mut text = include_str!("../../../docs/examples/bank.toml").to_owned();
    for (from, to) in [
        ("Europe/Berlin", zone),
        ("mon-fri", "mon-sun"),
        ("calendar = \"settlement\"\n", ""),
        ("[mail_servers.relay]\n", "[mail_servers.relay]\nwithout_tls = true\n"),
    ] {
        assert!(text.contains(from), "{from}");
        text = text.replace(from, to);
    }
    text
}

fn payment(id: &str, declared_sum: &str, amounts: [&str; 2]) -> Vec<u8> {
    let transfers = amounts
        .map(|amount| format!("<CdtTrfTxInf><Amt><InstdAmt Ccy=\"EUR\">{amount}</InstdAmt></Amt></CdtTrfTxInf>"));
    let header = format!("<GrpHdr><MsgId>{id}</MsgId><NbOfTxs>2</NbOfTxs><CtrlSum>{declared_sum}</CtrlSum></GrpHdr>");
    let body = format!("<CstmrCdtTrfInitn>{header}<PmtInf>{}</PmtInf></CstmrCdtTrfInitn>", transfers.concat());
    format!("<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pain.001.001.09\">{body}</Document>").into_bytes()
}

fn usual_payment(id: &str) -> Vec<u8> {
    payment(id, "0.30", ["0.1", "0.20"])
}

fn statement(customer: usize) -> String {
    format!("camt053_470{customer:03}_20270301.xml")
}

fn sorted(files: impl IntoIterator<Item = Vec<u8>>) -> Vec<String> {
    let mut texts: Vec<_> = files.into_iter().map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).collect();
    texts.sort();
    texts
}

fn contents_of(folder: &Path) -> Result<Vec<Vec<u8>>> {
    std::fs::read_dir(folder)?.map(|entry| Ok(std::fs::read(entry?.path())?)).collect()
}

async fn items(scene: &Scene, line: &str) -> Result<Vec<Value>> {
    scene.run(line).await?["items"].as_array().cloned().context("no items")
}

/// Applies the example, with the warehouse at `warehouse_port` and both SFTP sites in folders of `sshd`.
async fn set_up(scene: &Scene, host: &ZosServer, sshd: &Sshd, warehouse_port: u16, smtp: &SmtpServer) -> Result<()> {
    scene.run("pgp generate customer --user-id c001@example.org").await?;
    let key = scene.run("pgp export customer").await?;
    let mut values = vec![
        ("HOST_URL".to_owned(), host.url()),
        ("HOST_CERTIFICATE".to_owned(), host.certificates().concat()),
        ("HOST_USER".to_owned(), HabitServer::USER.to_owned()),
        ("HOST_PASSWORD".to_owned(), HabitServer::PASSWORD.to_owned()),
        ("MAIL_URL".to_owned(), smtp.plain_url.clone()),
        ("C001_PGP_KEY".to_owned(), key["public_key"].as_str().with_context(|| format!("no key in {key}"))?.to_owned()),
    ];
    values.extend(["CORE", "C001", "C002"].map(|account| (format!("{account}_PASSWORD"), PASSWORD.to_owned())));
    for (site, secret, port) in [("WAREHOUSE", "PASSWORD", warehouse_port), ("C001", "SITE_PASSWORD", sshd.port)] {
        values.extend([
            (format!("{site}_URL"), format!("sftp://127.0.0.1:{port}{}/{site}", sshd.root.display())),
            (format!("{site}_HOST_KEY"), sshd.fingerprint.clone()),
            (format!("{site}_USER"), Sshd::USER.to_owned()),
            (format!("{site}_{secret}"), Sshd::PASSWORD.to_owned()),
        ]);
    }
    super::shell(&sshd.root, "mkdir -m 777 WAREHOUSE C001").await?;
    let file = tempfile::NamedTempFile::new()?;
    let lines: Vec<_> = values.iter().map(|(name, value)| format!("{name} = '''{value}'''")).collect();
    std::fs::write(&file, lines.join("\n"))?;
    let applied = scene.run_with_secret(&format!("apply - --values {}", file.path().display()), &example()).await?;
    let mut warnings = applied["warnings"].as_array().into_iter().flatten();
    assert!(warnings.all(|text| text.to_string().contains("easy to guess")), "{}", applied["warnings"]);
    scene.converged().await
}

/// Each customer but the first has its statement in its folder, and the statement of an unknown customer is kept.
async fn check_statements(scene: &Scene, sshd: &Sshd) -> Result<()> {
    let files = items(scene, "file list --limit 1000").await?;
    let place = |file: &Value| Some(format!("{}/{}", file["account"].as_str()?, file["path"].as_str()?));
    let places: BTreeSet<_> = files.iter().filter_map(place).filter(|place| place.contains("camt053")).collect();
    let expected = (2..=CUSTOMERS).map(|customer| format!("c{customer:03}/out/{}", statement(customer)));
    let events = items(scene, "queue list").await?;
    assert_eq!(places, expected.chain([format!("core/{}", statement(999))]).collect(), "{events:?}");
    assert_eq!(scene.get(0, "c002", &format!("out/{}", statement(2))).await?.1, b"statement 2");
    let failed = items(scene, "queue list --state failed").await?;
    assert!(failed.len() == 1 && failed[0].to_string().contains("number=470999"), "{failed:?}");

    let [encrypted] = &contents_of(&sshd.root.join("C001"))?[..] else { panic!("c001 must have one statement") };
    scene.partner("alice", &["decrypt keys=customer"]).await?;
    assert_eq!(scene.process("statement.pgp", encrypted.clone()).await?, "");
    assert_eq!(scene.get(0, "alice", "statement").await?.1, b"statement 1");
    Ok(())
}

/// Each outcome has one report, although the primary has died in between.
async fn check_status_reports(scene: &Scene) -> Result<()> {
    let mut reports = Vec::new();
    for account in ["c001", "c002"] {
        for path in scene.paths(account).await?.iter().filter(|path| path.starts_with("out/pain002_")) {
            let text = String::from_utf8(scene.get(0, account, path).await?.1)?;
            let field = |tag: &str| text.split(tag).nth(1).and_then(|rest| rest.split('<').next()).unwrap_or_default();
            assert_eq!(field("<OrgnlMsgNmId>"), "pain.001.001.09");
            reports.push(["<OrgnlMsgId>", "<GrpSts>", "<Cd>"].map(field).join(" ").replace(" NARR", ""));
        }
    }
    reports.sort();
    let expected = ["CUT PDNG", "LARGE ACTC", "LARGE PDNG", "RENT ACTC", "WAGES ACTC", "WAGES PDNG", "WAGES RJCT AM05"];
    assert_eq!(reports, expected);
    Ok(())
}

#[tokio::test]
async fn every_file_arrives_once_or_is_held_with_its_reason() -> Result<()> {
    let (mut scene, host, sshd, smtp) =
        tokio::try_join!(Scene::start(3), ZosServer::start(), Sshd::start(""), SmtpServer::start())?;
    let (warehouse, warehouse_port) = Switch::start(sshd.port).await?;
    host.define_group("PROD.SEPA.IN");
    set_up(&scene, &host, &sshd, warehouse_port, &smtp).await?;
    let primary = scene.primary_as_seen_by(0).await?;

    // An upload of a generation that the crash interrupts would have an unknown outcome, so the mainframe opens after it.
    scene.run("site pause host --reason 'the night batch is late'").await?;
    for first in (1..=CUSTOMERS).step_by(20) {
        let uploads = (first..first + 20).map(async |customer| {
            let contents = format!("statement {customer}").into_bytes();
            scene.upload(customer % 3, "core", &statement(customer), contents).await
        });
        try_join_all(uploads).await?;
    }
    let large = payment("LARGE", "2000000.01", ["2000000", "0.01"]);
    tokio::try_join!(
        scene.upload(0, "core", "camt053_470999_20270301.xml", b"for nobody".to_vec()),
        scene.upload(primary, "c001", "in/wages.xml", usual_payment("WAGES")),
        scene.upload((primary + 1) % 3, "c001", "in/wages-again.xml", usual_payment("WAGES")),
        scene.upload(primary, "c002", "in/rent.xml", usual_payment("RENT")),
        scene.upload(primary, "c002", "in/cut.xml", payment("CUT", "0.31", ["0.1", "0.2"])),
        scene.upload(primary, "c002", "in/large.xml", large.clone()),
    )?;
    scene.crash(primary).await?;

    let all_held = |page: &Value| page["items"].get(2).is_some();
    let page = scene.wait_for("three payments are held", 0, "transfer list --state held", all_held).await?;
    let held = page["items"].as_array().context("no items")?;
    let held_for = |reason: &str| {
        let found =
            held.iter().find(|row| row["holds"][0]["reason"].as_str().is_some_and(|text| text.contains(reason)));
        found.map(|row| row["id"].to_string()).with_context(|| format!("{reason}: {held:?}"))
    };
    scene.run(&format!("transfer reject {} --comment twice", held_for("has the same contents")?)).await?;
    scene.run(&format!("transfer release {} --comment confirmed", held_for("above the limit")?)).await?;
    let wrong_sum = held_for("0.31")?;

    scene.run("site resume host").await?;
    wait_until("the mainframe has the payments", DEADLINE, async || Ok((host.data_sets().len() >= 3).then_some(())))
        .await?;
    scene.shows("site show warehouse", "3 files wait").await?;
    warehouse.is_open.store(true, Ordering::SeqCst);
    scene.drained(0).await?;

    let paid = sorted([usual_payment("WAGES"), usual_payment("RENT"), large]);
    // The imitation pads the last record, even for variable lengths.
    let unpadded = |data_set: DataSet| data_set.bytes.into_iter().take_while(|byte| *byte != 0).collect();
    assert_eq!(sorted(host.data_sets().into_values().map(unpadded)), paid);
    assert_eq!(sorted(contents_of(&sshd.root.join("WAREHOUSE"))?), paid);
    let still_held: Vec<_> =
        items(&scene, "transfer list --state held").await?.iter().map(|row| row["id"].to_string()).collect();
    assert_eq!(still_held, [wrong_sum]);
    check_status_reports(&scene).await?;
    check_statements(&scene, &sshd).await?;
    scene.converged().await
}
