//! Drives an [`Opener`] on blocking threads. The next bytes of the body are read while a batch is decrypted and hashed, and a slow client
//! occupies no thread.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use flotilla_as2::{Failure, Opener, Verdict};
use flotilla_file_space::{BoxError, Problem, codes};
use flotilla_files::UploadError;
use flotilla_model::Sha256;
use futures::{Stream, StreamExt, stream};
use ring::digest;
use tokio::task::{JoinError, JoinHandle, spawn_blocking};

/// Reading pauses while this many bytes of the body wait for the opener.
const UNOPENED_BYTES_MAX: usize = 512 << 10;
/// A batch ends when it has produced this many bytes of the file.
const BATCH_BYTES: usize = 256 << 10;

/// How a message ended.
pub(super) enum Ending {
    Verified(Box<Verdict>),
    Failed(Failure),
    /// The body was not read to its end, for a reason that does not depend on its contents.
    Interrupted(Problem),
}

enum Phase {
    Idle(Box<Opener>),
    Busy(JoinHandle<Batch>),
    Ended(Ending),
}

struct Batch {
    phase: Phase,
    payload: Vec<u8>,
    used_bytes: usize,
    unused: VecDeque<Bytes>,
    file_name: Option<String>,
}

enum Wake {
    Read(Option<Result<Bytes, BoxError>>),
    Opened(Result<Batch, JoinError>),
}

/// A message that is being opened. All progress is kept here, so the future of any method may be dropped.
pub(super) struct Opening<S> {
    body: S,
    /// The number of further bytes that the body may have.
    allowed_bytes: u64,
    is_read: bool,
    unopened: VecDeque<Bytes>,
    /// Includes the input of the running batch.
    unopened_bytes: usize,
    phase: Phase,
    /// The next bytes of the file.
    ready: Option<Bytes>,
    file_name: Option<String>,
}

fn open(mut opener: Box<Opener>, mut unused: VecDeque<Bytes>, is_last: bool) -> Batch {
    let input_bytes: usize = unused.iter().map(Bytes::len).sum();
    let mut payload = Vec::with_capacity(input_bytes);
    let mut used_bytes = 0;
    while payload.len() < BATCH_BYTES
        && let Some(mut piece) = unused.pop_front()
    {
        let used = opener.push(&piece, &mut payload);
        used_bytes += used;
        piece.advance(used);
        if !piece.is_empty() {
            unused.push_front(piece);
        }
    }
    let mut file_name = opener.file_name().map(str::to_owned);
    let phase = if is_last && unused.is_empty() {
        Phase::Ended(match opener.finish(&mut payload) {
            Ok(verdict) => {
                file_name = Some(verdict.file_name.clone());
                Ending::Verified(Box::new(verdict))
            }
            Err(failure) => {
                payload.clear();
                Ending::Failed(failure)
            }
        })
    } else {
        Phase::Idle(opener)
    };
    Batch { phase, payload, used_bytes, unused, file_name }
}

/// Stands for an ending other than [`Ending::Verified`]. No client sees this problem.
pub(super) fn unverified() -> Problem {
    Problem::new(&codes::AS2_REFUSED, "the message was not verified")
}

impl<S: Stream<Item = Result<Bytes, BoxError>> + Unpin> Opening<S> {
    pub(super) fn new(opener: Opener, body: S, body_max_bytes: u64) -> Self {
        Self {
            body,
            allowed_bytes: body_max_bytes,
            is_read: false,
            unopened: VecDeque::new(),
            unopened_bytes: 0,
            phase: Phase::Idle(Box::new(opener)),
            ready: None,
            file_name: None,
        }
    }

    /// Reads up to the first bytes of the file. Returns `None` if the message ends without a file. The name is not verified yet.
    pub(super) async fn file_name(&mut self) -> Option<String> {
        self.fill().await;
        self.file_name.clone()
    }

    /// The bytes of the file. The stream ends with an error unless the message is verified.
    pub(super) fn file(&mut self) -> impl Stream<Item = Result<Bytes, Problem>> {
        let pieces = stream::unfold(Some(self), |opening| async move {
            let opening = opening?;
            match opening.next_piece().await {
                Some(piece) => Some((Ok(piece), Some(opening))),
                None if opening.verdict().is_some() => None,
                None => Some((Err(unverified()), None)),
            }
        });
        pieces.fuse()
    }

    /// Reads the file without keeping it.
    pub(super) async fn sha256_of_file(&mut self) -> Option<Sha256> {
        let mut hash = digest::Context::new(&digest::SHA256);
        while let Some(piece) = self.next_piece().await {
            let hashing = spawn_blocking(move || {
                hash.update(&piece);
                hash
            });
            hash = hashing.await.ok()?;
        }
        hash.finish().as_ref().try_into().ok().map(Sha256)
    }

    pub(super) fn verdict(&self) -> Option<&Verdict> {
        if let Phase::Ended(Ending::Verified(verdict)) = &self.phase { Some(verdict) } else { None }
    }

    /// Reads and discards the rest of the message. An earlier answer would tell the sender how far its message could be decrypted.
    pub(super) async fn end(mut self) -> Ending {
        while self.next_piece().await.is_some() {}
        match self.phase {
            Phase::Ended(ending) => ending,
            Phase::Idle(_) | Phase::Busy(_) => Ending::Interrupted(unverified()),
        }
    }

    async fn next_piece(&mut self) -> Option<Bytes> {
        self.fill().await;
        self.ready.take()
    }

    /// Works until bytes of the file are ready or the message has ended.
    async fn fill(&mut self) {
        while self.ready.is_none() {
            let has_room = !self.is_read && self.unopened_bytes < UNOPENED_BYTES_MAX;
            let wake = match &mut self.phase {
                Phase::Ended(_) => return,
                Phase::Idle(_) => Wake::Read(self.body.next().await),
                Phase::Busy(batch) => tokio::select! {
                    biased;
                    batch = batch => Wake::Opened(batch),
                    piece = self.body.next(), if has_room => Wake::Read(piece),
                },
            };
            match self.take(wake) {
                Ok(()) => self.start_batch(),
                Err(problem) => self.phase = Phase::Ended(Ending::Interrupted(problem)),
            }
        }
    }

    fn take(&mut self, wake: Wake) -> Result<(), Problem> {
        match wake {
            Wake::Read(None) => self.is_read = true,
            Wake::Read(Some(piece)) => {
                let piece = piece.map_err(UploadError::Source)?;
                let too_large = || Problem::new(&codes::TOO_LARGE, "the message is far larger than the largest file");
                self.allowed_bytes = self.allowed_bytes.checked_sub(piece.len() as u64).ok_or_else(too_large)?;
                self.unopened_bytes += piece.len();
                self.unopened.push_back(piece);
            }
            Wake::Opened(batch) => {
                let Batch { phase, payload, used_bytes, mut unused, file_name } =
                    batch.map_err(|_| Problem::new(&codes::INTERNAL, "the message could not be processed"))?;
                unused.append(&mut self.unopened);
                self.unopened = unused;
                self.unopened_bytes -= used_bytes;
                self.phase = phase;
                self.file_name = file_name;
                self.ready = (!payload.is_empty()).then(|| Bytes::from(payload));
            }
        }
        Ok(())
    }

    /// Hands the waiting bytes to an idle opener. Afterwards the opener is idle only if it needs more of the body.
    fn start_batch(&mut self) {
        if !matches!(self.phase, Phase::Idle(_)) || (self.unopened.is_empty() && !self.is_read) {
            return;
        }
        let placeholder = Phase::Ended(Ending::Interrupted(unverified()));
        if let Phase::Idle(opener) = std::mem::replace(&mut self.phase, placeholder) {
            let input = std::mem::take(&mut self.unopened);
            let is_last = self.is_read;
            self.phase = Phase::Busy(spawn_blocking(move || open(opener, input, is_last)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use flotilla_as2::{As2Name, Compression, Headers, Heading, Keys, MessageId, MicRule, Policy, Sealer, Sealing};
    use futures::TryStreamExt;

    use super::*;

    fn sealed(file: &[u8], compression: Option<Compression>) -> (Headers, Vec<u8>) {
        let name = As2Name::new("ann").unwrap();
        let message_id = MessageId::new("1", &name);
        let heading = Heading { from: name.clone(), to: name, message_id, subject: None, receipt: None };
        let sealing = Sealing {
            heading: &heading,
            file_name: "a.edi",
            content_type: "application/octet-stream",
            signing: None,
            encryption: None,
            compression,
            is_base64: false,
            mic_rule: MicRule::Standard,
            now_ms: 0,
        };
        let mut sealer = Sealer::new(&sealing).unwrap();
        let mut body = Vec::new();
        sealer.push(file, &mut body).unwrap();
        (sealer.finish(&mut body).unwrap().headers, body)
    }

    /// `read` counts the bytes that were taken from the body.
    fn opening<'a>(
        headers: &'a Headers,
        body: &'a [u8],
        read: &'a Cell<usize>,
        body_max_bytes: u64,
    ) -> Opening<impl Stream<Item = Result<Bytes, BoxError>> + Unpin + use<'a>> {
        let policy = Policy { must_be_signed: false, must_be_encrypted: false, ..Policy::default() };
        let pieces = stream::iter(body.chunks(1000)).map(move |piece| {
            read.update(|bytes| bytes + piece.len());
            Ok::<_, BoxError>(Bytes::copy_from_slice(piece))
        });
        Opening::new(Opener::new(headers, Keys::default(), policy), pieces, body_max_bytes)
    }

    #[tokio::test]
    async fn the_file_comes_out_whole_in_bounded_pieces() {
        for (length, compression) in [(0, None), (3 << 20, None), (8 << 20, Some(Compression::BeforeSigning))] {
            let file = vec![7; length];
            let read = Cell::new(0);
            let (headers, body) = sealed(&file, compression);
            let mut opening = opening(&headers, &body, &read, u64::MAX);
            assert_eq!(opening.file_name().await.as_deref(), Some("a.edi"));
            assert!(read.get() <= 2 * UNOPENED_BYTES_MAX, "{} bytes were read ahead", read.get());
            let pieces: Vec<Bytes> = opening.file().try_collect().await.unwrap();
            assert!(pieces.iter().all(|piece| piece.len() < 2 << 20));
            assert!(pieces.concat() == file, "{length} bytes");
            assert!(matches!(opening.end().await, Ending::Verified(_)));
        }
    }

    #[tokio::test]
    async fn a_damaged_message_ends_its_file_with_an_error_and_is_read_to_its_end() {
        let (headers, mut body) = sealed(&vec![7; 4 << 20], Some(Compression::BeforeSigning));
        let read = Cell::new(0);
        body.truncate(body.len() / 2);
        body.resize(2 << 20, 0xff);
        let mut opening = opening(&headers, &body, &read, u64::MAX);
        assert!(opening.file().try_collect::<Vec<_>>().await.is_err());
        assert!(matches!(opening.end().await, Ending::Failed(_)));
        assert_eq!(read.get(), body.len());
    }

    #[tokio::test]
    async fn a_body_beyond_the_limit_is_interrupted() {
        let (headers, body) = sealed(&[7; 5000], None);
        let read = Cell::new(0);
        let ending = opening(&headers, &body, &read, 4999).end().await;
        assert!(matches!(ending, Ending::Interrupted(problem) if problem.is_of(&codes::TOO_LARGE)));
    }
}
