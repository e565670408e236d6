//! Writes archives to a non-seekable output, at each format's default compression level.

use std::{
    cell::Cell,
    io::{self, BufWriter, Read, Write},
};

use flate2::{Compression, GzBuilder};
use jiff::{Timestamp, tz::Offset};
use zip::{
    CompressionMethod, DateTime, ZipWriter,
    write::{SimpleFileOptions, StreamWriter},
};

use crate::{ArchiveError, names::Names};

/// Larger files get zip64 headers. The margin below 4 GiB allows for contents that grow when compressed.
const ZIP32_BYTES_MAX: u64 = 7 << 29;
/// 2107-12-31 23:59:58 UTC.
const ZIP_TIME_MAX_MS: u64 = 4_354_819_198_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Zip,
    Gzip,
    Zstd,
}

impl Format {
    pub fn extension(self) -> &'static str {
        match self {
            Self::Zip => "zip",
            Self::Gzip => "gz",
            Self::Zstd => "zst",
        }
    }
}

/// A file to compress.
pub struct Input<'a> {
    /// A relative path; only zip stores it.
    pub name: String,
    /// The exact length of `contents`.
    pub length: u64,
    pub modified_ms: u64,
    pub contents: Box<dyn Read + 'a>,
}

impl Input<'_> {
    fn copy_to(mut self, output: &mut dyn Write) -> Result<(), ArchiveError> {
        let copied = io::copy(&mut self.contents.by_ref().take(self.length), output)?;
        if copied != self.length || self.contents.read(&mut [0])? != 0 {
            return Err(ArchiveError::WrongLength(self.name));
        }
        Ok(())
    }
}

/// Writes one archive. For zip, each input is dropped before the next is requested; gzip and zstd require exactly one input.
pub fn compress<'a>(
    format: Format,
    inputs: &mut dyn Iterator<Item = Input<'a>>,
    output: &mut dyn Write,
) -> Result<(), ArchiveError> {
    let mut output = BufWriter::with_capacity(64 << 10, output);
    let mut only_input = || inputs.next().filter(|_| inputs.next().is_none()).ok_or(ArchiveError::NotOneInput);
    match format {
        Format::Zip => write_zip(inputs, &mut output)?,
        Format::Gzip => {
            let input = only_input()?;
            let modified = u32::try_from(input.modified_ms / 1000).unwrap_or(0);
            let mut encoder = GzBuilder::new().mtime(modified).write(&mut output, Compression::default());
            input.copy_to(&mut encoder)?;
            encoder.finish()?;
        }
        Format::Zstd => {
            let input = only_input()?;
            let mut encoder = zstd::Encoder::new(&mut output, zstd::DEFAULT_COMPRESSION_LEVEL)?;
            encoder.include_checksum(true)?;
            encoder.set_pledged_src_size(Some(input.length))?;
            input.copy_to(&mut encoder)?;
            encoder.finish()?;
        }
    }
    Ok(output.flush()?)
}

/// The output of [`stream_zip`]. It discards everything after a failure.
pub struct ZipOutput<'a> {
    output: &'a mut dyn Write,
    is_abandoned: &'a Cell<bool>,
}

impl Write for ZipOutput<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_abandoned.get() {
            self.output.write_all(bytes).inspect_err(|_| self.is_abandoned.set(true))?;
        }
        Ok(bytes.len())
    }

    /// The caller flushes the output.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a zip archive with the entries that `fill` adds. After a failure, no directory is written.
///
/// Otherwise the library would finish the archive on drop and print any error to standard error, which is the node's log.
pub fn stream_zip<E: From<io::Error>>(
    output: &mut dyn Write,
    fill: impl FnOnce(&mut ZipWriter<StreamWriter<ZipOutput<'_>>>) -> Result<(), E>,
) -> Result<(), E> {
    let is_abandoned = Cell::new(false);
    let mut zip = ZipWriter::new_stream(ZipOutput { output, is_abandoned: &is_abandoned });
    fill(&mut zip).inspect_err(|_| is_abandoned.set(true))?;
    zip.finish().map_err(io::Error::from)?;
    if is_abandoned.get() { Err(io::Error::other("the archive is incomplete").into()) } else { Ok(()) }
}

fn write_zip(inputs: &mut dyn Iterator<Item = Input<'_>>, output: &mut dyn Write) -> Result<(), ArchiveError> {
    let mut names = Names::default();
    stream_zip(output, |zip| {
        for input in inputs {
            let options = SimpleFileOptions::default()
                .compression_method(CompressionMethod::Deflated)
                .large_file(input.length > ZIP32_BYTES_MAX)
                .last_modified_time(zip_time(input.modified_ms));
            zip.start_file(names.add(&input.name)?, options).map_err(io::Error::from)?;
            input.copy_to(zip)?;
        }
        Ok(())
    })
}

/// The nearest time that zip can represent, in UTC. Zip has no time zones and supports only the years 1980 to 2107.
pub fn zip_time(time_ms: u64) -> DateTime {
    let time = Timestamp::from_millisecond(time_ms.min(ZIP_TIME_MAX_MS) as i64).unwrap_or_default();
    let time = Offset::UTC.to_datetime(time);
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(i8::unsigned_abs);
    DateTime::from_date_and_time(time.year().unsigned_abs(), month, day, hour, minute, second).unwrap_or_default()
}
