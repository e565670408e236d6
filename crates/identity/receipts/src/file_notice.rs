//! Tells a partner what became of a file that it has sent, in the words of the file's receipt.

use flotilla_model::{AccountName, BlobId, State, TransferId};

use crate::reader::Reader;
use crate::statement::Outcome;
use crate::transfer::outcome;

/// A line for a partner about one of its uploads that has not been completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileNotice {
    pub text: String,
    /// Whether the file goes nowhere unless somebody acts.
    pub is_problem: bool,
}

impl FileNotice {
    /// `None` if the transfer is completed, is not the account's own, or has left the log. `contents` identifies a stored file: one that
    /// a step has made from the upload gets no notice.
    pub fn of(state: &State, account: &AccountName, transfer: TransferId, contents: Option<BlobId>) -> Option<Self> {
        let row = state.transfer(transfer).filter(|row| row.account == *account)?;
        let reader = Reader::Partner(account.clone());
        if !reader.sees_transfer(state, row) || contents.is_some_and(|contents| contents != row.blob) {
            return None;
        }
        let (outcome, reason) = outcome(state, row, &reader);
        let (title, is_problem) = match outcome {
            Outcome::Completed | Outcome::Partial => return None,
            Outcome::Failed => ("Processing failed", true),
            Outcome::Undelivered => ("Not delivered", true),
            Outcome::Unfinished if state.undelivered(row).is_some() => ("Not delivered", true),
            Outcome::InDoubt | Outcome::Unconfirmed => ("Delivery not confirmed", true),
            Outcome::Held => ("Held", false),
            Outcome::Unfinished => ("In progress", false),
        };
        Some(Self { text: reason.map_or_else(|| title.to_owned(), |reason| format!("{title}: {reason}")), is_problem })
    }
}
