//! Decides whether an upload replaces a file, resumes an attempt or appends to a version. The decision is pure, and refuses ambiguous
//! cases.

use flotilla_model::{FileRecord, PartialUpload, Sha256};

use super::VisibleEntry;
use crate::codes;
use crate::problem::Problem;

/// How a client has opened a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mode {
    /// All bytes are appended, regardless of their offsets.
    pub is_append: bool,
    /// The previous contents are discarded.
    pub is_truncate: bool,
    /// The name must be new.
    pub is_exclusive: bool,
    pub must_exist: bool,
    /// Every write carries an offset, so a resuming client always provides one.
    pub has_offsets: bool,
    /// The client sends the file in blocks, each as an upload of its own.
    pub is_block: bool,
    /// The connection has other uploads open. Waiting for a slot would hold them up, and with them the slots that they are about to free.
    pub has_other_uploads: bool,
    /// The offset of the first byte, if the client announced it.
    pub offset: u64,
    /// The length of the whole file, if the client announced it.
    pub length: Option<u64>,
}

/// The version whose size was reported to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    Nothing,
    File(Sha256),
    /// The attempt that began at this time.
    Part(u64),
    /// A file that a route has moved away.
    Taken,
}

/// A size that was reported to a client. A resuming client sends the bytes after `length`, even if the broken connection has delivered more
/// since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReportedSize {
    pub(super) version: Version,
    pub(super) length: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Start {
    /// The client sends the whole file.
    Replace,
    /// The client continues an attempt from the given offset.
    Resume(PartialUpload, u64),
    /// The client continues a file from the given offset, or creates the file if there is none.
    Append(Option<(FileRecord, u64)>),
}

impl Start {
    /// `offset` is the offset of the first byte. FTP appends without an offset, and `curl -a` appends with offsets that start at 0.
    pub(super) fn decide(
        mode: Mode,
        reported: Option<ReportedSize>,
        former: &VisibleEntry,
        offset: u64,
    ) -> Result<Self, Problem> {
        let was_empty =
            reported.is_some_and(|reported| matches!(reported.version, Version::Part(_)) && reported.length == 0);
        if mode.is_truncate || (offset == 0 && (was_empty || !mode.is_append)) {
            return Ok(Self::Replace);
        }
        if reported.is_some_and(|reported| Some(reported.version) != former.version()) {
            return Err(changed());
        }
        let refused = |detail: String| Err(Problem::new(&codes::PARTIAL_PUT, detail));
        match former {
            VisibleEntry::Part(part) => {
                match if offset > 0 {
                    Some(offset)
                } else {
                    reported.filter(|_| !mode.has_offsets).map(|reported| reported.length)
                } {
                    Some(length) if length <= part.parts_bytes() => Ok(Self::Resume(part.clone(), length)),
                    Some(_) => refused(format!(
                        "only {} bytes of the upload are stored: resume from there",
                        part.parts_bytes()
                    )),
                    None => refused(
                        "an upload with this name was interrupted: resume it, or send the whole file".to_owned(),
                    ),
                }
            }
            VisibleEntry::File(file) if [0, file.length].contains(&offset) => {
                Ok(Self::Append(Some((file.clone(), file.length))))
            }
            VisibleEntry::Nothing if offset == 0 => Ok(Self::Append(None)),
            // SFTP writes may arrive out of order.
            VisibleEntry::Nothing if !mode.is_append => Ok(Self::Replace),
            _ => refused(format!("files are not changed in place, and byte {offset} is not the end of this file")),
        }
    }

    /// The number of existing bytes that precede the client's first byte.
    pub(super) fn length(&self) -> u64 {
        match self {
            Self::Replace | Self::Append(None) => 0,
            Self::Resume(_, length) | Self::Append(Some((_, length))) => *length,
        }
    }
}

pub(super) fn changed() -> Problem {
    Problem::new(&codes::UPLOAD_BUSY, "the file has changed in the meantime, so nothing was added to it: try again")
}

#[cfg(test)]
mod tests {
    use flotilla_model::{BlobId, FilePath, LENGTH_UNKNOWN, PutCondition, TransferId, UploadPart};

    use super::*;

    fn file() -> VisibleEntry {
        VisibleEntry::File(FileRecord {
            blob: BlobId(1),
            length: 10,
            sha256: Sha256([0; 32]),
            arrived_ms: 1,
            transfer: TransferId(1),
            client_modified_ms: None,
            fetched_ms: None,
            properties: None,
        })
    }

    fn part() -> VisibleEntry {
        VisibleEntry::Part(PartialUpload {
            path: FilePath::parse("x").unwrap(),
            length: LENGTH_UNKNOWN,
            sha256: None,
            condition: PutCondition::Attempt(None),
            created_ms: 1,
            expires_ms: 2,
            parts: vec![UploadPart { blob: BlobId(2), length: 10 }],
            transfer: None,
        })
    }

    #[test]
    fn the_start_position_depends_on_the_open_mode_and_offset() {
        let file = file();
        let part = part();
        let nothing = VisibleEntry::Nothing;
        let plain = Mode::default();
        let append = Mode { is_append: true, ..Mode::default() };
        let truncate = Mode { is_truncate: true, ..plain };
        let reported = |version, length| Some(ReportedSize { version, length });
        let this_part = Version::Part(1);
        let other_part = Version::Part(2);
        let this_file = Version::File(Sha256([0; 32]));
        let other_file = Version::File(Sha256([1; 32]));
        for (mode, reported, former, offset, expected) in [
            (truncate, reported(this_part, 7), &part, 3, "replace 0"),
            (plain, reported(other_file, 7), &file, 0, "replace 0"),
            (plain, None, &part, 0, "replace 0"),
            (plain, None, &nothing, 32_768, "replace 0"),
            (append, reported(other_part, 0), &file, 0, "replace 0"),
            (append, reported(this_part, 7), &part, 0, "resume 7"),
            (append, None, &part, 10, "resume 10"),
            (plain, None, &part, 7, "resume 7"),
            (append, None, &file, 0, "append 10"),
            (append, reported(this_file, 10), &file, 0, "append 10"),
            (plain, None, &file, 10, "append 10"),
            (append, reported(Version::Nothing, 0), &nothing, 0, "append 0"),
            (append, None, &part, 0, "partial-put"),
            (Mode { has_offsets: true, ..append }, reported(this_part, 7), &part, 0, "partial-put"),
            (append, reported(this_part, 11), &part, 0, "partial-put"),
            (append, None, &nothing, 5, "partial-put"),
            (plain, None, &file, 5, "partial-put"),
            (plain, None, &file, 11, "partial-put"),
            (append, reported(other_part, 7), &part, 0, "upload-busy"),
            (plain, reported(other_part, 7), &part, 7, "upload-busy"),
            (append, reported(this_part, 10), &file, 10, "upload-busy"),
            (append, reported(this_part, 7), &nothing, 0, "upload-busy"),
            (append, reported(this_file, 10), &part, 10, "upload-busy"),
            (append, reported(other_file, 10), &file, 0, "upload-busy"),
            (append, reported(this_file, 10), &nothing, 0, "upload-busy"),
            (append, reported(Version::Nothing, 0), &file, 0, "upload-busy"),
        ] {
            let decided = match Start::decide(mode, reported, former, offset) {
                Ok(Start::Replace) => "replace 0".to_owned(),
                Ok(start @ Start::Resume(..)) => format!("resume {}", start.length()),
                Ok(start @ Start::Append(_)) => format!("append {}", start.length()),
                Err(problem) => problem.code().code.to_owned(),
            };
            assert_eq!(decided, expected, "{mode:?} {reported:?} {former:?} {offset}");
        }
    }
}
