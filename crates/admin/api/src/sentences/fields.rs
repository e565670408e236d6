//! The names and the values of a description's fields, in the words of the console's forms.

use flotilla_model::{FieldChange, FieldChangeKind};
use jiff::Timestamp;

use super::labels::{plain_label, value_in_words};
use super::notation::{self, Settings};
use super::units::shown;
use crate::account_settings;

/// The fields whose label is not that of an account setting, and does not follow from their name.
const LABELS: &[(&str, &str)] = &[
    ("accounts", "Partners"),
    ("bytes_per_second", "Bandwidth"),
    ("expires_at", "Valid until"),
    ("keys_only", "SSH keys only"),
    ("logins_only", "Only its logins can log in"),
    ("quota_bytes", "Storage limit"),
    ("quota_files", "Limit on files"),
    ("ssh_keys", "SSH keys"),
    ("urls", "Addresses"),
    ("files.count", "Number of files"),
    ("files.folder", "Folder"),
    ("files.kind", "The files must"),
    ("files.max_bytes", "Maximum size"),
    ("files.min_bytes", "Minimum size"),
    ("files.names", "File names"),
    ("mail.on", "Mail if the files are"),
    ("rule.by", "Due by"),
    ("rule.calendar", "Holidays"),
    ("rule.cron", "Cron line"),
    ("rule.days", "Days"),
    ("rule.late_for_ms", "Late for"),
    ("rule.opens_before_ms", "Files count from this long before"),
    ("rule.time_zone", "Time zone"),
    ("rule.warn_before_ms", "Warning this long before"),
];
/// These hold lists of objects. In any other field, text that looks like one is somebody's own.
const OBJECT_LISTS: [&str; 3] = ["folders", "rights", "shared_folders"];

pub(super) fn name_in_words(field: &str) -> String {
    if let Some(name) = field.strip_prefix("variables.") {
        return format!("Variable {name}");
    }
    // A path is not the name of a setting.
    if field.starts_with('/') {
        return field.to_owned();
    }
    // The name of an event's file keeps its dots and underscores.
    if let Some(rest) = field.strip_prefix("event ").filter(|rest| rest.ends_with(')')) {
        return format!("Event {rest}");
    }
    let of_setting = || {
        let label = account_settings::ALL.iter().find(|setting| setting.name == field)?.form.label;
        label.split([':', '(']).next().map(str::trim_end)
    };
    match LABELS.iter().find(|(known, _)| *known == field).map(|(_, label)| *label).or_else(of_setting) {
        Some(known) => known.to_owned(),
        // The name of a parameter stays as users type it.
        None if field.contains(|letter: char| letter.is_ascii_uppercase()) => field.to_owned(),
        None => plain_label(&field.trim_start_matches("is_").trim_end_matches("_s").replace('.', " ")),
    }
}

/// Removing a limit reads like a loss, so its sentence is followed by what is allowed from then on.
pub(super) fn lifted_limit(change: &FieldChange) -> &'static str {
    let is_unset = change.new.is_none() && change.kind == FieldChangeKind::Value;
    match change.field.as_str() {
        "rights" if change.old.is_some() => " Wherever no rule is left, also of a group, ALL rights apply.",
        "networks" if is_unset => " Unless another limit applies, EVERY address is accepted.",
        "protocols" if is_unset => " Unless another limit applies, ALL protocols except plain FTP are allowed.",
        "keys_only" if is_unset => " Unless another limit applies, passwords are accepted.",
        "requires_key_and_password" if is_unset => {
            " Unless another limit applies, a key or a password ALONE is enough."
        }
        "expires_at" if is_unset => " Unless another limit applies, it never ends.",
        "hold_until_scanned" if is_unset => " Unless a group names a scanner, uploads are not held for a scan.",
        _ => "",
    }
}

pub(super) fn field_value_in_words(field: &str, value: &str) -> String {
    if OBJECT_LISTS.contains(&field)
        && let Some(objects) = notation::objects(value)
    {
        return objects.into_iter().map(object_in_words).collect::<Vec<_>>().join("; ");
    }
    let is_own_text = field.starts_with("variables.") || ["value", "contact", "notes", "display_name"].contains(&field);
    match value {
        _ if is_own_text => value.to_owned(),
        "true" => "yes".to_owned(),
        "false" => "no".to_owned(),
        _ if field == "bytes_per_second" => shown(value, "bytes/s"),
        "deliver" if field == "files.kind" => "be delivered".to_owned(),
        "fetch" if field == "files.kind" => "be downloaded".to_owned(),
        _ if field == "expires_at" => value
            .parse::<Timestamp>()
            .map_or_else(|_| value.to_owned(), |at| at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()),
        _ if field == "lifetime" => {
            value.strip_suffix(" s").map_or_else(|| value.to_owned(), |count| shown(count, "s"))
        }
        _ if field == "mail.on" => value.replace('_', " "),
        _ if field == "mail.to" => value_in_words("to", value),
        _ if field == "rule.days" => value_in_words("days", value),
        _ => match field.rsplit_once('_') {
            Some((_, unit @ ("ms" | "s" | "bytes"))) => shown(value, unit),
            _ => value.to_owned(),
        },
    }
}

/// A folder, and then all its settings, including those that a later release may add.
fn object_in_words(mut settings: Settings) -> String {
    let mut take = |name: &str| settings.remove(name).map(|values| values.join(", "));
    let mut words: Vec<String> = Vec::new();
    words.extend(take("path").or_else(|| take("folder")).map(|path| format!("/{path}")));
    words.extend(take("owner").map(|owner| format!("of the partner {owner}")));
    words.extend(take("title").filter(|title| !title.is_empty()).map(|title| format!("“{title}”")));
    let mut parts: Vec<String> = Vec::new();
    parts.extend(take("direction").map(|direction| match direction.as_str() {
        "both" => "the partner sends and collects".to_owned(),
        verb => format!("the partner {verb}s"),
    }));
    parts.extend(take("names").filter(|names| !names.is_empty()).map(|names| format!("only {names}")));
    parts.extend(take("rights").map(|rights| if rights.is_empty() { "no rights".to_owned() } else { rights }));
    parts.extend(settings.iter().map(|(name, values)| format!("{} {}", name.replace('_', " "), values.join(", "))));
    words.extend((!parts.is_empty()).then(|| format!("({})", parts.join("; "))));
    words.join(" ")
}
