//! Exchanges messages with other implementations, in both directions. The tests of `flotilla-as2` cover the many algorithms; these tests
//! cover the way through a node. The counterparts work on files, and the test carries those over HTTP.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use flotilla_as2::{Document, MessageId, Mic, Outcome, Receipt};
use reqwest::StatusCode;
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Command;

use super::endpoint::{Posted, ScriptedPartner};
use super::{RECIPIENT, SENDER, as2_url, confirmed, play_alice, play_bob, post_to, receipt_for, set_partner};
use crate::as2_client::{ALICE, BOB, identity, key_file};
use crate::common::Scene;

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/as2/bin/python");
const PYAS2: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/crates/security/as2/tests/partners/pyas2.py");
const BOUNCY_CASTLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/crates/security/as2/tests/partners/Partner.java");
const FILE: &[u8] = b"ISA*00*\nGS*PO\r\n\xff\x00end";
/// The paths of the first received files. All counterparts name their file `order 1.edi`.
const RECEIVED: [&str; 3] = ["order%201.edi", "order%201%20(2).edi", "order%201%20(3).edi"];

/// A cluster that plays both roles, and the counterpart's URL and folder.
struct Exchange {
    scene: Scene,
    endpoint: ScriptedPartner,
    folder: TempDir,
}

impl Exchange {
    async fn start() -> Result<Self> {
        let scene = Scene::start(1).await?;
        let endpoint = ScriptedPartner::start().await?;
        play_alice(&scene, &endpoint.url, &scene, json!({})).await?;
        play_bob(&scene, &scene, json!({})).await?;
        let exchange = Self { scene, endpoint, folder: tempfile::tempdir()? };
        for (name, ending) in [(ALICE, "crt"), (ALICE, "key"), (BOB, "crt"), (BOB, "key")] {
            exchange.write(&format!("{name}.{ending}"), key_file(name, ending)?)?;
        }
        exchange.write("file", FILE)?;
        Ok(exchange)
    }

    fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> Result<()> {
        Ok(std::fs::write(self.folder.path().join(name), contents)?)
    }

    fn read(&self, name: &str) -> Result<Vec<u8>> {
        std::fs::read(self.folder.path().join(name)).with_context(|| format!("cannot read {name}"))
    }

    fn document(&self, name: &str) -> Result<Document> {
        Ok(Document::from_bytes(&self.read(name)?)?)
    }

    fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.folder.path()).kill_on_drop(true);
        command
    }

    /// Returns the standard output.
    async fn run(&self, program: &str, arguments: &[&str]) -> Result<String> {
        let output = self.command(program, arguments).stdin(Stdio::null()).output().await;
        let output = output.with_context(|| format!("cannot run {program}; `cargo xtask test` installs it"))?;
        ensure!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    async fn openssl(&self, line: &str) -> Result<String> {
        self.run("openssl", &line.split(' ').collect::<Vec<_>>()).await
    }

    async fn java(&self, arguments: &[&str]) -> Result<String> {
        let libraries = ["bcprov", "bcutil", "bcpkix", "bcmail", "javax.mail", "javax.activation"];
        let path = libraries.map(|name| format!("/usr/share/java/{name}.jar")).join(":");
        let start = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path.as_str(), BOUNCY_CASTLE];
        self.run("java", &[start.as_slice(), arguments].concat()).await
    }

    /// Has the cluster send the file, and saves the request as `0.message`.
    async fn message_from_cluster(&self, name: &str) -> Result<(u64, Posted)> {
        let transfer = self.scene.upload(0, SENDER, name, FILE.to_vec()).await?;
        let posted = self.endpoint.request().await?;
        self.write("0.message", posted.message.to_bytes())?;
        Ok((transfer, posted))
    }

    /// Posts the counterpart's message with this number, checks the stored file, and returns the receipt.
    async fn deliver(&self, number: usize, message: &Document) -> Result<Document> {
        let (status, receipt) = post_to(&self.scene, 0, message).await?;
        let stored = self.scene.get(0, RECIPIENT, RECEIVED[number]).await?;
        let text = String::from_utf8_lossy(&receipt.body);
        ensure!(status == StatusCode::OK && stored == (StatusCode::OK, FILE.to_vec()), "message {number}: {text}");
        Ok(receipt)
    }

    /// Like [`Self::deliver`], for S/MIME without the headers of AS2. The receipt must report the counterpart's checksum.
    async fn deliver_smime(&self, number: usize, mic: &str) -> Result<Document> {
        let smime = self.document(&format!("{number}.message"))?;
        let id = format!("<{number}@counterpart>");
        let options = "signed-receipt-protocol=optional, pkcs7-signature; signed-receipt-micalg=optional, sha-256";
        let added = [
            ("AS2-From", ALICE),
            ("AS2-To", BOB),
            ("Message-ID", id.as_str()),
            ("Disposition-Notification-To", ALICE),
            ("Disposition-Notification-Options", options),
        ];
        let message = Document { headers: added.into_iter().chain(smime.headers.iter()).collect(), body: smime.body };
        let document = self.deliver(number, &message).await?;
        let receipt = Receipt::read(&document.headers, &document.body, &[identity(BOB)?.certificate().clone()])?;
        assert_eq!(
            receipt.judge(&MessageId::parse(&id)?, &mic.parse::<Mic>()?, true),
            Outcome::Delivered { warning: None }
        );
        Ok(document)
    }

    async fn openssl_mic(&self, name: &str) -> Result<String> {
        self.openssl(&format!("dgst -sha256 -binary -out digest {name}")).await?;
        Ok(format!("{}, sha-256", self.openssl("base64 -in digest").await?.trim()))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pyas2lib_sends_and_receives() -> Result<()> {
    let exchange = Exchange::start().await?;
    let cases = ["sha256 rsassa_pkcs1v15 aes_256_cbc -", "sha512 rsassa_pkcs1v15 aes_128_cbc zlib"];
    let mut command = exchange.command(PYTHON, &[PYAS2, "send", cases[0], cases[1]]);
    let mut python = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot run pyas2lib")?;
    let mut input = python.stdin.take().context("no input")?;
    let mut lines = BufReader::new(python.stdout.take().context("no output")?).lines();
    for (number, case) in cases.iter().enumerate() {
        assert_eq!(lines.next_line().await?.as_deref(), Some("sent"));
        let receipt = exchange.deliver(number, &exchange.document(&format!("{number}.message"))?).await?;
        exchange.write(&format!("{number}.receipt"), receipt.to_bytes())?;
        input.write_all(b"\n").await?;
        assert_eq!(lines.next_line().await?.as_deref(), Some("('processed', None)"), "{case}");
    }
    assert!(python.wait().await?.success());

    let scene = &exchange.scene;
    for mode in ["sync", "async"] {
        let settings = json!({"receipt": mode, "our_receipt_url": as2_url(scene, 0), "compression": "before-signing"});
        set_partner(scene, BOB, std::slice::from_ref(&exchange.endpoint.url), scene, settings).await?;
        let (transfer, posted) = exchange.message_from_cluster(mode).await?;
        exchange.run(PYTHON, &[PYAS2, "receive", "1"]).await?;
        assert_eq!(exchange.read("0.file")?, FILE);
        let receipt = exchange.document("0.receipt")?;
        posted.answer("200 OK", (mode == "sync").then_some(&receipt)).await?;
        if mode == "async" {
            assert_eq!(post_to(scene, 0, &receipt).await?.0, StatusCode::OK);
        }
        let report = confirmed(scene, 0, transfer).await?.steps.pop().context("no step")?.detail;
        assert!(!report.contains("warning"), "{report}");
    }
    Ok(())
}

/// Bouncy Castle has no receipts, so its checksums are compared with those in ours.
#[tokio::test(flavor = "multi_thread")]
async fn bouncy_castle_sends_and_receives() -> Result<()> {
    let exchange = Exchange::start().await?;
    let cases = [
        "binary SHA256withRSA AES256_CBC",
        "binary SHA256withRSAandMGF1 zlib AES256_GCM",
        "base64 zlib SHA256withRSA AES128_CBC",
    ];
    exchange.java(&["send", cases[0], cases[1], cases[2]]).await?;
    for number in 0..cases.len() {
        exchange.deliver_smime(number, &String::from_utf8(exchange.read(&format!("{number}.mic"))?)?).await?;
    }

    let (transfer, posted) = exchange.message_from_cluster("order.edi").await?;
    exchange.java(&["receive", "1"]).await?;
    assert_eq!(exchange.read("0.file")?, FILE);
    let mic: Mic = String::from_utf8(exchange.read("0.mic")?)?.parse()?;
    let receipt = receipt_for(&posted.message, Ok(&mic), Some(BOB))?;
    posted.answer("200 OK", Some(&receipt)).await?;
    confirmed(&exchange.scene, 0, transfer).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn openssl_sends_and_receives() -> Result<()> {
    let exchange = Exchange::start().await?;
    let head = "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: binary\r\n\
                Content-Disposition: attachment; filename=\"order 1.edi\"\r\n\r\n";
    exchange.write("entity", [head.as_bytes(), FILE].concat())?;
    exchange.openssl("cms -sign -binary -crlfeol -in entity -signer alice.crt -inkey alice.key -out signed").await?;
    exchange.openssl("cms -encrypt -binary -aes256 -in signed -out 0.message bob.crt").await?;
    let receipt = exchange.deliver_smime(0, &exchange.openssl_mic("entity").await?).await?;
    exchange.write("receipt", receipt.to_bytes())?;
    exchange.openssl("cms -verify -in receipt -CAfile bob.crt -no_check_time").await?;

    let (transfer, posted) = exchange.message_from_cluster("order.edi").await?;
    exchange.write("body", &posted.message.body)?;
    exchange.openssl("cms -decrypt -binary -inform DER -in body -recip bob.crt -inkey bob.key -out signed").await?;
    exchange.openssl("cms -verify -binary -crlfeol -in signed -CAfile alice.crt -no_check_time -out entity").await?;
    assert_eq!(exchange.document("entity")?.body, FILE);
    let id = posted.message_id();
    let mic = exchange.openssl_mic("entity").await?;
    let report = format!(
        "Content-Type: multipart/report; report-type=disposition-notification; boundary=part\r\n\r\n\
         --part\r\nContent-Type: text/plain\r\n\r\nReceived.\r\n\
         --part\r\nContent-Type: message/disposition-notification\r\n\r\n\
         Original-Message-ID: {id}\r\nDisposition: automatic-action/MDN-sent-automatically; processed\r\n\
         Received-Content-MIC: {mic}\r\n\r\n--part--\r\n"
    );
    exchange.write("report", report)?;
    exchange.openssl("cms -sign -binary -crlfeol -in report -signer bob.crt -inkey bob.key -out 0.receipt").await?;
    posted.answer("200 OK", Some(&exchange.document("0.receipt")?)).await?;
    confirmed(&exchange.scene, 0, transfer).await?;

    // The receipt that the cluster has kept still verifies.
    let kept = exchange.folder.path().join("kept.eml");
    exchange.scene.run(&format!("receipt as2 {transfer} --out {}", kept.display())).await?;
    assert!(exchange.openssl("cms -verify -in kept.eml -CAfile bob.crt -no_check_time").await?.contains(&id));
    Ok(())
}
