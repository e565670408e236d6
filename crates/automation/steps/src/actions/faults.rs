//! Tells the faults of a partner's file from ours, by the type of the error. Whatever is not listed here is ours.

use std::error::Error;
use std::fmt;

use flotilla_archives::ArchiveError;
use flotilla_model::{FileFault, Protocol, RunChange, Step, WorkFile, runs};
use flotilla_openpgp::PgpError;
use flotilla_routes::StepEffects;
use flotilla_text::{TextDoubt, TextError, TextProblem};

use super::{StepFailure, StepRun};

/// An error whose message has been reworded, with the fault that its type stood for.
#[derive(Debug)]
pub(super) struct Classified {
    message: String,
    fault: Option<FileFault>,
}

impl Classified {
    pub(super) fn new(message: String, fault: Option<FileFault>) -> Self {
        Self { message, fault }
    }

    pub(super) fn of_text(error: &TextError, message: String) -> Self {
        Self {
            message,
            fault: matches!(error, TextError::Input { problem, .. } if is_unfit(problem))
                .then_some(FileFault::UnfitText),
        }
    }
}

impl fmt::Display for Classified {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl Error for Classified {}

/// Whether the file differs from what the step expects. In the other cases the file may be right, and our result would be wrong.
fn is_unfit(problem: &TextProblem) -> bool {
    use TextProblem as P;
    matches!(
        problem,
        P::Unreadable { .. }
            | P::Truncated { .. }
            | P::MissingMark
            | P::MissingShiftIn
            | P::ReversedMark
            | P::ForeignMark { .. }
            | P::Utf32
            | P::NulInLine
            | P::PartialRecord { .. }
            | P::BreakInRecord { .. }
            | P::SplitCharacter { .. }
            | P::Doubt { doubt: TextDoubt::OtherCharset { .. } | TextDoubt::NamesOtherCharset { .. } }
    )
}

fn of_pgp(error: &PgpError) -> Option<FileFault> {
    Some(match error {
        PgpError::NotAMessage => FileFault::NotOpenPgp,
        PgpError::NotEncrypted => FileFault::NotEncrypted,
        PgpError::OtherRecipient(_) => FileFault::OtherRecipient,
        PgpError::Unprotected | PgpError::Unsupported(_) => FileFault::OutdatedEncryption,
        PgpError::NotSigned | PgpError::NotASignature => FileFault::NotSigned,
        PgpError::UnknownSigner(_) => FileFault::UnknownSigner,
        PgpError::BadSignature => FileFault::BadSignature,
        PgpError::Damaged => FileFault::Damaged,
        PgpError::SeveralMessages | PgpError::DataOutsideArmor => FileFault::ExtraData,
        PgpError::TooLarge(_) => FileFault::TooLarge,
        _ => return None,
    })
}

fn of_archive(error: &ArchiveError) -> Option<FileFault> {
    use ArchiveError as E;
    Some(match error {
        E::UnknownFormat => FileFault::NotAnArchive,
        E::Damaged(_) => FileFault::Damaged,
        E::TrailingData | E::LeadingData(_) => FileFault::ExtraData,
        E::Split | E::UnsupportedMethod(_) | E::WindowTooLarge => FileFault::UnsupportedArchive,
        E::Encrypted => FileFault::ProtectedArchive,
        E::UnsafeName(_) | E::DuplicateName(_) | E::NotAFile(_) | E::WrongCodePage(..) => FileFault::UnfitEntry,
        E::TooManyFiles(_) | E::TooLarge(_) | E::RatioTooHigh(_) => FileFault::TooLarge,
        _ => return None,
    })
}

pub(super) fn fault_of(error: &(dyn Error + Send + Sync + 'static)) -> Option<FileFault> {
    (error.downcast_ref().and_then(of_pgp))
        .or_else(|| error.downcast_ref().and_then(of_archive))
        .or_else(|| error.downcast_ref::<Classified>()?.fault)
}

/// Replaces the advice that the errors of damaged files end with.
fn after_delivery(message: &str) -> String {
    let cause = message.rsplit_once("; ask the sender").map_or(message, |(cause, _)| cause);
    format!("{cause}; a delivery came before this failure, so ask its receiver before anybody sends the file again")
}

impl StepRun<'_> {
    /// Whether the run's account has sent the file. It may also have been given to the account, or fetched from one of our own systems.
    fn is_from_partner(&self, one: &WorkFile) -> bool {
        let state = self.state();
        let account = &self.work.event.account;
        let is_own_site = |name: &str| state.settings_of(account).site().is_some_and(|site| site.as_str() == name);
        let row = state.transfers.get(&one.file.transfer);
        let row = row.filter(|row| row.published_from().is_none() && !row.is_for_partner());
        row.is_some_and(|row| row.account == *account && (row.protocol != Protocol::Fetch || is_own_site(&row.remote)))
    }

    /// A permanent failure. Records the fault first, if the step has read the partner's own contents and nobody has got them.
    pub(super) async fn failure_of_file(&self, fault: Option<FileFault>, message: String) -> StepFailure {
        // A `fail` step often follows a delivery that puts the file aside, and its sentence asks for no other file.
        let invites_replacement = fault.is_some_and(|fault| fault != FileFault::Refused);
        if invites_replacement && runs::fails_after_delivery(&self.state(), &self.work.event, self.index) {
            return StepFailure::permanent(after_delivery(&message));
        }
        let earlier = &self.work.event.route.steps[..self.index as usize];
        let is_partners =
            !earlier.iter().any(|step| StepEffects::of(step).writes_own_contents || *step == Step::OnFailure)
                && self.files.iter().all(|one| self.is_from_partner(one));
        if let Some(fault) = fault.filter(|_| is_partners)
            && let Err(failure) = self.change(RunChange::NoteFault { fault }).await
        {
            return failure;
        }
        StepFailure::permanent(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_asked_to_repeat_a_delivered_file() {
        let reason = after_delivery(&ArchiveError::TrailingData.to_string());
        assert!(reason.contains("would be lost; a delivery came before") && !reason.contains("ask the sender"));
    }

    #[test]
    fn a_right_text_that_our_step_would_damage_is_not_unfit() {
        assert!(is_unfit(&TextProblem::Doubt { doubt: TextDoubt::OtherCharset { seems: "UTF-8", from: "IBM037" } }));
        assert!(!is_unfit(&TextProblem::Doubt { doubt: TextDoubt::Signed { format: "XML" } }));
    }

    #[test]
    fn only_the_type_of_an_error_makes_it_a_fault_of_the_file() {
        let cases: [(Box<dyn Error + Send + Sync>, _); 5] = [
            (PgpError::NotEncrypted.into(), Some(FileFault::NotEncrypted)),
            (ArchiveError::Encrypted.into(), Some(FileFault::ProtectedArchive)),
            (PgpError::Expired("ours".to_owned()).into(), None),
            (ArchiveError::Io(std::io::Error::other(ArchiveError::Encrypted)).into(), None),
            (PgpError::NotEncrypted.to_string().into(), None),
        ];
        for (error, fault) in cases {
            assert_eq!(fault_of(&*error), fault, "{error}");
        }
    }
}
