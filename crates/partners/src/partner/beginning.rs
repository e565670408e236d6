//! Which bytes stand before the first one that the client writes.

use flotilla_files::ChunkStream;
use flotilla_model::{FileRecord, PartialUpload, PutCondition, State};

use super::Seen;
use crate::codes;
use crate::download::{open, open_even_if_held, open_parts};
use crate::partners::Partners;
use crate::problem::Problem;

/// How a client has opened a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mode {
    /// All bytes go to the end, whatever their offsets say.
    pub is_append: bool,
    /// Nothing of the former file stays.
    pub is_truncate: bool,
    /// The name must be new.
    pub is_exclusive: bool,
    /// The length that the client has asked for before.
    pub told: Option<ToldLength>,
}

/// The length of a file as a client knows it. A client that resumes by appending names no offset: it sends what follows this length, although
/// the broken connection may have delivered more bytes since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ToldLength {
    pub bytes: u64,
    pub is_unfinished: bool,
}

impl Mode {
    /// The condition under which a new file takes its name.
    pub fn condition(self) -> PutCondition {
        if self.is_exclusive { PutCondition::MustNotExist } else { PutCondition::Any }
    }
}

/// The beginning of a file that the cluster has already.
#[derive(Clone, Debug)]
pub enum Beginning {
    Nothing,
    /// The first bytes of an upload that broke off.
    OfPart(PartialUpload, u64),
    OfFile(FileRecord, u64),
}

impl Beginning {
    /// Decided by the first offset: clients that resume open the file like those that replace it.
    pub fn at(mode: Mode, former: &Seen, offset: u64) -> Result<Self, Problem> {
        if mode.is_truncate {
            return Ok(Self::Nothing);
        }
        // FTP appends without an offset, and `curl -a` with offsets from 0.
        let offset = match (mode.told, former) {
            _ if !mode.is_append || offset > 0 => offset,
            (Some(told), Seen::Part(_)) => told.bytes,
            (Some(told), _) if told.is_unfinished && told.bytes == 0 => 0,
            (Some(told), _) if told.is_unfinished => {
                let detail = "the unfinished upload has ended meanwhile: send the whole file";
                return Err(Problem::new(&codes::PARTIAL_PUT, detail));
            }
            _ => former.attributes().map_or(0, |former| former.length),
        };
        match former {
            _ if offset == 0 => Ok(Self::Nothing),
            // The client has seen so many bytes, and more of them may have come since.
            Seen::Part(part) if offset <= part.parts_bytes() => Ok(Self::OfPart(part.clone(), offset)),
            Seen::File(file) if offset == file.length => Ok(Self::OfFile(file.clone(), offset)),
            Seen::Nothing if !mode.is_append => Ok(Self::Nothing),
            _ => {
                let detail = format!("files are not changed in place, and byte {offset} is not where this one ends");
                Err(Problem::new(&codes::PARTIAL_PUT, detail))
            }
        }
    }

    pub fn length(&self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::OfPart(_, length) | Self::OfFile(_, length) => *length,
        }
    }

    pub async fn open(
        &self,
        partners: &Partners,
        state: &State,
        account: &flotilla_model::AccountName,
    ) -> Result<Option<ChunkStream>, Problem> {
        match self {
            _ if self.length() == 0 => Ok(None),
            Self::Nothing => Ok(None),
            Self::OfPart(part, length) => Ok(Some(open_parts(partners, state, part, *length))),
            // The longer file is held in its turn, so nothing escapes the scanner.
            Self::OfFile(file, length) if state.scanner_of(account).is_some() => {
                Ok(Some(open_even_if_held(partners, state, file, 0..*length).await?.chunks))
            }
            Self::OfFile(file, length) => Ok(Some(open(partners, state, file, 0..*length).await?.chunks)),
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{BlobId, FilePath, LENGTH_UNKNOWN, Sha256, TransferId, UploadPart};

    use super::*;

    #[test]
    fn the_first_offset_decides() {
        let file = Seen::File(FileRecord {
            blob: BlobId(1),
            length: 10,
            sha256: Sha256([0; 32]),
            arrived_ms: 1,
            transfer: TransferId(1),
            client_modified_ms: None,
            fetched_ms: None,
            properties: None,
        });
        let part = Seen::Part(PartialUpload {
            path: FilePath::parse("x").unwrap(),
            length: LENGTH_UNKNOWN,
            sha256: None,
            condition: PutCondition::Any,
            created_ms: 1,
            expires_ms: 2,
            parts: vec![UploadPart { blob: BlobId(2), length: 10 }],
            transfer: None,
        });
        let (keep, append) = (Mode::default(), Mode { is_append: true, ..Mode::default() });
        let truncate = Mode { is_truncate: true, ..Mode::default() };
        let told = |bytes, is_unfinished| Mode { told: Some(ToldLength { bytes, is_unfinished }), ..append };
        for (mode, former, offset, expected) in [
            (told(7, true), &part, 0, Some(7)),
            (told(0, false), &part, 0, Some(0)),
            (told(11, true), &part, 0, None),
            (told(7, true), &file, 0, None),
            (told(7, true), &Seen::Nothing, 0, None),
            (told(7, false), &file, 0, Some(10)),
            (truncate, &file, 0, Some(0)),
            (truncate, &part, 3, Some(0)),
            (keep, &Seen::Nothing, 0, Some(0)),
            (keep, &Seen::Nothing, 32_768, Some(0)),
            (append, &Seen::Nothing, 5, None),
            (keep, &file, 0, Some(0)),
            (keep, &file, 10, Some(10)),
            (keep, &file, 5, None),
            (keep, &file, 11, None),
            (append, &file, 0, Some(10)),
            (append, &file, 10, Some(10)),
            (keep, &part, 0, Some(0)),
            (keep, &part, 7, Some(7)),
            (append, &part, 10, Some(10)),
            (append, &part, 0, Some(10)),
            (append, &part, 11, None),
        ] {
            let length = Beginning::at(mode, former, offset).ok().map(|beginning| beginning.length());
            assert_eq!(length, expected, "{mode:?} {former:?} {offset}");
        }
    }
}
