//! Sends responses to the client.
//!
//! A dedicated task sends them, and the task that reads requests never waits for it. A client that requests a whole file in advance reads
//! responses at its own pace, and its flow-control messages must still be read in the meantime. The amount of buffered file data is
//! bounded.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{BufMut, Bytes, BytesMut};
use flotilla_file_space::partner::Attributes;
use flotilla_file_space::{Counters, Problem, add, codes};
use flotilla_sftp_codec::kind::{ATTRS, DATA, EXTENDED_REPLY, HANDLE, NAME, STATUS, VERSION};
use flotilla_sftp_codec::{begin_packet, finish_packet, put_string, status};
use russh::ChannelWriteHalf;
use russh::server::Msg;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::attributes::write;

/// The limit on buffered file data per channel.
const DATA_BYTES_MAX: usize = 4 << 20;
/// The limit on other queued responses per channel. The server stops serving a client that does not read them.
const WAITING_MAX: usize = 100_000;
/// Small responses are batched up to this size.
const TOGETHER_BYTES: usize = 32 << 10;
/// `SSH_EXTENDED_DATA_STDERR` of RFC 4254.
const STANDARD_ERROR: u32 = 1;

/// The status codes that this server sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum StatusCode {
    Ok = status::OK,
    EndOfFile = status::EOF,
    NoSuchFile = status::NO_SUCH_FILE,
    PermissionDenied = status::PERMISSION_DENIED,
    Failure = status::FAILURE,
    BadMessage = status::BAD_MESSAGE,
    Unsupported = status::UNSUPPORTED,
}

struct QueuedResponse {
    packet: Bytes,
    /// Data sent after the packet, without copying.
    data: Vec<Bytes>,
    _room: Option<OwnedSemaphorePermit>,
    /// A line for the channel's standard error.
    notice: Option<String>,
}

/// The queue into which all tasks of a channel put their responses.
#[derive(Clone)]
pub(crate) struct ResponseQueue {
    sender: mpsc::UnboundedSender<QueuedResponse>,
    waiting: Arc<AtomicUsize>,
    room: Arc<Semaphore>,
}

/// The receiving end of the queue, drained by a dedicated task.
pub(crate) struct Outbox {
    receiver: mpsc::UnboundedReceiver<QueuedResponse>,
    waiting: Arc<AtomicUsize>,
}

pub(crate) fn answers() -> (ResponseQueue, Outbox) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let waiting = Arc::new(AtomicUsize::new(0));
    let room = Arc::new(Semaphore::new(DATA_BYTES_MAX));
    (ResponseQueue { sender, waiting: Arc::clone(&waiting), room }, Outbox { receiver, waiting })
}

/// Builds a packet that starts with its request id.
fn packet(kind: u8, id: u32, fill: impl FnOnce(&mut BytesMut)) -> Bytes {
    let mut out = begin_packet(kind, id);
    fill(&mut out);
    finish_packet(out, 0)
}

impl ResponseQueue {
    fn send(&self, packet: Bytes, data: Vec<Bytes>, room: Option<OwnedSemaphorePermit>) {
        self.queue(QueuedResponse { packet, data, _room: room, notice: None });
    }

    fn queue(&self, response: QueuedResponse) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        // If the receiver is gone, the client has disconnected.
        let _ = self.sender.send(response);
    }

    /// Whether the client keeps sending requests without reading the responses.
    pub(crate) fn are_too_many(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > WAITING_MAX
    }

    pub(crate) fn version(&self, extensions: &[(&str, &[u8])]) {
        let mut out = begin_packet(VERSION, 3);
        for (name, data) in extensions {
            put_string(&mut out, name);
            put_string(&mut out, data);
        }
        self.send(finish_packet(out, 0), Vec::new(), None);
    }

    pub(crate) fn status(&self, id: u32, status: StatusCode, text: &str) {
        let packet = packet(STATUS, id, |out| {
            out.put_u32(status as u32);
            put_string(out, text);
            put_string(out, "en");
        });
        self.send(packet, Vec::new(), None);
    }

    pub(crate) fn ok(&self, id: u32) {
        self.status(id, StatusCode::Ok, "");
    }

    pub(crate) fn problem(&self, id: u32, problem: &Problem) {
        if problem.is_of(&codes::UPLOADS_FULL) {
            let notice = Some(format!("{}\r\n", problem.detail()));
            self.queue(QueuedResponse { packet: Bytes::new(), data: Vec::new(), _room: None, notice });
        }
        self.status(id, status_of(problem), problem.detail());
    }

    pub(crate) fn done(&self, id: u32, result: Result<(), Problem>) {
        match result {
            Ok(()) => self.ok(id),
            Err(problem) => self.problem(id, &problem),
        }
    }

    pub(crate) fn handle(&self, id: u32, handle: u32) {
        self.send(packet(HANDLE, id, |out| put_string(out, handle.to_be_bytes())), Vec::new(), None);
    }

    pub(crate) fn attributes(&self, id: u32, attributes: Attributes) {
        self.send(packet(ATTRS, id, |out| write(attributes, out)), Vec::new(), None);
    }

    /// Sends names with their `ls -l` lines.
    pub(crate) fn names(&self, id: u32, names: &[(String, String, Attributes)]) {
        let packet = packet(NAME, id, |out| {
            out.put_u32(names.len() as u32);
            for (name, line, attributes) in names {
                put_string(out, name);
                put_string(out, line);
                write(*attributes, out);
            }
        });
        self.send(packet, Vec::new(), None);
    }

    pub(crate) fn extended(&self, id: u32, fill: impl FnOnce(&mut BytesMut)) {
        self.send(packet(EXTENDED_REPLY, id, fill), Vec::new(), None);
    }

    /// Waits until there is buffer space for `bytes` bytes of file data.
    pub(crate) async fn room(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes.min(DATA_BYTES_MAX)).ok()?;
        Arc::clone(&self.room).acquire_many_owned(bytes).await.ok()
    }

    pub(crate) fn data(&self, id: u32, data: Vec<Bytes>, room: Option<OwnedSemaphorePermit>) {
        let length = data.iter().map(Bytes::len).sum::<usize>();
        let mut out = begin_packet(DATA, id);
        out.put_u32(length as u32);
        self.send(finish_packet(out, length), data, room);
    }
}

/// The status code that clients act on, and often the only thing they display.
fn status_of(problem: &Problem) -> StatusCode {
    let is_one_of = |codes: &[&codes::Code]| codes.iter().any(|code| problem.is_of(code));
    if is_one_of(&[&codes::NOT_FOUND, &codes::FOLDER_MISSING, &codes::PARENT_IS_FILE]) {
        StatusCode::NoSuchFile
    } else if is_one_of(&[
        &codes::NO_RIGHT,
        &codes::NOT_ROUTED,
        &codes::ACCOUNT_DISABLED,
        &codes::ACCOUNT_CHANGED,
        &codes::LOCKED,
        &codes::TOP_FOLDER,
    ]) {
        StatusCode::PermissionDenied
    } else {
        StatusCode::Failure
    }
}

impl Outbox {
    /// Sends responses until all senders are dropped, then closes the channel.
    ///
    /// OpenSSH hides the text of a status, but shows standard error. Other clients get no notices, because they may not expect any.
    pub(crate) async fn deliver(mut self, channel: ChannelWriteHalf<Msg>, counters: Arc<Counters>, is_openssh: bool) {
        let mut together = BytesMut::new();
        while let Some(first) = self.receiver.recv().await {
            let mut next = Some(first);
            while let Some(answer) = next.take() {
                self.waiting.fetch_sub(1, Ordering::Relaxed);
                if let Some(notice) = answer.notice.filter(|_| is_openssh)
                    && channel.extended_data_bytes(STANDARD_ERROR, notice).await.is_err()
                {
                    return;
                }
                together.extend_from_slice(&answer.packet);
                for piece in &answer.data {
                    add(&counters.bytes_out, piece.len() as u64);
                    if together.len() + piece.len() <= TOGETHER_BYTES {
                        together.extend_from_slice(piece);
                        continue;
                    }
                    let before = together.split().freeze();
                    if channel.data_bytes(before).await.is_err() || channel.data_bytes(piece.clone()).await.is_err() {
                        return;
                    }
                }
                if together.len() < TOGETHER_BYTES {
                    next = self.receiver.try_recv().ok();
                }
            }
            if !together.is_empty() && channel.data_bytes(together.split().freeze()).await.is_err() {
                return;
            }
        }
        // Without an exit status, `scp` reports a failure.
        let _ = channel.exit_status(0).await;
        let _ = channel.eof().await;
        let _ = channel.close().await;
    }
}
