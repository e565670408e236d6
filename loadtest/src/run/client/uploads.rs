//! Resumable uploads (tus 1.0.0). The first half is sent during the load and the rest once the faults are over. The acknowledged bytes must
//! still be there.

use base64::Engine;
use bytes::Bytes;
use reqwest::{Method, Response, StatusCode};

use super::LoadClient;
use super::ledger::Receipt;
use super::outcome::{AttemptOutcome, again, cause, judge};

const MEDIA_TYPE: &str = "application/offset+octet-stream";
const OFFSET: &str = "upload-offset";

fn offset_of(answer: &Response) -> Option<u64> {
    answer.headers().get(OFFSET)?.to_str().ok()?.parse().ok()
}

impl LoadClient {
    fn tus(&self, method: Method, url: String, number: u64) -> reqwest::RequestBuilder {
        let timeout = self.time_for(self.contents(number).length);
        self.request(method, url, number).header("tus-resumable", "1.0.0").timeout(timeout)
    }

    fn bytes_of(&self, number: u64) -> Bytes {
        self.contents(number).chunks().flatten().collect()
    }

    /// Each attempt starts a new upload. An upload whose response was lost expires on its own.
    pub(super) async fn begin_upload(&self, gateway: &str, number: u64) -> AttemptOutcome {
        let contents = self.bytes_of(number);
        let half = contents.len() / 2;
        let path = self.file_url("", number);
        let path = base64::engine::general_purpose::STANDARD.encode(path.trim_start_matches("/files/"));
        let request = self.tus(Method::POST, format!("{gateway}/uploads"), number);
        let request = request.header("upload-length", contents.len()).header("upload-metadata", format!("path {path}"));
        let answer = match request.header("content-type", MEDIA_TYPE).body(contents.slice(..half)).send().await {
            Ok(answer) => answer,
            Err(error) => return again(&error),
        };
        let location = answer.headers().get("location").and_then(|value| value.to_str().ok()).map(str::to_owned);
        match location {
            Some(location) if answer.status() == StatusCode::CREATED && offset_of(&answer) == Some(half as u64) => {
                AttemptOutcome::Done { bytes: half as u64, receipt: Receipt::Upload(location) }
            }
            _ if answer.status().is_success() => {
                AttemptOutcome::Again("the first part did not arrive in full".to_owned())
            }
            _ => judge(answer, 0, Receipt::None).await,
        }
    }

    /// Sends the rest. The inner error describes a problem with the acknowledged part; the outer error means that the node gave no usable
    /// response.
    pub(super) async fn end_upload(&self, gateway: &str, number: u64) -> Result<Result<(), String>, String> {
        let location = self.ledger.lock().uploads.get(&number).cloned().ok_or("it was never started")?;
        let contents = self.bytes_of(number);
        let url = format!("{gateway}{location}");
        let answer = self.tus(Method::HEAD, url.clone(), number).send().await.map_err(|error| cause(&error))?;
        if answer.status() == StatusCode::NOT_FOUND {
            return Ok(Err("its acknowledged part is gone".to_owned()));
        }
        let offset = offset_of(&answer).ok_or_else(|| format!("{url}: {}", answer.status()))? as usize;
        if offset < contents.len() / 2 || offset > contents.len() {
            return Ok(Err(format!("{offset} bytes of its acknowledged part remain")));
        }
        if offset < contents.len() {
            let request = self.tus(Method::PATCH, url.clone(), number).header(OFFSET, offset);
            let request = request.header("content-type", MEDIA_TYPE).body(contents.slice(offset..));
            let status = request.send().await.map_err(|error| cause(&error))?.status();
            if !status.is_success() {
                return Err(format!("{url}: {status}"));
            }
        }
        Ok(Ok(()))
    }
}
