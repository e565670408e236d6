//! A partner's variables, which steps use as `{partner.NAME}`.

use flotilla_settings::{VARIABLE_NAME_BYTES_MAX, is_variable_name};

use super::{InvalidSetting, ValueTextError};

/// These placeholders have account settings of their own.
const RESERVED: [&str; 3] = ["site", "key", "contact"];
const VALUE_BYTES_MAX: usize = 255;

/// Splits the text of a flag, a cell or a form field into entries.
pub(super) fn parse_list(text: &str) -> Result<Vec<&str>, ValueTextError> {
    let entries: Vec<_> = text.split([';', '\n']).map(str::trim).filter(|entry| !entry.is_empty()).collect();
    if entries.is_empty() { Err(ValueTextError::EmptyList(text.to_owned())) } else { Ok(entries) }
}

pub(super) fn check_variables(entries: Vec<String>) -> Result<Vec<String>, InvalidSetting> {
    let mut names = std::collections::BTreeSet::new();
    let mut checked = Vec::new();
    for entry in &entries {
        let (name, value) = entry.split_once('=').map_or(("", ""), |(name, value)| (name.trim(), value.trim()));
        let problem = if value.is_empty() {
            "use the form NAME=VALUE".to_owned()
        } else if !is_variable_name(name) {
            format!("a name has 1 to {VARIABLE_NAME_BYTES_MAX} lower-case letters, digits or '_'")
        } else if RESERVED.contains(&name) {
            format!("the account's {name} is a setting of its own")
        } else if value.len() > VALUE_BYTES_MAX || value.contains(char::is_control) || value.contains(';') {
            format!("a value is one line of at most {VALUE_BYTES_MAX} bytes, without ';'")
        } else if !names.insert(name) {
            "this name appears twice".to_owned()
        } else {
            checked.push(format!("{name}={value}"));
            continue;
        };
        return Err(InvalidSetting::new(format!("{entry:?}: {problem}")));
    }
    Ok(checked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_named_single_lines() {
        let check = |entries: &[&str]| check_variables(entries.iter().map(|entry| (*entry).to_owned()).collect());
        assert_eq!(check(&["number = 7", "firm=A=B Ltd"]).unwrap(), ["number=7", "firm=A=B Ltd"]);
        for wrong in [&["number"][..], &["a="], &["A=1"], &["site=x"], &["a=1\n2"], &["a=1;b=2"], &["a=1", "a=2"]] {
            assert!(check(wrong).is_err(), "{wrong:?}");
        }
    }
}
