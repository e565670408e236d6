//! Recognises the variables and patterns of shells, regular expressions and other file transfer products.

/// Words that other products put in square brackets, in lower case.
const MACROS: [&str; 14] = [
    "origname",
    "filename",
    "onlyname",
    "onlyext",
    "name",
    "ext",
    "date",
    "time",
    "timestamp",
    "yyyy",
    "yyyymmdd",
    "mm",
    "dd",
    "username",
];

/// Parts of a variable's name in lower case, and our placeholder for it. The first match applies.
const MEANINGS: [(&[&str], &str); 9] = [
    (&["date", "yy", "%y", "today", "now"], "{date:%Y%m%d}"),
    (&["time", "hh"], "{time}"),
    (&["account", "user", "login", "partner"], "{account}"),
    (&["basename", "stem", "onlyname", "noext"], "{stem}"),
    (&["ext"], "{ext}"),
    (&["count", "seq"], "{counter}"),
    (&["folder", "dir"], "{folder}"),
    (&["$1", "$2", "$3"], "{part:1}"),
    (&["name", "file", "target"], "{name}"),
];

fn is_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// The start of `text` up to and including `end`, or all of it.
fn through(text: &str, end: char) -> &str {
    text.find(end).map_or(text, |at| &text[..=at])
}

fn of_dollar(text: &str) -> Option<&str> {
    let rest = &text[1..];
    let name = &rest[..rest.find(|character| !is_word(character)).unwrap_or(rest.len())];
    let is_variable = name.len() >= 3 && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    match rest.chars().next()? {
        '{' => Some(through(text, '}')),
        '(' => Some(through(text, ')')),
        _ => (is_variable || MACROS.contains(&name)).then(|| &text[..=name.len()]),
    }
}

fn of_percent(text: &str) -> Option<&str> {
    if text.starts_with("%{") {
        return Some(through(text, '}'));
    }
    let is_strftime = ["%Y%m", "%Y-%m", "%Y/%m", "%Y_%m", "%y%m", "%d%m", "%d.%m", "%H%M"]
        .iter()
        .any(|start| text.starts_with(start));
    if is_strftime {
        return Some(&text[..text.find(|character| !is_word(character) && character != '%').unwrap_or(text.len())]);
    }
    let (inner, behind) = text[1..].split_once('%')?;
    let name = inner.split([':', '#']).next()?;
    // Percent-encoding, as in `%C3%A4` or `%ABcd%20`, is no variable.
    let is_encoded = behind.as_bytes().get(..2).is_some_and(|pair| pair.iter().all(u8::is_ascii_hexdigit))
        && name.bytes().take(2).all(|byte| byte.is_ascii_hexdigit());
    let is_name =
        name.len() >= 3 && name.chars().all(|character| character.is_ascii_alphabetic() || "_.".contains(character));
    (is_name && !is_encoded).then(|| &text[..inner.len() + 2])
}

fn of_angle(text: &str) -> Option<&str> {
    let (inner, _) = text[1..].split_once('>')?;
    let is_name = inner.starts_with(|first: char| first.is_ascii_alphabetic())
        && inner.chars().all(|character| is_word(character) || ":.- ".contains(character));
    (is_name && inner.len() >= 2).then(|| &text[..inner.len() + 2])
}

fn of_bracket(text: &str) -> Option<&str> {
    let (inner, _) = text[1..].split_once(']')?;
    MACROS.contains(&inner.to_ascii_lowercase().as_str()).then(|| &text[..inner.len() + 2])
}

/// The first variable that begins with one of the `marks`, of `$`, `%`, `<` and `[`.
pub(super) fn variable<'a>(text: &'a str, marks: &[char]) -> Option<&'a str> {
    text.match_indices(marks).find_map(|(at, mark)| match mark {
        "$" => of_dollar(&text[at..]),
        "%" => of_percent(&text[at..]),
        "<" => of_angle(&text[at..]),
        _ => of_bracket(&text[at..]),
    })
}

/// A date that is spelled out, as in `PAY_YYYYMMDD.csv`, or a group of a regular expression.
pub(super) fn spelled_variable(text: &str) -> Option<&str> {
    let lower = text.to_ascii_lowercase();
    let forms = [
        "yyyymmdd",
        "yyyy-mm-dd",
        "yyyy_mm_dd",
        "yyyy/mm",
        "ddmmyyyy",
        "mmddyyyy",
        "yymmdd",
        "ddmmyy",
        "mmddyy",
        "yyyymm",
    ];
    let date = forms.into_iter().find_map(|form| lower.find(form).map(|at| &text[at..at + form.len()]));
    let is_group = |at: &usize| !text[at + 2..].starts_with(|next: char| next.is_ascii_digit());
    date.or_else(|| ["$1", "$2", "$3"].into_iter().find(|group| text.find(group).is_some_and(|at| is_group(&at))))
}

/// Our placeholder for a variable.
pub(super) fn placeholder_for(variable: &str) -> Option<&'static str> {
    let lower = variable.to_ascii_lowercase();
    let found = MEANINGS.into_iter().find(|(parts, _)| parts.iter().any(|part| lower.contains(part)));
    found.map(|(_, placeholder)| placeholder)
}

pub(super) fn is_regular_expression(pattern: &str) -> bool {
    let lower = pattern.to_ascii_lowercase();
    ["^", "(?", "regex:", "regexp:", "re:"].iter().any(|start| lower.starts_with(start))
        || (pattern.ends_with('$') && !pattern.ends_with("$$"))
        || [".+", "_.*", "-.*", "(.*)", "\\.", "\\d", "\\w"].iter().any(|part| pattern.contains(part))
}

/// Whether a comma or a blank stands between two patterns. It must follow an extension, because names have these characters too.
pub(super) fn is_list(pattern: &str) -> bool {
    let is_extension = |text: &str| {
        text == "*" || ((2..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphabetic()))
    };
    let separates = |(at, separator): (usize, &str)| {
        let before = &pattern[..at];
        let behind = pattern[at + 1..].trim_start();
        let follows_name = before.rsplit_once('.').is_some_and(|(_, extension)| is_extension(extension));
        (follows_name && behind.contains(['.', '*']) && !behind.starts_with('('))
            || (separator == "," && (behind.starts_with('*') || (before.ends_with('*') && behind.ends_with('*'))))
            || (before.starts_with('*') && behind.starts_with('*'))
    };
    pattern.contains([';', '|']) || pattern.match_indices([',', ' ']).any(separates)
}

/// Whether a pattern has the `%` of SQL, or `#` for digits. A percentage and percent-encoding do not count.
pub(super) fn has_other_wildcard(pattern: &str) -> bool {
    let is_wildcard = |(at, _): (usize, &str)| {
        let is_encoded =
            pattern.as_bytes().get(at + 1..at + 3).is_some_and(|pair| pair.iter().all(u8::is_ascii_hexdigit));
        !is_encoded && !pattern[..at].trim_end().ends_with(|last: char| last.is_ascii_digit())
    };
    pattern.contains("##") || pattern.match_indices('%').any(is_wildcard)
}

/// Whether a pattern has a limit on size or age, as in `*.bin>1M`.
pub(super) fn has_limit(pattern: &str) -> bool {
    pattern.split(['<', '>']).skip(1).any(|rest| rest.starts_with(|first: char| first == '=' || first.is_ascii_digit()))
}

pub(super) fn is_bare_extension(pattern: &str) -> bool {
    pattern
        .strip_prefix('.')
        .is_some_and(|rest| (2..=4).contains(&rest.len()) && rest.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

/// Whether the text has a range in square brackets, such as `[0-9]`.
pub(super) fn has_range(text: &str) -> bool {
    text.as_bytes().windows(5).any(|part| matches!(part, [b'[', _, b'-', _, b']']))
}

/// Whether the text has alternatives in braces, such as `{csv,xml}`. The command line and forms cut a list at the comma, which leaves
/// the brace open.
pub(super) fn has_alternatives(text: &str) -> bool {
    text.split('{').skip(1).any(|rest| {
        let inner = rest.split('}').next().unwrap_or_default();
        let is_open = !rest.contains('}') && !inner.is_empty();
        !inner.contains(':') && (inner.contains([',', '|']) || (is_open && text.contains(['*', '?'])))
    })
}

pub(super) fn has_drive(text: &str) -> bool {
    matches!(text.trim_start_matches('/').as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic())
}

pub(super) fn is_quoted(text: &str) -> bool {
    const QUOTES: [char; 9] = ['"', '\'', '`', '“', '”', '„', '‘', '’', '«'];
    text.chars().count() >= 2 && text.starts_with(QUOTES) && (text.ends_with(QUOTES) || text.ends_with('»'))
}

pub(super) fn is_invisible(character: char) -> bool {
    matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

/// Why a time zone that exists is hardly the one that was meant.
pub(super) fn misleading_zone(name: &str) -> Option<&'static str> {
    let lower = name.to_ascii_lowercase();
    let offset = lower.strip_prefix("etc/gmt").filter(|offset| !offset.trim_start_matches(['+', '-', '0']).is_empty());
    match lower.as_str() {
        "est" => Some("has no summer time: write America/New_York, or America/Panama for UTC-5 all year"),
        "mst" => Some("has no summer time: write America/Denver, or America/Phoenix for UTC-7 all year"),
        _ => offset.map(|_| {
            "has no summer time, and its sign is reversed (Etc/GMT+1 is UTC-1): name a place, such as Europe/Berlin, or Africa/Lagos \
             for UTC+1 all year"
        }),
    }
}
