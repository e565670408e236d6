//! Processes the requests of one channel in order.
//!
//! Namespace changes happen in the order requested. Open files are read and written by separate tasks, so a client with several open files
//! is not blocked by any of them. Only a request for the same name waits for an upload to end.

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_file_space::partner::{self, Attributes, Listing, Mode, below_the_top, file_argument};
use flotilla_file_space::{Problem, add, codes, now_ms};
use flotilla_model::Replaces;
use flotilla_sftp_codec::{Fields, Malformed, kind, open};
use parking_lot::Mutex;
use russh::server::Msg;
use russh::{Channel, ChannelMsg};
use tokio::task::JoinHandle;

use crate::attributes::RequestedAttributes;
use crate::download::Download;
use crate::extensions::{OFFERED, limits, space};
use crate::responses::{ResponseQueue, StatusCode, answers};
use crate::server::Shared;
use crate::upload::Upload;
use crate::window::RecentBytes;
use crate::wire::{Packet, Packets, read_handle};

/// The maximum number of open files and folders per channel.
const HANDLES_MAX: usize = 1000;
/// How often an upload learns that its next write is still arriving.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// A partner who is logged in.
pub(crate) struct Partner {
    pub(crate) shared: Arc<Shared>,
    pub(crate) logged_in: Arc<partner::Partner>,
    pub(crate) recent_bytes: Mutex<RecentBytes>,
}

impl Deref for Partner {
    type Target = partner::Partner;

    fn deref(&self) -> &partner::Partner {
        &self.logged_in
    }
}

#[derive(Default)]
struct OpenHandle {
    download: Option<Download>,
    upload: Option<Upload>,
    listing: Option<Listing>,
}

struct Session {
    partner: Arc<Partner>,
    answers: ResponseQueue,
    handles: HashMap<u32, OpenHandle>,
    last_handle: u32,
    /// Uploads whose CLOSE has not been answered yet.
    closing: Vec<(String, JoinHandle<Option<Problem>>)>,
    /// The last upload that failed. paramiko ignores that error, and only reports the answer to the STAT that follows.
    failed: Option<(String, Problem)>,
}

/// Serves a channel until the client ends it, the connection breaks, or the server stops.
pub(crate) async fn serve(partner: Arc<Partner>, channel: Channel<Msg>, is_openssh: bool) {
    let (mut incoming, outgoing) = channel.split();
    let (answers, outbox) = answers();
    let counters = Arc::clone(&partner.shared.partners.counters);
    // The task ends when all senders are dropped.
    let delivering = tokio::spawn(outbox.deliver(outgoing, counters, is_openssh));
    let draining = partner.shared.port.draining.clone();
    let cut = partner.shared.port.cut.clone();
    let mut session =
        Session { partner, answers, handles: HashMap::new(), last_handle: 0, closing: Vec::new(), failed: None };
    let mut packets = Packets::default();
    let mut progress_at = Instant::now();
    'channel: loop {
        let message = tokio::select! {
            message = incoming.wait() => message,
            () = draining.cancelled(), if session.handles.is_empty() => break,
            () = cut.cancelled() => break,
        };
        match message {
            Some(ChannelMsg::Data { data }) => packets.push(data),
            Some(ChannelMsg::Eof | ChannelMsg::Close) | None => break,
            Some(_) => continue,
        }
        loop {
            match packets.next() {
                Ok(Some(packet)) => session.answer(packet).await,
                Ok(None) => break,
                Err(error) => {
                    tracing::debug!(account = %session.partner.account, %error, "a channel sent data that is not SFTP");
                    break 'channel;
                }
            }
        }
        if progress_at.elapsed() >= PROGRESS_EVERY
            && let Some(upload) =
                packets.unfinished_write().and_then(|handle| session.handles.get(&handle)?.upload.as_ref())
        {
            upload.note_progress();
            progress_at = Instant::now();
        }
        if session.answers.are_too_many() {
            tracing::info!(account = %session.partner.account, "a client keeps sending requests without reading the responses");
            break;
        }
    }
    for (_, closing) in session.closing.drain(..) {
        let _ = closing.await;
    }
    drop(session);
    let _ = delivering.await;
}

/// Whether the paths are equal or one contains the other.
fn are_related(one: &str, other: &str) -> bool {
    let is_below = |path: &str, folder: &str| {
        folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    is_below(one, other) || is_below(other, one)
}

impl Session {
    async fn answer(&mut self, packet: Packet) {
        let permitted = self.partner.check(&self.partner.shared.partners.state());
        match packet {
            Packet::Write(write) => {
                self.partner.shared.metrics.count("write");
                match (permitted, self.handles.get(&write.handle).and_then(|open| open.upload.as_ref())) {
                    (Err(problem), upload) => {
                        // Fail the upload too: access might be restored before the CLOSE, and these bytes would then be missing.
                        upload.inspect(|upload| upload.refuse(problem.clone()));
                        self.answers.problem(write.id, &problem);
                    }
                    (Ok(()), Some(upload)) => {
                        let length = write.length;
                        upload.write(write).await;
                        self.partner.recent_bytes.lock().add(length, Instant::now());
                    }
                    (Ok(()), None) => {
                        self.answers.status(write.id, StatusCode::Failure, "the handle is not open for writing")
                    }
                }
            }
            Packet::Other(kind::INIT, _) => self.answers.version(OFFERED),
            Packet::Other(kind, mut fields) => {
                // A request without an id cannot be answered.
                let Ok(id) = fields.u32() else { return };
                let answered = match permitted {
                    Ok(()) => self.request(kind, id, &mut fields).await,
                    Err(problem) => Ok(Err(problem)),
                };
                match answered {
                    Ok(Ok(())) => {}
                    Ok(Err(problem)) => {
                        tracing::debug!(account = %self.partner.account, kind, %problem, "refused a request");
                        self.answers.problem(id, &problem);
                    }
                    Err(Malformed) => self.answers.status(id, StatusCode::BadMessage, "the request is malformed"),
                }
            }
        }
    }

    /// Answers a request, or returns the reason for refusing it.
    async fn request(&mut self, kind: u8, id: u32, fields: &mut Fields) -> Result<Result<(), Problem>, Malformed> {
        self.partner.shared.metrics.count(operation(kind));
        match kind {
            kind::CLOSE | kind::READ | kind::FSTAT | kind::FSETSTAT | kind::READDIR => {
                self.request_by_handle(kind, id, fields).await
            }
            kind::EXTENDED => self.extended(id, fields).await,
            _ => self.request_by_path(kind, id, fields).await,
        }
    }

    async fn request_by_handle(
        &mut self,
        kind: u8,
        id: u32,
        fields: &mut Fields,
    ) -> Result<Result<(), Problem>, Malformed> {
        let handle = read_handle(fields)?;
        match kind {
            kind::CLOSE => self.close(id, handle),
            kind::READ => {
                let offset = fields.u64()?;
                let length = fields.u32()?;
                self.read(id, handle, offset, length).await;
            }
            kind::FSTAT => match self.handles.get(&handle) {
                Some(OpenHandle { upload: Some(upload), .. }) => upload.stat(id).await,
                Some(OpenHandle { download: Some(Download { record, .. }), .. }) => {
                    self.answers.attributes(id, Attributes::file(record.length, record.modified_ms()));
                }
                Some(_) => self.answers.attributes(id, Attributes::folder(now_ms())),
                None => self.unknown_handle(id),
            },
            kind::FSETSTAT => {
                let wanted = RequestedAttributes::read(fields)?;
                return Ok(self.set_attributes(id, handle, wanted).await);
            }
            _ => match self.handles.get_mut(&handle).and_then(|open| open.listing.as_mut()) {
                Some(listing) if listing.permit().check().is_err() => return Ok(listing.permit().check()),
                Some(listing) => match listing.next_entries() {
                    entries if entries.is_empty() => self.answers.status(id, StatusCode::EndOfFile, ""),
                    entries => {
                        let owner = self.partner.account.as_str();
                        let now_ms = now_ms();
                        let line = |(name, attributes): (String, Attributes)| {
                            let line = attributes.line(owner, &name, now_ms);
                            (name, line, attributes)
                        };
                        self.answers.names(id, &entries.into_iter().map(line).collect::<Vec<_>>());
                    }
                },
                None => self.unknown_handle(id),
            },
        }
        Ok(Ok(()))
    }

    async fn request_by_path(
        &mut self,
        kind: u8,
        id: u32,
        fields: &mut Fields,
    ) -> Result<Result<(), Problem>, Malformed> {
        match kind {
            kind::OPEN => {
                let path = fields.string()?;
                let flags = fields.u32()?;
                let wanted = RequestedAttributes::read(fields)?;
                return Ok(self.open(id, &path, flags, wanted).await);
            }
            kind::LSTAT | kind::STAT => return Ok(self.stat(id, &fields.string()?).await),
            kind::OPENDIR => return Ok(self.open_folder(id, &fields.string()?).await),
            kind::REALPATH => return Ok(self.real_path(id, &fields.string()?)),
            kind::SETSTAT => {
                let path = fields.string()?;
                let wanted = RequestedAttributes::read(fields)?;
                return Ok(self.set_attributes_by_name(id, &path, wanted).await);
            }
            kind::REMOVE | kind::MKDIR | kind::RMDIR => return Ok(self.change(kind, id, &fields.string()?).await),
            kind::RENAME => {
                let from = fields.string()?;
                let to = fields.string()?;
                return Ok(self.rename(id, &from, &to, Replaces::Nothing).await);
            }
            _ => self.answers.status(id, StatusCode::Unsupported, "this server does not support that operation"),
        }
        Ok(Ok(()))
    }

    async fn extended(&mut self, id: u32, fields: &mut Fields) -> Result<Result<(), Problem>, Malformed> {
        let name = fields.string()?;
        match name.as_ref() {
            b"limits@openssh.com" => limits(&self.answers, id),
            b"posix-rename@openssh.com" => {
                let from = fields.string()?;
                let to = fields.string()?;
                return Ok(self.rename(id, &from, &to, Replaces::File).await);
            }
            // The data is synced on CLOSE, which reports the result.
            b"fsync@openssh.com" => {
                let handle = read_handle(fields)?;
                if self.handles.contains_key(&handle) {
                    self.answers.status(id, StatusCode::Ok, "an upload is stored only when it is closed");
                } else {
                    self.unknown_handle(id);
                }
            }
            b"statvfs@openssh.com" => {
                let path = self.partner.home.resolve(&fields.string()?).unwrap_or_default();
                return Ok(space(&self.partner, &path, &self.answers, id));
            }
            b"fstatvfs@openssh.com" => {
                let upload = self.handles.get(&read_handle(fields)?).and_then(|open| open.upload.as_ref());
                return Ok(space(&self.partner, upload.map_or("", |upload| &upload.path), &self.answers, id));
            }
            b"lsetstat@openssh.com" => return self.request_by_path(kind::SETSTAT, id, fields).await,
            b"expand-path@openssh.com" => {
                let path = fields.string()?;
                return Ok(self.real_path(id, &path));
            }
            b"copy-data" => {
                let from = read_handle(fields)?;
                let offset = fields.u64()?;
                let length = fields.u64()?;
                let to = read_handle(fields)?;
                let to_offset = fields.u64()?;
                let original = self.handles.get(&from).and_then(|open| open.download.as_ref());
                let original = original.filter(|file| [0, file.record.length].contains(&length));
                let copy = self.handles.get(&to).and_then(|open| open.upload.as_ref());
                match (original, copy) {
                    (Some(original), Some(copy)) if offset == 0 && to_offset == 0 && copy.is_new() => {
                        match below_the_top(&original.path) {
                            Ok(path) => copy.copy_from(path),
                            Err(problem) => return Ok(Err(problem)),
                        }
                        self.answers.ok(id);
                    }
                    _ => {
                        let problem = Problem::new(
                            &codes::PARTIAL_PUT,
                            "only whole files can be copied, and only into new files",
                        );
                        copy.inspect(|copy| copy.refuse(problem.clone()));
                        return Ok(Err(problem));
                    }
                }
            }
            _ => self.answers.status(id, StatusCode::Unsupported, "this server does not support that extension"),
        }
        Ok(Ok(()))
    }

    /// A handle reads the stored file until it has changed it.
    async fn read(&self, id: u32, handle: u32, offset: u64, length: u32) {
        let (upload, download) = match self.handles.get(&handle) {
            Some(open) => (open.upload.as_ref(), open.download.as_ref()),
            None => (None, None),
        };
        match (upload, download) {
            (Some(upload), _) if upload.is_readable && (upload.is_changed() || download.is_none()) => {
                upload.read(id, offset, length).await;
            }
            (_, Some(download)) => {
                if let Some(upload) = upload {
                    upload.note_read();
                }
                if !download.read(id, offset, length) {
                    self.answers.status(id, StatusCode::Failure, "too many pending requests");
                }
            }
            _ => self.answers.status(id, StatusCode::Failure, "the handle is not open for reading"),
        }
    }

    fn unknown_handle(&self, id: u32) {
        self.answers.status(id, StatusCode::Failure, "the handle does not exist");
    }

    /// Waits for uploads whose outcome affects a request for this path.
    async fn settle(&mut self, path: &str) {
        let (related, others) = self.closing.drain(..).partition(|(closing, _)| are_related(closing, path));
        self.closing = others;
        let related: Vec<(String, JoinHandle<Option<Problem>>)> = related;
        for (path, closing) in related {
            self.failed = closing.await.ok().flatten().map(|problem| (path, problem));
        }
    }

    /// Resolves a request's path, after waiting for the uploads that affect it.
    async fn settled(&mut self, raw: &[u8]) -> Result<String, Problem> {
        let path = self.partner.home.resolve(raw)?;
        self.settle(&self.spelled(&path)).await;
        Ok(path)
    }

    fn spelled(&self, path: &str) -> String {
        flotilla_file_space::spelled(&self.partner.partners.state(), &self.partner.account, path)
    }

    fn add(&mut self, id: u32, open: OpenHandle) {
        self.last_handle = self.last_handle.wrapping_add(1);
        self.handles.insert(self.last_handle, open);
        self.answers.handle(id, self.last_handle);
    }

    fn close(&mut self, id: u32, handle: u32) {
        let Some(open) = self.handles.remove(&handle) else { return self.unknown_handle(id) };
        match (open.upload, open.download) {
            (Some(upload), _) => {
                let path = upload.path.clone();
                self.closing.retain(|(_, closing)| !closing.is_finished());
                self.closing.push((path, upload.close(id)));
            }
            (None, Some(download)) => download.close(id),
            (None, None) => self.answers.ok(id),
        }
    }

    async fn stat(&mut self, id: u32, raw: &[u8]) -> Result<(), Problem> {
        let home = &self.partner.home;
        if home.is_above(&home.absolute(home.start(), raw)?) {
            self.answers.attributes(id, Attributes::folder(0));
            return Ok(());
        }
        let path = self.settled(raw).await?;
        let (_, attributes) = self.partner.stat(&path).await.map_err(|problem| self.with_cause(&path, problem))?;
        self.answers.attributes(id, attributes);
        Ok(())
    }

    /// Adds the reason why a file is missing, if its upload has just failed.
    fn with_cause(&self, path: &str, problem: Problem) -> Problem {
        match &self.failed {
            Some((failed, cause)) if problem.is_of(&codes::NOT_FOUND) && *failed == self.spelled(path) => {
                let detail = format!("{}, because its upload failed: {}", problem.detail(), cause.detail());
                Problem::new(&codes::NOT_FOUND, detail)
            }
            _ => problem,
        }
    }

    fn real_path(&self, id: u32, raw: &[u8]) -> Result<(), Problem> {
        let home = &self.partner.home;
        let path = home.absolute(home.start(), raw)?;
        if !home.is_above(&path) {
            home.inside(&path)?;
        }
        let path = format!("/{path}");
        self.answers.names(id, &[(path.clone(), path, Attributes::folder(0))]);
        Ok(())
    }

    async fn rename(&mut self, id: u32, from: &[u8], to: &[u8], replaces: Replaces) -> Result<(), Problem> {
        let from = self.settled(from).await?;
        let to = self.settled(to).await?;
        self.partner.rename(&from, &to, replaces).await?;
        self.answers.ok(id);
        Ok(())
    }

    async fn change(&mut self, kind: u8, id: u32, raw: &[u8]) -> Result<(), Problem> {
        let path = self.settled(raw).await?;
        match kind {
            kind::REMOVE => self.partner.remove_file(&path).await?,
            kind::MKDIR => self.partner.make_folder(&path).await?,
            _ => self.partner.remove_folder(&path).await?,
        }
        self.answers.ok(id);
        Ok(())
    }

    async fn set_attributes_by_name(
        &mut self,
        id: u32,
        raw: &[u8],
        wanted: RequestedAttributes,
    ) -> Result<(), Problem> {
        let path = self.settled(raw).await?;
        let spelled = self.spelled(&path);
        // Some clients set the times by name while the file is still open.
        match self.handles.values().filter_map(|open| open.upload.as_ref()).find(|upload| upload.path == spelled) {
            Some(upload) => upload.set(wanted),
            None => drop(self.partner.set_attributes(&path, wanted.length, wanted.modified_ms).await?),
        }
        self.answers.ok(id);
        Ok(())
    }

    async fn set_attributes(&mut self, id: u32, handle: u32, wanted: RequestedAttributes) -> Result<(), Problem> {
        let Some(open) = self.handles.get(&handle) else {
            self.unknown_handle(id);
            return Ok(());
        };
        if let Some(upload) = &open.upload {
            upload.set(wanted);
        } else if let Some(download) = &open.download {
            self.partner.set_attributes(&download.path, wanted.length, wanted.modified_ms).await?;
        }
        self.answers.ok(id);
        Ok(())
    }

    fn check_room(&self) -> Result<(), Problem> {
        if self.handles.len() < HANDLES_MAX {
            return Ok(());
        }
        Err(Problem::new(&codes::UPLOADS_FULL, format!("{HANDLES_MAX} files are open: close some first")))
    }

    async fn open_folder(&mut self, id: u32, raw: &[u8]) -> Result<(), Problem> {
        self.check_room()?;
        let path = self.settled(raw).await?;
        let listing = self.partner.list(&path).await?;
        self.add(id, OpenHandle { listing: Some(listing), ..OpenHandle::default() });
        Ok(())
    }

    async fn open(&mut self, id: u32, raw: &[u8], flags: u32, wanted: RequestedAttributes) -> Result<(), Problem> {
        self.check_room()?;
        let path = self.settled(raw).await?;
        let mut open = OpenHandle::default();
        if flags & (open::WRITE | open::APPEND) == 0 {
            open.download = Some(self.open_for_reading(&path).await?);
        } else {
            if flags & (open::READ | open::TRUNCATE) == open::READ {
                open.download = self.open_for_reading(&path).await.ok();
            }
            let (upload, mode) =
                self.open_for_writing(&self.partner.home.resolve(file_argument(raw)?)?, flags, wanted).await?;
            let readable = open.download.as_ref().map(|download| &download.record);
            open.upload =
                Some(Upload::begin(&self.partner, &self.answers, upload, mode, flags & open::READ != 0, readable));
        }
        self.add(id, open);
        Ok(())
    }

    async fn open_for_reading(&self, path: &str) -> Result<Download, Problem> {
        let (permit, record) = self.partner.readable(path).await?;
        add(&self.partner.shared.metrics.downloads, 1);
        Ok(Download::begin(&self.partner, &self.answers, permit, record))
    }

    async fn open_for_writing(
        &self,
        path: &str,
        flags: u32,
        wanted: RequestedAttributes,
    ) -> Result<(partner::Upload, Mode), Problem> {
        let mode = Mode {
            is_append: flags & open::APPEND != 0,
            is_truncate: flags & open::TRUNCATE != 0,
            is_exclusive: flags & open::EXCLUSIVE != 0,
            must_exist: flags & open::CREATE == 0,
            has_offsets: true,
            is_block: false,
            has_other_uploads: self.handles.values().any(|open| open.upload.is_some()),
            offset: 0,
            length: wanted.length,
        };
        let upload = self.partner.logged_in.begin_upload(path, mode).await?;
        add(&self.partner.shared.metrics.uploads, 1);
        Ok((upload, mode))
    }
}

/// The name under which the metrics count a request.
fn operation(kind: u8) -> &'static str {
    match kind {
        kind::OPEN => "open",
        kind::CLOSE => "close",
        kind::READ => "read",
        kind::LSTAT | kind::STAT | kind::FSTAT | kind::REALPATH => "stat",
        kind::OPENDIR | kind::READDIR => "list",
        kind::SETSTAT | kind::FSETSTAT | kind::REMOVE | kind::MKDIR | kind::RMDIR | kind::RENAME => "change",
        _ => "other",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_related_when_one_contains_the_other() {
        for (one, other, expected) in [
            ("a", "a", true),
            ("a/b", "a", true),
            ("a", "a/b/c", true),
            ("", "a", true),
            ("a", "ab", false),
            ("a/b", "a/c", false),
        ] {
            assert_eq!(are_related(one, other), expected, "{one} {other}");
        }
    }
}
