//! An API cannot show whether a download that broke off has consumed its message. The next download does, if it begins differently.

use flotilla_model::{Feature, RunChange, Sha256};
use flotilla_sites::Listing;
use ring::digest::{SHA256, digest};

use super::super::StepFailure;
use super::Fetching;
use super::copies::SET;
use super::known::hash;
use super::tally::Tally;

/// The part of a download that is compared.
pub(super) const HEAD_BYTES: usize = 256 * 1024;
const LOST: &str = "an earlier download broke off, and the API no longer offers those contents. \
                    If it hands each message out once, that message is lost: ask the partner to provide it again";
const UNPROVEN: &str = "an earlier request ended too early to show which message it had. \
                        If the API hands each message out once, ask the partner how many were sent";
/// The record of a request without an answer. No fingerprint has this length.
const NO_ANSWER: Sha256 = Sha256([0xFE; 32]);

/// The checksum of the bytes, with their number in place of its first four bytes.
fn fingerprint(head: &[u8]) -> Sha256 {
    let mut value = Sha256([0; 32]);
    value.0.copy_from_slice(digest(&SHA256, head).as_ref());
    value.0[..4].copy_from_slice(&(head.len() as u32).to_be_bytes());
    value
}

/// The notice that is due if `head` follows the break with the record `earlier`. Two messages may begin alike.
fn notice_for(head: &[u8], earlier: Sha256) -> &'static str {
    if earlier == NO_ANSWER {
        return UNPROVEN;
    }
    let [first, second, third, fourth, ..] = earlier.0;
    let length = u32::from_be_bytes([first, second, third, fourth]) as usize;
    let begins_alike = !head.is_empty() && head.get(..length).is_some_and(|part| fingerprint(part) == earlier);
    if begins_alike { UNPROVEN } else { LOST }
}

fn report(path: &str, notice: &str, tally: &mut Tally) {
    if notice == LOST { tally.fail_without_retry(path, notice) } else { tally.doubt(path, notice) }
}

impl Fetching<'_> {
    fn break_mark(&self, path: &str) -> Sha256 {
        hash(&format!("broken {} {path}", self.address()))
    }

    /// The mark's value stands for the last event that had to report this notice.
    fn notice_mark(&self, path: &str, notice: &str) -> Sha256 {
        hash(&format!("{} {}", if notice == LOST { "lost" } else { "unproven" }, self.break_mark(path)))
    }

    fn event_value(&self) -> Sha256 {
        hash(&self.run.work.event.id.to_string())
    }

    /// Remembers the first bytes of a failed download. An earlier record stays, because its message may be lost too.
    pub(super) async fn note_break(&self, path: &str, head: &[u8]) -> Result<(), StepFailure> {
        if self.earlier_break(path).is_some_and(|earlier| earlier != NO_ANSWER) {
            return Ok(());
        }
        self.set_break(path, fingerprint(head)).await
    }

    pub(super) async fn note_unanswered_request(&self, path: &str) -> Result<(), StepFailure> {
        if self.earlier_break(path).is_some() { Ok(()) } else { self.set_break(path, NO_ANSWER).await }
    }

    /// Fails the run unless this download continues the one that broke off. `head` is empty if the API has nothing new.
    pub(super) async fn judge_break(&self, path: &str, head: &[u8], tally: &mut Tally) -> Result<(), StepFailure> {
        let Some(earlier) = self.earlier_break(path) else { return Ok(()) };
        let notice = notice_for(head, earlier);
        let source = self.known.sources.of_marks();
        let name = self.notice_mark(path, notice);
        self.run.change(RunChange::MarkAtSite { source, name, value: self.event_value() }).await?;
        report(path, notice, tally);
        self.set_break(path, SET).await
    }

    /// An earlier attempt may have ended during a download, or before its report.
    pub(super) async fn recall_breaks(&self, listing: &Listing, tally: &mut Tally) -> Result<(), StepFailure> {
        for path in listing.files.iter().map(|file| &file.path) {
            for notice in [LOST, UNPROVEN] {
                let key = (self.known.sources.of_marks(), self.notice_mark(path, notice));
                if self.run.state().runs.fetched().get(&key).is_some_and(|mark| mark.version == self.event_value()) {
                    tally.doubt(path, notice);
                }
            }
            if self.earlier_downloads().iter().any(|download| download.path == *path) {
                self.note_unanswered_request(path).await?;
            }
        }
        Ok(())
    }

    fn earlier_break(&self, path: &str) -> Option<Sha256> {
        let key = (self.known.sources.of_marks(), self.break_mark(path));
        self.run.state().runs.fetched().get(&key).map(|mark| mark.version).filter(|value| *value != SET)
    }

    async fn set_break(&self, path: &str, value: Sha256) -> Result<(), StepFailure> {
        if !self.run.state().formats().has(Feature::OutsideServers) {
            return Ok(());
        }
        let name = self.break_mark(path);
        self.run.change(RunChange::MarkAtSite { source: self.known.sources.of_marks(), name, value }).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_beginning_proves_that_a_message_is_lost() {
        let long = [b'x'; HEAD_BYTES];
        assert_eq!(notice_for(&long, fingerprint(&long)), UNPROVEN);
        assert_eq!(notice_for(b"Name,Amount\nBob,2", fingerprint(b"Name,Amount\n")), UNPROVEN);
        assert_eq!(notice_for(b"second", fingerprint(b"")), UNPROVEN);
        assert_eq!(notice_for(b"", NO_ANSWER), UNPROVEN);
        assert_eq!(notice_for(b"second", fingerprint(b"fir")), LOST);
        assert_eq!(notice_for(b"", fingerprint(b"")), LOST);
    }
}
