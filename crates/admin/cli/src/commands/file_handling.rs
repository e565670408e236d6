//! `flotilla file put` and `get`, and the reading of local files that they share with the import.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use flotilla_api::{EntryName, NewFileQuery};
use flotilla_client::Client;
use futures::Stream;
use ring::digest::{self, SHA256};
use serde_json::json;
use tokio::task::JoinHandle;

use super::call;
use crate::output::{Format, answer};
use crate::whole_file::WholeFile;

/// A node that has stopped cannot know how much it had sent, so the approval stays used.
pub(super) const DOWNLOAD_INTERRUPTED: &str =
    "the download was interrupted (under four eyes, it needs a new approval if the node has stopped)";

const PIECE_BYTES: u64 = 512 << 10;
/// Reading runs this many pieces ahead of the network.
const PIECES_AHEAD: usize = 4;

/// Gives each piece to `take`, and returns the SHA-256 of all.
fn read_pieces(mut source: impl Read, mut take: impl FnMut(Vec<u8>) -> io::Result<()>) -> io::Result<String> {
    let mut hash = digest::Context::new(&SHA256);
    loop {
        let mut piece = Vec::with_capacity(PIECE_BYTES as usize);
        if (&mut source).take(PIECE_BYTES).read_to_end(&mut piece)? == 0 {
            return Ok(hex::encode(hash.finish()));
        }
        hash.update(&piece);
        take(piece)?;
    }
}

/// Blocks.
pub(super) fn sha256_of(source: impl Read) -> io::Result<String> {
    read_pieces(source, |_| Ok(()))
}

/// Reads `length` bytes on another thread, which returns the file and their SHA-256. It ends with `BrokenPipe` if the stream is dropped.
pub(super) fn read_in_pieces(
    file: File,
    length: u64,
) -> (impl Stream<Item = Bytes>, JoinHandle<io::Result<(File, String)>>) {
    let (sender, mut pieces) = tokio::sync::mpsc::channel(PIECES_AHEAD);
    let reading = tokio::task::spawn_blocking(move || {
        let send = |piece| sender.blocking_send(Bytes::from(piece)).map_err(|_| io::ErrorKind::BrokenPipe.into());
        read_pieces((&file).take(length), send).map(|sha256| (file, sha256))
    });
    (futures::stream::poll_fn(move |context| pieces.poll_recv(context)), reading)
}

/// A `path` that ends with a slash is the folder for the file.
pub(super) async fn put(client: &Client, local: &Path, name: EntryName, replace: bool, format: Format) -> Result<()> {
    let unreadable = || format!("cannot read {}", local.display());
    let facts = local.metadata().with_context(unreadable)?;
    ensure!(facts.is_file(), "{} is not a file; 'flotilla file import' copies a folder", local.display());
    let EntryName { account, mut path } = name;
    if path.is_empty() || path.ends_with('/') {
        path +=
            local.file_name().and_then(|name| name.to_str()).context("the file's name is not UTF-8: give another")?;
    }
    let file = File::open(local).with_context(unreadable)?;
    let sha256 = tokio::task::spawn_blocking(move || sha256_of(file)).await?.with_context(unreadable)?;
    let query = NewFileQuery { account, path, size_bytes: facts.len(), sha256, replace, check_only: false };
    call(client.check_put(&query).await)?;
    let (pieces, _) = read_in_pieces(File::open(local).with_context(unreadable)?, facts.len());
    let saved = call(client.put_file(&query, pieces).await)?;
    if format == Format::Text {
        crate::output::remark("this file starts only a route with 'when metadata=protocol=admin'");
    }
    answer(format, &saved, |_| format!("{} has the file /{}", query.account, query.path.trim_start_matches('/')))
}

pub(super) async fn get(client: &Client, name: &EntryName, out: &Path, format: Format) -> Result<()> {
    let mut file = WholeFile::begin(out)?;
    let mut contents = call(client.file_contents(name).await)?;
    let save = move || {
        let written = io::copy(&mut contents, &mut file).context(DOWNLOAD_INTERRUPTED)?;
        file.finish().map(|()| written)
    };
    let size_bytes = tokio::task::spawn_blocking(save).await??;
    let name = out.display().to_string();
    answer(format, &json!({ "file": name, "size_bytes": size_bytes }), |_| format!("{name} written"))
}
