//! Reads untrusted archives. Sizes in headers can be false, so the limits apply to the bytes actually produced.

use std::{
    cell::Cell,
    io::{self, Read, Seek},
};

use crate::{ArchiveError, ReadSeek, blocks::Blocks, members::Members, names::without_extension, unzip::unzip};

/// The ratio limit does not apply to small files, which are harmless.
const RATIO_FREE_BYTES: u64 = 1 << 20;
/// A window of 32 MiB; the regular levels, up to 19, need 8 MiB.
const ZSTD_WINDOW_LOG_MAX: u32 = 25;

/// Limits for one archive as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Also limits the memory used by a zip archive's directory.
    pub files_max: u32,
    pub bytes_max: u64,
    /// The maximum output bytes per archive byte, beyond the first MiB of output.
    pub ratio_max: u32,
}

type EntryCallback<'a> = dyn FnMut(&str, &mut dyn Read) -> io::Result<()> + 'a;

/// Calls `each` with the safe relative path and the contents of every file; contents left unread are still checked. The first bytes
/// determine the format. The file inside gzip, bzip2 or zstd is named after `name`, without its folder and extension. `code_page` applies
/// to names in a zip archive that are not UTF-8.
///
/// Returns a description of each part of the input that belongs to no file, such as "52 bytes of padding".
pub fn decompress(
    name: &str,
    input: &mut dyn ReadSeek,
    limits: &Limits,
    code_page: u32,
    each: &mut EntryCallback<'_>,
) -> Result<Vec<String>, ArchiveError> {
    let allowance = Cell::new(u64::MAX);
    let mut input = Blocks::new(input, &allowance)?;
    let magic = input.bytes_at(0, 4)?;
    input.rewind()?;
    let mut budget = Budget { limits: *limits, archive_bytes: input.length, output_bytes: 0 };
    let mut deliver_only_file = |contents: &mut dyn Read| match limits.files_max {
        0 => Err(ArchiveError::TooManyFiles(0)),
        _ => budget.deliver(&without_extension(name)?, contents, each),
    };
    match magic[..] {
        [0x1f, 0x8b, ..] | [b'B', b'Z', b'h', b'1'..=b'9'] => {
            let mut members = Members::new(input)?;
            deliver_only_file(&mut members)?;
            let padding = members.padding_bytes;
            Ok((padding > 0).then(|| format!("{padding} bytes of padding")).into_iter().collect())
        }
        // The second pattern is a skippable frame, which pzstd writes at the start of a file.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => {
            let mut decoder = zstd::Decoder::new(input)?;
            decoder.window_log_max(ZSTD_WINDOW_LOG_MAX)?;
            deliver_only_file(&mut decoder).map(|()| Vec::new())
        }
        // A zip archive is recognised by its end record, and may begin with an executable.
        _ => unzip(input, limits.files_max, code_page, &mut |path, contents| budget.deliver(path, contents, each)),
    }
}

struct Budget {
    limits: Limits,
    archive_bytes: u64,
    output_bytes: u64,
}

impl Budget {
    fn deliver(
        &mut self,
        path: &str,
        contents: &mut dyn Read,
        each: &mut EntryCallback<'_>,
    ) -> Result<(), ArchiveError> {
        let mut reader = BudgetReader { contents, budget: self, failure: None };
        let result = each(path, &mut reader).and_then(|()| io::copy(&mut reader, &mut io::sink()).map(drop));
        reader.failure.map_or(result.map_err(ArchiveError::Io), Err)
    }

    fn spend(&mut self, length: usize) -> Result<usize, ArchiveError> {
        let Limits { bytes_max, ratio_max, .. } = self.limits;
        self.output_bytes += length as u64;
        if self.output_bytes > bytes_max {
            return Err(ArchiveError::TooLarge(bytes_max));
        }
        if self.output_bytes.saturating_sub(RATIO_FREE_BYTES) > self.archive_bytes.saturating_mul(ratio_max.into()) {
            return Err(ArchiveError::RatioTooHigh(ratio_max));
        }
        Ok(length)
    }
}

/// Stores its own error, because the callback may replace or ignore it.
struct BudgetReader<'a> {
    contents: &'a mut dyn Read,
    budget: &'a mut Budget,
    failure: Option<ArchiveError>,
}

impl Read for BudgetReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let result = match self.failure.take() {
            Some(failure) => Err(failure),
            None if buffer.is_empty() => Ok(0),
            None => self.contents.read(buffer).map_err(decoding_error).and_then(|length| self.budget.spend(length)),
        };
        result.map_err(|failure| io::Error::other(self.failure.insert(failure).to_string()))
    }
}

fn decoding_error(error: io::Error) -> ArchiveError {
    match error.downcast::<ArchiveError>() {
        Ok(error) => error,
        // The zstd library reports this error only as text.
        Err(error) if error.to_string().contains("too much memory") => ArchiveError::WindowTooLarge,
        Err(error) => ArchiveError::damaged(error),
    }
}
