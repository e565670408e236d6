//! Streaming downloads of the data for a backup.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::unfold;
use futures::{Stream, StreamExt};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, RequestBuilder, Response};
use serde::Serialize;
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::{Answer, Client, ClientError, collect, success};
use flotilla_api::{
    BackupContentsRequest, BackupPermission, BackupStateRequest, DamagedBackup, Done, LOG_INDEX_HEADER, VerifiedBackup,
};

/// The timeout for a whole response. It is long because files may be large and the link slow.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(7 * 86_400);
/// The maximum wait for more bytes of a response.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// A streaming response, to be read on a thread that may block. Reading fails if the response is cut short.
pub struct AnswerReader {
    stream: Pin<Box<dyn Stream<Item = io::Result<Bytes>> + Send>>,
    piece: Bytes,
    runtime: Handle,
}

impl io::Read for AnswerReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            match self.runtime.block_on(self.stream.next()) {
                Some(piece) => self.piece = piece?,
                None => return Ok(0),
            }
        }
        let count = buffer.len().min(self.piece.len());
        buffer[..count].copy_from_slice(&self.piece.split_to(count));
        Ok(count)
    }
}

impl Client {
    /// Starts a backup, which is recorded in the audit log.
    pub async fn begin_backup(&self) -> Result<BackupPermission, ClientError> {
        self.read(self.request(Method::POST, "cluster/backup")).await
    }

    /// Records that a complete backup was verified.
    pub async fn record_backup(&self, backup: &VerifiedBackup) -> Result<Done, ClientError> {
        self.send(Method::POST, "cluster/backup/verified", backup, None).await
    }

    /// Ends the record of the last verified backup, unless the damaged archive is older.
    pub async fn record_damaged_backup(&self, backup: &DamagedBackup) -> Result<Done, ClientError> {
        self.send(Method::POST, "cluster/backup/damaged", backup, None).await
    }

    /// Returns the state and the log index at which it was captured.
    pub async fn back_up_state(&self, request: &BackupStateRequest) -> Result<(u64, AnswerReader), ClientError> {
        let response = self.open("cluster/backup/state", request).await?;
        let index = response.headers().get(LOG_INDEX_HEADER).and_then(|value| value.to_str().ok()?.parse().ok());
        Ok((index.unwrap_or_default(), reader(response)))
    }

    /// Streams contents as parts of an archive.
    pub async fn back_up_contents(&self, request: &BackupContentsRequest) -> Result<AnswerReader, ClientError> {
        Ok(reader(self.open("cluster/backup/contents", request).await?))
    }

    /// Returns the response of the first node that accepts the request, as soon as its headers arrive.
    pub(super) async fn open(&self, path: &str, body: &(impl Serialize + Sync)) -> Result<Response, ClientError> {
        let body = serde_json::to_vec(body).map_err(|source| ClientError::Encode { source })?;
        let request: RequestBuilder = self.request(Method::POST, path).header(CONTENT_TYPE, "application/json");
        self.open_stream(request.body(body)).await
    }

    /// Like [`Client::open`], for any request that changes nothing.
    pub(super) async fn open_stream(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let request = request.timeout(ANSWER_TIMEOUT).build();
        let request = request.map_err(|source| ClientError::Request { source })?;
        let mut failed = Vec::new();
        for index in self.nodes.in_turn() {
            let Some(mut request) = self.nodes.addressed(&request, index) else { break };
            if !self.log_in_elsewhere(&mut request, index) {
                continue;
            }
            match self.begin(request, index).await {
                Ok(response) => {
                    self.nodes.answered(index);
                    return Ok(response);
                }
                Err(error) if error.is_retryable() => failed.push(error),
                Err(error) => return Err(error),
            }
        }
        Err(ClientError::of_all(failed))
    }

    async fn begin(&self, request: reqwest::Request, index: usize) -> Result<Response, ClientError> {
        let place = self.nodes.place(index);
        let unfound = |source| ClientError::Unfound { url: place.clone(), source };
        let late = || unfound(io::ErrorKind::TimedOut.into());
        let found = timeout(self.patience, self.nodes.finder.find(request.url())).await;
        found.map_err(|_| late())?.map_err(unfound)?;
        // The request changes nothing, so it can be retried on another node after any error.
        let failed = |source| ClientError::Unreachable { url: place.clone(), source };
        let response = timeout(self.patience, self.http.execute(request)).await;
        let response = response.map_err(|_| late())?.map_err(failed)?;
        self.nodes.report_staleness(index, &response);
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let body = collect(response).await.map_err(failed)?.unwrap_or_default();
        match success(Answer { place: place.clone(), status, body, gaps: None }) {
            Err(error) => Err(error),
            Ok(answer) => Err(ClientError::Unexpected { url: answer.place, status: status.as_u16() }),
        }
    }
}

pub(super) fn reader(response: Response) -> AnswerReader {
    let stream = Box::pin(unfold(Some(response), |response| async move {
        let mut response = response?;
        match timeout(STALL_TIMEOUT, response.chunk()).await {
            Ok(Ok(Some(piece))) => Some((Ok(piece), Some(response))),
            Ok(Ok(None)) => None,
            Ok(Err(error)) => Some((Err(io::Error::other(error)), None)),
            Err(_) => Some((Err(io::ErrorKind::TimedOut.into()), None)),
        }
    }));
    AnswerReader { stream, piece: Bytes::new(), runtime: Handle::current() }
}
