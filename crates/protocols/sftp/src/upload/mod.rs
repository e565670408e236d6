//! Uploads. CLOSE is the receipt: it succeeds once the file is synced on enough nodes and committed.
//!
//! Each open file has a task. It handles the client's messages in order and feeds the bytes to the upload pipeline as one stream. For a
//! resuming client, the stream starts with the bytes that the cluster already has. A broken connection or a long pause leaves
//! an unfinished upload with all bytes but the last, because OpenSSH resumes only if the remote file is shorter than the local one.
//!
//! | file | subject |
//! |---|---|
//! | `message`, `inbox` | the client's messages, and their bytes in file order |
//! | `extent` | the file's length, and the bytes that the client may change or read |
//! | `receiving` | the task of an open file |
//! | `rewriting` | random access, for a client that goes back in the file |

mod extent;
mod inbox;
mod message;
mod receiving;
mod rewriting;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use flotilla_file_space::Problem;
use flotilla_file_space::partner::{self, LiveAttributes, Mode, VisibleEntry};
use flotilla_files::UploadMemory;
use flotilla_model::{FilePath, FileRecord};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;

use crate::attributes::RequestedAttributes;
use crate::responses::ResponseQueue;
use crate::session::Partner;
use crate::wire::Write;
use extent::Extent;
use inbox::Inbox;
use message::{Message, Read};
use receiving::Receiving;

/// The limit on the bytes per file that are waiting for disks and other nodes. OpenSSH sends 16 MiB without waiting for a response. Beyond
/// this limit, the server stops reading the connection.
const WAITING_BYTES_MAX: usize = 32 << 20;
/// The share of that limit that a waiting READ or FSTAT takes.
const REQUEST_BYTES: u32 = 256;

/// The session's handle to a file that is open for writing.
pub(crate) struct Upload {
    pub(crate) path: String,
    messages: mpsc::UnboundedSender<Message>,
    room: Arc<Semaphore>,
    memory: Arc<UploadMemory>,
    live_attributes: Arc<LiveAttributes>,
    /// Whether the handle was opened for reading too.
    pub(crate) is_readable: bool,
    is_changed: AtomicBool,
    was_read: AtomicBool,
    task: JoinHandle<Option<Problem>>,
}

impl Upload {
    /// `readable` is the stored file, if the handle may read it.
    pub(crate) fn begin(
        partner: &Partner,
        answers: &ResponseQueue,
        upload: partner::Upload,
        mode: Mode,
        is_readable: bool,
        readable: Option<&FileRecord>,
    ) -> Self {
        let (messages, receiver) = mpsc::unbounded_channel();
        let live_attributes = upload.live_attributes();
        let path = upload.permit().path().to_owned();
        let counters = Arc::clone(&partner.shared.partners.counters);
        let may_read_former = matches!(
            (upload.former(), readable),
            (VisibleEntry::File(former), Some(readable)) if former.sha256 == readable.sha256
        );
        let extent = Extent::new(Arc::clone(&live_attributes), mode.is_append, may_read_former);
        let memory = Arc::clone(partner.shared.partners.files.store().buffers().uploads());
        let inbox = Inbox::new(receiver, answers.clone(), upload.stop(), counters, Arc::clone(&memory), extent);
        let receiving = Receiving { upload, mode, inbox };
        // The task ends on the file's CLOSE or after the connection closes. The server waits for it at shutdown.
        // The future has 16 KB, which tokio would copy several times without the box.
        let task = partner.shared.port.tasks.spawn(Box::pin(receiving.run()));
        let room = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        let is_changed = false.into();
        let was_read = false.into();
        Self { path, messages, room, memory, live_attributes, is_readable, is_changed, was_read, task }
    }

    pub(crate) fn is_new(&self) -> bool {
        self.live_attributes.length.load(Ordering::Relaxed) == 0
    }

    /// Whether the open file may differ from the stored one.
    pub(crate) fn is_changed(&self) -> bool {
        self.is_changed.load(Ordering::Relaxed)
    }

    fn send(&self, message: Message) {
        // The task reads until CLOSE.
        let _ = self.messages.send(message);
    }

    pub(crate) async fn write(&self, write: Write) {
        self.is_changed.store(true, Ordering::Relaxed);
        // While memory is short, a write takes all the room, so that it is the only one that waits.
        let bytes = if self.memory.has_room_for_idle_bytes() { write.length } else { WAITING_BYTES_MAX };
        let room = self.room_for(bytes.min(WAITING_BYTES_MAX) as u32).await;
        let charge = self.memory.charge(write.length);
        self.send(Message::Write(write, room.map(|room| (room, charge))));
    }

    pub(crate) async fn read(&self, id: u32, offset: u64, length: u32) {
        self.note_read();
        let room = self.room_for(REQUEST_BYTES).await;
        self.send(Message::Read(Read { id, offset, length }, room));
    }

    pub(crate) async fn stat(&self, id: u32) {
        if !self.is_changed() {
            self.live_attributes.was_asked.store(true, Ordering::Relaxed);
        }
        let room = self.room_for(REQUEST_BYTES).await;
        self.send(Message::Stat(id, room));
    }

    async fn room_for(&self, bytes: u32) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.room).acquire_many_owned(bytes).await.ok()
    }

    /// Records that the client reads through this handle, which lets it change the stored bytes.
    pub(crate) fn note_read(&self) {
        if !self.was_read.swap(true, Ordering::Relaxed) {
            self.send(Message::WasRead);
        }
    }

    /// Records that a write is arriving, so that a long write on a slow line does not count as a pause.
    pub(crate) fn note_progress(&self) {
        self.send(Message::Progress);
    }

    pub(crate) fn set(&self, wanted: RequestedAttributes) {
        if let Some(length) = wanted.length {
            self.is_changed.store(true, Ordering::Relaxed);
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

    /// The upload's task responds to the request. The returned handle completes once it has done so, with the reason of a failure.
    pub(crate) fn close(self, id: u32) -> JoinHandle<Option<Problem>> {
        self.send(Message::Close(id));
        self.task
    }
}
