//! Several files and folders as one ZIP archive, made while it is sent.

use flotilla_partners::Client;
use std::io::{self, Write};
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use bytes::Bytes;
use flotilla_model::{AccountName, Entry, FileRecord, Right, State};
use futures::{StreamExt, stream};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use tokio::sync::{mpsc, oneshot};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

use crate::access::Session;
use crate::context::Context;
use crate::page::form::{bad, read_signed};
use crate::request::head::Head;
use crate::request::path::encode;
use flotilla_partners::Problem;
use flotilla_partners::activity::Delivery;
use flotilla_partners::codes;
use flotilla_partners::refusals::RETRY_AFTER_S;
use flotilla_partners::{Direction, check_right_within, open};

/// Each costs some 300 bytes while the archive is made.
const MEMBERS_MAX: usize = 50_000;
/// Archives at once on each node. Each has a thread that waits for the client.
pub(crate) const ARCHIVES_MAX: usize = 32;
/// Chunks that wait before and behind the compression.
const CHUNKS_MAX: usize = 2;
const CHUNK_BYTES: usize = 64 << 10;
/// Beyond it a file needs the form ZIP64, which old programs cannot read.
const PLAIN_BYTES_MAX: u64 = 4_000_000_000;
/// The quickest.
const COMPRESSION: i64 = 1;

struct Member {
    /// As it stands in the archive.
    name: String,
    /// `None` for an empty folder.
    file: Option<FileRecord>,
}

pub(super) async fn send(
    context: &Arc<Context>,
    head: Head<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let fields: Vec<(String, String)> = read_signed(context, head, &session, payload).await?;
    let values = |wanted: &'static str| fields.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value);
    let folder = values("folder").next().cloned().unwrap_or_default();
    let mut members = Vec::new();
    for name in values("name") {
        let path = below(&folder, name);
        check_right_within(&session.state, &session.account, Right::Read, &path)?;
        let entry = session.state.entry(&session.account, &path);
        let entry =
            entry.ok_or_else(|| Problem::new(&codes::NOT_FOUND, format!("{path:?} does not exist any longer")))?;
        gather(&mut members, name.clone(), entry)?;
    }
    members.retain(|member| member.file.as_ref().is_none_or(|file| !session.state.is_held(file.blob)));
    if members.is_empty() {
        return Err(bad("nothing is selected"));
    }
    let chosen = values("name").next().filter(|_| values("name").count() == 1).unwrap_or(&folder);
    let name = chosen.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("files");
    let disposition = format!("attachment; filename*=UTF-8''{}.zip", encode(name));
    let presence = context.enter(&session.state, &session.account)?;
    let permit = Arc::clone(&context.archives).try_acquire_owned().map_err(|_| busy())?;
    let archive = Archive {
        context: Arc::clone(context),
        client: head.client(),
        account: session.account,
        state: session.state,
        folder,
        members,
    };
    let (pieces, packed) = (mpsc::channel(CHUNKS_MAX), mpsc::channel(CHUNKS_MAX));
    let (taken, is_taken) = oneshot::channel();
    actix_web::rt::spawn(async move {
        let mut deliveries = Vec::new();
        if let Err(error) = archive.read(pieces.0, &mut deliveries).await {
            tracing::warn!(%error, "an archive broke off");
        }
        // A file is of no use to the client before the end of the archive has come.
        if is_taken.await.is_err() {
            deliveries.into_iter().for_each(Delivery::lost);
        }
    });
    tokio::task::spawn_blocking(move || {
        let _held = (permit, presence);
        let mut out = Out { chunk: Vec::new(), chunks: packed.0 };
        if let Err(error) = pack(pieces.1, &mut out) {
            // An archive that breaks off must not look whole. Nobody listens when the client has left.
            let _ = out.chunks.blocking_send(Err(error));
        }
    });
    let bytes = stream::unfold((packed.1, taken), |(mut packed, taken)| async move {
        match packed.recv().await {
            Some(chunk) => Some((chunk, (packed, taken))),
            None => {
                // Nobody hears it when the files could not all be read.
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
    Problem::new(&codes::STREAMS_FULL, "too many archives are being made here").retry_after_s(RETRY_AFTER_S)
}

pub(super) fn below(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Windows would take a backslash for a further folder, or for the way out of it.
fn harmless(name: &str) -> String {
    name.replace('\\', "_")
}

fn gather(members: &mut Vec<Member>, name: String, entry: &Entry) -> Result<(), Problem> {
    match entry.folder() {
        Some(folder) if !folder.is_empty() => {
            for (child, entry) in folder.entries(None) {
                gather(members, format!("{name}/{child}"), entry)?;
            }
        }
        _ if members.len() == MEMBERS_MAX => {
            return Err(bad(format!("an archive has {MEMBERS_MAX} files at most: choose fewer folders")));
        }
        _ => members.push(Member { name, file: entry.file().cloned() }),
    }
    Ok(())
}

struct Archive {
    context: Arc<Context>,
    client: Client,
    account: AccountName,
    state: Arc<State>,
    folder: String,
    members: Vec<Member>,
}

/// The files on their way to the packer.
enum Piece {
    Folder(String),
    File { name: String, length: u64, modified_ms: u64 },
    Bytes(Bytes),
    End,
}

impl Archive {
    async fn read(self, pieces: mpsc::Sender<Piece>, deliveries: &mut Vec<Delivery>) -> io::Result<()> {
        let give = async |piece| pieces.send(piece).await.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe));
        for Member { name, file } in &self.members {
            let Some(file) = file else {
                give(Piece::Folder(harmless(name))).await?;
                continue;
            };
            let (length, modified_ms) = (file.length, file.modified_ms());
            give(Piece::File { name: harmless(name), length, modified_ms }).await?;
            let (client, path) = ((&self.account, self.client), below(&self.folder, name));
            deliveries.push(Delivery::new(&self.context.activity, client, &path, length, Some(file.blob)));
            if length == 0 {
                continue;
            }
            let contents = open(&self.context, &self.state, file, 0..length).await.map_err(io::Error::other)?;
            let mut chunks = contents.chunks;
            while let Some(chunk) = chunks.next().await {
                let chunk = chunk.map_err(io::Error::other)?;
                let bytes = chunk.len();
                self.context.keep_pace(&self.account, Direction::Download, bytes).await;
                give(Piece::Bytes(chunk)).await?;
                deliveries.last_mut().into_iter().for_each(|delivery| delivery.sent(bytes));
            }
        }
        give(Piece::End).await
    }
}

fn pack(mut pieces: mpsc::Receiver<Piece>, out: &mut Out) -> io::Result<()> {
    let mut zip = ZipWriter::new_stream(&mut *out);
    while let Some(piece) = pieces.blocking_recv() {
        match piece {
            Piece::Folder(name) => zip.add_directory(name, SimpleFileOptions::default())?,
            Piece::File { name, length, modified_ms } => {
                let options = SimpleFileOptions::default()
                    .compression_method(CompressionMethod::Deflated)
                    .compression_level(Some(COMPRESSION))
                    .large_file(length > PLAIN_BYTES_MAX)
                    .last_modified_time(date(modified_ms));
                zip.start_file(name, options)?;
            }
            Piece::Bytes(bytes) => zip.write_all(&bytes)?,
            Piece::End => {
                zip.finish()?;
                return out.flush();
            }
        }
    }
    Err(io::Error::other("not all files could be read"))
}

/// The archive on its way to the connection.
struct Out {
    chunk: Vec<u8>,
    chunks: mpsc::Sender<io::Result<Bytes>>,
}

impl Write for Out {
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

/// In UTC. The format begins in 1980, and counts two seconds at a time.
fn date(at_ms: u64) -> DateTime {
    let at = i64::try_from(at_ms).ok().and_then(|at_ms| Timestamp::from_millisecond(at_ms).ok()).unwrap_or_default();
    let at = at.to_zoned(TimeZone::UTC);
    let [month, day, hour, minute, second] =
        [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(|part| part as u8);
    DateTime::from_date_and_time(at.year() as u16, month, day, hour, minute, second).unwrap_or_default()
}
