//! A client for the gateway's `/files` endpoint. The body of a `PUT` is sent step by step.

use bytes::Bytes;
use futures::channel::mpsc::{UnboundedSender, unbounded};
use reqwest::{Body, Method, RequestBuilder, StatusCode};
use tokio::task::JoinHandle;

use super::{ClientResult, Failure, no_answer};

pub(crate) struct HttpsClient {
    http: reqwest::Client,
    gateway: String,
    account: String,
    password: String,
    put: Option<Put>,
}

struct Put {
    /// Bounded by the length of the upload.
    body: UnboundedSender<std::io::Result<Bytes>>,
    /// The task ends when the response arrives or this value is dropped.
    request: JoinHandle<ClientResult<Bytes>>,
}

impl Drop for Put {
    fn drop(&mut self) {
        self.request.abort();
    }
}

async fn answer(request: RequestBuilder) -> ClientResult<Bytes> {
    let lost = |error: reqwest::Error| no_answer(format!("{:#}", anyhow::Error::from(error.without_url())));
    let response = request.send().await.map_err(lost)?;
    let status = response.status();
    let body = response.bytes().await.map_err(lost)?;
    if status.is_success() {
        return Ok(body);
    }
    let problem: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    let text = format!("{} {}", status.as_u16(), problem["detail"].as_str().unwrap_or_default());
    Err(match status {
        StatusCode::NOT_FOUND => Failure::Missing(text),
        _ if problem["code"] == "quota-exceeded" => Failure::Quota(text),
        _ if status.is_server_error() => Failure::TryAgain(text),
        _ => Failure::Refused(text),
    })
}

impl HttpsClient {
    pub(super) fn new(http: reqwest::Client, gateway: &str, account: &str, password: &str) -> Self {
        Self {
            http,
            gateway: gateway.to_owned(),
            account: account.to_owned(),
            password: password.to_owned(),
            put: None,
        }
    }

    fn request(&self, method: Method, name: &str) -> RequestBuilder {
        let request = self.http.request(method, format!("{}/files/{name}", self.gateway));
        request.basic_auth(&self.account, Some(&self.password))
    }

    pub(super) async fn size(&mut self, name: &str) -> ClientResult<u64> {
        self.download(name).await.map(|contents| contents.len() as u64)
    }

    pub(super) async fn download(&mut self, name: &str) -> ClientResult<Vec<u8>> {
        answer(self.request(Method::GET, name)).await.map(Vec::from)
    }

    pub(super) fn open(&mut self, name: &str, length: usize) {
        let (body, chunks) = unbounded();
        let request = self.request(Method::PUT, name).header("content-length", length);
        self.put = Some(Put { body, request: tokio::spawn(answer(request.body(Body::wrap_stream(chunks)))) });
    }

    pub(super) async fn send(&mut self, bytes: Bytes) -> ClientResult<()> {
        let put = self.put.as_ref().ok_or_else(|| no_answer("no upload is open"))?;
        // If the request has ended already, `finish` reports why.
        let _ = put.body.unbounded_send(Ok(bytes));
        Ok(())
    }

    pub(super) async fn finish(&mut self) -> ClientResult<()> {
        let mut put = self.put.take().ok_or_else(|| no_answer("no upload is open"))?;
        put.body.close_channel();
        (&mut put.request).await.map_err(no_answer)?.map(drop)
    }

    pub(super) async fn rename(&mut self, from: &str, to: &str) -> ClientResult<()> {
        let method = Method::from_bytes(b"MOVE").map_err(no_answer)?;
        answer(self.request(method, from).header("destination", format!("/files/{to}"))).await.map(drop)
    }

    pub(super) async fn delete(&mut self, name: &str) -> ClientResult<()> {
        answer(self.request(Method::DELETE, name)).await.map(drop)
    }
}
