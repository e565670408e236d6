//! The editor's words for settings and their values.

use super::weekly::Weekdays;

pub(super) const PARTNERS_SITE: &str = "{partner.site}";
pub(super) const PARTNERS_KEY: &str = "{partner.key}";
pub(super) const PARTNERS_CONTACT: &str = "{partner.contact}";

pub(super) fn label(kind: &str, name: &str) -> String {
    let known = match (kind, name) {
        ("rename", "name") => "New name",
        ("publish", "group") => "Find the account in the group",
        ("publish", "variable") => "Find it by a variable",
        ("publish", "starts_route") => "Start the account’s route",
        ("send" | "fetch", "folder") => "Folder at the site",
        ("send", "names") => "Names at single destinations",
        ("send", "extras_for") => "Commands and trigger only for",
        ("send", "sites") => "More sites",
        ("send", "folders") => "Folders of single destinations",
        ("send" | "fetch", "before") => "Commands before each file",
        ("send", "after") => "Commands after each file",
        ("send" | "fetch", "as_text") => "Transfer data sets as text",
        ("send", "trigger") => "Trigger file",
        ("send", "trigger_charset") => "Trigger character set",
        ("send", "before_trigger") => "Commands before the trigger file",
        ("afterwards", "folder") => "Folder for what is kept",
        ("convert", "from") => "From character set",
        ("convert", "to") => "To character set",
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
    if !known.is_empty() {
        return known.to_owned();
    }
    let words = name.trim_end_matches("_ms").replace('_', " ");
    let mut letters = words.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// The choices of a setting with their words. The first is the default.
pub(super) fn choices_in_words(name: &str) -> &'static [(&'static str, &'static str)] {
    match name {
        "original" => &[("keep", "Keep it"), ("delete", "Delete it")],
        "results" => &[("discard", "Discard them"), ("keep", "Keep them")],
        "audience" => {
            &[("", "Contacts are partners"), ("partners", "All are partners"), ("operators", "All are operators")]
        }
        "from" => &[("name", "The file name"), ("xml", "XML"), ("csv", "CSV"), ("records", "Fixed records")],
        "missed" => &[("once", "Catch up once"), ("all", "Run them all"), ("skip", "Skip them")],
        "format" => &[("zip", "ZIP"), ("gzip", "gzip"), ("zstd", "zstd")],
        "line_endings" => &[
            ("", "Unchanged"),
            ("lf", "Unix (LF)"),
            ("crlf", "Windows (CRLF)"),
            ("nl", "Mainframe (NL)"),
            ("cr", "CR"),
        ],
        _ => &[],
    }
}

/// Quotation marks show where an argument with spaces ends. The form has already quoted empty arguments and control characters.
fn argument_in_words(line: &str) -> String {
    if line.contains(' ') && !line.starts_with('"') { format!("\"{line}\"") } else { line.to_owned() }
}

/// Replaces the flags and the kinds of events in a message that was written for the command line.
pub(super) fn in_console_words(text: &str) -> String {
    let mut parts = text.split(": set it with --");
    let first = parts.next().unwrap_or_default().to_owned();
    let without_flags = parts.fold(first, |text, part| {
        let rest = part.find([';', '.']).map_or("", |end| &part[end..]);
        format!("{text}: set it on the account’s page{rest}")
    });
    without_flags.replace("route file.received.", "route ").replace("route file.received ", "route without a name ")
}

pub(super) fn value_in_words(name: &str, value: &str) -> String {
    let one = |value: &str| match value.trim() {
        PARTNERS_SITE => "the partner’s site".to_owned(),
        PARTNERS_KEY => "the partner’s key".to_owned(),
        PARTNERS_CONTACT => "the partner’s contact".to_owned(),
        other => other.to_owned(),
    };
    match name {
        "days" => Weekdays::parse(value).map_or_else(|| value.to_owned(), Weekdays::in_words),
        "sites" | "accounts" | "to" | "keys" | "signed_by" | "names" | "metadata" => {
            value.split([',', '\n']).map(one).collect::<Vec<_>>().join(", ")
        }
        "arguments" => value.lines().map(argument_in_words).collect::<Vec<_>>().join(" "),
        "values" => value.split([',', '\n']).map(one).collect::<Vec<_>>().join(", "),
        "from" if matches!(value, "xml" | "csv") => value.to_uppercase(),
        "from" if value == "name" => "the name".to_owned(),
        "on" if value == "both" => "a failure or a hold".to_owned(),
        "timeout_ms" => crate::filters::shown(value, "ms"),
        "ca_pem" => format!("{} bytes", value.len()),
        _ => one(value),
    }
}

/// Names the first few, and counts the rest.
pub(super) fn first_few<T: AsRef<str>>(names: &[T]) -> String {
    const NAMED_MAX: usize = 5;
    let named = names.iter().take(NAMED_MAX).map(|name| name.as_ref()).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {} more", crate::filters::grouped(more as u64)),
    }
}

pub(super) fn partners(count: usize) -> String {
    if count == 1 { "1 partner".to_owned() } else { format!("{} partners", crate::filters::grouped(count as u64)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_lose_the_syntax_of_the_command_line() {
        for (message, shown) in [
            (
                "no value for {partner.a}: set it with --variable a=VALUE; and no value for {partner.site}: set it with --site.",
                "no value for {partner.a}: set it on the account’s page; and no value for {partner.site}: set it on the account’s page.",
            ),
            ("its own route file.received.orders comes first", "its own route orders comes first"),
            ("its own route file.received comes first", "its own route without a name comes first"),
        ] {
            assert_eq!(in_console_words(message), shown);
        }
    }
}
