//! Patterns with `*` and `?`, in which case matters.

/// Takes at most the product of the two lengths, because only the last `*` is ever tried again.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    let (pattern, text) = (pattern.as_bytes(), text.as_bytes());
    let (mut in_pattern, mut in_text, mut star) = (0, 0, None);
    while in_text < text.len() {
        match (pattern.get(in_pattern), star) {
            (Some(b'*'), _) => {
                in_pattern += 1;
                star = Some((in_pattern, in_text));
            }
            (Some(&byte), _) if byte == b'?' || byte == text[in_text] => {
                in_pattern += 1;
                in_text += 1;
            }
            (_, Some((behind_star, start))) => {
                (in_pattern, in_text) = (behind_star, start + 1);
                star = Some((in_pattern, in_text));
            }
            _ => return false,
        }
    }
    pattern[in_pattern..].iter().all(|byte| *byte == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_the_whole_text() {
        for (pattern, text) in [("*", ""), ("a*b*c", "axbxbc"), ("a?c", "abc"), ("*.conf", "a.conf.conf")] {
            assert!(matches(pattern, text), "{pattern}");
        }
        for (pattern, text) in [("a", "A"), ("a*b", "abx"), ("?", ""), ("", "a")] {
            assert!(!matches(pattern, text), "{pattern}");
        }
    }
}
