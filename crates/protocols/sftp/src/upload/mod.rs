//! Uploads. CLOSE is the receipt: it succeeds once the file is synced on enough nodes and committed.
//!
//! Each open file has a task. It handles the client's messages in order and feeds the bytes to the upload pipeline as one stream. For a
//! resuming client, the stream starts with the bytes that the cluster already has. A broken connection or a long pause leaves
//! an unfinished upload with all bytes but the last, because OpenSSH resumes only if the remote file is shorter than the local one.
//!
//! | file | subject |
//! |---|---|
//! | `inbox` | the client's messages, and their bytes in file order |
//! | `receiving` | the task of an open file |

mod inbox;
mod receiving;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_file_space::Problem;
use flotilla_file_space::partner::{self, LiveAttributes, Mode};
use flotilla_model::FilePath;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;

use crate::attributes::RequestedAttributes;
use crate::responses::ResponseQueue;
use crate::session::Partner;
use crate::wire::Write;
use inbox::{Inbox, Message};
use receiving::Receiving;

/// The limit on the bytes per file that are waiting for disks and other nodes. OpenSSH sends 16 MiB without waiting for a response. Beyond
/// this limit, the server stops reading the connection.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// The session's handle to a file that is open for writing.
pub(crate) struct Upload {
    pub(crate) path: String,
    messages: mpsc::UnboundedSender<Message>,
    room: Arc<Semaphore>,
    pub(crate) live_attributes: Arc<LiveAttributes>,
    task: JoinHandle<()>,
}

impl Upload {
    pub(crate) fn begin(partner: &Partner, answers: &ResponseQueue, upload: partner::Upload, mode: Mode) -> Self {
        let (messages, receiver) = mpsc::unbounded_channel();
        let (live_attributes, path) = (upload.live_attributes(), upload.permit().path().to_owned());
        let counters = Arc::clone(&partner.shared.partners.counters);
        let inbox = Inbox::new(
            receiver,
            answers.clone(),
            upload.stop(),
            Arc::clone(&live_attributes),
            counters,
            mode.is_append,
        );
        let receiving = Receiving { upload, mode, inbox };
        // The task ends on the file's CLOSE or after the connection closes. The server waits for it at shutdown.
        let task = partner.shared.port.tasks.spawn(receiving.run());
        Self { path, messages, room: Arc::new(Semaphore::new(WAITING_BYTES_MAX)), live_attributes, task }
    }

    pub(crate) fn is_new(&self) -> bool {
        self.live_attributes.length.load(Ordering::Relaxed) == 0
    }

    fn send(&self, message: Message) {
        // The task reads until CLOSE.
        let _ = self.messages.send(message);
    }

    pub(crate) async fn write(&self, write: Write) {
        let bytes = write.length.min(WAITING_BYTES_MAX) as u32;
        let room = Arc::clone(&self.room).acquire_many_owned(bytes).await.ok();
        self.send(Message::Write(write, room));
    }

    pub(crate) fn set(&self, wanted: RequestedAttributes) {
        if let Some(length) = wanted.length {
            self.live_attributes.length.store(length, Ordering::Relaxed);
        }
        if let Some(modified_ms) = wanted.modified_ms {
            self.live_attributes.modified_ms.store(modified_ms, Ordering::Relaxed);
        }
        self.send(Message::Set(wanted));
    }

    /// Fails the upload because one of its requests was refused, which would leave the file incomplete.
    pub(crate) fn refuse(&self, problem: Problem) {
        self.send(Message::Refuse(problem));
    }

    /// Makes the file a copy of another one.
    pub(crate) fn copy_from(&self, original: FilePath) {
        self.send(Message::CopyFrom(original));
    }

    /// The upload's task responds to the request. The returned handle completes once it has done so.
    pub(crate) fn close(self, id: u32) -> JoinHandle<()> {
        self.send(Message::Close(id));
        self.task
    }
}
