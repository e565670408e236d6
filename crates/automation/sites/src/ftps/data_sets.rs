//! The operations on a site with `data_sets` that differ from those on files.
//!
//! z/OS answers `SIZE` and `MDTM` only for the files of z/OS UNIX, so every question about a data set is a listing.

use bytes::{BufMut, BytesMut};
use futures::{StreamExt, TryStreamExt};

use super::control::FtpControl;
use super::data_set_lines::read_entries;
use super::data_set_names::{DataSetName, DataSetPart, DataSetRoot, is_qualifier, unquoted};
use super::examining::describe;
use super::listing_lines::ListingFormat;
use super::reply::{FtpCommandLine, SiteReply};
use crate::RemoteFile;
use crate::error::{Result, SiteError};
use crate::names::split;
use crate::protocol::FolderEntries;
use crate::throttle::Pieces;

/// z/OS ends a record only at CRLF.
pub(super) fn with_crlf(pieces: Pieces) -> Pieces {
    let mut previous = 0;
    let converted = pieces.map_ok(move |piece| {
        let mut lines = BytesMut::with_capacity(piece.len());
        for &byte in piece.iter() {
            if byte == b'\n' && previous != b'\r' {
                lines.put_u8(b'\r');
            }
            lines.put_u8(byte);
            previous = byte;
        }
        lines.freeze()
    });
    converted.boxed()
}

impl SiteReply {
    /// The name in a preliminary reply such as "125 Storing data set PROD.IN.G0007V00".
    pub(super) fn stored_data_set(&self) -> Option<String> {
        self.texts().find_map(|line| {
            let word = line.split_once("Storing data set ")?.1.split(' ').next()?;
            Some(DataSetName::parse(unquoted(word).unwrap_or(word)).ok()?.to_string())
        })
    }

    /// By default, z/OS cuts lines that are too long for its records, and mentions that only in the text of a positive reply.
    pub(super) fn check_unaltered(&self) -> Result<()> {
        let is_admission = |line: &String| ["truncated", "substitut"].iter().any(|word| line.contains(word));
        let Some(line) = self.texts().find(is_admission) else { return Ok(()) };
        Err(SiteError::Refused(format!(
            "the server has changed the data ({line:?}); check the record length and the character set"
        )))
    }
}

impl FtpControl {
    pub(super) fn has_data_sets(&self) -> bool {
        self.site.config.settings.data_sets
    }

    pub(super) async fn find_root(&mut self, base: &str) -> Result<()> {
        let home = self.ask("PWD").await?.quoted_path().unwrap_or_default();
        self.root = DataSetRoot::new(base, &home)?;
        Ok(())
    }

    /// Completes the sentence of the connection test. Every prefix exists, so there is nothing to check.
    pub(super) fn describe_root(&self) -> String {
        match self.root.prefix().trim_end_matches('.') {
            "" => "data sets need their full names in quotes".to_owned(),
            prefix => format!("the names of data sets begin with {prefix}"),
        }
    }

    /// Listings and transfers leave their type behind, so each of them sets it.
    pub(super) async fn set_type(&mut self, is_text: bool) -> Result<()> {
        let command = if is_text { "TYPE A" } else { "TYPE I" };
        let reply = self.ask(command).await?;
        if reply.is_positive() { Ok(()) } else { Err(reply.error(command)) }
    }

    /// Returns whether the folder is a library.
    async fn enter_qualifiers(&mut self, qualifiers: &str) -> Result<bool> {
        let quoted = format!("'{qualifiers}'");
        let reply = self.ask_with("CWD", &quoted).await?;
        if !reply.is_positive() {
            return Err(reply.error(&quoted));
        }
        Ok(reply.texts().any(|line| line.contains("partitioned data set")))
    }

    /// Only the server can tell whether a path's folder is a library, and its name therefore a member.
    pub(super) async fn data_set_at(&mut self, path: &str) -> Result<DataSetName> {
        let (folder, name) = split(path);
        if name.contains(['\'', '(']) {
            return self.root.name(path);
        }
        let qualifiers = self.root.folder(folder)?;
        if qualifiers.ends_with('.') || !self.enter_qualifiers(&qualifiers).await? {
            return self.root.name(path);
        }
        let member = name.to_ascii_uppercase();
        if !is_qualifier(&member) {
            return Err(SiteError::Invalid(format!(
                "{qualifiers} is a library, and {name:?} is not a member's name: use 1 to 8 letters and digits that begin with a letter"
            )));
        }
        Ok(DataSetName { qualifiers, part: Some(DataSetPart::Member(member)) })
    }

    /// The argument that names a path on any server.
    pub(super) async fn locate(&mut self, path: &str) -> Result<String> {
        if self.has_data_sets() { Ok(self.data_set_at(path).await?.to_string()) } else { Ok(self.full(path)) }
    }

    pub(super) async fn read_data_sets(&mut self, folder: &str) -> Result<FolderEntries> {
        let qualifiers = self.root.folder(folder)?;
        self.list_in(&qualifiers, FtpCommandLine::bare("LIST")).await
    }

    async fn list_in(&mut self, qualifiers: &str, command: FtpCommandLine) -> Result<FolderEntries> {
        self.enter_qualifiers(qualifiers).await?;
        self.set_type(true).await?;
        let lines: Vec<_> = match self.read_listing(command, ListingFormat::Lines, qualifiers).await? {
            Ok(lines) => lines.into_iter().map(|line| line.name).collect(),
            Err(refusal) if refusal.reports_no_entries(qualifiers) => Vec::new(),
            Err(refusal) => return Err(refusal.error(qualifiers)),
        };
        read_entries(&lines, &format!("{}.", qualifiers.trim_end_matches('.')))
    }

    /// A relative generation cannot be listed. A new one is always free, and any other must exist to be written.
    pub(super) async fn stat_data_set(&mut self, path: &str) -> Result<Option<RemoteFile>> {
        let name = self.data_set_at(path).await?;
        let (folder, last) = match (&name.part, name.qualifiers.rfind('.')) {
            (Some(DataSetPart::Generation(_)), _) => {
                return Ok((!name.is_new_generation()).then(|| describe(path, None, None)));
            }
            (Some(DataSetPart::Member(member)), _) => (name.qualifiers.as_str(), member.as_str()),
            (None, Some(stop)) => name.qualifiers.split_at(stop + 1),
            (None, None) => return Err(SiteError::Refused(format!("{name} has no prefix that could be listed"))),
        };
        let entries = self.list_in(folder, FtpCommandLine::new("LIST", last)?).await?;
        // A library is no file, and no upload may take its name.
        if entries.folders.iter().any(|listed| listed == last) {
            return Err(SiteError::Exists(path.into()));
        }
        // An entry that cannot be fetched, or a line that cannot be read, still takes the name.
        let is_taken = entries.unusable.iter().any(|(listed, ..)| listed == last || listed.contains(' '));
        let file = entries.files.into_iter().find(|file| file.path == last);
        let file = file.map(|file| RemoteFile { path: path.into(), ..file });
        Ok(file.or_else(|| is_taken.then(|| describe(path, None, None))))
    }

    /// A listing covers all longer names, so a data set that is moved below its own prefix would be fetched again.
    pub(super) fn check_leaves_prefix(&self, from: &str, target: &str) -> Result<()> {
        let prefix = format!("'{}.", self.root.folder(split(from).0)?.trim_end_matches('.'));
        if !target.starts_with(&prefix) {
            return Ok(());
        }
        Err(SiteError::Invalid(format!(
            "{target} would be fetched again; choose a `move_to` outside the fetched prefix"
        )))
    }
}
