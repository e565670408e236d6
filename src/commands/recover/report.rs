//! Human-readable output for the findings of a recovery.

use std::path::Path;

use flotilla_cli::output::{bytes, or_dash};
use flotilla_node::setup::{Findings, ListedEntry, Loss, MissingFile};

/// The number of rows shown per list. The JSON document has all of them.
const ROWS_MAX: usize = 20;
/// The number of commands shown per entry.
const COMMANDS_MAX: usize = 5;

pub(super) fn of(findings: &Findings) -> String {
    let Findings { contents, room, .. } = findings;
    let mut lines = vec![
        format!("cluster        {} ({})", findings.cluster_name, findings.cluster_id),
        format!("state          of {}, at log index {}; later changes are lost", findings.log_time, findings.log_index),
        format!("accounts       {}", findings.accounts),
        format!("files          {}", findings.files),
        format!("events         {} unfinished, with their data", findings.events),
        format!("uploads        {} unfinished", findings.unfinished_uploads),
        format!(
            "contents       {}: {} from folders, {} from the log, {} from object stores",
            bytes(contents.bytes),
            contents.from_folders,
            contents.from_log,
            contents.from_object_stores
        ),
        format!("room           {} needed, {} free", bytes(room.needed_bytes), or_dash(room.free_bytes.map(bytes))),
        format!("missing        {}", findings.missing.len()),
    ];
    lines.extend(findings.warnings.iter().map(|warning| format!("warning        {warning}")));
    let unconfirmed =
        "Applied even though they may not have been committed, because clients may have received an acknowledgement";
    lines.extend(entries(&findings.unconfirmed_entries, unconfirmed));
    lines.extend(entries(&findings.left_out_entries, "Left out"));
    if !findings.missing.is_empty() {
        lines.push("\nThe contents of these files are missing:".to_owned());
        lines.extend(shortened(findings.missing.iter().map(missing_row)));
    }
    lines.join("\n") + "\n"
}

/// The summary after a recovery. `announced` is the number of files that were listed as missing beforehand.
pub(super) fn outcome(findings: &Findings, announced: usize, dir: &Path) -> String {
    let missing = findings.missing.len();
    let file = dir.join("recovery.json");
    let mut text = format!("Files without contents: {missing}. The complete report is in {}.", file.display());
    if missing > announced {
        text += &format!(
            "\n{} of them were not listed above: their objects in the object store are damaged.",
            missing - announced
        );
    }
    text
}

fn entries(entries: &[ListedEntry], fate: &str) -> Vec<String> {
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return Vec::new() };
    let row = |entry: &ListedEntry| {
        let shown = entry.commands[..entry.commands.len().min(COMMANDS_MAX)].join("; ");
        let rest = if entry.commands.len() > COMMANDS_MAX { "; …" } else { "" };
        format!("  {}  {shown}{rest}", entry.index)
    };
    let rows = shortened(entries.iter().filter(|entry| !entry.commands.is_empty()).map(row));
    let end = if rows.is_empty() { ", without any request" } else { "" };
    let indices = if entries.len() == 1 {
        format!("entry {}", first.index)
    } else {
        format!("entries {} to {}", first.index, last.index)
    };
    [vec![format!("\n{fate}: log {indices}{end}")], rows].concat()
}

pub(in crate::commands) fn missing_row(file: &MissingFile) -> String {
    let reason = match file.reason {
        Loss::Absent => "no copy",
        Loss::Damaged => "damaged",
        Loss::ObjectNotRead => "only in the object store",
        Loss::ObjectLost => "lost by the object store",
    };
    format!("  {}  {}  ({}, {}, {reason})", file.account, file.path, file.kind, bytes(file.size_bytes))
}

fn shortened(mut rows: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<_> = rows.by_ref().take(ROWS_MAX).collect();
    let rest = rows.count();
    if rest > 0 {
        shown.push(format!("  and {rest} more: --dry-run --json lists all of them"));
    }
    shown
}
