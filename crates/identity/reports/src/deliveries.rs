//! The files that one destination has got in a period: Flotilla's side of a comparison with the receiver's list.

use std::collections::BTreeSet;

use icu_normalizer::ComposingNormalizerBorrowed;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ReconciliationGap, ReportPeriod};

/// The precision of numbers in spreadsheets.
const SPREADSHEET_DIGITS: usize = 15;

/// Response of `GET reports/reconciliation/deliveries`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeliveredFiles {
    pub destination: String,
    pub period: ReportPeriod,
    /// Oldest first. Includes the earlier files whose outcome still waits for an answer.
    pub files: Vec<DeliveredFile>,
    /// Trigger files and answers, each with the transfer that it announces or answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub side_files: Vec<DeliveredFile>,
    pub gaps: Vec<ReconciliationGap>,
    /// Set if the history is so large that only the records from this time were examined for `ambiguous_keys`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub examined_since: Option<Timestamp>,
}

/// One file that has arrived at its destination, or may have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeliveredFile {
    /// Several if a step has combined files.
    pub transfers: Vec<u64>,
    pub event: u64,
    pub at: Timestamp,
    /// The path at the receiver, or in Flotilla if the destination has no paths.
    pub path: String,
    /// The checksum of the file as it was sent.
    pub sha256: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<DeliveredValue>,
    /// Absent if the file is known to have arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<UnknownArrival>,
}

/// A value that a route has read and kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeliveredValue {
    pub name: String,
    pub text: String,
}

/// The facts that decide whether a receiver's list can prove an arrival.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnknownArrival {
    /// The number of files that the next answer for the event settles; 0 if this file is not one of them.
    pub answer_covers: usize,
    /// The attempt that this answer must name, so that it settles no other file.
    pub attempt: u32,
    /// Whether the receiver may have a part of the file under its final name.
    pub may_be_partial: bool,
    /// The keys that a delivery outside this response has too, or may have: `name`, `checksum` or `value.NAME`.
    pub ambiguous_keys: BTreeSet<String>,
}

impl DeliveredValue {
    /// Separates the texts of the parts of a split file.
    pub const SEPARATOR: &'static str = ", ";
}

impl DeliveredFile {
    pub const NAME: &'static str = "name";
    pub const CHECKSUM: &'static str = "checksum";
    pub const VALUE: &'static str = "value.";

    /// The keys by which a list can name this file.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        let values = self.values.iter().map(|value| format!("{}{}", Self::VALUE, value.name));
        [Self::NAME, Self::CHECKSUM].map(str::to_owned).into_iter().chain(values)
    }

    /// The [normal forms](Self::normal_form) of the entries that a list by this key has for the file.
    pub fn entries(&self, key: &str) -> Vec<String> {
        match key.strip_prefix(Self::VALUE) {
            Some(name) => {
                let values = self.values.iter().filter(|value| value.name == name && !value.text.trim().is_empty());
                // The record of a split file does not tell which part has which value.
                let values = values.filter(|value| !value.text.contains(DeliveredValue::SEPARATOR));
                values.map(|value| Self::normal_form(key, &value.text)).collect()
            }
            None if key == Self::NAME => vec![Self::normal_form(key, &self.path)],
            None => vec![self.sha256.clone()],
        }
    }

    /// Receivers move files to folders of their own, mainframes write names in capitals, and macOS decomposes accents.
    pub fn normal_form(key: &str, text: &str) -> String {
        let text = text.trim();
        match key {
            // FTP quotes the full name of a data set, and a catalog does not.
            Self::NAME => {
                let name = text.rsplit(['/', '\\']).next().unwrap_or(text).trim_matches('\'');
                ComposingNormalizerBorrowed::new_nfc().normalize(name).to_lowercase()
            }
            // `sha256sum` writes the file's name after the checksum.
            Self::CHECKSUM => {
                let word = text.split_whitespace().next().unwrap_or(text).to_lowercase();
                word.trim_start_matches("sha256:").to_owned()
            }
            _ => text.to_owned(),
        }
    }

    /// The entry as a spreadsheet saves it after taking it for a number, if that changes it.
    pub fn damaged_form(entry: &str) -> Option<String> {
        if !entry.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let digits = entry.trim_start_matches('0');
        let kept = &digits[..digits.len().min(SPREADSHEET_DIGITS)];
        Some(format!("{kept:0<width$}", width = digits.len().max(1))).filter(|saved| saved != entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_matches_in_every_case_and_spelling_of_its_accents() {
        for listed in ["in/L\u{f6}hne.xml", "LO\u{308}HNE.XML"] {
            assert_eq!(DeliveredFile::normal_form(DeliveredFile::NAME, listed), "l\u{f6}hne.xml");
        }
    }
}
