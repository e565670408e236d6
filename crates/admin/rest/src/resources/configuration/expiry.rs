//! Reads `expires_at`. Times without an offset are in UTC, so that a file means the same on every node and for every author.
//!
//! A relative time, such as `30d`, sets or shortens an expiry and never extends one. Otherwise every `apply` would be a change, and a pipeline
//! that runs daily would keep an account open for ever.

use flotilla_api::from_ms;
use flotilla_config::{TimeRole, parse_time};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;

use super::item::Fields;
use super::plan::Planner;
use super::reader::Entry;
use crate::server::now_ms;

const KEY: &str = "expires_at";

/// An expiry that the file gives relative to the present.
pub(super) struct RelativeExpiry {
    /// The item, the key and the value as they are in the file.
    assignment: String,
    pub(super) at: Timestamp,
}

impl Planner<'_> {
    /// Rewrites the expiry of a table, whose paths begin with `prefix`, as RFC 3339. An invalid one is recorded as an error and removed.
    pub(super) fn read_expiry(&mut self, entry: &Entry, prefix: &str, fields: &mut Fields) -> Option<RelativeExpiry> {
        let text = fields.get(KEY)?.as_str()?.to_owned();
        let now = from_ms(now_ms() / 1000 * 1000).to_zoned_datetime(TimeZone::UTC);
        match parse_time(&text, TimeRole::Expiry, &now) {
            Ok(time) => {
                fields.insert(KEY.to_owned(), json!(time.at));
                let assignment = format!("{}.{prefix}{KEY} = {text:?}", entry.item);
                time.is_relative.then_some(RelativeExpiry { assignment, at: time.at })
            }
            Err(error) => {
                fields.remove(KEY);
                self.fail(entry, &format!("{prefix}{KEY}"), error.to_string())
            }
        }
    }

    /// Returns the earlier of the two times, and names it in a warning.
    pub(super) fn never_extended(&mut self, given: &RelativeExpiry, stored: Option<Timestamp>) -> Timestamp {
        let kept = stored.filter(|stored| *stored <= given.at);
        let (verb, at) = kept.map_or(("becomes", given.at), |stored| ("stays", stored));
        self.report.warnings.push(format!(
            "{}: the expiry {verb} {at}; a relative time never extends an expiry, so write a date to extend it",
            given.assignment
        ));
        at
    }

    /// Reads the expiry of an account or a group.
    pub(super) fn settle_expiry(&mut self, entry: &Entry, fields: &mut Fields) {
        let Some(given) = self.read_expiry(entry, "", fields) else { return };
        let stored = self.fields(&entry.item).and_then(|stored| stored.get(KEY)?.as_str()?.parse().ok());
        fields.insert(KEY.to_owned(), json!(self.never_extended(&given, stored)));
    }
}
