//! Messages as HTML: commands become links, and times join the time zone of the page. Everything else is escaped.

use std::sync::LazyLock;

use askama::Template;
use flotilla_api::sentences::setting_groups::GROUPS;
use flotilla_routes::{AdvicePart, advice_parts, plain_reason, reason_parts};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use regex_lite::Regex;

use crate::filters;

/// A time in UTC that a sentence introduces, and so neither a value nor a part of a file's name.
static TIME: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(concat!(
        r"(?:\b(?i:after|and|at|before|between|by|due|for|from|held|imported|of|on|passed|since|to|until) |[:,] |\()",
        r"(\d{4}-\d\d-\d\d[ T]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?: UTC|Z))[.,:;)]*(?: |$)",
    ))
    .expect("the pattern is a valid constant")
});

/// Text, and the time that follows it.
#[derive(Template)]
#[template(ext = "html", source = "{{ text }}{% if let Some(at) = at %}{{ at|time }}{% endif %}")]
struct TimedText<'a> {
    text: &'a str,
    at: Option<Timestamp>,
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<a class="advice" href="{{ path }}">{% if is_command %}<code>{{ text }}</code>{% else %}{{ text }}{% endif %}</a>"#
)]
struct AdviceLink<'a> {
    path: &'a str,
    text: &'a str,
    is_command: bool,
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<details class="technical"><summary>Technical details</summary><code>{{ text|timed }}</code></details>"#
)]
struct OriginalText<'a> {
    text: &'a str,
}

/// Each piece of the text, with the time that follows it and whether that time has seconds.
fn split_at_times(text: &str) -> Vec<(&str, Option<(Timestamp, bool)>)> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while (rest.contains(" UTC") || rest.contains('Z'))
        && let Some(found) = TIME.captures(rest).and_then(|groups| groups.get(1))
    {
        let before = &text[..text.len() - rest.len() + found.start()];
        let is_unquoted = before.matches('"').count().is_multiple_of(2);
        let at = found.as_str().replace(" UTC", "Z").parse::<Timestamp>().ok().filter(|_| is_unquoted);
        let end = if at.is_some() { found.start() } else { found.end() };
        let has_seconds = found.as_str().matches(':').count() > 1;
        pieces.push((&rest[..end], at.map(|at| (at, has_seconds))));
        rest = &rest[found.end()..];
    }
    pieces.push((rest, None));
    pieces
}

pub(super) fn with_times(text: &str) -> askama::Result<String> {
    let mut html = String::new();
    for (text, time) in split_at_times(text) {
        let timed = TimedText { text, at: time.map(|(at, _)| at) }.render()?;
        html += &if matches!(time, Some((_, false))) { timed.replace(":00 UTC</time>", " UTC</time>") } else { timed };
    }
    Ok(html)
}

/// Plain text for a report, which has a zone of its own.
pub(super) fn in_zone(text: &str, zone: &TimeZone) -> String {
    let mut shown = String::new();
    for (text, time) in split_at_times(text) {
        shown += text;
        if let Some((at, has_seconds)) = time {
            let format = if has_seconds { "%Y-%m-%d %H:%M:%S %Z" } else { "%Y-%m-%d %H:%M %Z" };
            shown += &at.to_zoned_datetime(zone.clone()).strftime(format).to_string();
        }
    }
    shown
}

/// The part of a message before its first time. An attribute cannot show a time in the zone of the page.
pub(super) fn before_times(text: &str) -> &str {
    TIME.find(text).map_or(text, |found| text[..found.start()].trim_end())
}

fn html_of(part: &AdvicePart) -> askama::Result<String> {
    match part {
        AdvicePart::Text(text) => with_times(text),
        AdvicePart::Page { title, path } => AdviceLink { path, text: title, is_command: false }.render(),
        AdvicePart::Command { line, manual } => AdviceLink { path: manual, text: line, is_command: true }.render(),
    }
}

/// Whether the shown reason begins with this path, as the findings of guards do.
pub(super) fn names_file(reason: &str, path: &str) -> bool {
    plain_reason(reason).starts_with(&format!("{path} "))
}

/// Splits a remedy such as `add NAME to PARAMETER` into its beginning and the link to the setting.
fn split_at_setting(remedy: &str) -> Option<(&str, AdvicePart)> {
    let (_, name) = remedy.rsplit_once(" to ")?;
    GROUPS.iter().find_map(|group| {
        let (_, label) = group.settings().find(|(known, _)| *known == name)?;
        let path = format!("/console/settings/{}?show={name}", group.id);
        Some((remedy.strip_suffix(name)?, AdvicePart::Page { title: format!("“{label}”"), path }))
    })
}

/// Replaces each `(PARAMETER)` with the label of its setting.
pub(super) fn with_setting_labels(text: &str) -> String {
    let settings = GROUPS.iter().flat_map(|group| group.settings());
    settings.fold(text.to_owned(), |text, (name, label)| {
        text.replace(&format!("({name})"), &format!("(see the setting “{label}”)"))
    })
}

pub(super) fn with_links(remedy: &str) -> askama::Result<String> {
    let (beginning, setting) = split_at_setting(remedy).unzip();
    advice_parts(beginning.unwrap_or(remedy)).iter().chain(&setting).map(html_of).collect()
}

/// Like [`with_links`], for a message that may quote a partner.
pub(super) fn with_own_links(reason: &str) -> askama::Result<String> {
    reason_parts(reason).iter().map(html_of).collect()
}

/// Like [`with_own_links`], for a message that is itself inside a link.
pub(super) fn without_links(message: &str) -> askama::Result<String> {
    let html = |part: &AdvicePart| match part {
        AdvicePart::Text(text) | AdvicePart::Page { title: text, .. } | AdvicePart::Command { line: text, .. } => {
            with_times(text)
        }
    };
    reason_parts(message).iter().map(html).collect()
}

/// The stored text, folded away. Empty if the page already shows all of it.
pub(super) fn original(text: &str) -> askama::Result<String> {
    let has_page = || advice_parts(text).iter().any(|part| matches!(part, AdvicePart::Page { .. }));
    if plain_reason(text) != text || has_page() { OriginalText { text }.render() } else { Ok(String::new()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_in_a_report_get_its_zone_unless_they_are_quoted() {
        let text = "since 2027-01-01 23:45 UTC, the id \"of 2027-01-01 02:45 UTC \" passed 2027-01-01T02:45:06Z";
        assert_eq!(
            in_zone(text, &TimeZone::posix("CET-1").unwrap()),
            "since 2027-01-02 00:45 CET, the id \"of 2027-01-01 02:45 UTC \" passed 2027-01-01 03:45:06 CET"
        );
    }

    #[test]
    fn times_and_commands_become_elements() {
        assert_eq!(
            with_links("down since 2027-01-01 02:45 UTC: see 'flotilla doctor'").unwrap(),
            "down since <time datetime=\"2027-01-01T02:45:00Z\">2027-01-01 02:45 UTC</time>: \
             see <a class=\"advice\" href=\"/console/doctor\">Diagnostics</a>"
        );
        for text in ["2027-01-01T02:45:00Z.xml is empty", "at 2027-13-01 02:45 UTC"] {
            assert_eq!(with_links(text).unwrap(), text);
            assert_eq!(original(text).unwrap(), "");
        }
    }

    #[test]
    fn labels_and_folded_texts_show_no_time_in_another_zone() {
        let alert = "Check the time: the cluster's time (2027-01-01T02:45:00Z) is 1 hour behind.";
        assert_eq!(before_times(alert), "Check the time: the cluster's time");
        assert_eq!(before_times("node1 is down."), "node1 is down.");
        let folded = original("down since 2027-01-01T02:45:00Z: see 'flotilla doctor'").unwrap();
        assert!(folded.contains("since <time datetime=\"2027-01-01T02:45:00Z\">"), "{folded}");
    }

    #[test]
    fn a_limit_is_named_by_the_label_of_its_setting() {
        let text = with_setting_labels("within 30 days (Links.maxLifetime)");
        assert_eq!(text, "within 30 days (see the setting “Longest lifetime of a link”)");
    }

    #[test]
    fn a_setting_to_extend_is_linked_by_its_label() {
        let html = with_links("add administrator:dora to Access.keepLeaverCredentials").unwrap();
        assert!(html.starts_with("add administrator:dora to <a "), "{html}");
        assert!(html.ends_with("Credentials\">“Partners that stay open after staff leave”</a>"), "{html}");
    }

    #[test]
    fn names_and_values_get_no_elements() {
        for text in [
            "flotilla status report.pdf is empty",
            "export 2027-01-01 02:45 UTC (1).csv is empty",
            "its “created” is 2027-01-01T02:45:00Z, but",
            "the id \"run of 2027-01-01 02:45 UTC B\"",
        ] {
            assert!(!with_own_links(text).unwrap().contains('<'), "{text}");
        }
    }

    #[test]
    fn markup_in_a_message_stays_text() {
        let message = "send: <b> 'flotilla site test \"><b>' 2027-01-01 02:45 UTC <b>";
        for html in [with_links(message), without_links(message), original(message)] {
            assert!(!html.unwrap().contains("<b>"));
        }
    }
}
