//! The transfer log.

use std::collections::BTreeMap;

use flotilla_model::{NodeId, TransferId, TransferState, UndeliveredKind};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// One received file, with its processing history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransferView {
    #[schema(value_type = u64)]
    pub id: TransferId,
    pub account: String,
    pub path: String,
    /// The further login that has sent the file. Absent for the account's first login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// `https`, `webdav`, `sftp`, `ftps`, `ftp`, `as2`, `fetch` or `publish`. `schedule` marks a run that failed without a file: its `path` names the
    /// schedule, and `sha256`, `blob` and `trace` are empty. `internal` marks a file that a delegate's account has received from an account
    /// of somebody else: the row then describes the received file and that account's own runs, and nothing of its sender.
    pub protocol: String,
    pub remote: String,
    pub size_bytes: u64,
    pub sha256: String,
    pub blob: String,
    /// The file's trace id: the same 128 bits as `blob`, in hexadecimal.
    #[serde(default)]
    pub trace: String,
    /// `In progress`, `Processed`, `Held`, `Failed`, `Failed subtransmission` or `Paused`. This is the worst state of the file's own route and of
    /// any other run that has selected the file.
    pub state: String,
    /// Whether a person has rejected the file. `state` then shows a failure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rejected: bool,
    /// The sites, and the kinds of other destinations, that have got the file although it has failed, was rejected or is held.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub delivered_to: Vec<String>,
    /// Set if nothing is going to deliver the file, whatever its `state`: `no-route`, `temporary-name` or `delivery-skipped`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undelivered: Option<String>,
    /// The reason for `undelivered`, such as "the route takes only *.pgp".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undelivered_reason: Option<String>,
    /// Set while the file waits for a schedule or a trigger file. The text says which.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaits_run: Option<String>,
    /// A delivery beside that to the `main` site is running, waiting or has failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_open_delivery: bool,
    /// Such a delivery has failed, or has an unknown outcome.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed_delivery: bool,
    /// A schedule has yet to deliver a part of this archive. `state` is `Processed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_waiting_parts: bool,
    /// The archive has more parts than its record can name, so a schedule may have yet to deliver some. `state` is `Processed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_untracked_parts: bool,
    /// A rejection elsewhere has stopped a part that the account has received, although `state` is `Processed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stopped_parts: bool,
    /// The transfer that has added to the file while it was waiting, and that shows what became of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continued_by: Option<u64>,
    /// The path that the sender used, if it was taken and `path` has got a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_as: Option<String>,
    /// The bytes that this transfer has added to an existing file. `size_bytes` and `sha256` describe the whole file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub appended_bytes: Option<u64>,
    /// The other accounts that have received the file, each with its first name there and the time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub receivers: Vec<NameView>,
    /// The sender's transfer, if a `publish` step with `starts_route` has begun this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published_from: Option<u64>,
    /// The transfers that this one has begun for its receivers. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published_as: Vec<PublishedTransferView>,
    /// The node that received the file.
    #[schema(value_type = u64)]
    pub node: NodeId,
    /// The nodes that had the file on disk when the upload was acknowledged.
    #[schema(value_type = Vec<u64>)]
    pub replicas: Vec<NodeId>,
    pub started_at: Timestamp,
    pub stored_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
    /// The event that determines the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<u64>,
    /// The node that processed the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub worker_node: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker: Option<u32>,
    pub steps: Vec<StepRunView>,
    /// Why the file has failed, waits or is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Each time that the file was held, oldest first, with the decision.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<crate::HoldView>,
    /// The mails about holds and unknown outcomes, oldest first. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hold_mails: Vec<StepRunView>,
    /// The state of the file at each site, AS2 partner and account to which a step delivers it. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub destinations: Vec<crate::DestinationView>,
    /// If an outcome is unknown: the keys and names to ask the receiver about, for up to 100 files of an event. Not returned in lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ask_about: Vec<crate::ReceiverReference>,
    /// Complete downloads of the file, under any name. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deliveries: Vec<DeliveryView>,
    /// Other names of the file and of files derived from it, oldest first. Lists include only the first few that match `contains`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<NameView>,
    /// The AS2 messages that carried the file. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub as2_messages: Vec<As2MessageView>,
    /// Why downloads, later transfers or AS2 messages may be missing. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<crate::RecordGap>,
    /// The values that a route has read and kept, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    /// The number of deliveries to each destination. A site has its name; others read like `account:NAME`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub delivery_counts: BTreeMap<String, u32>,
    /// The transfer of the archive in which the file has come, if a `publish` step with `as_members` has begun this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_of: Option<u64>,
    /// The transfers of this archive's files. Returned for a single transfer only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<PublishedTransferView>,
}

/// A transfer that a `publish` step has begun, for a receiver or for a file of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PublishedTransferView {
    pub id: u64,
    pub account: String,
    #[serde(default)]
    pub path: String,
    /// The state for people, such as `Processed` or `No route`.
    pub state: String,
}

/// An AS2 message of a transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct As2MessageView {
    /// The last part of the receipt's URL. The message that brought the file is `in`.
    pub name: String,
    pub partner: String,
    pub message_id: String,
    /// Whether a receipt (MDN) is kept.
    pub has_receipt: bool,
}

/// A file name in an account or at a site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NameView {
    pub path: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The time at which the file was delivered to the site or to a receiver. Absent until the delivery is confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_at: Option<Timestamp>,
}

impl NameView {
    /// Describes the location of the file with this name. The text is displayed after the path.
    pub fn place(&self) -> String {
        match (&self.site, self.sent_at) {
            (Some(site), Some(_)) => format!("sent to {site}"),
            (Some(site), None) => format!("for {site}, delivery not confirmed"),
            (None, _) => format!("of {}", self.account.as_deref().unwrap_or_default()),
        }
    }
}

impl TransferView {
    /// Whether the row represents a scheduled run that failed without a file.
    pub fn is_run(&self) -> bool {
        self.protocol == "schedule"
    }

    /// Whether the row describes only what a delegate's account has received.
    pub fn is_sender_withheld(&self) -> bool {
        self.protocol == "internal"
    }

    /// The hold that waits for a decision.
    pub fn open_hold(&self) -> Option<&crate::HoldView> {
        let is_open = |hold: &&crate::HoldView| hold.decision.is_none() && Some(hold.event) == self.event;
        self.holds.iter().rfind(is_open).filter(|_| self.state == TransferState::Held.name())
    }

    /// The state for people. A file that nothing delivers does not read as *Processed*.
    pub fn shown_state(&self) -> &str {
        let kind = UndeliveredKind::ALL.into_iter().find(|kind| self.undelivered.as_deref() == Some(kind.name()));
        match kind {
            _ if self.is_rejected && !self.delivered_to.is_empty() => "Rejected after a delivery",
            _ if self.state == TransferState::FailedSubtransmission.name() && !self.delivered_to.is_empty() => {
                "Failed after a delivery"
            }
            _ if self.is_rejected => crate::wording::REJECTED,
            _ if self.state != TransferState::Processed.name() => crate::wording::transfer_state(&self.state),
            Some(kind) => kind.title(),
            None if self.awaits_run.is_some() => "Awaits run",
            None if self.continued_by.is_some() => "Continued",
            None if self.has_failed_delivery => "Processed, delivery failed",
            None if self.has_open_delivery => "Processed, delivery open",
            None if self.has_stopped_parts => "Processed, parts stopped",
            None if self.has_waiting_parts => "Processed, parts waiting",
            None if self.has_untracked_parts => "Processed, parts not tracked",
            None => &self.state,
        }
    }

    /// The name of the file without its folder.
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub fn folder(&self) -> Option<&str> {
        self.path.rsplit_once('/').map(|(folder, _)| folder)
    }
}

/// One complete download of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeliveryView {
    pub at: Timestamp,
    pub account: String,
    /// The further login that has fetched the file. Absent for the account's first login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    pub path: String,
    pub remote: String,
}

/// One run of one step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepRunView {
    pub step: u32,
    pub kind: String,
    pub attempt: u32,
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub worker: u32,
    pub started_at: Timestamp,
    pub duration_us: u64,
    pub succeeded: bool,
    /// The result of the step, or the reason why it failed.
    pub detail: String,
}

/// Response of `GET logs/transfers/export`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransferExport {
    /// Oldest first.
    pub items: Vec<TransferView>,
    /// Pass this as `cursor` to get the next part; absent in the last part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<u64>,
    /// Set if the log no longer has every transfer in the period of this part. The missing transfers were stored up to this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete_until: Option<Timestamp>,
    /// The periods from which this part may lack transfers, each with its cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<crate::RecordGap>,
}

/// Query of `GET logs/transfers`, newest first, and of `GET logs/transfers/export`, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct TransferQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// Only files that this account has sent, or has received from another account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only the uploads of the login with this name. An account's name means its first login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// Selects only the account's `sent` or `received` files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direction: Option<String>,
    /// Only transfers with this `state`, ignoring case; `-` and `_` match a space. `failed` covers every kind of failure, including `Failed
    /// subtransmission` and `Paused`. The values of `undelivered` are accepted too, and `undelivered` itself covers them all.
    /// `awaits-run` finds the transfers with `awaits_run`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Part of the path, or of any name that the file has had or was delivered under, ignoring case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// A whole value that a route has read and kept, such as a message id, ignoring case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Part of the sender's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote: Option<String>,
    /// The file's SHA-256, or a prefix of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// Stored at this time or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// Stored before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}
