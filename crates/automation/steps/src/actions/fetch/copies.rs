//! Fetched files that appear again: in an archive, in a recycle bin with an unknown name, or converted in another way.
//!
//! A run forgets a file's row if the file has been gone for a day. Lasting marks in the same table record what must be known for longer.

use flotilla_clock::now_ms;
use flotilla_model::guards::is_trigger_word;
use flotilla_model::{Command, Feature, FetchedFile, RemoteFate, RunChange, Sha256};
use flotilla_routes::archive_of;
use flotilla_sites::Session;

use super::super::StepFailure;
use super::Fetching;
use super::departures::{Departure, left_by_ms};
use super::known::{hash, version_of};
use super::one_file::{After, Downloaded};

/// The value of a mark that only has to exist.
pub(super) const SET: Sha256 = Sha256([0; 32]);

/// The largest error of a site's clock that comparisons of times allow for.
pub(super) const CLOCK_DIFFERENCE_MS_MAX: u64 = 3_600_000;

pub(super) fn archive_mark(folder: &str) -> Sha256 {
    hash(&format!("archive {}", folder.to_lowercase()))
}

fn copy_mark(download: &Downloaded<'_>) -> Sha256 {
    let version = version_of(download.file, download.stored.sha256);
    hash(&format!("copy {:?} {}", version.0, download.file.path))
}

fn conversion_mark(path: &str) -> Sha256 {
    hash(&format!("conversion {path}"))
}

fn is_date(part: &str) -> bool {
    const DATE_DIGITS_MIN: usize = 6;
    part.bytes().filter(u8::is_ascii_digit).count() >= DATE_DIGITS_MIN
}

/// Whether two paths differ only in digits, and only where enough of them stand together for a date.
fn differ_by_date(one: &str, other: &str) -> bool {
    let shape = |path: &str| path.replace(|letter: char| letter.is_ascii_digit(), "0");
    let mut parts = one.split(char::is_alphabetic).zip(other.split(char::is_alphabetic));
    one != other && shape(one) == shape(other) && parts.all(|(left, right)| left == right || is_date(left))
}

/// Whether these bytes could be part of an amount: a digit other than 0, also in EBCDIC, or data that is no plain text.
pub(super) fn may_have_amount(bytes: &[u8]) -> bool {
    bytes.iter().any(|byte| matches!(byte, b'1'..=b'9' | 0xf1..=0xf9) || (*byte < b' ' && !byte.is_ascii_whitespace()))
}

fn could_be_payment(download: &Downloaded<'_>) -> bool {
    download.may_have_amount && !is_trigger_word(download.stored.length, download.stored.sha256)
}

/// The evidence that a download is a fetched file in another folder, from weak to strong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CopySign {
    /// The file is stored, and named in the run's result.
    Possible,
    /// Like `Possible`, but a cluster that asks holds the file. The evidence is too weak to leave the file at the site.
    Likely,
    TimeOfMove,
    SameVersion,
}

/// A bin may give a file the time of its deletion, as Samba's does with `recycle:touch_mtime`. A partner may as well fill several
/// folders with equal files, so only a cluster that asks allows for a wrong clock.
fn sign_of_time(modified_ms: Option<u64>, left_ms: u64, fate: RemoteFate, asks: bool) -> Option<CopySign> {
    const DELETION_MS_MAX: u64 = 10_000;
    let is_of_deletion =
        fate == RemoteFate::Deleted && modified_ms.is_some_and(|at_ms| at_ms.abs_diff(left_ms) <= DELETION_MS_MAX);
    let sign = if asks || is_of_deletion { CopySign::TimeOfMove } else { CopySign::Possible };
    modified_ms.is_none_or(|at_ms| at_ms <= left_ms + CLOCK_DIFFERENCE_MS_MAX).then_some(sign)
}

/// Whether the paths differ only in numbers, none of which has gained or lost more than one digit.
fn differ_by_number(one: &str, other: &str) -> bool {
    fn parts(path: &str) -> Vec<&[u8]> {
        path.as_bytes().chunk_by(|left, right| left.is_ascii_digit() && right.is_ascii_digit()).collect()
    }
    let left = parts(one);
    let right = parts(other);
    let is_successor = |(left, right): (&&[u8], &&[u8])| {
        left == right
            || (left[0].is_ascii_digit() && right[0].is_ascii_digit() && left.len().abs_diff(right.len()) <= 1)
    };
    left.len() == right.len() && left.iter().zip(&right).all(is_successor)
}

/// Judges equal contents that are stored as `path`, after the file that was stored as `former` has left the site.
fn sign_of_path(former: Option<&str>, path: &str, fate: RemoteFate, is_recursive: bool) -> Option<CopySign> {
    // A file that the step has removed can only return in another folder, such as a bin.
    let is_removed = fate == RemoteFate::Deleted;
    if is_removed && !is_recursive {
        return None;
    }
    let Some(former) = former else { return Some(CopySign::Likely) };
    let folder = |path: &str| path.rsplit_once('/').unwrap_or_default().0.to_owned();
    let is_same_folder = folder(former) == folder(path);
    let is_namesake = former.rsplit('/').next() == path.rsplit('/').next();
    let is_new = differ_by_date(former, path) || (is_removed && is_same_folder && !is_namesake);
    // Reports without entries are equal, and may be numbered.
    let is_numbered = is_same_folder && !is_namesake && differ_by_number(former, path);
    (!is_new).then_some(if is_numbered { CopySign::Possible } else { CopySign::Likely })
}

impl Fetching<'_> {
    pub(super) async fn set_mark(&self, name: Sha256, value: Sha256) -> Result<(), StepFailure> {
        if self.known.mark(name) == Some(value) || !self.run.state().formats().has(Feature::OutsideServers) {
            return Ok(());
        }
        self.run.change(RunChange::MarkAtSite { source: self.known.sources.of_marks(), name, value }).await
    }

    pub(super) fn holds_copies(&self) -> bool {
        let state = self.run.state();
        state.holds_repeated_fetches(&self.run.work.event) && state.formats().has(Feature::OutsideServers)
    }

    /// Lets the cluster hold the download if it knows the contents. The command must come directly before the file.
    pub(super) fn comparing(&self, download: &Downloaded<'_>) -> Option<Command> {
        let source = FetchedFile::DOWNLOADS_WITH_AMOUNTS;
        let mark = RunChange::MarkAtSite { source, name: download.stored.sha256, value: SET };
        (self.holds_copies() && could_be_payment(download)).then(|| self.run.command(mark))
    }

    /// Whether the site still has an equal file, which was fetched before the period that the cluster compares.
    pub(super) fn has_old_original(&self, download: &Downloaded<'_>) -> bool {
        self.holds_copies() && could_be_payment(download) && self.known.has_old_file_with(download.stored.sha256)
    }

    /// Keeps a step with other settings out of the folder of `move_to`.
    pub(super) async fn mark_archive(&self) -> Result<(), StepFailure> {
        let fixed = self.step.move_to.as_deref().map(archive_of).filter(|_| self.step.recursive);
        match fixed.or(self.move_to.as_deref()) {
            Some(folder) => self.set_mark(archive_mark(folder), SET).await,
            None => Ok(()),
        }
    }

    /// Whether a file with the same name and contents was fetched from another folder, and has left that folder.
    pub(super) async fn sign_of_copy(&self, download: &Downloaded<'_>) -> Result<Option<CopySign>, StepFailure> {
        if download.stored.length == 0 || matches!(download.after, After::Gone) {
            return Ok(None);
        }
        let path = &download.file.path;
        let version = version_of(download.file, download.stored.sha256);
        if self.known.mark(copy_mark(download)) == Some(download.stored.sha256) {
            return Ok(Some(CopySign::SameVersion));
        }
        // A step for the file's own folder shows that the folder is no bin.
        let touched = hash(&format!("touched {}", download.stored.sha256));
        if self.step.recursive && self.known.mark(copy_mark(download)) == Some(touched) {
            return Ok(Some(CopySign::TimeOfMove));
        }
        let Some(twins) = self.known.paths_with(download.stored.sha256) else {
            return Ok(self.sign_without_origin(download));
        };
        // The partner provides this file in several folders.
        let is_known_here = twins.contains(&hash(path));
        let has_version = |path: &str| self.known.row(path).is_some_and(|row| row.version == version);
        if is_known_here && has_version(path) {
            return Ok(None);
        }
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path.as_str()));
        // Samba numbers the files of one name in its bin.
        let name = name.strip_prefix("Copy #").and_then(|rest| rest.split_once(" of ")).map_or(name, |(_, name)| name);
        let asks = self.run.state().parameters.asks_when_in_doubt();
        let origin_in = |folder: &str| if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") };
        let folders = || self.listed_folders.get().into_iter().flatten();
        if !folders().any(|folder| twins.contains(&hash(&origin_in(folder)))) {
            return Ok(self.sign_without_origin(download));
        }
        let sign_in = |folder: &String| {
            let origin = origin_in(folder);
            // A deletion puts no file into another day's folder, but the partner may carry an undeleted one over.
            let is_daily = || self.known.was_deleted(&origin) && differ_by_date(folder, parent);
            if origin == *path || !twins.contains(&hash(&origin)) || is_daily() {
                return None;
            }
            let departure = self.departures.get()?.of_path(hash(&origin))?;
            if has_version(&origin) {
                return Some(CopySign::SameVersion);
            }
            let row = self.known.row(&origin).filter(|_| !is_known_here && !differ_by_date(folder, parent))?;
            match departure {
                Departure::Vanished => {
                    sign_of_time(download.file.modified_ms, left_by_ms(row, now_ms()), row.fate, asks)
                }
                // Folders that each get a daily report may also take turns with an empty one.
                Departure::Replaced => Some(CopySign::Likely),
            }
        };
        let sign = folders().filter_map(sign_in).max();
        match sign {
            Some(CopySign::SameVersion) => self.mark_copy(download).await?,
            Some(CopySign::TimeOfMove) => self.set_mark(copy_mark(download), touched).await?,
            Some(CopySign::Possible | CopySign::Likely) | None => {}
        }
        Ok(sign)
    }

    /// Finds a file that was renamed, or whose folder is gone. Rows have only hashes of paths, so former names come from the transfer log.
    fn sign_without_origin(&self, download: &Downloaded<'_>) -> Option<CopySign> {
        let Downloaded { file, stored, .. } = download;
        let departures = self.departures.get()?;
        if self.known.row(&file.path).is_some_and(|row| row.checksum == Some(stored.sha256)) {
            return None;
        }
        if file.modified_ms.is_some() && departures.has_version(stored.sha256, version_of(file, stored.sha256)) {
            return Some(CopySign::Likely);
        }

        let state = self.run.state();
        let sign_of = |row: &FetchedFile| {
            sign_of_time(file.modified_ms, left_by_ms(*row, now_ms()), row.fate, true)?;
            let former = state.transfers.upload_of(row.blob).map(|upload| upload.path.as_str());
            sign_of_path(former, download.path.as_str(), row.fate, self.step.recursive)
        };
        departures.with_contents(stored.sha256).iter().filter_map(sign_of).max()
    }

    /// Keeps later runs from storing this version from this path.
    pub(super) async fn mark_copy(&self, download: &Downloaded<'_>) -> Result<(), StepFailure> {
        self.set_mark(copy_mark(download), download.stored.sha256).await
    }

    fn conversion(&self) -> Sha256 {
        hash(&format!("{} {}", self.step.as_text, self.step.before.join("\n")))
    }

    /// Only its contents identify a data set, and these depend on the step's settings.
    pub(super) async fn mark_conversion(&self, session: &Session, path: &str) -> Result<(), StepFailure> {
        if session.settings().data_sets {
            self.set_mark(conversion_mark(path), self.conversion()).await
        } else {
            Ok(())
        }
    }

    pub(super) fn was_converted_differently(&self, path: &str, row: FetchedFile) -> bool {
        row.fate == RemoteFate::Present
            && self.known.mark(conversion_mark(path)).is_some_and(|earlier| earlier != self.conversion())
    }
}

#[cfg(test)]
mod tests {
    use super::{CopySign, RemoteFate, differ_by_date, may_have_amount, sign_of_path, sign_of_time};

    #[test]
    fn only_plain_text_without_digits_has_no_amount() {
        for bytes in [&b"A;100"[..], b"\xc1\xf1\xf0\xf0", b"PK\x03\x04"] {
            assert!(may_have_amount(bytes), "{bytes:?}");
        }
        assert!(!may_have_amount("Konto;Währung\r\nTotal\t0.00\n".as_bytes()));
    }

    #[test]
    fn a_file_that_was_written_long_after_a_deletion_is_no_copy_in_a_bin() {
        for (modified_ms, asks, sign) in [
            (2000, false, Some(CopySign::TimeOfMove)),
            (61_000, false, Some(CopySign::Possible)),
            (61_000, true, Some(CopySign::TimeOfMove)),
            (7_200_000, true, None),
        ] {
            assert_eq!(sign_of_time(Some(modified_ms), 1000, RemoteFate::Deleted, asks), sign);
        }
    }

    #[test]
    fn equal_contents_under_a_new_name_are_a_copy_unless_only_a_date_differs() {
        use RemoteFate::{Deleted, Missing};
        let likely = Some(CopySign::Likely);
        for (former, path, fate, is_recursive, sign) in [
            (Some("pay.csv"), "old/pay-20270104.csv", Missing, true, likely),
            (Some("pay.csv"), "pay.csv.done", Missing, false, likely),
            (Some("pay.csv"), "bin/R81.csv", Deleted, true, likely),
            (Some("pay1.csv"), "pay2.csv", Deleted, true, None),
            (Some("report9.csv"), "report10.csv", Missing, false, Some(CopySign::Possible)),
            (Some("pay.csv"), "pay20270104.csv", Missing, false, likely),
            (Some("pay_20270104.csv"), "pay_20270104093000.csv", Missing, false, likely),
            (Some("pay.csv"), "other.csv", Deleted, false, None),
            (Some("20270103/r-20270103.csv"), "20270104/r-20270104.csv", Missing, true, None),
            (None, "old/pay.csv", Missing, true, likely),
            (None, "r-20270104.csv", Missing, true, likely),
        ] {
            assert_eq!(sign_of_path(former, path, fate, is_recursive), sign, "{former:?} and {path}");
        }
    }

    #[test]
    fn the_folder_of_another_day_is_no_recycle_bin() {
        assert!(differ_by_date("out/2026/12/31", "out/2027/01/01"));
        assert!(!differ_by_date("out/20270101", "bin/20270101"));
        assert!(!differ_by_date("out", "out/20270101"));
        assert!(!differ_by_date("stage1", "stage2"));
        assert!(!differ_by_date("20270101/stage1", "20270101/stage2"));
    }
}
