//! Streams several files and folders as one ZIP archive, built on the fly.

use std::io::{self, Write};
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use bytes::Bytes;
use flotilla_archives::{stream_zip, zip_time};
use flotilla_body_memory::LARGE_ARCHIVE_MEMBERS;
use futures::{StreamExt, stream};
use tokio::sync::{mpsc, oneshot};
use zip::CompressionMethod;
use zip::write::SimpleFileOptions;

use crate::access::Session;
use crate::context::Context;
use crate::page::form::read_signed;
use crate::page::members::{Member, Members, below};
use crate::request::head::RequestHead;
use crate::request::path::encode;
use flotilla_file_space::Problem;
use flotilla_file_space::activity::TrackedDownload;
use flotilla_file_space::codes;
use flotilla_file_space::error_mapping::RETRY_AFTER_S;
use flotilla_file_space::{Direction, Operation, Permit};

/// Concurrent archives per node; one account may use half of them. Each has a thread that waits for the client.
const ARCHIVES_MAX: usize = 32;
/// Concurrent large archives, which also share a budget of memory.
const LARGE_ARCHIVES_MAX: usize = 4;
/// The number of chunks buffered before and after compression.
const CHUNKS_MAX: usize = 2;
const CHUNK_BYTES: usize = 64 << 10;
/// Larger files need ZIP64, which old programs cannot read.
const PLAIN_BYTES_MAX: u64 = 4_000_000_000;
/// The fastest level.
const COMPRESSION: i64 = 1;

pub(super) async fn send(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let fields: Vec<(String, String)> = read_signed(context, head, &session, payload).await?;
    let values = |wanted: &'static str| fields.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value);
    let folder = values("folder").next().cloned().unwrap_or_default();
    let names: Vec<String> = values("name").cloned().collect();
    let slot = context.archives.enter(&session.account, ARCHIVES_MAX).ok_or_else(busy)?;
    let permit = session.caller.permit(Operation::ReadTrees { folder: folder.clone(), names: names.clone() }).await?;
    let gathering = permit.clone();
    let members = context.large_requests.run(move || Members::gather(&gathering, &names)).await??;
    let large_room = if members.is_large() {
        let large_slot = context.large_archives.enter(&session.account, LARGE_ARCHIVES_MAX).ok_or_else(busy)?;
        Some((large_slot, LARGE_ARCHIVE_MEMBERS.try_reserve(members.memory_bytes()).map_err(|_| busy())?))
    } else {
        None
    };
    let slots = Arc::new((slot, large_room));
    let chosen = values("name").next().filter(|_| values("name").count() == 1).unwrap_or(&folder);
    let name = chosen.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("files");
    let disposition = format!("attachment; filename*=UTF-8''{}.zip", encode(name));
    let presence = context.enter(&session.state, &session.account)?;
    let archive = Archive { permit, members: members.list };
    let pieces = mpsc::channel(CHUNKS_MAX);
    let packed = mpsc::channel(CHUNKS_MAX);
    let (taken, is_taken) = oneshot::channel();
    let reader_slots = Arc::clone(&slots);
    actix_web::rt::spawn(async move {
        let _held = reader_slots;
        let mut deliveries = Vec::new();
        let read = tokio::select! {
            read = archive.read(pieces.0, &mut deliveries) => read,
            problem = archive.permit.withdrawn() => Err(io::Error::other(problem)),
        };
        if let Err(error) = read {
            tracing::warn!(%error, "an archive download was interrupted");
        }
        // The client cannot use any file until it has received the end of the archive.
        if is_taken.await.is_err() {
            deliveries.into_iter().for_each(TrackedDownload::lost);
        }
    });
    tokio::task::spawn_blocking(move || {
        let _held = (slots, presence);
        let mut out = ResponseWriter { chunk: Vec::new(), chunks: packed.0 };
        if let Err(error) = pack(pieces.1, &mut out) {
            // A truncated archive must not look complete. The send fails if the client has disconnected.
            let _ = out.chunks.blocking_send(Err(error));
        }
    });
    let bytes = stream::unfold((packed.1, taken), |(mut packed, taken)| async move {
        match packed.recv().await {
            Some(chunk) => Some((chunk, (packed, taken))),
            None => {
                // The receiver is gone if some files could not be read.
                let _ = taken.send(());
                None
            }
        }
    });
    Ok(HttpResponse::Ok()
        .content_type("application/zip")
        .insert_header((header::CONTENT_DISPOSITION, disposition))
        .streaming(bytes))
}

fn busy() -> Problem {
    Problem::new(&codes::STREAMS_FULL, "this node is building too many archives").retry_after_s(RETRY_AFTER_S)
}

/// Windows would treat a backslash as a path separator, which could escape the folder.
fn harmless(name: &str) -> String {
    name.replace('\\', "_")
}

struct Archive {
    permit: Permit,
    members: Vec<Member>,
}

/// Input for the archive writer.
enum ArchiveInput {
    Folder(String),
    File { name: String, length: u64, modified_ms: u64 },
    Bytes(Bytes),
    End,
}

impl Archive {
    async fn read(&self, pieces: mpsc::Sender<ArchiveInput>, deliveries: &mut Vec<TrackedDownload>) -> io::Result<()> {
        let give = async |piece| pieces.send(piece).await.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe));
        for Member { name, file } in &self.members {
            let Some(file) = file else {
                give(ArchiveInput::Folder(harmless(name))).await?;
                continue;
            };
            let length = file.length;
            let modified_ms = file.modified_ms();
            give(ArchiveInput::File { name: harmless(name), length, modified_ms }).await?;
            let caller = self.permit.caller();
            let path = below(self.permit.path(), name);
            deliveries.push(TrackedDownload::new(caller, &path, length, file));
            if length == 0 {
                continue;
            }
            let contents = self.permit.open(file, 0..length).await.map_err(io::Error::other)?;
            let mut chunks = std::pin::pin!(self.permit.metered(Direction::Download, contents.chunks));
            while let Some(chunk) = chunks.next().await {
                let chunk = chunk.map_err(io::Error::other)?;
                let bytes = chunk.len();
                give(ArchiveInput::Bytes(chunk)).await?;
                deliveries.last_mut().into_iter().for_each(|delivery| delivery.sent(bytes));
            }
        }
        give(ArchiveInput::End).await
    }
}

fn pack(mut pieces: mpsc::Receiver<ArchiveInput>, out: &mut ResponseWriter) -> io::Result<()> {
    stream_zip(out, |zip| {
        while let Some(piece) = pieces.blocking_recv() {
            match piece {
                ArchiveInput::Folder(name) => zip.add_directory(name, SimpleFileOptions::default())?,
                ArchiveInput::File { name, length, modified_ms } => {
                    let options = SimpleFileOptions::default()
                        .compression_method(CompressionMethod::Deflated)
                        .compression_level(Some(COMPRESSION))
                        .large_file(length > PLAIN_BYTES_MAX)
                        .last_modified_time(zip_time(modified_ms));
                    zip.start_file(name, options)?;
                }
                ArchiveInput::Bytes(bytes) => zip.write_all(&bytes)?,
                ArchiveInput::End => return Ok(()),
            }
        }
        Err(io::Error::other("not all files could be read"))
    })?;
    out.flush()
}

/// Passes the archive's bytes to the connection.
struct ResponseWriter {
    chunk: Vec<u8>,
    chunks: mpsc::Sender<io::Result<Bytes>>,
}

impl Write for ResponseWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.chunk.extend_from_slice(bytes);
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let chunk = Bytes::from(std::mem::take(&mut self.chunk));
        self.chunks.blocking_send(Ok(chunk)).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}
