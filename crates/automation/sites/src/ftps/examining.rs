//! Finds out whether a file exists, and its size and time.
//!
//! A server may refuse `SIZE` for an existing file with the same code as for a missing one (RFC 3659, section 4.2), and no command refuses
//! to replace a file. So a vague refusal is checked against `MDTM` and the folder's listing.

use super::control::FtpControl;
use super::listing_lines::{LineKind, ListingLine, parse_facts, parse_number, parse_time_ms};
use super::reply::{FtpCommandLine, SiteReply};
use crate::RemoteFile;
use crate::error::{Result, SiteError};
use crate::names::split;
use crate::wording::PathRefusal;

pub(super) fn describe(path: &str, length: Option<u64>, modified_ms: Option<u64>) -> RemoteFile {
    let length = length.unwrap_or(0);
    let version = format!("{length}-{}", modified_ms.unwrap_or_default());
    RemoteFile { path: path.into(), length, modified_ms, version }
}

/// The facts that the control connection alone reveals about a path.
pub(super) enum PathAnswer {
    File(RemoteFile),
    /// The name is free, or does not belong to a regular file.
    NoFile,
    /// The name has a time, but no size.
    Sizeless(RemoteFile),
    Vague(SiteError),
    Withheld(SiteError),
}

impl FtpControl {
    pub(super) async fn stat(&mut self, path: &str) -> Result<Option<RemoteFile>> {
        if self.has_data_sets() {
            return self.stat_data_set(path).await;
        }
        let answer = self.examine(path).await?;
        self.check_with_listing(path, answer).await
    }

    /// Like [`Self::stat`], but believes a server that vaguely refuses both `SIZE` and `MDTM`, as vsftpd does for every missing file.
    pub(super) async fn glance(&mut self, path: &str) -> Result<Option<RemoteFile>> {
        if self.has_data_sets() {
            return self.stat_data_set(path).await;
        }
        match self.examine(path).await? {
            PathAnswer::Vague(_) if !self.dialect.lacks_mdtm => Ok(None),
            answer => self.check_with_listing(path, answer).await,
        }
    }

    async fn check_with_listing(&mut self, path: &str, answer: PathAnswer) -> Result<Option<RemoteFile>> {
        let (folder, name) = split(path);
        // Listings may hide names that begin with a dot.
        let may_be_hidden = name.starts_with('.');
        let (unchecked, needs_hidden_names) = match answer {
            PathAnswer::File(file) => return Ok(Some(file)),
            PathAnswer::NoFile => return Ok(None),
            PathAnswer::Sizeless(file) => (Ok(Some(file)), false),
            PathAnswer::Vague(refusal) => (Err(refusal), may_be_hidden && self.dialect.lacks_mdtm),
            PathAnswer::Withheld(refusal) => (Err(refusal), may_be_hidden),
        };
        let lines = match self.listed(folder).await {
            Err(SiteError::Refused(_)) => return unchecked,
            Err(SiteError::Missing(_)) if unchecked.is_ok() => return unchecked,
            lines => lines?,
        };
        let shows_hidden_names = lines.iter().any(|line| line.name.starts_with('.'));
        // A line of an unknown format may describe the file.
        let is_meant =
            |line: &ListingLine| line.name == name || (line.kind == LineKind::Unreadable && line.name.ends_with(name));
        let mut own: Vec<_> = lines.into_iter().filter(is_meant).take(1).collect();
        self.add_times(folder, &mut own).await?;
        match own.pop() {
            Some(line) if line.kind == LineKind::File => Ok(Some(describe(path, line.length, line.modified_ms))),
            Some(line) if line.kind == LineKind::Folder => Ok(None),
            None if unchecked.is_err() && (shows_hidden_names || !needs_hidden_names) => Ok(None),
            Some(_) | None => unchecked,
        }
    }

    /// Uses no data connection.
    pub(super) async fn examine(&mut self, path: &str) -> Result<PathAnswer> {
        let full = self.full(path);
        if self.dialect.has_mlst {
            let reply = self.ask_with("MLST", &full).await?;
            let line = reply.lines.get(1).filter(|_| reply.is_positive());
            match line.and_then(|line| parse_facts(line.trim_ascii_start())) {
                Some(ListingLine {
                    kind: LineKind::File,
                    length: length @ Some(_),
                    modified_ms: time @ Some(_),
                    ..
                }) => {
                    return Ok(PathAnswer::File(describe(path, length, time)));
                }
                Some(ListingLine { kind: LineKind::Folder | LineKind::OwnFolder | LineKind::Special, .. }) => {
                    return Ok(PathAnswer::NoFile);
                }
                None if reply.refusal(&full) == PathRefusal::Missing => return Ok(PathAnswer::NoFile),
                _ => {}
            }
        }
        let mut commands = vec![FtpCommandLine::new("SIZE", &full)?];
        if !self.dialect.lacks_mdtm {
            commands.push(FtpCommandLine::new("MDTM", &full)?);
        }
        let replies = self.query(&commands).await?;
        let size = replies.first().ok_or_else(|| SiteError::malformed("FTP"))?;
        let time = replies.get(1);
        let has_time = time.is_some_and(SiteReply::is_positive);
        if size.refusal(&full) == PathRefusal::Missing && !has_time {
            return Ok(PathAnswer::NoFile);
        }
        let modified_ms = time.map(|reply| self.time_in(reply, &full)).transpose()?.flatten();
        if size.is_positive() {
            return Ok(PathAnswer::File(describe(path, parse_number(size.text().trim_ascii()), modified_ms)));
        }
        match size.error(&full) {
            error if error.is_retryable() => Err(error),
            _ if has_time => Ok(PathAnswer::Sizeless(describe(path, None, modified_ms))),
            refusal if size.is_vague(&full) => Ok(PathAnswer::Vague(refusal)),
            refusal => Ok(PathAnswer::Withheld(refusal)),
        }
    }

    /// Reads a reply to `MDTM`. A passing failure is an error, because a file without its time would look like another version.
    pub(super) fn time_in(&mut self, reply: &SiteReply, full: &str) -> Result<Option<u64>> {
        self.dialect.lacks_mdtm |= reply.is_unknown_command();
        if reply.is_positive() {
            return Ok(parse_time_ms(reply.text().trim_ascii()));
        }
        match reply.error(full) {
            SiteError::Missing(_) | SiteError::Refused(_) => Ok(None),
            error => Err(error),
        }
    }

    /// The error for a refused command on an existing file. vsftpd, for one, does not say whether the file is missing.
    pub(super) async fn explain_refusal(&mut self, reply: &SiteReply, path: &str, full: &str) -> SiteError {
        if reply.is_vague(full) && matches!(self.stat(path).await, Ok(None)) {
            return SiteError::Missing(crate::readable(full));
        }
        reply.error(full)
    }
}
