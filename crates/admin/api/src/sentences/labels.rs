//! The words for the settings of steps, and for their values.

use super::units::shown;
use super::weekly::Weekdays;

pub const PARTNERS_SITE: &str = "{partner.site}";
pub const PARTNERS_KEY: &str = "{partner.key}";
pub const PARTNERS_CONTACT: &str = "{partner.contact}";

pub fn label(kind: &str, name: &str) -> String {
    let known = match (kind, name) {
        ("rename", "name") => "New name",
        ("publish", "group") => "Find the account in the group",
        ("publish", "variable") => "Find it by a variable",
        ("publish", "as_members") => "Give each unpacked file its own transfer",
        ("publish", "starts_route") => "Start the account’s route",
        ("send" | "fetch", "folder") => "Folder at the site",
        ("send", "names") => "Names at single destinations",
        ("send", "main") => "Main destination",
        ("send", "extras_for") => "Commands and trigger only for",
        ("send", "sites") => "More sites",
        ("send", "folders") => "Folders of single destinations",
        ("send" | "fetch", "before") => "Commands before each file",
        ("send", "after") => "Commands after each file",
        ("send" | "fetch", "as_text") => "Transfer data sets as text",
        ("fetch", "skip_second_read") => "The server is no mailbox",
        ("select", "repeats") => "Deliver the same files at each run",
        ("select", "archives") => "This schedule only archives old files",
        ("wait-for", "stays") => "The files may stay for later runs",
        ("fetch", "exclude") => "Files and folders to leave out",
        ("send", "trigger") => "Trigger file",
        ("send", "trigger_charset") => "Trigger character set",
        ("send", "before_trigger") => "Commands before the trigger file",
        ("afterwards", "folder") => "Folder for what is kept",
        ("convert", "from") => "From character set",
        ("convert", "to") => "To character set",
        ("share", "expires_in") => "Valid for",
        ("share", "uses") => "Visits",
        ("guard", "same") => "Duplicates by",
        ("guard", "within") => "Remember files for",
        ("guard", "memory") => "Shared memory",
        ("guard", "cut_off") => "Cut-off",
        ("guard", "days") => "Working days",
        ("guard", "equal") => "Must be equal",
        ("encrypt", "to") => "Recipient’s key",
        ("read", "from") => "Read from",
        ("when", "values") => "Conditions",
        (_, "regex") => "Regular expression for the name",
        ("read", "charset") => "Character set",
        ("webhook", "key") => "Signing key",
        (_, "to") => "Recipients",
        (_, "keys" | "key") => "Our key",
        (_, "partner_subject") => "Subject for partners",
        (_, "partner_body") => "Text for partners",
        (_, "mail") => "Mail server",
        (_, "names") => "File names",
        (_, "into") => "Into folder",
        (_, "for") => "Delete what is kept after",
        (_, "at") => "Time",
        (_, "every") => "Interval",
        (_, "cron") => "Cron line",
        (_, "calendar") => "Holidays",
        (_, "missed") => "Missed runs",
        (_, "min_size") => "Minimum size",
        (_, "max_size") => "Maximum size",
        (_, "ca_pem") => "CA certificates",
        (_, "url") => "URL",
        _ => "",
    };
    if known.is_empty() { plain_label(name) } else { known.to_owned() }
}

/// Turns `time_zone` into `Time zone`.
pub(super) fn plain_label(name: &str) -> String {
    let words = name.trim_end_matches("_ms").replace('_', " ");
    let mut letters = words.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Quotation marks show where an argument with spaces ends. The form has already quoted empty arguments and control characters.
fn argument_in_words(line: &str) -> String {
    if line.contains(' ') && !line.starts_with('"') { format!("\"{line}\"") } else { line.to_owned() }
}

pub fn value_in_words(name: &str, value: &str) -> String {
    let one = |value: &str| match value.trim() {
        PARTNERS_SITE => "the partner’s site".to_owned(),
        PARTNERS_KEY => "the partner’s key".to_owned(),
        flotilla_routes::THE_OPERATORS => "the operators".to_owned(),
        PARTNERS_CONTACT => "the partner’s contact".to_owned(),
        other => other.to_owned(),
    };
    match name {
        "days" => Weekdays::parse(value).map_or_else(|| value.to_owned(), Weekdays::in_words),
        "sites" | "accounts" | "to" | "keys" | "signed_by" | "names" | "exclude" | "metadata" => {
            value.split([',', '\n']).map(one).collect::<Vec<_>>().join(", ")
        }
        "arguments" => value.lines().map(argument_in_words).collect::<Vec<_>>().join(" "),
        "values" => value.split([',', '\n']).map(one).collect::<Vec<_>>().join(", "),
        "from" if matches!(value, "xml" | "csv") => value.to_uppercase(),
        "from" if value == "name" => "the name".to_owned(),
        "on" if value == "both" => "a failure or a hold".to_owned(),
        "timeout_ms" => shown(value, "ms"),
        "ca_pem" => format!("{} bytes", value.len()),
        _ => one(value),
    }
}
