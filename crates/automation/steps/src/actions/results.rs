//! Steps that create new contents. Their libraries block, so they run on a separate thread that is connected to the file store by short
//! queues.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flotilla_actors::ports::Progress;
use flotilla_config::parameters::Parameters;
use flotilla_file_space::admission::{ReplicaPlan, check_zones};
use flotilla_file_space::new_id;
use flotilla_files::{StoredBlob, UploadError, UploadRequest};
use flotilla_model::{BlobId, Feature, FilePath, FileSubject, Inputs, RunChange, TransferId, WorkFile};
use flotilla_sites::{Chunks, Source};
use futures::StreamExt;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::{Report, StepFailure, StepRun};
use crate::content_source::ContentReader;
use crate::failure::WAITING_FOR_ZONE;

/// When two chunks are queued, the thread waits for the disks.
const CHUNK_BYTES: usize = 256 << 10;

pub(super) type BlockingResult<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// A file's contents, readable from a blocking thread.
pub(super) struct InputFile {
    pub(super) file: FileSubject,
    source: ContentReader,
    runtime: Handle,
    position: u64,
    /// Opened by the first read after a seek.
    chunks: Option<Chunks>,
    rest: Bytes,
    /// Distinguishes a cluster fault from a damaged archive, because libraries wrap the original error.
    failure: Arc<OnceLock<String>>,
}

impl InputFile {
    async fn next_chunk(&mut self) -> io::Result<Bytes> {
        let mut chunks = match self.chunks.take() {
            Some(chunks) => chunks,
            None => self.source.read_from(self.position).await?,
        };
        let chunk = chunks.next().await.ok_or(io::ErrorKind::UnexpectedEof)??;
        self.chunks = Some(chunks);
        Ok(chunk)
    }
}

impl Read for InputFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() && self.position < self.file.length {
            let chunk = self.runtime.clone().block_on(self.next_chunk());
            self.rest = chunk.inspect_err(|error| drop(self.failure.set(error.to_string())))?;
        }
        let part = self.rest.split_to(buffer.len().min(self.rest.len()));
        buffer[..part.len()].copy_from_slice(&part);
        self.position += part.len() as u64;
        Ok(part.len())
    }
}

impl Seek for InputFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
            SeekFrom::End(offset) => self.file.length.checked_add_signed(offset),
        };
        let position = position.ok_or(io::ErrorKind::InvalidInput)?;
        match position.checked_sub(self.position).filter(|ahead| *ahead <= self.rest.len() as u64) {
            Some(ahead) => self.rest = self.rest.slice(ahead as usize..),
            None => (self.chunks, self.rest) = (None, Bytes::new()),
        }
        self.position = position;
        Ok(position)
    }
}

struct NewResult {
    /// The index of the input file that this result is made from.
    input: usize,
    path: FilePath,
    /// `None` marks a complete result. A queue that closes without it indicates a failure.
    chunks: mpsc::Receiver<Option<Bytes>>,
}

/// The sink to which the thread writes its results, one at a time.
pub(super) struct Results(mpsc::Sender<NewResult>);

struct ChunkWriter<'a>(&'a mpsc::Sender<Option<Bytes>>);

impl Write for ChunkWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Some(Bytes::copy_from_slice(bytes))).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Results {
    pub(super) fn write<T>(
        &self,
        input: usize,
        path: FilePath,
        fill: impl FnOnce(&mut dyn Write) -> BlockingResult<T>,
    ) -> BlockingResult<T> {
        let (sender, chunks) = mpsc::channel(2);
        self.0.blocking_send(NewResult { input, path, chunks })?;
        let mut writer = BufWriter::with_capacity(CHUNK_BYTES, ChunkWriter(&sender));
        let made = fill(&mut writer)?;
        writer.flush()?;
        sender.blocking_send(None)?;
        Ok(made)
    }
}

impl StepRun<'_> {
    pub(super) fn source(&self, file: &FileSubject) -> ContentReader {
        ContentReader::new(&self.steps.files, &self.steps.log, file.blob, Some(self.progress.clone()))
            .with_test_store(self.steps.test_store.clone())
    }

    /// Runs `make` on the run's files, and holds the results that it writes.
    pub(super) async fn make<T: Send + 'static>(
        &self,
        make: impl FnOnce(Vec<InputFile>, &Results) -> BlockingResult<T> + Send + 'static,
    ) -> Result<T, StepFailure> {
        let failure = Arc::new(OnceLock::new());
        let input = |one: &WorkFile| InputFile {
            file: one.file.clone(),
            source: self.source(&one.file),
            runtime: Handle::current(),
            position: 0,
            chunks: None,
            rest: Bytes::new(),
            failure: Arc::clone(&failure),
        };
        let inputs = self.files.iter().map(input).collect();
        let (sender, mut results) = mpsc::channel(1);
        // If this future is dropped, the thread ends at its next write.
        let thread = tokio::task::spawn_blocking(move || make(inputs, &Results(sender)));
        // Held results do not count against a quota yet, and many small archives may unpack to any size.
        let account = self.files.first().map_or(&self.work.event.account, |one| &one.account);
        let mut room_bytes = match self.work_area_bytes_max() {
            Some(bytes_max) => bytes_max.saturating_sub(self.state().runs.held_result_bytes(self.work.event.id)),
            None => self.state().quota_bytes(account).unwrap_or(u64::MAX),
        };
        let mut sources = BTreeMap::new();
        while let Some(result) = results.recv().await {
            let input = result.input;
            if let Some((blob, length)) = self.hold_result(result, room_bytes).await? {
                room_bytes -= length;
                sources.insert(blob, input);
                self.sources.lock().push((blob, input as u32));
            }
        }
        let made = thread.await.map_err(StepFailure::permanent)?;
        match (failure.get(), made) {
            (Some(reason), _) => Err(StepFailure::internal(reason)),
            (None, Ok(made)) => self.pass_values_on(&sources).await.map(|()| made),
            (None, Err(error)) => Err(self.failure_of_file(super::faults::fault_of(&*error), error.to_string()).await),
        }
    }

    /// Lets a step wait while `Files.zoneLoss` refuses new contents, before it contacts a site or runs a program in vain.
    pub(super) fn wait_for_zones(&self) -> Result<(), StepFailure> {
        check_zones(&self.state()).map_err(|_| self.waiting(WAITING_FOR_ZONE.to_owned()))
    }

    pub(super) fn work_area_bytes_max(&self) -> Option<u64> {
        flotilla_routes::work_area_bytes_max(&self.work.event.route.steps)
    }

    /// Returns the contents and the length of the result, unless the thread has failed to complete it.
    async fn hold_result(&self, result: NewResult, room_bytes: u64) -> Result<Option<(BlobId, u64)>, StepFailure> {
        let NewResult { input, path, chunks } = result;
        let chunks = futures::stream::try_unfold(chunks, |mut chunks| async move {
            let chunk = chunks.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
            Ok(chunk.map(|chunk| (chunk, chunks)))
        });
        let (blob, stored) = match self.store(room_bytes, 0, chunks.boxed()).await {
            // The thread has failed, and its own error gives the reason.
            Err(UploadError::Source(_)) => return Ok(None),
            Err(UploadError::TooLarge { limit_bytes }) if limit_bytes == room_bytes => {
                return Err(StepFailure::permanent(match self.work_area_bytes_max() {
                    Some(bytes_max) => format!(
                        "the results are larger than the work area of {bytes_max} bytes: raise max_size of afterwards"
                    ),
                    None => "the results are larger than the account's quota".to_owned(),
                }));
            }
            Err(UploadError::ZoneDown) => return Err(self.waiting(WAITING_FOR_ZONE.to_owned())),
            stored => stored?,
        };
        let input = self.files.get(input);
        let account = input.map_or(&self.work.event.account, |one| &one.account).clone();
        let path = self.spelled(&account, path);
        let transfer = input.map_or(TransferId(0), |one| one.file.transfer);
        let file = FileSubject { path, blob, length: stored.length, sha256: stored.sha256, transfer };
        let result = WorkFile { account, file };
        let change = RunChange::HoldResult { result: result.clone(), holders: stored.nodes.clone() };
        self.propose(stored.wrap(self.command(change))).await?;
        self.check_receiver_of_result(&result).await?;
        Ok(Some((blob, stored.length)))
    }

    /// Normalises a name from an archive or a site in the same way as the names that partners upload.
    pub(super) fn spelled(&self, account: &flotilla_model::AccountName, path: FilePath) -> FilePath {
        FilePath::parse(&flotilla_file_space::spelled(&self.state(), account, path.as_str())).unwrap_or(path)
    }

    /// Syncs new contents to as many nodes as an upload would. The sweep removes them if no command references them. Contents of
    /// up to `gathered_max` bytes stay in memory instead, and their command carries them.
    pub(super) async fn store(
        &self,
        bytes_max: u64,
        gathered_max: usize,
        chunks: Chunks,
    ) -> Result<(BlobId, StoredBlob), UploadError> {
        let blob = BlobId(new_id());
        let node = self.steps.node;
        let limit_bytes = {
            let state = self.state();
            let parameters =
                Parameters(|name: &str| state.parameters.effective(name, Some(node)).map(|row| row.value.clone()));
            parameters.files_size_max_bytes().min(bytes_max)
        };
        if let Some(store) = &self.steps.test_store {
            let (length, sha256) = store.put(blob, limit_bytes, chunks).await?;
            // The copy of the state requires as many holders as the real one.
            let nodes = self.state().servers().to_vec();
            return Ok((blob, StoredBlob::plain(sha256, length, nodes)));
        }
        let ReplicaPlan { replicas, candidates } = ReplicaPlan::plan(&self.state(), node, blob)?;
        let request =
            UploadRequest { blob, length: None, sha256: None, limit_bytes, replicas, candidates, gathered_max };
        let progress: Progress = self.progress.clone();
        let chunks: Chunks = chunks.inspect(move |_| progress.advanced()).boxed();
        Ok((blob, self.steps.files.upload(request, chunks).await?))
    }

    /// Tells the gate which part of a received file each result is, unless its transfer shows that.
    async fn note_sources(&self) -> Result<(), StepFailure> {
        let results = std::mem::take(&mut *self.sources.lock());
        let transfers: BTreeSet<_> = self.files.iter().map(|one| one.file.transfer).collect();
        if results.len() > 1 && transfers.len() < self.files.len() && self.state().formats().has(Feature::DeliveryGate)
        {
            self.change(RunChange::NoteSources { results }).await?;
        }
        Ok(())
    }

    pub(super) async fn release(&self, inputs: Inputs) -> Report {
        self.note_sources().await?;
        self.change(RunChange::ReleaseResults { inputs }).await?;
        let place = if self.work.event.route.has_work_area() { " in the work area" } else { "" };
        Ok(format!("wrote {}{place}", self.names_now()))
    }
}

impl From<UploadError> for StepFailure {
    fn from(error: UploadError) -> Self {
        match error {
            UploadError::Source(source) => Self::retryable(source),
            UploadError::WrongLength { .. } => Self::retryable(error),
            UploadError::TooLarge { .. } => Self::permanent(error),
            UploadError::ZoneDown => Self::waiting_for_zone(),
            _ => Self::internal(error),
        }
    }
}
