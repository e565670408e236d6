//! Reads the text of a refusal. FTP has one code for every reason, and the codes of SFTP servers are not reliable either.
//!
//! The phrases are in lower case. Those of other languages are cut to their ASCII parts, because the encoding of a text is unknown.

use crate::names::split;

const MISSING: &[&str] = &[
    "no such",
    "not found",
    "not exist",
    "n't exist",
    "cannot find",
    "no files",
    "nicht gefunden",
    "nicht finden",
    "existiert nicht",
    "keine datei",
    "introuvable",
    "n'existe pas",
    "aucun fichier",
    "no existe",
    "no se encontr",
    "no se puede encontrar",
    "no hay archivos",
    "non esiste",
    "non trovat",
    "nessun file",
    "niet gevonden",
    "geen bestanden",
];
/// The things that a text must name for "not found" to concern a file.
const SUBJECTS: &[&str] = &[
    "file",
    "dir",
    "folder",
    "path",
    "datei",
    "verzeichnis",
    "pfad",
    "fichier",
    "chemin",
    "archivo",
    "fichero",
    "ruta",
    "percorso",
    "bestand",
];
/// The words of a text that has no subject other than the path.
const FILLERS: &[&str] = &["does", "doesn", "was", "error"];
/// The texts of Windows and of `strerror` for a share or a disk that is away.
const STORAGE_FAILURE: &[&str] = &[
    "network path",
    "network name",
    "network error",
    "network location",
    "network is",
    "no such device",
    "not ready",
    "input/output",
    "i/o error",
    "i/o device",
    "stale file",
    "stale nfs",
    "timed out",
    "timeout period",
    "not connected",
    "host is down",
    "netzwerkpfad",
    "netzwerkname",
    "seau n'a",
    "seau sp",
    "seau est",
    " de red ",
    " de la red",
    " a la red",
    " di rete",
    "netwerkpad",
    "netwerknaam",
];
const DENIED: &[&str] = &[
    "permission",
    "denied",
    "privilege",
    "not allowed",
    "not permitted",
    "forbidden",
    "no access",
    "verweigert",
    "berechtigung",
    "denegado",
    "negato",
    "geweigerd",
];
const IN_USE: &[&str] = &[
    "another process",
    "another job",
    "being used",
    " in use",
    "is locked",
    "file locked",
    "sharing violation",
    "busy",
    "try again",
    "temporarily",
    "anderen prozess",
    "autre processus",
    "otro proceso",
    "altro processo",
    "ander proces",
];
const EMPTY: &[&str] = &[
    "is empty",
    "empty dir",
    "empty folder",
    "empty list",
    "directory empty",
    "folder empty",
    "no entries",
    "no match",
    " 0 matches",
    "nothing to list",
    "no data sets",
    "no members",
    " leer",
    " vide",
];

/// Why a server has refused a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathRefusal {
    Missing,
    /// The user may not do this, or the server lacks the command.
    Denied,
    /// Another program has the file open, as a virus scanner does after an upload.
    InUse,
    /// The server cannot reach its disk or share, so it knows nothing about the file.
    StorageFailure,
    /// The text allows both a missing file and a denial.
    Ambiguous,
    Unexplained,
}

fn has(text: &str, phrases: &[&str]) -> bool {
    phrases.iter().any(|phrase| text.contains(phrase))
}

/// Servers repeat the path of a request, or its last name. Their words must not count.
fn without_path(text: &str, path: &str) -> String {
    let text = text.to_ascii_lowercase();
    let path = path.to_ascii_lowercase();
    let is_telling =
        |part: &str| [MISSING, DENIED, IN_USE, STORAGE_FAILURE, EMPTY].iter().any(|phrases| has(part, phrases));
    let repeated = [path.as_str(), split(&path).1].into_iter().find(|part| is_telling(part) && text.contains(part));
    repeated.map_or_else(|| text.clone(), |part| text.replace(part, " "))
}

/// Whether the thing that was not found is the file, and not a command or a user.
fn concerns_file(text: &str, path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    let is_expected = |word: &str| {
        path.contains(word)
            || FILLERS.contains(&word)
            || MISSING.iter().any(|phrase| phrase.split([' ', '\'']).any(|own| own == word))
    };
    has(text, SUBJECTS) || text.split(|letter: char| !letter.is_ascii_alphabetic()).all(is_expected)
}

impl PathRefusal {
    pub(crate) fn of(text: &str, path: &str) -> Self {
        let text = without_path(text, path);
        match (has(&text, MISSING), has(&text, DENIED), has(&text, IN_USE)) {
            (_, false, false) if has(&text, STORAGE_FAILURE) => Self::StorageFailure,
            (true, false, false) if concerns_file(&text, path) => Self::Missing,
            (_, false, false) => Self::Unexplained,
            (true, ..) => Self::Ambiguous,
            (false, _, true) => Self::InUse,
            (false, true, false) => Self::Denied,
        }
    }
}

/// Whether the answer to a listing of an existing folder means that the folder is empty.
pub(crate) fn reports_no_entries(text: &str, folder: &str) -> bool {
    match PathRefusal::of(text, folder) {
        PathRefusal::Missing => true,
        PathRefusal::Unexplained => has(&without_path(text, folder), EMPTY),
        PathRefusal::Denied | PathRefusal::InUse | PathRefusal::StorageFailure | PathRefusal::Ambiguous => false,
    }
}

#[cfg(test)]
mod tests {
    use super::PathRefusal::{Ambiguous, Denied, InUse, Missing, StorageFailure, Unexplained};
    use super::*;

    #[test]
    fn only_a_clear_text_means_that_a_file_is_missing() {
        for (text, path, refusal) in [
            ("No such file or directory", "/", Missing),
            ("Das System kann die angegebene Datei nicht finden.", "/a", Missing),
            ("File unavailable (e.g., file not found, no access).", "/a", Ambiguous),
            ("No such file, or permission denied", "/a", Ambiguous),
            ("Zugriff verweigert", "/a", Denied),
            ("Accès refusé", "/a", Unexplained),
            ("not found.txt: failed", "/in/Not Found.txt", Unexplained),
            ("/busy/a: No such file", "/busy/a", Missing),
            ("The process cannot access the file because it is being used by another process.", "/a", InUse),
            ("Access denied: the file is locked", "/a", InUse),
            ("550 The network path was not found.", "/a", StorageFailure),
            ("Der Netzwerkpfad wurde nicht gefunden.", "/a", StorageFailure),
            ("/a: No such device or address", "/a", StorageFailure),
            ("/a: Stale file handle", "/a", StorageFailure),
            ("/not ready/a: No such file", "/not ready/a", Missing),
            ("550 Command not found", "/a", Unexplained),
            ("550 Not found", "/a", Missing),
            ("550 '/in/Pay.csv' does not exist", "/in/Pay.csv", Missing),
            ("This extension is blocked", "/a", Unexplained),
        ] {
            assert_eq!(PathRefusal::of(text, path), refusal, "{text}");
        }
    }

    #[test]
    fn an_empty_folder_is_told_from_one_that_cannot_be_read() {
        for (text, is_empty) in [
            ("550 No files found.", true),
            ("550 Directory is empty", true),
            ("550 Keine Dateien gefunden", true),
            ("550 No files found or permission problem", false),
            ("550 /empty: failed", false),
        ] {
            assert_eq!(reports_no_entries(text, "/empty"), is_empty, "{text}");
        }
    }
}
