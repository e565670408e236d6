//! Signs and encrypts one file, and decrypts and verifies it: as AS2 messages of Flotilla, and with `openssl cms`. Both use RSA with 2,048
//! bits, SHA-256 and AES-256-CBC. Flotilla's time also includes HTTP, and storing the message or the file on two nodes.

use std::fs;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

use super::account::CaseAccount;
use super::{Spent, timed};
use crate::compare::contents::{check_copy, write_random};
use crate::compare::programs::{output_of, seconds_of};
use crate::compare::sizes::Sizes;
use crate::compare::{RoundResult, Values};
use crate::testbed::Testbed;

/// The name of the partner, and of its account.
const PARTNER: &str = "as2";
const FILE: &str = "file.bin";
/// The MIME headers that Flotilla puts before the file.
const HEAD: &str = "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: binary\r\n\
                    Content-Disposition: attachment; filename=\"file.bin\"\r\n\r\n";

/// The files of one round. Both sides have the same key, so any message can be opened with it.
struct As2Folder<'a> {
    dir: &'a Path,
    megabytes: f64,
}

impl<'a> As2Folder<'a> {
    async fn make(dir: &'a Path, sizes: &Sizes) -> Result<Self> {
        let folder = Self { dir, megabytes: (sizes.step_mib << 20) as f64 / 1e6 };
        fs::create_dir_all(dir)?;
        write_random(&dir.join(FILE), sizes.step_mib << 20)?;
        let mut entity = fs::File::create(dir.join("entity"))?;
        entity.write_all(HEAD.as_bytes())?;
        io::copy(&mut fs::File::open(dir.join(FILE))?, &mut entity)?;
        folder.openssl("req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out certificate.pem -subj /CN=as2").await?;
        Ok(folder)
    }

    /// Returns the seconds that the command took.
    async fn openssl(&self, line: &str) -> Result<f64> {
        seconds_of(Command::new("openssl").args(line.split(' ')).current_dir(self.dir)).await
    }

    /// Writes `message`, and returns the seconds that this took.
    async fn seal(&self) -> Result<f64> {
        let sign = "cms -sign -binary -crlfeol -stream -in entity -signer certificate.pem -inkey key.pem -out signed";
        let encrypt = "cms -encrypt -binary -stream -aes256 -in signed -outform DER -out message certificate.pem";
        Ok(self.openssl(sign).await? + self.openssl(encrypt).await?)
    }

    /// Checks that `message` holds the file, and returns the seconds that opening it took.
    async fn open(&self) -> Result<f64> {
        let decrypt =
            "cms -decrypt -binary -inform DER -in message -recip certificate.pem -inkey key.pem -out decrypted";
        let verify = "cms -verify -binary -crlfeol -in decrypted -CAfile certificate.pem -out verified";
        let seconds = self.openssl(decrypt).await? + self.openssl(verify).await?;
        check_copy(&self.dir.join("entity"), &self.dir.join("verified"))?;
        Ok(seconds)
    }

    async fn add_partner(&self, testbed: &Testbed, url: &str) -> Result<()> {
        let certificate = fs::read_to_string(self.dir.join("certificate.pem"))?;
        let key = fs::read_to_string(self.dir.join("key.pem"))?;
        let settings = json!({"account": PARTNER, "their_name": "them", "our_name": "us", "identities": ["us"],
                              "certificates": certificate, "receipt": "none"});
        let requests: [(&str, Value); 2] = [
            ("us", json!({"password": key, "service": {"as2-identity": {"certificate": certificate}}})),
            (PARTNER, json!({"urls": [url], "service": {"as2-partner": settings}})),
        ];
        for (name, request) in requests {
            testbed.administrator(0)?.put_integration(name, &serde_json::from_value(request)?).await?;
        }
        Ok(())
    }

    /// Posts `message` from memory, and measures until the signed receipt has arrived.
    async fn post(&self, testbed: &Testbed) -> Result<Spent> {
        let headers = [
            ("AS2-From", "them"),
            ("AS2-To", "us"),
            ("Message-ID", "<1@them>"),
            ("Content-Type", "application/pkcs7-mime; smime-type=enveloped-data"),
            ("Disposition-Notification-To", "them"),
            ("Disposition-Notification-Options", "signed-receipt-protocol=optional, pkcs7-signature"),
        ];
        let request = testbed.client()?.post(format!("{}/as2", testbed.node(0).transfer_url()));
        let request = headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        let request = request.body(fs::read(self.dir.join("message"))?);
        rustix::fs::sync();
        let exchange = async {
            let receipt = request.send().await?.error_for_status()?.text().await?;
            ensure!(receipt.contains("Received-Content-MIC"), "the message was refused: {receipt}");
            anyhow::Ok(())
        };
        timed(testbed, exchange).await
    }
}

/// Accepts one request, and returns its body.
async fn take_message(listener: &TcpListener) -> Result<Vec<u8>> {
    let mut stream = BufReader::new(listener.accept().await?.0);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(stream.read_line(&mut head).await? > 0, "the request has ended early");
    }
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")).context("no Content-Length")?;
    let mut body = vec![0; length.parse::<usize>()?];
    stream.read_exact(&mut body).await?;
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await?;
    Ok(body)
}

pub(in crate::compare) async fn measure_ours(testbed: &Testbed, dir: &Path, sizes: &Sizes) -> Result<Values> {
    let folder = As2Folder::make(dir, sizes).await?;
    let account = CaseAccount::add(testbed, PARTNER).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    folder.add_partner(testbed, &format!("http://{}/as2", listener.local_addr()?)).await?;

    folder.seal().await?;
    let received = folder.post(testbed).await?;
    account.download(FILE, &dir.join("copy")).await?;
    check_copy(&dir.join(FILE), &dir.join("copy"))?;

    let steps = ["select", "send site=as2"];
    let (sent, message) = tokio::try_join!(account.run(&steps), take_message(&listener))?;
    fs::write(dir.join("message"), message)?;
    folder.open().await?;
    let mut values = Values::new();
    for (name, spent) in [("as2_send", sent), ("as2_receive", received)] {
        values.insert(format!("{name}_mb_per_s"), folder.megabytes / spent.seconds);
        values.insert(format!("{name}_servers_us_per_mb"), spent.nodes_s * 1e6 / folder.megabytes);
    }
    Ok(values)
}

pub(in crate::compare) async fn measure_openssl(dir: &Path, sizes: &Sizes) -> Result<RoundResult> {
    let folder = As2Folder::make(dir, sizes).await?;
    let values = Values::from([
        ("as2_send_mb_per_s".to_owned(), folder.megabytes / folder.seal().await?),
        ("as2_receive_mb_per_s".to_owned(), folder.megabytes / folder.open().await?),
    ]);
    let version = output_of(Command::new("openssl").arg("version")).await?;
    Ok(RoundResult { about: format!("{}; two commands on local files, nothing synced", version.trim()), values })
}
