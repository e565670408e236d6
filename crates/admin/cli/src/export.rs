//! Writes an export of a log part by part, to standard output or to a file that appears only when it is complete.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use anyhow::{Result, bail};
use flotilla_api::RecordGap;

use crate::exit::{INCOMPLETE, coded};
use crate::output::{bytes, for_terminal, remark};
use crate::progress::Progress;
use crate::signals::Signals;
use crate::whole_file::WholeFile;

pub(crate) const EXPORT_CODES: &str = "Exit codes: 5 if the export is written, but records from --since or --after on are missing, or some cannot be read now.";

pub(crate) struct ExportWriter {
    /// `None` stands for standard output.
    file: Option<WholeFile>,
    progress: Option<Progress>,
    rows: usize,
    size_bytes: u64,
}

impl ExportWriter {
    /// Appends complete lines, which hold `rows` rows.
    pub(crate) fn add(&mut self, part: &[u8], rows: usize) -> Result<()> {
        self.rows += rows;
        self.size_bytes += part.len() as u64;
        if let Some(progress) = &self.progress {
            progress.say(&format!("{} rows, {}", self.rows, bytes(self.size_bytes)));
        }
        match &mut self.file {
            Some(file) => file.write_all(part)?,
            None => io::stdout().write_all(for_terminal(std::str::from_utf8(part)?).as_bytes())?,
        }
        Ok(())
    }
}

/// Runs `fill`, which fetches the parts and adds them to the writer. A closed pipe, as when `head` exits, is not an error.
pub(crate) async fn write(out: Option<&Path>, fill: impl AsyncFnOnce(&mut ExportWriter) -> Result<()>) -> Result<()> {
    let out = out.filter(|name| *name != Path::new("-"));
    let file = out.map(WholeFile::begin).transpose()?;
    // Rows that scroll past on a terminal already show the progress.
    let progress = (file.is_some() || !io::stdout().is_terminal()).then(Progress::on_terminal);
    let mut writer = ExportWriter { file, progress, rows: 0, size_bytes: 0 };
    let Some(name) = out else {
        let written = fill(&mut writer).await.and_then(|()| Ok(io::stdout().flush()?));
        return written.or_else(|error| if is_reader_gone(&error) { Ok(()) } else { Err(error) });
    };
    let mut signals = Signals::new()?;
    tokio::select! {
        written = fill(&mut writer) => written?,
        () = signals.any() => bail!("interrupted: {} was not written", name.display()),
    }
    drop(writer.progress);
    writer.file.map_or(Ok(()), WholeFile::finish)?;
    if io::stderr().is_terminal() {
        remark(&format!("rows written to {}: {}", name.display(), writer.rows));
    }
    Ok(())
}

/// Names what a written export lacks. An export without a start asks for what is still kept, so only unreadable records fail it.
pub(crate) fn report_gaps(gaps: &[RecordGap], has_start: bool) -> Result<()> {
    if gaps.iter().any(|gap| has_start || gap.cause.is_temporary()) {
        let details: Vec<_> = gaps.iter().map(|gap| gap.detail.as_str()).collect();
        return Err(coded(INCOMPLETE, format!("records may be missing from the export: {}", details.join("; "))));
    }
    gaps.iter().for_each(|gap| remark(&gap.detail));
    Ok(())
}

/// Requests to nodes fail with other error types.
fn is_reader_gone(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}
