//! The form for the contact, networks, expiry and folder permissions of an account or a group.

use flotilla_api::{AccountChange, FolderRightsView};
use flotilla_model::Protocol;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::Deserialize;

use super::{of_name, quota};
use crate::error::ApiError;
use crate::form::Checks;
use crate::resources::accounts;
use crate::server::{Body, Precondition};
use crate::{Answer, Form, see_other};

/// Fields that accounts and groups have in common.
#[derive(Deserialize)]
pub(in crate::pages) struct Limits {
    /// The last day on which the partner may log in, in UTC.
    last_day: String,
    /// The day that the form showed. An expiry time is displayed as a date only, and must stay unchanged unless the date is edited.
    last_day_before: String,
    networks: String,
    #[serde(default)]
    protocol_https: String,
    #[serde(default)]
    protocol_sftp: String,
    #[serde(default)]
    protocol_ftps: String,
    #[serde(default)]
    protocol_ftp: String,
    rights: String,
    sessions: String,
    bandwidth: String,
    code_for: String,
    /// Forwarded only if it has changed, because the cluster rejects this option during an upgrade.
    #[serde(default)]
    hold_until_scanned: String,
    #[serde(default)]
    scanner_before: String,
    /// Also forwarded only if it has changed.
    #[serde(default)]
    keys_only: String,
    #[serde(default)]
    keys_only_before: String,
}

/// The changes submitted with the form.
pub(in crate::pages) struct NewLimits {
    pub(in crate::pages) expires_at: Option<Option<Timestamp>>,
    pub(in crate::pages) networks: Option<Vec<String>>,
    pub(in crate::pages) protocols: Option<Vec<Protocol>>,
    pub(in crate::pages) rights: Option<Vec<FolderRightsView>>,
    pub(in crate::pages) sessions_max: Option<Option<u32>>,
    pub(in crate::pages) hold_until_scanned: Option<Option<String>>,
    pub(in crate::pages) bytes_per_second: Option<Option<u64>>,
    pub(in crate::pages) code_protocols: Option<Vec<Protocol>>,
    pub(in crate::pages) is_keys_only: Option<bool>,
}

impl Limits {
    pub(in crate::pages) fn read(&self, checks: &mut Checks) -> NewLimits {
        let is_same = self.last_day == self.last_day_before;
        NewLimits {
            expires_at: if is_same { None } else { checks.take(end_of(&self.last_day)) },
            networks: checks.take(read_words("networks", &self.networks)),
            protocols: Some(self.protocols()),
            rights: checks.take(read_rules("rights", &self.rights, FolderRightsView::parse_list)),
            sessions_max: checks.take(read_sessions(&self.sessions)),
            hold_until_scanned: (self.hold_until_scanned != self.scanner_before)
                .then(|| crate::form::filled(&self.hold_until_scanned)),
            bytes_per_second: checks.take(quota::read_megabytes("bandwidth", &self.bandwidth)),
            code_protocols: checks.take(read_code_protocols(&self.code_for)),
            is_keys_only: (self.keys_only != self.keys_only_before).then_some(!self.keys_only.is_empty()),
        }
    }
}

impl Limits {
    fn protocols(&self) -> Vec<Protocol> {
        [
            (&self.protocol_https, Protocol::Https),
            (&self.protocol_sftp, Protocol::Sftp),
            (&self.protocol_ftps, Protocol::Ftps),
            (&self.protocol_ftp, Protocol::Ftp),
        ]
        .into_iter()
        .filter_map(|(field, protocol)| (!field.is_empty()).then_some(protocol))
        .collect()
    }
}

/// Parses the protocols from the selected option of a drop-down list.
fn read_code_protocols(chosen: &str) -> Result<Vec<Protocol>, ApiError> {
    let protocol = |word: &str| match word {
        "https" => Ok(Protocol::Https),
        "sftp" => Ok(Protocol::Sftp),
        _ => Err(ApiError::invalid("code_for", format!("{word:?} is neither https nor sftp"))),
    };
    chosen.split_whitespace().map(protocol).collect()
}

/// Parses a list of names or addresses. Only a blank field yields an empty list.
pub(super) fn read_words(field: &str, text: &str) -> Result<Vec<String>, ApiError> {
    let words = words(text);
    if words.is_empty() && !text.trim().is_empty() {
        return Err(
            ApiError::invalid(field, format!("{text:?} contains no entries")).mend("fill it in, or leave it blank")
        );
    }
    Ok(words)
}

/// Splits a field into names or addresses.
pub(in crate::pages) fn words(text: &str) -> Vec<String> {
    text.split([' ', ',', ';', '\n', '\r']).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Rules or shared folders; a blank field means none.
pub(in crate::pages) fn read_rules<T>(
    field: &str,
    text: &str,
    parse: fn(&str) -> Result<Vec<T>, String>,
) -> Result<Vec<T>, ApiError> {
    if text.trim().is_empty() { Ok(Vec::new()) } else { parse(text).map_err(|error| ApiError::invalid(field, error)) }
}

fn read_sessions(text: &str) -> Result<Option<u32>, ApiError> {
    let count = quota::read_count("sessions", text)?;
    let wrong = |_| ApiError::invalid("sessions", "this number is too large");
    count.map(u32::try_from).transpose().map_err(wrong)
}

fn end_of(day: &str) -> Result<Option<Timestamp>, ApiError> {
    if day.trim().is_empty() {
        return Ok(None);
    }
    let end = |day: Date| day.checked_add(1.day())?.to_zoned(TimeZone::UTC).map(|end| end.timestamp());
    let wrong = |_| ApiError::invalid("last_day", "this is not a valid date").mend("use the format 2027-12-31");
    day.trim().parse::<Date>().and_then(end).map(Some).map_err(wrong)
}

/// The value of the form field: the last day on which the partner may log in, or empty.
pub(in crate::pages) fn last_day(expires_at: Option<Timestamp>) -> String {
    let last = expires_at.and_then(|end| end.checked_sub(1.millisecond()).ok());
    last.map_or_else(String::new, |last| last.to_zoned(TimeZone::UTC).date().to_string())
}

/// Formats values for a multi-line field.
pub(in crate::pages) fn lines(values: &[impl ToString]) -> String {
    values.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[derive(Deserialize)]
pub(super) struct Change {
    version: u64,
    contact: String,
    notes: String,
    groups: String,
    #[serde(flatten)]
    limits: Limits,
}

pub(super) async fn change(Form { visitor, fields }: Form<Change>, name: actix_web::web::Path<String>) -> Answer {
    let mut checks = Checks::default();
    let limits = fields.limits.read(&mut checks);
    let groups = checks.take(read_words("groups", &fields.groups));
    checks.end()?;
    let change = AccountChange {
        contact: Some(fields.contact.trim().to_owned()),
        notes: Some(fields.notes.trim().to_owned()),
        groups,
        expires_at: limits.expires_at,
        networks: limits.networks,
        protocols: limits.protocols,
        rights: limits.rights,
        sessions_max: limits.sessions_max,
        hold_until_scanned: limits.hold_until_scanned,
        bytes_per_second: limits.bytes_per_second,
        code_protocols: limits.code_protocols,
        is_keys_only: limits.is_keys_only,
        ..AccountChange::default()
    };
    let (path, expected) = (of_name(&name, "account-saved"), Precondition(Some(fields.version)));
    accounts::change(visitor.admin.clone(), visitor.administer_of()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_day_is_shown_as_entered() {
        for day in ["2027-12-31", "2028-02-29", ""] {
            assert_eq!(last_day(end_of(day).unwrap()), day);
        }
        assert_eq!(last_day("2027-12-31T08:00:00Z".parse().ok()), "2027-12-31");
        assert!(end_of("31.12.2027").is_err());
    }
}
