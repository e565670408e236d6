//! The contents of a receipt. Partners' programs read this JSON, so fields are only ever added.

use flotilla_history::Coverage;
use flotilla_model::{TIME_MAX_MS, TransferId, recovery};
use jiff::Timestamp;
use serde::Serialize;

use crate::as2::As2Exchange;
use crate::reader::Reader;
use crate::records::Records;
use crate::{activity, transfer};

const FORMAT: &str = "flotilla receipt 1";
/// The omissions that leave no trace, so that no gap can name them.
const CAVEAT: &str = "A download is missing here if its node failed before it could record it, which usually takes a second. \
     A placement is missing if the file was moved or copied in a folder of over 1,000 entries.";
/// A node that loses its majority cannot know whether the others have accepted the file.
const FAILED_UPLOAD_CAVEAT: &str = "The client got no confirmation. If the upload failed at its very end, the file may still have been stored. \
     It then has a transfer with its own receipt: look for that before you send the file again.";

/// The row that a receipt is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Record {
    /// An uploaded or fetched file, with everything that was done with it.
    Transfer(u64),
    /// A download, a failed upload, or a file that has come from another account.
    Activity(u64),
}

impl Record {
    /// The name under which the signed receipt is saved.
    pub fn file_name(self) -> String {
        match self {
            Self::Transfer(id) => format!("transfer-{id}.p7m"),
            Self::Activity(id) => format!("activity-{id}.p7m"),
        }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Statement {
    format: &'static str,
    cluster_name: String,
    cluster_id: String,
    issued_at: Timestamp,
    issued_to: String,
    record: Record,
    #[serde(flatten)]
    facts: Facts,
    #[serde(skip_serializing_if = "Option::is_none")]
    caveat: Option<&'static str>,
}

impl Statement {
    /// Fails with what the search could not read if there is no such row, or if the reader may not see it.
    pub fn of(records: Records<'_>, record: Record, reader: &Reader, now_ms: u64) -> Result<Self, Coverage> {
        let Records { state, history } = records;
        let (facts, coverage) = match record {
            Record::Transfer(id) => {
                let (row, coverage) = history.transfer(state, TransferId(id));
                let row = row.filter(|row| reader.sees_transfer(state, row));
                (row.map(|row| transfer::facts(records, &row, reader)), coverage)
            }
            Record::Activity(id) => {
                let (row, coverage) = history.activity_row(state, id);
                let row = row.filter(|row| reader.sees_activity(state, row));
                (row.map(|row| activity::facts(records, &row, reader)), coverage)
            }
        };
        let Some(mut facts) = facts else { return Err(coverage) };
        for gap in gaps(&[(Gap::UNREADABLE, !coverage.gaps.is_empty()), (Gap::LOST, !coverage.losses.is_empty())]) {
            if !facts.gaps.contains(&gap) {
                facts.gaps.push(gap);
            }
        }
        let caveat = match record {
            Record::Transfer(_) => Some(CAVEAT),
            Record::Activity(_) => (facts.kind == "upload").then_some(FAILED_UPLOAD_CAVEAT),
        };
        Ok(Self {
            format: FORMAT,
            cluster_name: state.cluster().name.clone(),
            cluster_id: format!("{:032x}", recovery::lineage(state)),
            issued_at: time(now_ms),
            issued_to: reader.title(),
            record,
            facts,
            caveat,
        })
    }
}

pub(crate) fn time(at_ms: u64) -> Timestamp {
    Timestamp::from_millisecond(at_ms.min(TIME_MAX_MS) as i64).unwrap_or_default()
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Facts {
    /// `upload`, `fetch`, `download` or `receive`.
    pub(crate) kind: &'static str,
    pub(crate) outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<String>,
    /// Why nothing delivers the file: `no-route`, `temporary-name` or `delivery-skipped`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) undelivered: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sender: Option<Party>,
    pub(crate) file: File,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) started_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stored_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ended_at: Option<Timestamp>,
    /// For a download: the transfer that brought the file, or the file from which a step made it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) source_transfer: Option<u64>,
    pub(crate) steps: Vec<Step>,
    pub(crate) deliveries: Vec<Delivery>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) as2: Vec<As2Exchange>,
    pub(crate) gaps: Vec<Gap>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Completed,
    /// The client asked for only a part of the file, and the part was sent.
    Partial,
    Unfinished,
    Failed,
    InDoubt,
    /// A delivery that has ended without a confirmation.
    Unconfirmed,
    /// The file is stored, but no route takes it, or a retry has skipped its delivery.
    Undelivered,
    /// The file waits for a person to release or reject it.
    Held,
}

impl Outcome {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Completed => "completed",
            Self::Partial => "partial",
            Self::Unfinished => "unfinished",
            Self::Failed => "failed",
            Self::InDoubt => "in-doubt",
            Self::Unconfirmed => "unconfirmed",
            Self::Undelivered => "undelivered",
            Self::Held => "held",
        }
    }
}

impl Serialize for Outcome {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// A sender or a recipient.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(crate) enum Party {
    /// A partner's program.
    Client {
        account: String,
        /// The further login of the account.
        #[serde(skip_serializing_if = "Option::is_none")]
        login: Option<String>,
        protocol: &'static str,
        address: String,
    },
    /// The recipient of a link or a file request of the account.
    Guest {
        account: String,
        mail: String,
        address: String,
    },
    /// The folders of an account.
    Account {
        account: String,
    },
    Site {
        site: String,
    },
    /// The reader may not know the name.
    Withheld,
}

impl Party {
    pub(crate) fn guest(account: &flotilla_model::AccountName, remote: &str) -> Self {
        let (mail, address) = flotilla_model::links::split_guest_remote(remote);
        Self::Guest { account: account.to_string(), mail: mail.to_owned(), address: address.to_owned() }
    }
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct File {
    pub(crate) account: String,
    pub(crate) path: String,
    /// The path that the sender used, if it was taken and the file has got a number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sent_as: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) size_bytes: Option<u64>,
    /// The bytes that this transfer has added to an existing file. The size and the hash describe the whole file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) appended_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sha256: Option<String>,
}

/// One attempt of one step.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Step {
    /// Counted from 1, as in the console.
    pub(crate) number: u32,
    pub(crate) kind: String,
    pub(crate) attempt: u32,
    pub(crate) started_at: Timestamp,
    pub(crate) duration_us: u64,
    pub(crate) succeeded: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<String>,
}

/// One way in which the file, or a file that steps made from it, went to somebody.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Delivery {
    /// `send`, `placement` or `download`.
    pub(crate) kind: &'static str,
    pub(crate) outcome: Outcome,
    pub(crate) recipient: Party,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) path: Option<String>,
    /// The time at which the arrival at a site or in an account was recorded, or at which a download began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sent_bytes: Option<u64>,
    /// The hash of the whole file that a download read, or that was sent to a site or placed in an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sha256: Option<String>,
}

/// Something that the receipt does not state, or may not state completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Gap {
    code: &'static str,
    text: &'static str,
}

impl Gap {
    pub(crate) const STEPS: Self = Self::new(
        "steps-shortened",
        "The record keeps only the latest attempts of steps. Earlier ones may be missing.",
    );
    pub(crate) const NAMES: Self =
        Self::new("deliveries-shortened", "The record of the file's names is full. Deliveries may be missing.");
    pub(crate) const UNNAMED: Self =
        Self::new("deliveries-unrecorded", "A step may have passed the file on without recording the recipient.");
    pub(crate) const DOWNLOADS: Self =
        Self::new("downloads-shortened", "The record of downloads is limited in age and size. Some may be missing.");
    pub(crate) const BACKLOG: Self =
        Self::new("record-behind", "The cluster is still recording recent results. Ask for the receipt again later.");
    pub(crate) const UNREADABLE: Self =
        Self::new("records-unavailable", "Some records cannot be read at the moment. Ask for the receipt again later.");
    pub(crate) const LOST: Self = Self::new(
        "records-lost",
        "Records from the time of this transfer are lost. Later work on the file may be missing.",
    );
    pub(crate) const UNCONFIRMED: Self =
        Self::new("delivery-unconfirmed", "A delivery to a site was prepared, but its arrival is not recorded.");
    pub(crate) const SENT_CONTENTS: Self = Self::new(
        "sent-contents-unrecorded",
        "Steps can change a file before it is sent. The SHA-256 of what a site received is not recorded.",
    );
    pub(crate) const SHA256: Self = Self::new("sha256-unrecorded", "The SHA-256 of the file is not recorded.");
    pub(crate) const SHA256_WITHHELD: Self = Self::new(
        "sha256-withheld",
        "The account may neither list nor read this file. An administrator can get a receipt with its SHA-256.",
    );
    pub(crate) const RESTORED: Self = Self::new(
        "restored",
        "The record was brought back from a lost cluster. Downloads and the last steps in that cluster may be missing.",
    );
    pub(crate) const RESTORE_GAP: Self = Self::new(
        "records-interrupted",
        "The cluster was later restored from an earlier state. Downloads and work from the time in between are missing.",
    );
    pub(crate) const SENDER: Self = Self::new("sender-unrecorded", "The record does not name the file's sender.");
    pub(crate) const AS2: Self =
        Self::new("as2-removed", "The details of the AS2 message and its receipt are no longer recorded.");

    const fn new(code: &'static str, text: &'static str) -> Self {
        Self { code, text }
    }
}

/// The gaps whose condition holds.
pub(crate) fn gaps(candidates: &[(Gap, bool)]) -> Vec<Gap> {
    candidates.iter().filter(|(_, applies)| *applies).map(|(gap, _)| *gap).collect()
}
