//! `flotilla audit export | verify`

use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::path::Path;

use anyhow::{Context, Result, bail};
use flotilla_api::AuditView;
use flotilla_client::Client;
use flotilla_model::ChainCheck;
use serde::Serialize;

use super::call;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::bytes;
use crate::progress::Progress;
use crate::signals::Signals;
use crate::whole_file::WholeFile;

/// Far longer than any valid row.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// The result of a check that found nothing wrong.
#[derive(Serialize)]
pub(super) struct Verified {
    rows: u64,
    /// Always 0, and kept for programs that read it. A row that does not reference its predecessor fails the check.
    unlinked: u64,
    /// The number of partner rows within the checked range that `Audit.maxRecords` has removed.
    removed_partner_rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    newest_row: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    newest_hash: Option<String>,
}

impl Verified {
    fn of(check: &ChainCheck) -> Result<Self> {
        check.finish().map_err(|error| coded(CHECK_FAILED, error))?;
        let newest = check.last();
        Ok(Self {
            rows: check.rows(),
            unlinked: 0,
            removed_partner_rows: check.removed_rows(),
            newest_row: newest.map(|(id, _)| id.0),
            newest_hash: newest.map(|(_, hash)| hash.to_string()),
        })
    }

    pub(super) fn require_newest(&self, wanted: Option<&str>) -> Result<()> {
        let Some(wanted) = wanted else { return Ok(()) };
        if self.newest_hash.as_deref() == Some(wanted) {
            return Ok(());
        }
        let found = self.newest_hash.as_deref().unwrap_or("none");
        let text = format!("the newest row has the hash {found}, not {wanted}: rows were removed or added at the end");
        Err(coded(CHECK_FAILED, text))
    }

    pub(super) fn text(&self) -> String {
        let rows = self.rows;
        let (row, hash) = (self.newest_row.unwrap_or_default(), self.newest_hash.as_deref().unwrap_or("-"));
        let removed = match self.removed_partner_rows {
            0 => String::new(),
            count => format!("{count} old partner rows were removed by Audit.maxRecords and cannot be checked\n"),
        };
        format!("{removed}{rows} rows are intact; the newest, {row}, has the hash\n{hash}")
    }
}

/// Fetches every row of the cluster's audit log, in batches.
async fn rows_of(
    client: &Client,
    after: Option<u64>,
    mut take: impl FnMut(&[u8], &[AuditView]) -> Result<()>,
) -> Result<()> {
    let mut after = after;
    loop {
        let part = call(client.export_audit_log(after).await)?;
        let lines = part.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let rows: Vec<AuditView> = lines
            .map(serde_json::from_slice)
            .collect::<Result<_, _>>()
            .context("the node's response does not contain valid rows")?;
        let Some(last) = rows.last() else { return Ok(()) };
        after = Some(last.id);
        take(&part, &rows)?;
    }
}

pub(super) async fn export(client: &Client, after: Option<u64>, out: Option<&Path>) -> Result<()> {
    let Some(name) = out else {
        // Rows that scroll past on a terminal already show the progress.
        let progress = (!io::stdout().is_terminal()).then(Progress::on_terminal);
        let written = write_rows(client, after, &mut io::stdout(), progress).await;
        return written.or_else(|error| if is_reader_gone(&error) { Ok(()) } else { Err(error) });
    };
    let mut file = WholeFile::begin(name)?;
    let mut signals = Signals::new()?;
    tokio::select! {
        written = write_rows(client, after, &mut file, Some(Progress::on_terminal())) => written?,
        () = signals.any() => bail!("interrupted: {} was not written", name.display()),
    }
    file.finish()
}

/// Detects a closed pipe, as when `head` exits. Requests to nodes fail with other error types.
fn is_reader_gone(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}

async fn write_rows(
    client: &Client,
    after: Option<u64>,
    writer: &mut impl Write,
    progress: Option<Progress>,
) -> Result<()> {
    let (mut count, mut size) = (0, 0);
    rows_of(client, after, |part, rows| {
        count += rows.len();
        size += part.len() as u64;
        if let Some(progress) = &progress {
            progress.say(&format!("{count} rows, {}", bytes(size)));
        }
        Ok(writer.write_all(part)?)
    })
    .await?;
    Ok(writer.flush()?)
}

pub(super) async fn verify_cluster(client: &Client) -> Result<Verified> {
    let mut check = ChainCheck::default();
    let progress = Progress::on_terminal();
    rows_of(client, None, |_, rows| {
        rows.iter().try_for_each(|row| follow(row, &mut check))?;
        progress.say(&format!("{} rows verified so far", check.rows()));
        Ok(())
    })
    .await?;
    Verified::of(&check)
}

pub(super) fn verify_file(file: &Path) -> Result<Verified> {
    if file == Path::new("-") {
        return verify(io::stdin().lock());
    }
    let opened = std::fs::File::open(file).with_context(|| format!("cannot read {}", file.display()))?;
    verify(BufReader::new(opened))
}

fn verify(mut reader: impl BufRead) -> Result<Verified> {
    let mut check = ChainCheck::default();
    for number in 1_u64.. {
        let mut line = Vec::new();
        let length = reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        if length == 0 {
            break;
        }
        if length as u64 == LINE_BYTES_MAX {
            bail!("line {number} is longer than any row");
        }
        let row: AuditView =
            serde_json::from_slice(&line).with_context(|| format!("line {number} is not from an audit log"))?;
        follow(&row, &mut check)?;
    }
    Verified::of(&check)
}

fn follow(row: &AuditView, check: &mut ChainCheck) -> Result<()> {
    row.follow(check).map_err(|error| coded(CHECK_FAILED, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three rows whose hashes were computed independently, following the reference page.
    const EXPORT: &str = include_str!("audit_export.jsonl");

    fn refused(text: &str) -> String {
        verify(text.as_bytes()).err().unwrap().to_string()
    }

    #[test]
    fn verifying_an_export_reports_the_newest_row() {
        let verified = verify(EXPORT.as_bytes()).unwrap();
        assert_eq!((verified.rows, verified.unlinked), (3, 0));
        let hash = verified.newest_hash.clone().unwrap();
        verified.require_newest(Some(&hash)).unwrap();
        assert!(verified.require_newest(Some("0")).is_err());
        let cut: String = EXPORT.lines().take(2).map(|line| format!("{line}\n")).collect();
        assert!(verify(cut.as_bytes()).unwrap().require_newest(Some(&hash)).is_err(), "a row is missing at the end");
    }

    #[test]
    fn the_first_bad_row_is_reported() {
        let lines: Vec<&str> = EXPORT.lines().collect();
        let joined = |lines: &[&str]| lines.join("\n");
        let first = lines[0].replace("\"who\":\"", "\"who\":\"x");
        assert!(refused(&joined(&[&first, lines[1], lines[2]])).starts_with("row 1 "));
        let last = lines[2].replace("\"who\":\"", "\"who\":\"x");
        assert!(refused(&joined(&[lines[0], lines[1], &last])).starts_with("row 3 "));
        assert!(refused(&joined(&[lines[0], lines[2]])).contains("row 1 is followed by row 3"));
        assert!(refused(&joined(&[lines[0], "{}"])).contains("line 2 is not from"));
        assert!(refused(&"x".repeat(2 << 20)).contains("longer than any row"));
        assert_eq!(verify(&b""[..]).unwrap().rows, 0);
    }
}
