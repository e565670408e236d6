//! The lines with which z/OS lists data sets, and the members of a library.
//!
//! The widths of the columns depend on the server's `LISTLEVEL`, and large numbers run into each other. So only the words at the ends of a
//! line are interpreted. No line has a size in bytes, and a data set's only date is that of its last use, which a download changes.

use super::data_set_names::{is_name, is_qualifier, unquoted};
use super::listing_lines::parse_time_ms;
use crate::RemoteFile;
use crate::error::{Result, SiteError, printable};
use crate::listing::UNREADABLE_LINE;
use crate::protocol::FolderEntries;

const LOAD_MODULE: &str =
    "it is in a load library, and FTP would lose its structure; ask the partner to pack it with XMIT";

/// `prefix` ends with a full stop. The server may list names without it, or in full and in quotes.
pub(super) fn read_entries(lines: &[String], prefix: &str) -> Result<FolderEntries> {
    let mut entries = FolderEntries::default();
    let Some((header, lines)) = lines.split_first() else { return Ok(entries) };
    let has = |title: &str| header.split_whitespace().any(|word| word == title);
    let has_data_sets = has("Dsname");
    let has_modules = has("TTR");
    if !(has_data_sets || has_modules || has("VV.MM")) {
        return Err(SiteError::Refused(format!(
            "the listing is not one of data sets or members: {:?}; remove `data_sets` unless the server is z/OS",
            printable(header)
        )));
    }
    for line in lines {
        let words: Vec<_> = line.split_whitespace().collect();
        let added = match has_data_sets {
            true => add_data_set(&words, prefix, &mut entries),
            false => add_member(&words, has_modules, &mut entries),
        };
        if added.is_none() {
            // A slash in a date would be taken for a folder.
            entries.unusable.push((words.join(" ").replace('/', "-"), false, UNREADABLE_LINE.into()));
        }
    }
    Ok(entries)
}

fn file(name: &str, version: String, modified_ms: Option<u64>) -> RemoteFile {
    RemoteFile { path: name.into(), length: 0, modified_ms, version }
}

fn add_data_set(words: &[&str], prefix: &str, entries: &mut FolderEntries) -> Option<()> {
    let (&listed, attributes) = words.split_last()?;
    let name =
        unquoted(listed).map_or(Some(listed), |whole| whole.strip_prefix(prefix)).filter(|name| is_name(name))?;
    match attributes {
        [] => return None,
        ["Migrated" | "ARCIVE", ..] => entries.files.push(file(name, RemoteFile::MIGRATED.into(), None)),
        // A data set that was allocated and never opened has no organisation. Markers are often made like that.
        [.., "PS" | "PS-E" | "PS-L" | "NONE"] => {
            let lasting = attributes.iter().copied().filter(|word| !word.contains(['/', '*']));
            entries.files.push(file(name, lasting.collect::<Vec<_>>().join(" "), None));
        }
        [.., "PO" | "PO-E"] | ["Pseudo", "Directory"] => entries.folders.push(name.into()),
        // The generations of a group have lines of their own.
        [.., "GDG"] => {}
        _ => {
            let listed = printable(&attributes.join(" "));
            let why =
                format!("it is listed as {listed:?}, not as a sequential data set on disk; exclude it with `names`");
            entries.unusable.push((name.into(), false, why));
        }
    }
    Some(())
}

/// The time in ISPF's statistics is local to the server.
fn add_member(words: &[&str], is_module: bool, entries: &mut FolderEntries) -> Option<()> {
    let (&name, statistics) = words.split_first().filter(|(name, _)| is_qualifier(name))?;
    match statistics {
        _ if is_module => entries.unusable.push((name.into(), false, LOAD_MODULE.into())),
        [] => entries.files.push(file(name, String::new(), None)),
        [level, rest @ ..] if level.len() == 5 && level.find('.') == Some(2) => {
            let changed = rest.get(1..3).unwrap_or_default().concat().replace(['/', ':'], "");
            let modified_ms = parse_time_ms(format!("{changed:0<14}").as_bytes()).filter(|_| changed.len() >= 12);
            entries.files.push(file(name, statistics.join(" "), modified_ms));
        }
        _ => return None,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATA_SETS: &str = "Volume Unit    Referred Ext Used Recfm Lrecl BlkSz Dsorg Dsname";
    const MEMBERS: &str = " Name     VV.MM   Created       Changed      Size  Init   Mod   Id";
    const MODULES: &str = " Name      Size     TTR   Alias-of AC --------- Attributes --------- Amode Rmode";

    fn read(header: &str, line: &str) -> FolderEntries {
        read_entries(&[header.into(), line.into()], "PROD.").unwrap()
    }

    #[test]
    fn each_line_is_a_file_a_folder_or_named_as_unusable() {
        for (header, line, expected) in [
            (DATA_SETS, "WRK001 3390   2027/01/04  1   15  FB      80 27920  PS  OUT.G0001V00", "file OUT.G0001V00"),
            (DATA_SETS, "WRK001 3390   2027/01/04  165535  VB   32034 32038  PS  'PROD.LARGE'", "file LARGE"),
            (DATA_SETS, "WRK001 2027/01/04      1 327674532  VBS  32767 27966  PS   WIDE", "file WIDE"),
            (DATA_SETS, "WRK001 3390   **NONE**    1    1  ?        0     0 NONE READY", "file READY"),
            (DATA_SETS, "Migrated                                                OLD", "file OLD"),
            (DATA_SETS, "ARCIVE Not Direct Access Device                         OLD", "file OLD"),
            (DATA_SETS, "WRK001 3390   2027/01/04  1+++++  FB      80 16000 PO-E LIB", "folder LIB"),
            (DATA_SETS, "Pseudo Directory                                        SEPA", "folder SEPA"),
            (DATA_SETS, "                                                   GDG  OUT", ""),
            (DATA_SETS, "                                                   VSAM KSDS", "unusable KSDS"),
            (DATA_SETS, "WRK001 3390                                        VSAM KSDS.D", "unusable KSDS.D"),
            (DATA_SETS, "T00042 Tape                                             DUMP", "unusable DUMP"),
            (DATA_SETS, "       Error determining attributes                     LOST", "unusable LOST"),
            (DATA_SETS, "the catalog is  damaged", "unusable the catalog is damaged"),
            (MEMBERS, "PAY1      01.03 2026/12/01 2027/01/04 09:37    11    11     0 ANN", "file PAY1"),
            (MEMBERS, "TOTAL", "file TOTAL"),
            (MEMBERS, "PAY1 is 1/2 lost", "unusable PAY1 is 1-2 lost"),
            (MODULES, "PAYPGM    000710   03370C          00 FO             RN RU   31    ANY", "unusable PAYPGM"),
        ] {
            let FolderEntries { files, folders, unusable, .. } = read(header, line);
            let mut found: Vec<_> = files.iter().map(|file| format!("file {}", file.path)).collect();
            found.extend(folders.iter().map(|name| format!("folder {name}")));
            found.extend(unusable.iter().map(|(name, ..)| format!("unusable {name}")));
            assert_eq!(found.concat(), expected, "{line}");
        }
        assert!(read_entries(&["-rw-r--r-- 1 ann ann 5 Jan 4 09:37 a".into()], "").is_err());
    }

    #[test]
    fn a_version_changes_with_the_contents_but_not_with_a_download() {
        let data_set = |referred: &str, used: u32| {
            read(DATA_SETS, &format!("WRK001 3390 {referred} 1 {used} FB 80 27920 PS A")).files.remove(0)
        };
        assert_eq!(data_set("**NONE**", 15), data_set("2027/01/05", 15));
        assert_ne!(data_set("2027/01/05", 15), data_set("2027/01/05", 16));
        let member = |level: &str| read(MEMBERS, &format!("A {level} 1970/01/01 1970/01/02 00:01 1 1 0 ANN")).files;
        assert_eq!(member("01.00")[0].modified_ms, Some(86_460_000));
        assert_ne!(member("01.00"), member("01.01"));
    }
}
