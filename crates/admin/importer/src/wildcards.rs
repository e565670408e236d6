//! Patterns with `*` and `?`, in which case matters.

/// Takes at most the product of the two lengths, because only the last `*` is ever tried again.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    let pattern = pattern.as_bytes();
    let text = text.as_bytes();
    let mut in_pattern = 0;
    let mut in_text = 0;
    let mut star = None;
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
