//! The data sets of the imitated z/OS, their records, and their lines in listings.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum DataSetKind {
    /// Also a member without statistics.
    #[default]
    Sequential,
    /// Sequential, and in the archive until it is read.
    Migrated,
    MemberWithStatistics,
    Library,
    LoadLibrary,
    GenerationGroup,
    Vsam,
    /// Its line in a listing is its contents.
    OddLine,
}

/// An entry of the catalog. A member is one too, under the name `LIBRARY(MEMBER)`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DataSet {
    pub kind: DataSetKind,
    /// The records, without anything between them. Text stays in ASCII, so that tests can read it.
    pub bytes: Vec<u8>,
    pub record_length: usize,
    /// Changes the date of the last use in listings.
    pub downloads: u32,
}

impl DataSet {
    /// Fixed records from the lines of a text, which end with CRLF. Returns whether a line was too long.
    pub(super) fn write_text(&mut self, text: &[u8]) -> bool {
        let mut is_truncated = false;
        for line in String::from_utf8_lossy(text).split_terminator("\r\n") {
            let mut record = line.as_bytes().to_vec();
            is_truncated |= record.len() > self.record_length;
            record.resize(self.record_length, b' ');
            self.bytes.extend(record);
        }
        is_truncated
    }

    pub(super) fn write_binary(&mut self, bytes: &[u8]) {
        self.bytes = bytes.to_vec();
        self.bytes.resize(bytes.len().next_multiple_of(self.record_length), 0);
    }

    pub(super) fn text(&self, keeps_blanks: bool) -> Vec<u8> {
        let records = self.bytes.chunks(self.record_length);
        let lines = records.map(|record| if keeps_blanks { record } else { record.trim_ascii_end() });
        lines.flat_map(|line| [line, &b"\r\n"[..]].concat()).collect()
    }

    fn line(&self, name: &str) -> String {
        let day = self.downloads % 28 + 1;
        let tracks = self.bytes.len() / 50_000 + 1;
        let length = self.record_length;
        let on_disk = |organisation: &str| {
            format!("WRK001 3390   2027/01/{day:02}  1{tracks:5}  FB   {length:5} 27920  {organisation}")
        };
        let attributes = match self.kind {
            DataSetKind::Sequential | DataSetKind::MemberWithStatistics => on_disk("PS"),
            DataSetKind::Library | DataSetKind::LoadLibrary => on_disk("PO"),
            DataSetKind::Migrated => "Migrated".to_owned(),
            DataSetKind::GenerationGroup => format!("{:>54}", "GDG"),
            DataSetKind::Vsam => format!("{:>55}", "VSAM"),
            DataSetKind::OddLine => return String::from_utf8_lossy(&self.bytes).into_owned(),
        };
        format!("{attributes:56}{name}")
    }

    fn member_line(&self, name: &str, is_module: bool) -> String {
        let records = self.bytes.len() / self.record_length;
        match self.kind {
            _ if is_module => format!("{name:10}000710   03370C          00 FO             RN RU            31    ANY"),
            DataSetKind::MemberWithStatistics => {
                format!("{name:10}01.00 2027/01/04 2027/01/04 09:37 {records:5} {records:5}     0 PARTNER")
            }
            _ => name.to_owned(),
        }
    }
}

#[derive(Default)]
pub(super) struct ZosCatalog(pub BTreeMap<String, DataSet>);

impl ZosCatalog {
    pub(super) fn kind_of(&self, name: &str) -> Option<DataSetKind> {
        self.0.get(name).map(|entry| entry.kind)
    }

    pub(super) fn is_library(&self, name: &str) -> bool {
        matches!(self.kind_of(name), Some(DataSetKind::Library | DataSetKind::LoadLibrary))
    }

    /// The name that an upload gets, or `None` if its group or library does not exist.
    pub(super) fn name_to_store(&self, name: &str) -> Option<String> {
        match name.split_once('(') {
            None => Some(name.to_owned()),
            Some((group, "+1)")) if self.kind_of(group) == Some(DataSetKind::GenerationGroup) => {
                let prefix = format!("{group}.G");
                let numbers =
                    self.0.keys().filter_map(|name| name.strip_prefix(&prefix)?.get(..4)?.parse::<u32>().ok());
                Some(format!("{prefix}{:04}V00", numbers.max().unwrap_or(0) + 1))
            }
            Some((library, _)) => self.is_library(library).then(|| name.to_owned()),
        }
    }

    /// The listing of a library, or of a prefix with its full stop. `only` is empty for all names. `None` if nothing matches.
    pub(super) fn listing(&self, folder: &str, only: &str) -> Option<String> {
        let is_module = self.kind_of(folder) == Some(DataSetKind::LoadLibrary);
        let header = match self.is_library(folder) {
            _ if is_module => " Name      Size     TTR   Alias-of AC --------- Attributes --------- Amode Rmode",
            true => " Name     VV.MM   Created       Changed      Size  Init   Mod   Id",
            false => "Volume Unit    Referred Ext Used Recfm Lrecl BlkSz Dsorg Dsname",
        };
        let mut lines = Vec::new();
        for (name, entry) in &self.0 {
            let Some(rest) = name.strip_prefix(folder) else { continue };
            let member = rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
            match member {
                _ if !only.is_empty() && member.unwrap_or(rest) != only => {}
                Some(member) => lines.push(entry.member_line(member, is_module)),
                None if folder.ends_with('.') && !rest.contains('(') => lines.push(entry.line(rest)),
                None => {}
            }
        }
        (!lines.is_empty()).then(|| format!("{header}\r\n{}\r\n", lines.join("\r\n")))
    }
}
