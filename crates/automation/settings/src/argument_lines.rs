//! A command's arguments in a form field, one per line. An argument is written as a quoted JSON string if it is empty, spans several lines
//! or begins with a quotation mark.

/// Formats the arguments so that [`read`] returns them unchanged.
pub(crate) fn write(arguments: &[String]) -> String {
    let line = |argument: &String| {
        let is_plain = !argument.is_empty() && !argument.starts_with('"') && !argument.contains(char::is_control);
        if is_plain { argument.clone() } else { serde_json::Value::from(argument.as_str()).to_string() }
    };
    arguments.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// On failure, returns the index of the argument that cannot be parsed.
pub(crate) fn read(text: &str) -> Result<Vec<String>, usize> {
    let argument = |(place, line): (usize, &str)| {
        if line.starts_with('"') { serde_json::from_str(line).map_err(|_| place) } else { Ok(line.to_owned()) }
    };
    text.lines().filter(|line| !line.is_empty()).enumerate().map(argument).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_round_trip_through_a_form() {
        for arguments in [
            &[][..],
            &[""],
            &["", "", "a", ""],
            &["--deep", "a b", " c ", "two\nlines", "\r\n", "\r", "\ttab"],
            &["\"quoted\"", "\"", "a \"b\"", "back\\slash", "C:\\n", "<b>&amp;", "ä\u{2028}ö"],
        ] {
            let arguments: Vec<_> = arguments.iter().map(|argument| (*argument).to_owned()).collect();
            let text = write(&arguments);
            assert_eq!(read(&text), Ok(arguments.clone()), "{text}");
            // Browsers send line breaks as CRLF.
            assert_eq!(read(&text.replace('\n', "\r\n")), Ok(arguments), "{text}");
        }
    }

    #[test]
    fn hand_typed_arguments_are_parsed() {
        assert_eq!(write(&["--deep".to_owned(), String::new()]), "--deep\n\"\"");
        assert_eq!(read("\n--deep\n\n\"a\\nb\"\n"), Ok(vec!["--deep".to_owned(), "a\nb".to_owned()]));
        for text in ["a\n\"b", "a\n\"b\" c", "a\n\"\\x\""] {
            assert_eq!(read(text), Err(1), "{text}");
        }
    }
}
