//! Small rules for texts: their length, times in them, and patterns.

/// The maximum length of a row's author, address and credential, in bytes. Releases up to 0.9 truncate every text of a row to it.
pub(crate) const TEXT_MAX_BYTES: usize = 1024;

/// Truncates a text to the maximum length for a row.
pub(crate) fn shortened(text: String) -> String {
    shortened_to(text, TEXT_MAX_BYTES)
}

pub(crate) fn shortened_to(mut text: String, max_bytes: usize) -> String {
    if text.len() > max_bytes {
        let mut end = max_bytes - '…'.len_utf8();
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
        text.push('…');
    }
    text
}

/// A time for the reason of a hold.
pub(crate) fn in_utc(at_ms: u64) -> String {
    let at = i64::try_from(at_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    at.unwrap_or(jiff::Timestamp::MAX).strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Whether a text matches a pattern with `*` and `?`, ignoring ASCII case.
pub fn matches_pattern(pattern: &str, text: &str) -> bool {
    let mut wanted = pattern.chars();
    let mut rest = text.chars();
    // Only the last star is ever extended, which bounds the work by the product of both lengths.
    let mut star: Option<(std::str::Chars<'_>, std::str::Chars<'_>)> = None;
    loop {
        let next = wanted.next();
        if next == Some('*') {
            star = Some((wanted.clone(), rest.clone()));
            continue;
        }
        match (next, rest.next(), &mut star) {
            (None, None, _) => return true,
            (Some(one), Some(other), _) if one == '?' || one.eq_ignore_ascii_case(&other) => {}
            (_, Some(_), Some((behind, covered))) => {
                covered.next();
                (wanted, rest) = (behind.clone(), covered.clone());
            }
            _ => return false,
        }
    }
}

/// A duration to the minute or, from two hours on, to the hour.
pub fn rounded_duration(duration_ms: u64) -> String {
    let count = |number: u64, unit: &str| format!("{number} {unit}{}", if number == 1 { "" } else { "s" });
    let minutes = duration_ms.saturating_add(30_000) / 60_000;
    let hours = (minutes + 30) / 60;
    match (hours / 24, hours % 24) {
        _ if minutes < 120 => count(minutes, "minute"),
        (0, hours) => count(hours, "hour"),
        (days, 0) => count(days, "day"),
        (days, hours) => format!("{} {}", count(days, "day"), count(hours, "hour")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_truncated_at_a_character_boundary() {
        for length in [0, 1, 600, 1023, 1024, 1025, 2000] {
            for unit in ["a", "ä", "€"] {
                let text = shortened(unit.repeat(length));
                assert!(text.len() <= TEXT_MAX_BYTES);
                assert_eq!(text.ends_with('…'), unit.len() * length > TEXT_MAX_BYTES);
            }
        }
    }
}
