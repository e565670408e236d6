//! The state of a sent file in the partner's words, and the list "You sent".

use std::collections::BTreeSet;

use flotilla_languages::{Language, Text};
use flotilla_model::{AccountName, Activity, FileFault, Right, TransferId};
use flotilla_receipts::{FileStatus, Records, SentFile, refused_uploads};

use crate::page::browse::folder_of;
use crate::page::overview::{RECENT_MS, is_within};

/// The length of the list. The page of receipts has the rest.
const SENT_MAX: usize = 8;

#[derive(Clone)]
pub(super) struct Status {
    pub(super) label: Text,
    /// The class of the badge.
    pub(super) tone: &'static str,
    /// The reason, and what to do.
    pub(super) advice: Option<String>,
    /// Whether our OpenPGP key is the remedy.
    pub(super) needs_key: bool,
    /// Whether the state is going to change without the partner. The script then asks again.
    pub(super) is_open: bool,
}

impl Status {
    pub(super) fn of(language: Language, status: &FileStatus) -> Self {
        use FileStatus as S;
        let (label, tone) = match status {
            S::Received => (language.text("status.received"), "ok"),
            S::HelperFile | S::AwaitsFile | S::AwaitsSchedule => (language.text("status.received"), ""),
            S::BeingChecked | S::InReview => (language.text("status.checking"), ""),
            S::Delivered => (language.text("status.delivered"), "ok"),
            S::PartlyDelivered { .. } => (language.text("status.partly-delivered"), "warn"),
            S::Faulty(_) | S::NoRoute(_) => (language.text("status.not-accepted"), "bad"),
            S::TemporaryName | S::Withdrawn | S::Skipped => (language.text("status.not-delivered"), "warn"),
            S::Retrying | S::Stopped | S::Unconfirmed => (language.text("status.delayed"), "warn"),
        };
        let advice = match status {
            S::Received | S::BeingChecked | S::Delivered => None,
            S::HelperFile => Some(language.text("status.helper-file")),
            S::AwaitsFile => Some(language.text("status.awaits-file")),
            S::AwaitsSchedule => Some(language.text("status.awaits-schedule")),
            S::InReview => Some(language.text("status.in-review")),
            S::PartlyDelivered { .. } => Some(language.text("status.has-arrived")),
            S::Faulty(fault) => Some(of_fault(language, *fault)),
            S::NoRoute(None) => Some(language.text("status.no-route")),
            S::NoRoute(Some(taken)) => Some(language.text("status.only").with("names", taken)),
            S::TemporaryName => Some(language.text("status.temporary-name")),
            S::Withdrawn => Some(language.text("status.withdrawn")),
            S::Skipped => Some(language.text("status.skipped")),
            S::Retrying => Some(language.text("status.retrying")),
            S::Stopped => Some(language.text("status.stopped")),
            S::Unconfirmed => Some(language.text("status.unconfirmed")),
        };
        Self {
            label,
            tone,
            advice: advice.map(|text| text.to_string()),
            needs_key: matches!(
                status,
                S::Faulty(FileFault::NotOpenPgp | FileFault::NotEncrypted | FileFault::OtherRecipient)
            ),
            is_open: matches!(
                status,
                S::BeingChecked
                    | S::InReview
                    | S::Retrying
                    | S::PartlyDelivered { is_open: true }
                    | S::AwaitsFile
                    | S::AwaitsSchedule
            ),
        }
    }

    /// The status of an upload without a transfer. The recorded reason is for operators, so only the problem's code is used.
    fn of_refusal(language: Language, code: Option<&str>) -> Self {
        let known = code.and_then(|code| language.optional_text(&format!("problem.{code}")));
        let (label, tone, advice) = match known {
            // The file may have been stored, and a refusal would invite a second upload.
            Some(advice) if code == Some("outcome-unknown") => (language.text("status.unknown"), "warn", advice),
            Some(advice) => (language.text("status.not-accepted"), "bad", advice),
            None => (language.text("status.not-received"), "warn", language.text("status.not-stored")),
        };
        Self { label, tone, advice: Some(advice.to_string()), needs_key: false, is_open: false }
    }
}

fn of_fault(language: Language, fault: FileFault) -> Text {
    match fault {
        FileFault::NotOpenPgp => language.text("fault.not-openpgp"),
        FileFault::NotEncrypted => language.text("fault.not-encrypted"),
        FileFault::OtherRecipient => language.text("fault.other-recipient"),
        FileFault::OutdatedEncryption => language.text("fault.outdated-encryption"),
        FileFault::NotSigned => language.text("fault.not-signed"),
        FileFault::UnknownSigner => language.text("fault.unknown-signer"),
        FileFault::BadSignature => language.text("fault.bad-signature"),
        FileFault::Damaged => language.text("fault.damaged"),
        FileFault::ExtraData => language.text("fault.extra-data"),
        FileFault::NotAnArchive => language.text("fault.not-an-archive"),
        FileFault::UnsupportedArchive => language.text("fault.unsupported-archive"),
        FileFault::ProtectedArchive => language.text("fault.protected-archive"),
        FileFault::UnfitEntry => language.text("fault.unfit-entry"),
        FileFault::TooLarge => language.text("fault.too-large"),
        FileFault::UnfitText => language.text("fault.unfit-text"),
        FileFault::Infected => language.text("fault.infected"),
        FileFault::IncompleteSet => language.text("fault.incomplete-set"),
        FileFault::UnexpectedName => language.text("fault.unexpected-name"),
        FileFault::UnexpectedContents => language.text("fault.unexpected-contents"),
        FileFault::Refused => language.text("fault.refused"),
    }
}

/// A line of "You sent".
pub(super) struct SentLine {
    pub(super) path: String,
    pub(super) at_ms: u64,
    /// The login that has sent the file, if it is not the reader's.
    pub(super) by: Option<String>,
    /// `None` for an upload that was not stored.
    pub(super) transfer: Option<TransferId>,
    pub(super) status: Status,
}

impl SentLine {
    pub(super) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(super) fn folder(&self) -> &str {
        folder_of(&self.path)
    }
}

/// The newest uploads in and below a folder. A refused one is left out once the file has come. Where the login may not list, it
/// sees only its own files, and only while it may write there. Also returns whether some records cannot be read.
pub(super) fn sent_lines(
    records: Records<'_>,
    login: &AccountName,
    language: Language,
    folder: &str,
    now_ms: u64,
) -> (Vec<SentLine>, bool) {
    let state = records.state;
    let may = |right: Right, path: &str| state.login(login).is_some_and(|own| own.allows(right, folder_of(path)));
    let is_visible = |file: &SentFile| {
        let is_own = file.sender.as_ref().is_some_and(|(by, ..)| by.as_str() == login.as_str());
        // Listings leave out files that have not been scanned.
        let is_listed = may(Right::List, &file.path) && (is_own || !state.contents.is_held(file.contents));
        is_within(&file.path, folder) && (is_listed || (is_own && may(Right::Write, &file.path)))
    };
    let (stored, is_incomplete) = SentFile::newest(records, login, folder, SENT_MAX, is_visible);
    let stored = stored.into_iter().map(|file| SentLine {
        status: Status::of(language, &file.status),
        at_ms: file.stored_ms,
        by: file.sender.map(|(by, ..)| by).filter(|by| by.as_str() != login.as_str()),
        transfer: Some(file.id),
        path: file.path,
    });
    let mut lines: Vec<_> = stored.collect();
    let mut seen = BTreeSet::new();
    let refused = refused_uploads(records, login, now_ms.saturating_sub(RECENT_MS));
    let refused = refused.iter().filter(|row| {
        let has_come = lines.iter().any(|line| line.path == row.path && line.at_ms >= row.at_ms);
        let is_visible = row.login().unwrap_or(&row.account) == login || may(Right::List, &row.path);
        is_visible && is_within(&row.path, folder) && !has_come && seen.insert(row.path.clone())
    });
    let line = |row: &Activity| {
        // An AS2 message may be refused before its file has a name.
        let path = if row.path.is_empty() { row.protocol.name().to_uppercase() } else { row.path.clone() };
        let by = Some(row.login().unwrap_or(&row.account)).filter(|by| *by != login).map(ToString::to_string);
        SentLine {
            path,
            by,
            at_ms: row.at_ms,
            transfer: None,
            status: Status::of_refusal(language, row.refusal_code()),
        }
    };
    let refused: Vec<_> = refused.take(SENT_MAX).map(line).collect();
    lines.extend(refused);
    lines.sort_by_key(|line| std::cmp::Reverse(line.at_ms));
    lines.truncate(SENT_MAX);
    (lines, is_incomplete)
}

#[cfg(test)]
mod tests {
    use super::{Language, Status};

    #[test]
    fn an_upload_that_may_be_stored_is_not_called_refused() {
        let label = |code| Status::of_refusal(Language::english(), code).label.to_string();
        assert_eq!(label(Some("outcome-unknown")), "Not confirmed");
        assert_eq!(label(Some("quota-exceeded")), "Not accepted");
        assert_eq!(label(None), "Not received");
    }
}
