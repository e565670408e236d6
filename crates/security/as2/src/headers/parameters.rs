//! Header values with parameters, such as `multipart/signed; boundary="a b"`. Reading is lenient and never fails.

pub(crate) struct Parameterised {
    /// The text before the first semicolon, in lower case.
    pub(crate) value: String,
    parameters: Vec<(String, String)>,
}

impl Parameterised {
    pub(crate) fn parse(text: &str) -> Self {
        // Some releases of as2-lib put the whole value in quotes.
        let is_all_quoted =
            text.split(';').next().is_some_and(|first| first.starts_with('"') && !first[1..].contains('"'));
        let text = if is_all_quoted { unquote(text) } else { text.to_owned() };
        let mut is_quoted = false;
        let mut is_escaped = false;
        let mut parts = text.split(|character| {
            is_quoted ^= character == '"' && !is_escaped;
            is_escaped = is_quoted && character == '\\' && !is_escaped;
            character == ';' && !is_quoted
        });
        let value = parts.next().unwrap_or_default().trim().trim_matches('"').to_ascii_lowercase();
        let pairs = parts.filter_map(|part| part.split_once('='));
        let parameters = pairs.map(|(name, value)| (name.trim().to_ascii_lowercase(), unquote(value))).collect();
        Self { value, parameters }
    }

    /// The parameter with this name, which must be in lower case.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// The names of all parameters, in lower case.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.parameters.iter().map(|(name, _)| name.as_str())
    }

    /// The items of a parameter that is a list with commas.
    pub(crate) fn list(&self, name: &str) -> Vec<String> {
        let items = self.get(name).unwrap_or_default().split(',').map(|item| item.trim().trim_matches('"'));
        items.filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }
}

/// Replaces each byte of a comment in parentheses with a space, so that all other text keeps its position. Comments nest, and a backslash
/// escapes a parenthesis (RFC 5322). A comment that is never closed stays.
pub(crate) fn without_comments(text: &str) -> String {
    let mut result = String::new();
    let mut depth = 0_usize;
    let mut start = 0;
    let mut is_escaped = false;
    for (at, character) in text.char_indices() {
        match character {
            '(' if depth == 0 => (depth, start) = (1, at),
            _ if depth == 0 => result.push(character),
            '(' if !is_escaped => depth += 1,
            ')' if !is_escaped => {
                depth -= 1;
                if depth == 0 {
                    result.push_str(&" ".repeat(at + 1 - start));
                }
            }
            _ => {}
        }
        is_escaped = depth > 0 && character == '\\' && !is_escaped;
    }
    if depth > 0 { result + &text[start..] } else { result }
}

/// Removes surrounding quotes. A backslash escapes only a quote or a backslash, because senders do not escape Windows paths.
pub(super) fn unquote(text: &str) -> String {
    let text = text.trim();
    let Some(inner) = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) else { return text.to_owned() };
    let mut characters = inner.chars().peekable();
    let mut unquoted = String::new();
    while let Some(character) = characters.next() {
        unquoted.push(characters.next_if(|next| character == '\\' && matches!(next, '"' | '\\')).unwrap_or(character));
    }
    unquoted
}

pub(super) fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
