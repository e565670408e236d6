//! Validates the settings with which a partner keeps what it knows from another server.

use flotilla_model::partners::composed_alias;
use flotilla_model::{FilePath, Flow};

use super::InvalidSetting;

const ALIASES_MAX: usize = 10;
const ALIAS_BYTES_MAX: usize = 255;

pub(super) fn aliases(given: Vec<String>) -> Result<Vec<String>, InvalidSetting> {
    let mut checked: Vec<String> = Vec::new();
    for alias in given.iter().map(|alias| composed_alias(alias)) {
        let problem = if alias.is_empty() || alias.len() > ALIAS_BYTES_MAX || alias.trim() != alias {
            format!("an alias has 1 to {ALIAS_BYTES_MAX} bytes, and no blank at either end")
        } else if alias.contains(|one: char| one.is_control() || matches!(one, ':' | ';')) {
            // HTTP's Basic authentication ends the name at a colon.
            "an alias cannot contain ':', ';' or a control character".to_owned()
        } else if checked.contains(&alias) {
            "this alias appears twice".to_owned()
        } else if checked.len() == ALIASES_MAX {
            format!("a login can have at most {ALIASES_MAX} aliases")
        } else {
            checked.push(alias);
            continue;
        };
        return Err(InvalidSetting::new(format!("{alias:.300?}: {problem}")));
    }
    Ok(checked)
}

/// `/` overrides the path of a group.
pub(super) fn home_path(text: String) -> Result<String, InvalidSetting> {
    if text.is_empty() || text == "/" {
        return Ok(text);
    }
    let sample = text.replace("{account}", "x").replace("{login}", "x");
    if !text.starts_with('/') || sample.contains(['{', '}', '%']) {
        let invalid = InvalidSetting::new("the path begins with '/', and has no placeholder but {account} and {login}");
        return Err(invalid.remedy("use a value like /home/{login}"));
    }
    FilePath::parse(sample.trim_end_matches('/')).map_err(|error| InvalidSetting::new(error.to_string()))?;
    Ok(text.trim_end_matches('/').to_owned())
}

/// `/` overrides the folder of a group.
pub(super) fn start_folder(text: String) -> Result<String, InvalidSetting> {
    if text.is_empty() || text == "/" {
        return Ok(text);
    }
    let folder = FilePath::parse(text.trim_end_matches('/')).map_err(|error| InvalidSetting::new(error.to_string()))?;
    Ok(composed_alias(folder.as_str()))
}

pub(super) fn flow(text: Option<String>) -> Result<Option<Flow>, InvalidSetting> {
    let parse = |text: String| {
        let found = Flow::ALL.into_iter().find(|flow| flow.name() == text);
        found.ok_or_else(|| InvalidSetting::new(format!("{text:?} is not a known value")).remedy("use old or moved"))
    };
    text.map(parse).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aliases_are_stored_composed_and_can_be_sent_over_every_protocol() {
        let check = |all: &[&str]| aliases(all.iter().map(|alias| (*alias).to_owned()).collect());
        assert_eq!(check(&["Mu\u{308}ller GmbH", "CORP\\ann", "a+b"]).unwrap(), ["Müller GmbH", "CORP\\ann", "a+b"]);
        for wrong in [&[""][..], &[" a"], &["a:b"], &["a\nb"], &["a", "a"]] {
            assert!(check(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_home_path_is_absolute_and_knows_two_placeholders() {
        assert_eq!(home_path("/home/{login}/".to_owned()).unwrap(), "/home/{login}");
        for wrong in ["home", "/home/{user}", "/a/../b", "/a//b"] {
            assert!(home_path(wrong.to_owned()).is_err(), "{wrong}");
        }
    }
}
