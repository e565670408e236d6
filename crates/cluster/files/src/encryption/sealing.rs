//! Turns the clear body of an upload into its stored bytes, and hashes the clear bytes on the way.

use bytes::Bytes;
use flotilla_cipher::{CHUNK_BYTES, DataKey, Encryptor, HEADER_BYTES, TAG_BYTES};
use futures::{Stream, StreamExt, stream};

use super::{KeyError, context};
use crate::chunker::Chunker;
use crate::store::BlockingWorker;
use crate::stream::Hasher;
use crate::{BlobDigest, Files, UploadError, UploadRequest};

/// Smaller batches are hashed in place, because handing them to another thread costs more than it saves.
const HASHED_ELSEWHERE_BYTES: usize = 256 << 10;

pub(crate) struct Sealer<'a> {
    files: &'a Files,
    request: &'a UploadRequest,
    encryptor: Encryptor,
    /// Sent together with the first chunk.
    header: Option<[u8; HEADER_BYTES]>,
    /// Gathers clear bytes into multiples of the cipher's chunk size.
    chunker: Option<Chunker>,
    hashing: Hashing,
    length: u64,
    digest: Option<BlobDigest>,
}

enum Hashing {
    InPlace(Box<Hasher>),
    Elsewhere(BlockingWorker<Hasher>),
}

impl<'a> Sealer<'a> {
    pub(crate) fn new(files: &'a Files, request: &'a UploadRequest, key: &DataKey) -> Result<Self, UploadError> {
        let (encryptor, header) = Encryptor::new(key, &context(request.blob)).map_err(KeyError::from)?;
        let (chunker, hashing) = (Some(Chunker::new(files.store.buffers().clone())), Hashing::InPlace(Box::default()));
        Ok(Self { files, request, encryptor, header: Some(header), chunker, hashing, length: 0, digest: None })
    }

    /// The stored bytes. An empty piece means that the client has sent something, but less than a chunk. The stream fails before its last
    /// piece if the clear bytes are not what the request announced.
    pub(crate) fn seal(
        &mut self,
        source: impl Stream<Item = Result<Bytes, UploadError>> + Unpin,
    ) -> impl Stream<Item = Result<Bytes, UploadError>> {
        stream::try_unfold((self, source, Bytes::new()), |(sealer, mut source, mut piece)| async move {
            if sealer.digest.is_some() {
                return Ok(None);
            }
            if piece.is_empty() {
                let Some(next) = source.next().await.transpose()? else {
                    return Ok(Some((sealer.finish().await?, (sealer, source, piece))));
                };
                sealer.length += next.len() as u64;
                sealer.request.check_limit(sealer.length)?;
                piece = next;
            }
            let sealed = match sealer.chunker.as_mut().and_then(|chunker| chunker.push(&mut piece)) {
                Some(clear) => sealer.take(clear, false).await?,
                None => Bytes::new(),
            };
            Ok(Some((sealed, (sealer, source, piece))))
        })
    }

    /// The digest of the clear bytes, once the stream has ended.
    pub(crate) fn digest(&self) -> Option<BlobDigest> {
        self.digest
    }

    async fn finish(&mut self) -> Result<Bytes, UploadError> {
        self.request.check_length(self.length)?;
        let clear = self.chunker.take().and_then(Chunker::finish).unwrap_or_default();
        let sealed = self.take(clear, true).await?;
        let digest = match &self.hashing {
            Hashing::InPlace(hasher) => hasher.clone().finish(),
            Hashing::Elsewhere(worker) => worker.settle().await?.finish(),
        };
        self.request.check_sha256(digest)?;
        self.digest = Some(digest);
        Ok(sealed)
    }

    async fn take(&mut self, clear: Bytes, is_last: bool) -> Result<Bytes, UploadError> {
        self.hash(&clear).await?;
        let mut sealed = Vec::with_capacity(HEADER_BYTES + clear.len() + (clear.len() / CHUNK_BYTES + 1) * TAG_BYTES);
        sealed.extend(self.header.take().into_iter().flatten());
        let chunks = clear.chunks_exact(CHUNK_BYTES);
        // The last chunk is the only short one, so it may be empty.
        let last = is_last.then_some(chunks.remainder());
        for chunk in chunks.chain(last) {
            let start = sealed.len();
            sealed.extend_from_slice(chunk);
            let tag = self.encryptor.seal(&mut sealed[start..]).map_err(KeyError::from)?;
            sealed.extend_from_slice(&tag);
        }
        Ok(sealed.into())
    }

    async fn hash(&mut self, clear: &Bytes) -> Result<(), UploadError> {
        if let Hashing::InPlace(hasher) = &self.hashing
            && clear.len() >= HASHED_ELSEWHERE_BYTES
        {
            self.hashing = Hashing::Elsewhere(BlockingWorker::new(Hasher::clone(hasher), &self.files.runtime));
        }
        match &mut self.hashing {
            Hashing::InPlace(hasher) => hasher.update(clear),
            Hashing::Elsewhere(worker) => worker.push([clear.clone()].into()).await?,
        }
        Ok(())
    }
}

const _: () = assert!(crate::buffer::SMALLEST_BUFFER.is_multiple_of(CHUNK_BYTES));
