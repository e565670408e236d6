//! File operations (uploads, downloads, renames, deletions and corrupt uploads), and their verification after the load.

use futures::stream;
use reqwest::{Method, StatusCode};

use super::ledger::Receipt;
use super::outcome::{AttemptOutcome, again, cause, compare, judge};
use super::{LoadClient, SILENCE};
use crate::run::contents::Contents;
use crate::scenario::LoadKind;

/// An all-zero checksum, which matches no file that a load sends.
const WRONG_DIGEST: &str = "sha-256=:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:";

fn body(contents: Contents) -> reqwest::Body {
    reqwest::Body::wrap_stream(stream::iter(contents.chunks().map(Ok::<_, std::io::Error>)))
}

impl LoadClient {
    /// Puts a thousand files in each folder, because real partners' folders are limited in size too.
    pub(crate) fn file_url(&self, gateway: &str, number: u64) -> String {
        format!("{gateway}/files/{}/{number}.bin", number / 1000)
    }

    /// Names an operation in a report.
    pub(crate) fn label(&self, number: u64) -> String {
        if self.load.kind == LoadKind::History { format!("history {number}") } else { self.file_url("", number) }
    }

    /// The URL of a file after it was renamed.
    fn renamed_url(&self, gateway: &str, number: u64) -> String {
        format!("{gateway}/files/renamed/{}/{number}.bin", number / 1000)
    }

    /// Uploads only if the file does not exist, so that a retry after a lost response stores nothing twice.
    pub(super) async fn upload(&self, gateway: &str, number: u64, attempt: u64) -> AttemptOutcome {
        let contents = self.contents(number);
        let request = self.request(Method::PUT, self.file_url(gateway, number), number);
        let request = request.header("content-length", contents.length).header("if-none-match", "*");
        let answer = match request.timeout(self.time_for(contents.length)).body(body(contents)).send().await {
            Ok(answer) => answer,
            Err(error) => return again(&error),
        };
        let was_stored = attempt > 0 && answer.status() == StatusCode::PRECONDITION_FAILED;
        if was_stored {
            return AttemptOutcome::Done { bytes: contents.length, receipt: Receipt::File };
        }
        judge(answer, contents.length, Receipt::File).await
    }

    /// Sends contents that do not match the declared checksum. Succeeds if the upload is refused.
    pub(super) async fn upload_damaged(&self, gateway: &str, number: u64) -> AttemptOutcome {
        let contents = self.contents(number);
        let request = self.request(Method::PUT, self.file_url(gateway, number), number);
        let request = request.header("content-length", contents.length).header("repr-digest", WRONG_DIGEST);
        let answer = match request.timeout(self.time_for(contents.length)).body(body(contents)).send().await {
            Ok(answer) => answer,
            Err(error) => return again(&error),
        };
        match answer.status() {
            StatusCode::BAD_REQUEST => AttemptOutcome::Done { bytes: 0, receipt: Receipt::File },
            status if status.is_success() => {
                self.contradicted(number, "it was accepted with the checksum of another file")
            }
            _ => judge(answer, 0, Receipt::None).await,
        }
    }

    pub(super) async fn rename(&self, gateway: &str, number: u64, attempt: u64) -> AttemptOutcome {
        let Ok(method) = Method::from_bytes(b"MOVE") else {
            return AttemptOutcome::Refused("MOVE is not a valid method".to_owned());
        };
        let request = self.request(method, self.file_url(gateway, number), number);
        let request = request.header("destination", self.renamed_url("", number)).timeout(SILENCE);
        self.change(request, number, attempt).await
    }

    pub(super) async fn delete(&self, gateway: &str, number: u64, attempt: u64) -> AttemptOutcome {
        let request = self.request(Method::DELETE, self.file_url(gateway, number), number).timeout(SILENCE);
        self.change(request, number, attempt).await
    }

    /// Renames or deletes an acknowledged file. If a retry finds the file gone, an earlier try succeeded and its response was lost.
    async fn change(&self, request: reqwest::RequestBuilder, number: u64, attempt: u64) -> AttemptOutcome {
        match request.send().await {
            Ok(answer) if answer.status() != StatusCode::NOT_FOUND => judge(answer, 0, Receipt::File).await,
            Ok(_) if attempt > 0 => AttemptOutcome::Done { bytes: 0, receipt: Receipt::File },
            Ok(_) => self.contradicted(number, "it was acknowledged but is missing"),
            Err(error) => again(&error),
        }
    }

    fn contradicted(&self, number: u64, what: &str) -> AttemptOutcome {
        let text = format!("{}: {what}", self.file_url("", number));
        self.ledger.lock().contradictions.push(text.clone());
        AttemptOutcome::Refused(text)
    }

    pub(super) async fn download(&self, gateway: &str, number: u64) -> AttemptOutcome {
        // Pick one of the files that were uploaded beforehand.
        let file = number % u64::from(self.load.files);
        let contents = self.contents(file);
        let request = self.request(Method::GET, self.file_url(gateway, file), file);
        let answer = match request.timeout(self.time_for(contents.length)).send().await {
            Ok(answer) if answer.status().is_success() => answer,
            Ok(answer) => return judge(answer, 0, Receipt::None).await,
            Err(error) => return again(&error),
        };
        match compare(answer, contents).await {
            Ok(Ok(())) => AttemptOutcome::Done { bytes: contents.length, receipt: Receipt::None },
            Ok(Err(difference)) => self.contradicted(file, &format!("as served by {gateway}: {difference}")),
            Err(error) => again(&error),
        }
    }

    /// Reads a file back through a node, and checks that it reflects its operation. The inner error describes a mismatch; the outer error
    /// means that the node returned no usable response.
    pub(crate) async fn read_back(&self, number: u64, attempt: u64) -> Result<Result<(), String>, String> {
        // Use a different node from the one that accepted the file.
        let gateway = self.target.gateway(self.load.through, number, attempt + 1);
        let url = self.file_url(gateway, number);
        match self.load.kind {
            LoadKind::History => self.verify_history(number).await,
            LoadKind::Delete | LoadKind::Refusal => self.is_absent(url, number).await,
            LoadKind::Rename => match self.is_whole(self.renamed_url(gateway, number), number).await? {
                Ok(()) => self.is_absent(url, number).await,
                wrong => Ok(wrong),
            },
            LoadKind::Resumable => match self.end_upload(gateway, number).await? {
                Ok(()) => self.is_whole(url, number).await,
                wrong => Ok(wrong),
            },
            _ => self.is_whole(url, number).await,
        }
    }

    async fn is_whole(&self, url: String, number: u64) -> Result<Result<(), String>, String> {
        let contents = self.contents(number);
        let request = self.request(Method::GET, url.clone(), number).timeout(self.time_for(contents.length));
        let answer = request.send().await.map_err(|error| cause(&error))?;
        match answer.status() {
            status if status.is_success() => compare(answer, contents).await.map_err(|error| cause(&error)),
            StatusCode::NOT_FOUND => Ok(Err("it is missing".to_owned())),
            status => Err(format!("{url}: {status}")),
        }
    }

    async fn is_absent(&self, url: String, number: u64) -> Result<Result<(), String>, String> {
        let request = self.request(Method::HEAD, url.clone(), number).timeout(SILENCE);
        match request.send().await.map_err(|error| cause(&error))?.status() {
            StatusCode::NOT_FOUND => Ok(Ok(())),
            status if status.is_success() => Ok(Err("it has reappeared".to_owned())),
            status => Err(format!("{url}: {status}")),
        }
    }
}
