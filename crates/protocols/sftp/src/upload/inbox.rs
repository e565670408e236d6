//! Receives the client's messages for an open file, and reorders their bytes into file order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use flotilla_file_space::partner::{LiveAttributes, PAUSE};
use flotilla_file_space::{Counters, Problem, add, codes};
use flotilla_model::FilePath;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::attributes::RequestedAttributes;
use crate::responses::ResponseQueue;
use crate::wire::Write;

/// The limit on bytes buffered out of order. Clients with 64 requests in flight are ahead by a megabyte or two.
const AHEAD_BYTES_MAX: usize = 8 << 20;

pub(super) enum Message {
    Write(Write, Option<OwnedSemaphorePermit>),
    Set(RequestedAttributes),
    CopyFrom(FilePath),
    Refuse(Problem),
    Close(u32),
}

/// Why the byte stream has ended or paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// Holds the request id of the CLOSE.
    Closed(u32),
    Broken,
    Paused,
}

/// The first message that determines where the file begins.
pub(super) enum FirstMessage {
    Write(Write),
    Close(u32),
    Gone,
}

pub(super) struct Inbox {
    messages: mpsc::UnboundedReceiver<Message>,
    pub(super) answers: ResponseQueue,
    stop: CancellationToken,
    live_attributes: Arc<LiveAttributes>,
    counters: Arc<Counters>,
    is_append: bool,
    /// The client's offset of the next byte.
    next: u64,
    ready: VecDeque<Bytes>,
    ahead: BTreeMap<u64, (usize, Vec<Bytes>)>,
    ahead_bytes: usize,
    /// The total length, as set by the client.
    pub(super) declared: Option<u64>,
    pub(super) modified_ms: Option<u64>,
    pub(super) original: Option<FilePath>,
    pub(super) end: Option<End>,
}

impl Inbox {
    pub(super) fn new(
        messages: mpsc::UnboundedReceiver<Message>,
        answers: ResponseQueue,
        stop: CancellationToken,
        live_attributes: Arc<LiveAttributes>,
        counters: Arc<Counters>,
        is_append: bool,
    ) -> Self {
        Self {
            messages,
            answers,
            stop,
            live_attributes,
            counters,
            is_append,
            next: 0,
            ready: VecDeque::new(),
            ahead: BTreeMap::new(),
            ahead_bytes: 0,
            declared: None,
            modified_ms: None,
            original: None,
            end: None,
        }
    }

    /// Sets the offset of the client's first byte, and the number of existing bytes that precede it.
    pub(super) fn begin_at(&mut self, offset: u64, bytes_before: u64) {
        self.next = offset;
        self.live_attributes.length.store(bytes_before, Ordering::Relaxed);
    }

    /// Collects the attributes that the client sets until it writes, closes or disconnects.
    pub(super) async fn first(&mut self) -> Result<FirstMessage, Problem> {
        loop {
            let message = tokio::select! {
                biased;
                message = self.messages.recv() => message,
                () = self.stop.cancelled() => None,
            };
            match message {
                Some(Message::Write(write, _)) if write.length == 0 => self.answers.ok(write.id),
                Some(Message::Write(write, _)) => return Ok(FirstMessage::Write(write)),
                Some(Message::Close(id)) => return Ok(FirstMessage::Close(id)),
                Some(other) => self.set(other)?,
                None => return Ok(FirstMessage::Gone),
            }
        }
    }

    fn set(&mut self, message: Message) -> Result<(), Problem> {
        match message {
            Message::Set(wanted) => {
                self.declared = wanted.length.or(self.declared);
                self.modified_ms = wanted.modified_ms.or(self.modified_ms);
            }
            Message::CopyFrom(original) => self.original = Some(original),
            Message::Refuse(problem) => return Err(problem),
            Message::Write(..) | Message::Close(_) => {}
        }
        Ok(())
    }

    /// Buffers the bytes at their offset and acknowledges the request.
    pub(super) fn accept(&mut self, write: Write) -> Result<(), Problem> {
        add(&self.counters.bytes_in, write.length as u64);
        let (id, result) = (write.id, self.place(write));
        self.answers.done(id, result.clone());
        result
    }

    fn place(&mut self, write: Write) -> Result<(), Problem> {
        let Write { offset, pieces, length, .. } = write;
        if length == 0 {
            return Ok(());
        }
        let offset = if self.is_append { self.next } else { offset };
        if offset < self.next
            || self.ahead.range(..=offset).next_back().is_some_and(|(at, (n, _))| at + *n as u64 > offset)
        {
            return Err(Problem::new(&codes::PARTIAL_PUT, "files are not changed in place: send the whole file again"));
        }
        if offset > self.next {
            self.ahead_bytes += length;
            if self.ahead_bytes > AHEAD_BYTES_MAX {
                let detail = format!(
                    "bytes from offset {} are missing, and {AHEAD_BYTES_MAX} later bytes have arrived",
                    self.next
                );
                return Err(Problem::new(&codes::PARTIAL_PUT, detail));
            }
            self.ahead.insert(offset, (length, pieces));
            return Ok(());
        }
        self.append(length, pieces);
        while let Some(entry) = self.ahead.first_entry().filter(|entry| *entry.key() == self.next) {
            let (length, pieces) = entry.remove();
            self.ahead_bytes -= length;
            self.append(length, pieces);
        }
        Ok(())
    }

    fn append(&mut self, length: usize, pieces: Vec<Bytes>) {
        self.next += length as u64;
        self.live_attributes.length.fetch_add(length as u64, Ordering::Relaxed);
        self.ready.extend(pieces);
    }

    /// The next bytes of the file. The last byte is held back until the file is known to be complete.
    pub(super) async fn next(&mut self) -> Option<Result<Bytes, Problem>> {
        loop {
            if self.ready.len() > 1 {
                return self.ready.pop_front().map(Ok);
            }
            match self.end {
                Some(End::Closed(_)) if self.ahead.is_empty() => return self.ready.pop_front().map(Ok),
                Some(End::Closed(_)) => {
                    let detail = format!("the file is incomplete: bytes from offset {} are missing", self.next);
                    return Some(Err(Problem::new(&codes::BODY_CUT_OFF, detail)));
                }
                Some(End::Broken | End::Paused) => {
                    let last = self.ready.front_mut()?;
                    let sure = last.split_to(last.len() - 1);
                    return if sure.is_empty() { None } else { Some(Ok(sure)) };
                }
                None => {
                    if let Err(problem) = self.take().await {
                        return Some(Err(problem));
                    }
                }
            }
        }
    }

    async fn take(&mut self) -> Result<(), Problem> {
        let message = tokio::select! {
            biased;
            message = self.messages.recv() => message,
            () = self.stop.cancelled() => None,
            () = sleep(PAUSE) => {
                self.end = Some(End::Paused);
                return Ok(());
            }
        };
        match message {
            Some(Message::Write(write, _room)) => return self.accept(write),
            Some(Message::Close(id)) => self.end = Some(End::Closed(id)),
            Some(other) => self.set(other)?,
            None => self.end = Some(End::Broken),
        }
        Ok(())
    }

    /// Answers all remaining requests with the reason why nothing is stored.
    pub(super) async fn refuse(&mut self, problem: &Problem) {
        if let Some(End::Closed(id)) = self.end {
            return self.answers.problem(id, problem);
        }
        while let Some(message) = self.messages.recv().await {
            match message {
                Message::Write(write, _) => self.answers.problem(write.id, problem),
                Message::Close(id) => return self.answers.problem(id, problem),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::responses::answers;

    fn inbox(is_append: bool) -> (Inbox, mpsc::UnboundedSender<Message>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let (answers, _) = answers();
        let inbox = Inbox::new(receiver, answers, CancellationToken::new(), Arc::default(), Arc::default(), is_append);
        (inbox, sender)
    }

    fn write(offset: u64, data: &'static [u8]) -> Message {
        let pieces = vec![Bytes::from_static(data)];
        Message::Write(Write { id: 1, handle: 1, offset, pieces, length: data.len() }, None)
    }

    async fn all(inbox: &mut Inbox) -> (Vec<u8>, bool) {
        let mut bytes = Vec::new();
        while let Some(piece) = inbox.next().await {
            match piece {
                Ok(piece) => bytes.extend_from_slice(&piece),
                Err(_) => return (bytes, false),
            }
        }
        (bytes, true)
    }

    #[tokio::test]
    async fn out_of_order_writes_are_reordered() {
        let (mut inbox, client) = inbox(false);
        for message in [write(2, b"cd"), write(6, b"g"), write(0, b"ab"), write(4, b"ef"), Message::Close(9)] {
            assert!(client.send(message).is_ok());
        }
        assert_eq!(all(&mut inbox).await, (b"abcdefg".to_vec(), true));
        assert_eq!(inbox.end, Some(End::Closed(9)));
    }

    #[tokio::test]
    async fn appended_bytes_go_to_the_end_regardless_of_their_offset() {
        let (mut inbox, client) = inbox(true);
        for message in [write(0, b"ab"), write(0, b"cd"), Message::Close(9)] {
            assert!(client.send(message).is_ok());
        }
        assert_eq!(all(&mut inbox).await, (b"abcd".to_vec(), true));
    }

    #[tokio::test]
    async fn an_interrupted_upload_drops_its_last_byte() {
        for (data, kept) in [(&b"abc"[..], "ab"), (b"a", ""), (b"", "")] {
            let (mut inbox, client) = inbox(false);
            assert!(client.send(write(0, data)).is_ok());
            drop(client);
            assert_eq!(all(&mut inbox).await, (kept.as_bytes().to_vec(), true));
            assert_eq!(inbox.end, Some(End::Broken));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_held_back_byte_is_sent_when_a_paused_upload_continues() {
        let (mut inbox, client) = inbox(false);
        assert!(client.send(write(0, b"abc")).is_ok());
        assert_eq!(all(&mut inbox).await.0, b"ab");
        assert_eq!(inbox.end.take(), Some(End::Paused));
        assert!(client.send(write(3, b"d")).is_ok() && client.send(Message::Close(9)).is_ok());
        assert_eq!(all(&mut inbox).await, (b"cd".to_vec(), true));
    }

    #[tokio::test]
    async fn gaps_and_in_place_changes_are_refused() {
        for messages in [
            vec![write(1, b"b"), Message::Close(9)],
            vec![write(0, b"ab"), write(1, b"x")],
            vec![write(4, b"ef"), write(5, b"x")],
        ] {
            let (mut inbox, client) = inbox(false);
            messages.into_iter().for_each(|message| assert!(client.send(message).is_ok()));
            assert!(!all(&mut inbox).await.1);
        }
    }
}
