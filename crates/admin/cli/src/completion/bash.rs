//! The adapter for bash. clap's own passes on bash's words, which are split at `:`, `=` and `@`, so it cannot read `--url https://…`.
//! It also lets bash expand the candidates as patterns, and inserts them without quotes.

use anyhow::{Context, Result, bail};

use super::Line;

pub(super) const SCRIPT: &str = include_str!("script.bash");

/// `request` is the line before the cursor, the end of it that bash will replace, and the line after the cursor.
pub(super) fn complete(request: &[String]) -> Result<Vec<String>> {
    let [before, replaced, after] = request else { bail!("the completion script is from another release") };
    let (mut words, _) = split(before).context("the line ends in a comment")?;
    let current = words.len() - 1;
    // The connection options may follow the cursor.
    words.extend(shlex::split(after).unwrap_or_default());
    let line = Line { words, current };
    let folder = std::env::current_dir().ok();
    let found = clap_complete::engine::complete(&mut line.definition(), line.arguments(), current, folder.as_deref())?;
    let candidates = found.iter().filter_map(|candidate| candidate.get_value().to_str());
    let kept = before.strip_suffix(replaced.as_str()).unwrap_or(before);
    Ok(candidates
        .filter(|candidate| line.wants(candidate))
        .filter_map(|candidate| typed_after(kept, candidate))
        .collect())
}

/// Splits a line that is still being typed. Returns its words, of which the last may be empty, and the quote that is still open.
pub(super) fn split(line: &str) -> Option<(Vec<String>, &'static str)> {
    const CURSOR: char = '\u{1}';
    ["", "'", "\""].into_iter().find_map(|quote| {
        let mut words = shlex::split(&format!("{line}{CURSOR}{quote}"))?;
        (words.last_mut()?.pop() == Some(CURSOR)).then_some((words, quote))
    })
}

/// The text that makes the last word of `kept` into `candidate`. bash closes an open quote itself.
fn typed_after(kept: &str, candidate: &str) -> Option<String> {
    let (words, quote) = split(kept)?;
    let missing = candidate.strip_prefix(words.last()?.as_str()).filter(|text| !text.contains(char::is_control))?;
    let (home, missing) = missing.strip_prefix("~/").map_or(("", missing), |below| ("~/", below));
    let mut typed = home.to_owned();
    for c in missing.chars() {
        match (quote, c) {
            ("'", '\'') => typed.push_str(r"'\''"),
            ("\"", '!') => typed.push_str(r#""\!""#),
            ("\"", '"' | '$' | '`' | '\\') => typed.extend(['\\', c]),
            ("", _) if c.is_ascii() && !c.is_ascii_alphanumeric() && !"-_./:=,@%+".contains(c) => {
                typed.extend(['\\', c])
            }
            _ => typed.push(c),
        }
    }
    Some(typed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unfinished_line_is_split_as_the_shell_will_split_it() {
        for (line, words, quote) in [
            ("flotilla ", &["flotilla", ""][..], ""),
            ("x --url https://a:1 --site=b", &["x", "--url", "https://a:1", "--site=b"], ""),
            (r"x a\ b 'c d", &["x", "a b", "c d"], "'"),
            ("x \"it's", &["x", "it's"], "\""),
        ] {
            let (found, open) = split(line).unwrap();
            assert_eq!(found, words, "{line}");
            assert_eq!(open, quote, "{line}");
        }
        assert!(split("x # comment").is_none());
    }

    #[test]
    fn a_candidate_stays_text_in_every_kind_of_quote() {
        let odd = "a b$(c)`d`;*'\"\\!ä";
        for quote in ["", "'", "\""] {
            let typed = typed_after(&format!("x {quote}"), odd).unwrap();
            assert_eq!(shlex::split(&format!("{quote}{typed}{quote}")).unwrap(), [odd], "{typed}");
        }
        assert_eq!(typed_after("x ", "$(c)*").as_deref(), Some(r"\$\(c\)\*"));
        assert_eq!(typed_after("x --account=", "--account=ann@acme").as_deref(), Some("ann@acme"));
        assert_eq!(typed_after("x ", "~/my file").as_deref(), Some(r"~/my\ file"));
        assert_eq!(typed_after("x ", "two\nlines"), None);
    }
}
