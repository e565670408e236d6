//! Receives the client's messages for an open file, and reorders their bytes into file order. The stream of bytes ends at the first
//! request that needs random access.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use flotilla_file_space::partner::PAUSE;
use flotilla_file_space::{Counters, Problem, add, codes};
use flotilla_files::{MemoryCharge, UploadMemory};
use flotilla_model::FilePath;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::extent::Extent;
use super::message::Message;
use crate::responses::{ResponseQueue, StatusCode};
use crate::wire::Write;

/// The limit on bytes buffered out of order. Clients with 64 requests in flight are ahead by a megabyte or two.
const AHEAD_BYTES_MAX: usize = 8 << 20;

/// Why the byte stream has ended or paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// Holds the request id of the CLOSE.
    Closed(u32),
    Broken,
    Paused,
    /// The next message needs random access.
    Rewritten,
}

/// The first message that determines where the file begins.
pub(super) enum FirstMessage {
    Write(Write),
    Close(u32),
    /// The message needs random access, and stays in the inbox.
    Deferred,
    Gone,
}

pub(super) struct Inbox {
    messages: mpsc::UnboundedReceiver<Message>,
    deferred: Option<Message>,
    pub(super) answers: ResponseQueue,
    stop: CancellationToken,
    counters: Arc<Counters>,
    memory: Arc<UploadMemory>,
    pub(super) extent: Extent,
    has_begun: bool,
    ready: VecDeque<Bytes>,
    ahead: BTreeMap<u64, (usize, Vec<Bytes>, MemoryCharge)>,
    ahead_bytes: usize,
    pub(super) modified_ms: Option<u64>,
    pub(super) original: Option<FilePath>,
    pub(super) end: Option<End>,
}

fn changed_copy() -> Problem {
    Problem::new(&codes::PARTIAL_PUT, "a file cannot be both copied and written")
}

impl Inbox {
    pub(super) fn new(
        messages: mpsc::UnboundedReceiver<Message>,
        answers: ResponseQueue,
        stop: CancellationToken,
        counters: Arc<Counters>,
        memory: Arc<UploadMemory>,
        extent: Extent,
    ) -> Self {
        Self {
            messages,
            deferred: None,
            answers,
            stop,
            counters,
            memory,
            extent,
            has_begun: false,
            ready: VecDeque::new(),
            ahead: BTreeMap::new(),
            ahead_bytes: 0,
            modified_ms: None,
            original: None,
            end: None,
        }
    }

    /// Sets the number of stored bytes that precede the client's.
    pub(super) fn begin_after(&mut self, bytes: u64) {
        self.has_begun = true;
        self.extent.begin_after(bytes);
    }

    /// Returns `None` if the client is gone, or has reconnected.
    pub(super) async fn message(&mut self) -> Option<Message> {
        if self.deferred.is_some() {
            return self.deferred.take();
        }
        tokio::select! {
            biased;
            message = self.messages.recv() => message,
            () = self.stop.cancelled() => None,
        }
    }

    /// Handles the client's requests until it writes, closes, disconnects or needs random access.
    pub(super) async fn first(&mut self) -> Result<FirstMessage, Problem> {
        while self.deferred.is_none() {
            match self.message().await {
                Some(Message::Write(write, _)) if write.length == 0 => self.answers.ok(write.id),
                Some(Message::Write(write, _)) => return Ok(FirstMessage::Write(write)),
                Some(Message::Close(id)) => return Ok(FirstMessage::Close(id)),
                Some(other) => self.handle(other)?,
                None => return Ok(FirstMessage::Gone),
            }
        }
        Ok(FirstMessage::Deferred)
    }

    /// Carries out a message, or defers it if it needs random access.
    pub(super) fn handle(&mut self, message: Message) -> Result<(), Problem> {
        if self.needs_random_access(&message) {
            self.deferred = Some(message);
            self.end = Some(End::Rewritten);
            return Ok(());
        }
        match message {
            Message::Write(write, _room) => {
                let id = write.id;
                let result = self.place(write);
                self.answers.done(id, result.clone());
                result
            }
            other => self.note(other),
        }
    }

    fn needs_random_access(&self, message: &Message) -> bool {
        let extent = &self.extent;
        let next = self.extent.next;
        // The end of the last buffered write that begins before an offset.
        let ahead_end = |offset: u64| {
            self.ahead.range(..offset).next_back().map_or(0, |(at, (length, ..))| at.saturating_add(*length as u64))
        };
        match message {
            Message::Write(write, _) if write.length > 0 => {
                let offset = extent.offset_of(write.offset);
                let is_overwrite = offset < next.max(ahead_end(offset.saturating_add(write.length as u64)));
                let has_room = self.ahead_bytes + write.length <= AHEAD_BYTES_MAX && !self.memory.is_exhausted();
                let is_far_ahead = offset > next && !has_room;
                is_overwrite || is_far_ahead || extent.length() < next
            }
            Message::Read(read, _) => extent.reads_bytes(*read),
            Message::Set(wanted) => {
                self.has_begun && wanted.length.is_some_and(|length| length < next.max(ahead_end(u64::MAX)))
            }
            _ => false,
        }
    }

    /// Carries out a message that neither writes nor reads bytes.
    pub(super) fn note(&mut self, message: Message) -> Result<(), Problem> {
        match message {
            Message::Set(wanted) => {
                if let Some(length) = wanted.length {
                    self.extent.resize(length);
                }
                self.modified_ms = wanted.modified_ms.or(self.modified_ms);
            }
            Message::Read(read, _room) if read.offset >= self.extent.length() => {
                self.answers.status(read.id, StatusCode::EndOfFile, "");
            }
            Message::Read(read, _room) => {
                let detail = "this handle can read only the bytes that it has written";
                self.answers.status(read.id, StatusCode::PermissionDenied, detail);
            }
            Message::Stat(id, _room) => self.answers.attributes(id, self.extent.attributes()),
            Message::WasRead => self.extent.note_read(),
            Message::CopyFrom(_) if self.extent.next > 0 => return Err(changed_copy()),
            Message::CopyFrom(original) => self.original = Some(original),
            Message::Refuse(problem) => return Err(problem),
            Message::Close(id) => self.end = Some(End::Closed(id)),
            Message::Write(..) | Message::Progress => {}
        }
        Ok(())
    }

    /// Counts a write, and returns its offset in the file.
    pub(super) fn admit(&mut self, write: &Write) -> Result<u64, Problem> {
        add(&self.counters.bytes_in, write.length as u64);
        if self.original.is_some() {
            return Err(changed_copy());
        }
        self.extent.admit(write.offset, write.length)
    }

    /// Buffers the bytes at their offset.
    fn place(&mut self, write: Write) -> Result<(), Problem> {
        if write.length == 0 {
            return Ok(());
        }
        let offset = self.admit(&write)?;
        let Write { pieces, length, .. } = write;
        if offset > self.extent.next {
            self.ahead_bytes += length;
            self.ahead.insert(offset, (length, pieces, self.memory.charge(length)));
            return Ok(());
        }
        self.append(length, pieces);
        while let Some(entry) = self.ahead.first_entry().filter(|entry| *entry.key() == self.extent.next) {
            let (length, pieces, _) = entry.remove();
            self.ahead_bytes -= length;
            self.append(length, pieces);
        }
        Ok(())
    }

    fn append(&mut self, length: usize, pieces: Vec<Bytes>) {
        self.extent.continue_at(self.extent.next + length as u64);
        self.ready.extend(pieces);
    }

    /// The acknowledged bytes that the stream has not delivered, with their offsets.
    pub(super) fn take_unsent(&mut self) -> Vec<(u64, Vec<Bytes>)> {
        let ready = Vec::from(mem::take(&mut self.ready));
        let start = self.extent.next - ready.iter().map(|piece| piece.len() as u64).sum::<u64>();
        let ahead = mem::take(&mut self.ahead).into_iter().map(|(offset, (_, pieces, _))| (offset, pieces));
        std::iter::once((start, ready)).chain(ahead).collect()
    }

    /// The next bytes of the file. The last byte is held back until the file is known to be complete. An empty piece only shows the other
    /// nodes that the client is still sending.
    pub(super) async fn next(&mut self) -> Option<Result<Bytes, Problem>> {
        // Requests without bytes do not postpone a pause, because the other nodes see none of them.
        let pause_at = Instant::now() + PAUSE;
        loop {
            if self.ready.len() > 1 {
                return self.ready.pop_front().map(Ok);
            }
            match self.end {
                Some(End::Closed(_)) if self.ahead.is_empty() => return self.ready.pop_front().map(Ok),
                Some(End::Closed(_)) => {
                    let detail = format!("the file is incomplete: bytes from offset {} are missing", self.extent.next);
                    return Some(Err(Problem::new(&codes::BODY_CUT_OFF, detail)));
                }
                Some(End::Broken | End::Paused) => {
                    let last = self.ready.front_mut()?;
                    let sure = last.split_to(last.len() - 1);
                    return if sure.is_empty() { None } else { Some(Ok(sure)) };
                }
                Some(End::Rewritten) => return None,
                None => match timeout_at(pause_at, self.message()).await {
                    Ok(Some(Message::Progress)) => return Some(Ok(Bytes::new())),
                    Ok(Some(message)) => {
                        if let Err(problem) = self.handle(message) {
                            return Some(Err(problem));
                        }
                    }
                    Ok(None) => self.end = Some(End::Broken),
                    Err(_) => self.end = Some(End::Paused),
                },
            }
        }
    }

    /// Answers all remaining requests with the reason why nothing is stored.
    pub(super) async fn refuse(&mut self, problem: &Problem) {
        if let Some(End::Closed(id)) = self.end {
            return self.answers.problem(id, problem);
        }
        if let Some(id) = self.deferred.take().and_then(|message| message.id()) {
            self.answers.problem(id, problem);
        }
        while let Some(message) = self.messages.recv().await {
            if let Some(id) = message.id() {
                self.answers.problem(id, problem);
            }
            if matches!(message, Message::Close(_)) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
