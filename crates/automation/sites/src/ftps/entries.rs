//! Lists folders, with the best commands that the server has.

use std::sync::atomic::Ordering::Relaxed;

use super::control::{FtpControl, QUERIES_AT_ONCE_MAX};
use super::data::DataEnd;
use super::examining::{PathAnswer, describe};
use super::listing_lines::{LineKind, ListingFormat, ListingLine, ListingParser};
use super::reply::{FtpCommandLine, SiteReply, can_be_sent};
use crate::RemoteFile;
use crate::access::Untested;
use crate::error::{Result, SiteError};
use crate::listing::UNREADABLE_LINE;
use crate::names::{PATH_BYTES_MAX, is_plain, join};
use crate::protocol::FolderEntries;
use crate::wording::PathRefusal;

const READING_UNTESTED: &str = "not tested: whether the folder is readable, because without MLSD an unreadable one can \
    look empty; repeat the test while it has a file";

/// Whether the server may be asked about a listed name. The caller of the listing reports the other names.
fn can_be_examined(name: &str) -> bool {
    is_plain(name) && can_be_sent(name) && name.len() <= PATH_BYTES_MAX
}

/// Some servers put the folder's path in front of each name.
fn without_paths(mut lines: Vec<ListingLine>, folder: &str) -> Vec<ListingLine> {
    let prefix = format!("{}/", folder.trim_end_matches('/'));
    for line in lines.iter_mut().filter(|line| line.name.starts_with(&prefix)) {
        line.name = line.name.split_off(prefix.len());
    }
    lines
}

impl FtpControl {
    pub(super) async fn read_folder(&mut self, folder: &str) -> Result<FolderEntries> {
        if self.has_data_sets() {
            return self.read_data_sets(folder).await;
        }
        let mut lines = self.listed(folder).await?;
        self.add_times(folder, &mut lines).await?;
        // Any line shows that the folder is readable, even the one for the folder itself.
        let may_be_unreadable = lines.is_empty() && !self.dialect.has_mlst;
        let mut entries = FolderEntries { may_be_unreadable, ..FolderEntries::default() };
        for line in lines {
            let is_folder = line.kind == LineKind::Folder;
            let why = match line.kind {
                LineKind::OwnFolder => continue,
                LineKind::Unreadable => UNREADABLE_LINE,
                LineKind::Special => "it is not a regular file",
                _ if is_plain(&line.name) && !can_be_sent(&line.name) => {
                    "the name contains the byte 255, which FTP cannot carry; ask the partner to rename it"
                }
                _ => {
                    self.add_entry(folder, line, &mut entries).await?;
                    continue;
                }
            };
            entries.unusable.push((line.name, is_folder, why.into()));
        }
        Ok(entries)
    }

    pub(super) async fn check_readable(&mut self, folder: &str) -> Result<Untested> {
        Ok(self.read_folder(folder).await?.may_be_unreadable.then_some(READING_UNTESTED))
    }

    /// A name without a type counts as a folder.
    pub(super) async fn read_links_and_folders(&mut self, folder: &str) -> Result<FolderEntries> {
        let mut entries = FolderEntries::default();
        let mut lines = self.listed(folder).await?;
        // `MLSD` shows no hard links, and some servers resolve symbolic ones in it.
        if self.dialect.has_mlst {
            let full = self.full(folder);
            match self.listed_in_columns(&full).await {
                Ok(in_columns) => lines.extend(in_columns),
                Err(error) if error.is_retryable() => return Err(error),
                Err(_) => {}
            }
        }
        for line in lines {
            entries.ownerships.extend(line.ownership.map(|one| (line.name.clone(), *one)));
            match line.kind {
                LineKind::Link => entries.links.push(line.name),
                LineKind::Folder | LineKind::Untyped => entries.folders.push(line.name),
                LineKind::File | LineKind::OwnFolder | LineKind::Special | LineKind::Unreadable => {}
            }
        }
        Ok(entries)
    }

    /// Asks for what the line lacks. A link to a file is treated as that file.
    async fn add_entry(&mut self, folder: &str, line: ListingLine, entries: &mut FolderEntries) -> Result<()> {
        let ListingLine { name, kind, length, modified_ms, ownership } = line;
        entries.links.extend((kind == LineKind::Link).then(|| name.clone()));
        entries.ownerships.extend(ownership.map(|one| (name.clone(), *one)));
        if kind == LineKind::Folder {
            entries.folders.push(name);
            return Ok(());
        }
        if (kind == LineKind::File && length.is_some()) || !can_be_examined(&name) {
            entries.files.push(describe(&name, length, modified_ms));
            return Ok(());
        }
        let path = join(folder, &name);
        let is_hidden = match self.examine(&path).await? {
            PathAnswer::File(file) => {
                entries.files.push(RemoteFile { path: name, ..file });
                return Ok(());
            }
            PathAnswer::NoFile | PathAnswer::Vague(_) => false,
            PathAnswer::Sizeless(_) | PathAnswer::Withheld(_) => true,
        };
        let full = self.full(&path);
        let is_folder = kind != LineKind::File && self.ask_with("CWD", &full).await?.is_positive();
        match (kind, is_folder) {
            (LineKind::Link, true) => {
                entries.unusable.push((name, true, "it is a link to a folder, which is not followed".into()));
            }
            (LineKind::Link, false) if !is_hidden => {
                entries.unusable.push((name, false, "it is a link that does not point to a file".into()));
            }
            (_, true) => entries.folders.push(name),
            // A link's size and time are unrelated to those of its target.
            (LineKind::Link, false) => entries.files.push(describe(&name, None, None)),
            (_, false) => entries.files.push(describe(&name, length, modified_ms)),
        }
        Ok(())
    }

    /// Asks for the exact time in UTC of each file that has none.
    pub(super) async fn add_times(&mut self, folder: &str, lines: &mut [ListingLine]) -> Result<()> {
        let mut lacking: Vec<&mut ListingLine> = Vec::new();
        for line in lines {
            if line.kind == LineKind::File && line.modified_ms.is_none() && can_be_examined(&line.name) {
                lacking.push(line);
            }
        }
        for wave in lacking.chunks_mut(QUERIES_AT_ONCE_MAX) {
            if self.dialect.lacks_mdtm || self.site.config.settings.ignore_times {
                break;
            }
            let paths: Vec<_> = wave.iter().map(|line| self.full(&join(folder, &line.name))).collect();
            let commands: Vec<_> = paths.iter().map(|path| FtpCommandLine::new("MDTM", path)).collect::<Result<_>>()?;
            let replies = self.query(&commands).await?;
            for ((line, path), reply) in wave.iter_mut().zip(&paths).zip(&replies) {
                line.modified_ms = self.time_in(reply, path)?;
            }
        }
        Ok(())
    }

    pub(super) async fn listed(&mut self, folder: &str) -> Result<Vec<ListingLine>> {
        let mut lines = self.listed_as_sent(folder).await?;
        self.remove_padding(folder, &mut lines).await?;
        Ok(lines)
    }

    async fn listed_as_sent(&mut self, folder: &str) -> Result<Vec<ListingLine>> {
        let full = self.full(folder);
        if !self.dialect.has_mlst {
            return self.listed_in_columns(&full).await;
        }
        let refusal = match self.read_listing(FtpCommandLine::new("MLSD", &full)?, ListingFormat::Facts, &full).await? {
            Ok(lines) => return Ok(without_paths(lines, &full)),
            Err(refusal) if refusal.error(&full).is_retryable() && !refusal.reports_no_entries(&full) => {
                return Err(refusal.error(&full));
            }
            Err(refusal) => refusal,
        };
        // Some servers offer `MLSD` but refuse it, or refuse it for an empty folder.
        let lines = self.listed_in_columns(&full).await?;
        // To `LIST`, ProFTPD shows a folder that it cannot read as empty. A readable one has at least the entry ".".
        if lines.is_empty() && refusal.code == 550 && refusal.refusal(&full) == PathRefusal::Denied {
            return Err(refusal.error(&full).advising("check the user's permissions"));
        }
        Ok(lines)
    }

    /// `LIST` and `NLST` would read a path as a pattern, and return an empty listing for a missing folder.
    async fn enter(&mut self, full: &str) -> Result<()> {
        let entered = self.ask_with("CWD", full).await?;
        if entered.is_positive() {
            return Ok(());
        }
        Err(entered.error(full).advising("check that the folder exists and that the user may enter it"))
    }

    async fn listed_in_columns(&mut self, full: &str) -> Result<Vec<ListingLine>> {
        self.enter(full).await?;
        // Without the option, names that begin with a dot are hidden. FTP has no options, so servers fail on it in many ways.
        let mut may_pass = false;
        if !self.dialect.lacks_list_options {
            match self.read_listing(FtpCommandLine::bare("LIST -a"), ListingFormat::Columns, full).await {
                Ok(Ok(lines)) if !lines.is_empty() => return Ok(lines),
                Err(error) if error.concerns_site() => return Err(error),
                Err(error) if self.awaits_reply() => {
                    self.site.ftps.was_cut_by_list_option.store(true, Relaxed);
                    return Err(error);
                }
                Ok(Ok(_)) => {}
                Ok(Err(refusal)) => may_pass = refusal.error(full).is_retryable(),
                Err(error) => may_pass = error.is_retryable(),
            }
        }
        let refusal = match self.read_listing(FtpCommandLine::bare("LIST"), ListingFormat::Columns, full).await? {
            Ok(lines) => {
                // A single file may have arrived between the two listings.
                self.dialect.lacks_list_options |= lines.len() > 1 && !may_pass;
                return Ok(lines);
            }
            Err(refusal) if refusal.reports_no_entries(full) => return Ok(Vec::new()),
            Err(refusal) if refusal.is_vague(full) => refusal,
            Err(refusal) => return Err(refusal.error(full)),
        };
        // The refusal may mean "no files" in words that are unknown here.
        match self.listed_names(full).await {
            Ok(names) if names.is_empty() => Ok(names),
            Err(error) if error.is_retryable() => Err(error),
            _ => Err(refusal.error(full).advising(
                "if the server answers like this for an empty folder, ask the partner to keep a subfolder in it",
            )),
        }
    }

    pub(super) async fn listed_names(&mut self, full: &str) -> Result<Vec<ListingLine>> {
        self.enter(full).await?;
        match self.read_listing(FtpCommandLine::bare("NLST"), ListingFormat::Names, full).await? {
            Err(refusal) if refusal.reports_no_entries(full) => Ok(Vec::new()),
            names => names.map_err(|refusal| refusal.error(full)),
        }
    }

    /// The inner error is the server's refusal.
    pub(super) async fn read_listing(
        &mut self,
        command: FtpCommandLine,
        format: ListingFormat,
        full: &str,
    ) -> Result<Result<Vec<ListingLine>, SiteReply>> {
        let socket = self.connect_passively().await?;
        let mut data = match self.begin_transfer(socket, command).await? {
            Ok(data) => data,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let mut parser = ListingParser::new(format);
        while let Some(piece) = data.next_piece().await {
            parser.feed(&piece)?;
        }
        let reply = self.end_transfer(&mut data).await;
        match (reply, data.end) {
            (Ok(reply), _) if !reply.is_positive() => Ok(Err(reply)),
            (_, Some(DataEnd::Broken(why))) => Err(SiteError::Interrupted(why)),
            (Err(error), _) => Err(error),
            (Ok(_), Some(DataEnd::Closed)) if parser.is_inside_a_line() => {
                Err(SiteError::Interrupted("the listing ends in the middle of a line".into()))
            }
            (Ok(reply), _) => reply.check_listing(full).and_then(|()| parser.finish()).map(Ok),
        }
    }
}
