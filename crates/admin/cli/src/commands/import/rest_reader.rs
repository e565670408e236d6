//! Reads SecureTransport's lists over REST. Every request is a `GET` with the password, so the server keeps no session for it.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use flotilla_http_client::HttpPeer;
use flotilla_importer::securetransport::{Answers, Resource};
use flotilla_pki::{CERTIFICATES_MAX_BYTES, TrustStore, system_client_config, trusting_client_config};
use reqwest::header::{ACCEPT, REFERER};
use reqwest::{Client, StatusCode, Url};
use zeroize::Zeroizing;

use super::saved_answers::{KEY_BYTES_MAX, PAGE_BYTES_MAX, SavedAnswers};
use crate::exit::{USAGE, coded};
use crate::progress::Progress;

const API: &str = "/api/v2.0";
/// A busy server needs seconds for a few hundred entries.
const PAGE_ENTRIES: usize = 200;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// Enough for tens of thousands of keys, each of which needs a request.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(4 * 3600);

struct OldServer<'a> {
    client: Client,
    /// The address of the API, without a slash at its end.
    base: String,
    user: &'a str,
    password: Zeroizing<String>,
}

fn base_of(text: &str) -> Result<String> {
    let wrong = |problem: &str| coded(USAGE, format!("--url {problem}: give one like https://st.example.org:8444"));
    let url = Url::parse(text).map_err(|_| wrong("is not an address"))?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if url.scheme() != "https" && !(url.scheme() == "http" && is_loopback) {
        return Err(wrong("would send the password without encryption"));
    }
    if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
        return Err(wrong("has a user, a query or a fragment"));
    }
    Ok(format!("{}{API}", url.as_str().trim_end_matches('/').trim_end_matches(API)))
}

fn client(ca: Option<&Path>) -> Result<Client> {
    let tls = match ca {
        Some(file) => {
            let mut trust = TrustStore::new();
            let bytes = crate::saved_text::read_bytes(file, CERTIFICATES_MAX_BYTES as u64)?;
            trust.add_file(&bytes).map_err(|error| coded(USAGE, format!("{}: {error}", file.display())))?;
            trusting_client_config(&trust)?
        }
        None => system_client_config()?,
    };
    Ok(flotilla_http_client::builder(HttpPeer::Site, tls).timeout(REQUEST_TIMEOUT).build()?)
}

impl OldServer<'_> {
    /// A refused login ends the import, because further attempts would lock the administrator out.
    async fn get(&self, path: &str, accepted: &str, bytes_max: usize) -> Result<(StatusCode, Vec<u8>)> {
        let url = format!("{}/{path}", self.base);
        // The server refuses requests without a `Referer`, and wants the same one each time.
        let request = self.client.get(&url).header(REFERER, &self.base).header(ACCEPT, accepted);
        let cannot = || format!("cannot read {url}");
        let mut response = request.basic_auth(self.user, Some(&*self.password)).send().await.with_context(cannot)?;
        let status = response.status();
        ensure!(status != StatusCode::UNAUTHORIZED, "the old server has refused the password of {}", self.user);
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.with_context(cannot)? {
            ensure!(body.len() + chunk.len() <= bytes_max, "{}: the answer has more than {bytes_max} bytes", cannot());
            body.extend_from_slice(&chunk);
        }
        Ok((status, body))
    }

    async fn read_all(&self, saved: Option<&SavedAnswers>) -> Result<Answers> {
        let mut answers = Answers::default();
        let progress = Progress::on_terminal();
        for resource in Resource::ALL {
            let list = resource.path();
            let mut next = Some(0);
            while let Some(offset) = next {
                progress.say(&format!("reading {list}: {offset}"));
                let path = format!("{list}?limit={PAGE_ENTRIES}&offset={offset}");
                let body = match self.get(&path, "application/json", PAGE_BYTES_MAX).await? {
                    (StatusCode::OK, body) => body,
                    (StatusCode::FORBIDDEN, _) => {
                        bail!("{} may not read {list}: use a master administrator", self.user)
                    }
                    (status, _) => bail!("{}/{list} answers {status}: check the address and its port", self.base),
                };
                saved.map(|saved| saved.add_page(resource, offset, &body)).transpose()?;
                next = answers.add_page(resource, &body)?;
            }
        }
        for (count, id) in answers.key_ids().iter().enumerate() {
            progress.say(&format!("reading keys: {count}"));
            let path = format!("certificates/{id}?exportSSHPublicKey=true&sshPublicKeyFormat=openssh");
            // The report names each key that the server does not export.
            if let (StatusCode::OK, body) = self.get(&path, "multipart/mixed", KEY_BYTES_MAX).await? {
                saved.map(|saved| saved.add_key(id, &body)).transpose()?;
                answers.add_key(id, &body)?;
            }
        }
        Ok(answers)
    }
}

/// Takes the password from standard input.
pub(super) async fn read(url: &str, user: &str, ca: Option<&Path>, save: Option<&Path>) -> Result<Answers> {
    let base = base_of(url)?;
    let client = client(ca)?;
    let password = Zeroizing::new(crate::standard_input::read_line("the old server's password")?);
    let saved = save.map(SavedAnswers::create).transpose()?;
    let server = OldServer { client, base, user, password };
    let read = tokio::time::timeout(TOTAL_TIMEOUT, server.read_all(saved.as_ref())).await;
    let read = read.context("the old server has not finished within 4 hours").flatten();
    if let Some(folder) = save.filter(|_| read.is_err()) {
        // This removes only an empty folder, so that the command can be repeated after a wrong password.
        let _ = std::fs::remove_dir(folder);
    }
    read
}
