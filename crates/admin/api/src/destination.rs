//! The deliveries of a transfer.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The delivery of a transfer's file to one site, AS2 partner or account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DestinationView {
    /// The name of the site, the AS2 partner or the account.
    pub name: String,
    pub is_account: bool,
    /// `in-progress`, `delivered`, `failed`, `outcome-unknown` or `given-up`.
    pub state: String,
    /// The event to retry, resolve or discard. Absent once the event has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<u64>,
    pub attempts: u32,
    /// When the file was delivered, or else when the state last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// The paths at the destination. There are several if steps have made several files from this one.
    pub paths: Vec<String>,
    /// Why the delivery has failed, or what it waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// An operator has asked to send the file again.
    pub is_resend: bool,
    /// The delivery is `in-progress`, but waits for a person to release or reject the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_held: bool,
    /// The delivery is `in-progress`, but waits because its site is `down`, `paused` or otherwise `unavailable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_condition: Option<String>,
}

impl DestinationView {
    /// The destination for people, such as `account host (resend)`.
    pub fn title(&self) -> String {
        let kind = if self.is_account { "account " } else { "" };
        let resend = if self.is_resend { " (resend)" } else { "" };
        format!("{kind}{}{resend}", self.name)
    }

    /// The state for people.
    pub fn shown_state(&self) -> String {
        match &self.site_condition {
            _ if self.is_held => "held".to_owned(),
            Some(condition) => format!("waiting: site {condition}"),
            None => self.state.replace('-', " "),
        }
    }

    /// The first path, and the number of the others.
    pub fn shown_paths(&self) -> String {
        match self.paths.as_slice() {
            [] => "-".to_owned(),
            [path] => path.clone(),
            [first, others @ ..] => format!("{first} and {} more", others.len()),
        }
    }
}
