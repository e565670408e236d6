//! The steps of puts, appends and resumes. Once an upload has failed, its remaining steps do nothing.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{History, NAMES};
use crate::histories::clients::{Failure, OpenMode, Protocol};
use crate::histories::generator::{Action, UploadPlan};
use crate::histories::partner::Connection;
use crate::histories::reference::{Change, Name, Piece, TransferId};
use crate::histories::tally::TallyKind;

/// A server may end an open upload that has been idle for this long.
const SILENCE_TOLERATED: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Overwrite,
    Append,
    /// Continues the file or partial upload whose size was reported.
    Continue,
    /// Continues an empty partial upload. The server may refuse that like a resume; otherwise it is an overwrite.
    Restart,
}

pub(super) struct Upload {
    connection: Connection,
    name: Name,
    purpose: Purpose,
    opening: OpenMode,
    /// All bytes of this upload.
    piece: Piece,
    /// The offset in the source up to which bytes have been sent.
    sent_to: usize,
    prepared: Instant,
}

impl History {
    pub(super) async fn prepare(&mut self, id: TransferId, plan: UploadPlan) -> Result<()> {
        let name = plan.name;
        let way = self.partner.way(plan.choice);
        let path = self.path(plan.name);
        let unasked = (plan.action == Action::Append).then_some(path.as_str());
        let Some(connection) = self.connect(way, unasked).await? else { return Ok(()) };
        let earlier = self.latest_puts[name].filter(|_| matches!(plan.action, Action::Repeat | Action::Resume));
        let source = earlier.unwrap_or(plan.source);
        self.sources.push(source);
        // Overwriting the start of a longer file would leave its tail in place, which the server refuses.
        let can_cover = way.protocol == Protocol::Sftp && self.reference.longest_file(name) <= source.length;
        let (purpose, opening) = match plan.action {
            Action::Append => (Purpose::Append, OpenMode::Append(0)),
            Action::PutInPlace if can_cover => (Purpose::Overwrite, OpenMode::At(0)),
            _ => (Purpose::Overwrite, OpenMode::Truncate),
        };
        let piece = source.from(0);
        let prepared = Instant::now();
        let upload = Upload { connection, name, purpose, opening, piece, sent_to: 0, prepared };
        if plan.action == Action::AppendAtSize || plan.action == Action::Resume && earlier.is_some() {
            return self.ask_size(id, upload, plan).await;
        }
        self.uploads.insert(id, upload);
        Ok(())
    }

    /// Decides from the reported size how to continue, as `curl -C -` and `reput` do.
    async fn ask_size(&mut self, id: TransferId, mut upload: Upload, plan: UploadPlan) -> Result<()> {
        let name = upload.name;
        let source = upload.piece.source;
        let is_resume = plan.action == Action::Resume;
        let Some(size) = self.size(&mut upload.connection, name, &format!("#{id} ")).await? else { return Ok(()) };
        let may_be_stale = self.partner.faults.touches(upload.prepared);
        ensure!(self.reference.begin_at_size(id, name, size, may_be_stale), "the reported size is wrong");
        let offset = size.unwrap_or(0);
        if self.reference.would_mix(id, source) || is_resume && offset >= source.length {
            self.reference.abandon(id);
            self.partner.release(upload.connection, &Ok(()));
            return Ok(());
        }
        if is_resume && (size.is_none() || offset == 0 && !plan.has_append_flag) {
            self.reference.abandon(id);
        } else {
            let is_flagged = plan.has_append_flag || offset == 0;
            upload.opening = if is_flagged { OpenMode::Append(offset as u64) } else { OpenMode::At(offset as u64) };
            upload.purpose = if size == Some(0) { Purpose::Restart } else { Purpose::Continue };
            upload.piece = source.from(if is_resume { offset } else { 0 });
            upload.sent_to = upload.piece.from;
        }
        self.uploads.insert(id, upload);
        Ok(())
    }

    pub(super) async fn open(&mut self, id: TransferId) -> Result<()> {
        let Some(mut upload) = self.uploads.remove(&id) else { return Ok(()) };
        let Upload { name, purpose, opening, piece, .. } = upload;
        let way = upload.connection.way;
        let path = self.path(name);
        let client = &mut upload.connection.client;
        let overwrites = matches!(purpose, Purpose::Overwrite | Purpose::Restart);
        // Without truncation, the server cannot tell that this is an overwrite until the first write.
        let first = Piece { to: piece.from + usize::from(overwrites && opening != OpenMode::Truncate), ..piece };
        let request = async {
            client.open(&path, opening, piece.to - piece.from).await?;
            if first.to > first.from { client.send(first.bytes()).await } else { Ok(()) }
        };
        let answer = self.partner.ask(way, self.patience, request).await;
        upload.sent_to = first.to;
        self.reference.sent(first);
        self.note_answer(way, &format!("#{id} open {} as {opening:?} for {piece}", NAMES[name]), &answer);
        // Check for conflicts first, because recording this upload's own `Mark` would create a conflict.
        if let (Purpose::Restart, Err(failure)) = (purpose, &answer) {
            let has_conflict = self.reference.may_refuse(Change::Commit(id, piece));
            self.justify(failure, upload.connection.since, has_conflict)?;
        }
        if overwrites && way.protocol != Protocol::Https {
            let mark = Change::Mark(name, piece.source);
            match &answer {
                Ok(()) => {
                    ensure!(self.reference.acknowledged(mark), "an overwrite should have been refused, but started")
                }
                Err(failure) if self.is_unknown(failure, upload.connection.since) => self.unknown(mark),
                Err(_) => self.reference.possible(mark),
            }
        }
        match purpose {
            Purpose::Restart if answer.is_err() => {
                self.reference.abandon(id);
                return Ok(());
            }
            Purpose::Overwrite | Purpose::Restart => self.reference.begin_put(id, name),
            Purpose::Append => self.reference.begin_append(id, name),
            Purpose::Continue => self.reference.resume_opened(id),
        }
        if let Err(failure) = answer {
            return self.failed(id, upload, failure).await;
        }
        if overwrites {
            self.latest_puts[name] = Some(piece.source);
        }
        self.uploads.insert(id, upload);
        Ok(())
    }

    pub(super) async fn send(&mut self, id: TransferId, percent: usize) -> Result<()> {
        let Some(upload) = self.uploads.get(&id) else { return Ok(()) };
        let Piece { from, to, .. } = upload.piece;
        // Hold back the last byte of a PUT, which would complete the upload.
        let last = to - usize::from(upload.connection.way.protocol == Protocol::Https);
        self.send_to(id, (from + (to - from) * percent / 100).min(last)).await
    }

    async fn send_to(&mut self, id: TransferId, to: usize) -> Result<()> {
        let Some(mut upload) = self.uploads.remove(&id) else { return Ok(()) };
        if to > upload.sent_to {
            let way = upload.connection.way;
            let piece = Piece { from: upload.sent_to, to, ..upload.piece };
            upload.sent_to = to;
            self.reference.sent(piece);
            let answer = self.partner.ask(way, self.patience, upload.connection.client.send(piece.bytes())).await;
            self.note_answer(way, &format!("#{id} send {piece}"), &answer);
            if let Err(failure) = answer {
                return self.failed(id, upload, failure).await;
            }
        }
        self.uploads.insert(id, upload);
        Ok(())
    }

    pub(super) async fn finish(&mut self, id: TransferId) -> Result<()> {
        let Some(end) = self.uploads.get(&id).map(|upload| upload.piece.to) else { return Ok(()) };
        self.send_to(id, end).await?;
        let Some(mut upload) = self.uploads.remove(&id) else { return Ok(()) };
        let way = upload.connection.way;
        let name = upload.name;
        let commit = Change::Commit(id, upload.piece);
        let answer = self.partner.ask(way, self.patience, upload.connection.client.finish()).await;
        self.note_answer(way, &format!("#{id} finish"), &answer);
        if answer.is_err() && upload.purpose == Purpose::Restart && way.protocol == Protocol::Sftp {
            self.reference.edit_refused(name, upload.piece.source);
        }
        match answer {
            Ok(()) => {
                let counted = match upload.purpose {
                    Purpose::Overwrite | Purpose::Restart => TallyKind::Puts,
                    Purpose::Continue if self.reference.is_resume(id) => TallyKind::Resumes,
                    Purpose::Continue | Purpose::Append => TallyKind::Appends,
                };
                ensure!(
                    self.reference.acknowledged(commit),
                    "an upload succeeded although the bytes that it extends have changed"
                );
                self.tally.count(counted);
                self.latest_puts[name].take_if(|source| *source == upload.piece.source);
                self.partner.release(upload.connection, &Ok(()));
            }
            Err(failure) if self.is_unknown(&failure, upload.connection.since) => {
                drop(upload);
                self.unknown(commit);
            }
            Err(failure) => return self.failed(id, upload, failure).await,
        }
        self.check(name).await
    }

    /// Handles an upload that definitely did not become a file.
    async fn failed(&mut self, id: TransferId, upload: Upload, failure: Failure) -> Result<()> {
        let Upload { connection, name, piece, prepared, .. } = upload;
        // With a tight quota, a partial upload may lose its bytes, and a PUT may be closed before the client has read the reason.
        let has_reason = self.reference.may_refuse(Change::Commit(id, piece))
            || prepared.elapsed() > SILENCE_TOLERATED
            || self.is_quota_tight(prepared) && (piece.from > 0 || matches!(failure, Failure::NoAnswer(_)));
        self.justify(&failure, connection.since.min(prepared), has_reason)?;
        self.reference.abandon(id);
        drop(connection);
        self.check(name).await
    }

    /// Interrupts an upload. Returns its file name if it was still open.
    pub(super) fn break_off(&mut self, id: TransferId) -> Option<Name> {
        let upload = self.uploads.remove(&id)?;
        self.reference.abandon(id);
        self.tally.count(TallyKind::Breaks);
        self.note(format!("{}: #{id} break the connection", upload.connection.way));
        Some(upload.name)
    }
}
