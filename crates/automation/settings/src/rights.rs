//! The words for rights on folders, and folder names that could be mistaken for rules.

use flotilla_model::Right;

/// Names for common sets of rights.
pub const RIGHT_SETS: [(&str, &[Right]); 4] = [
    ("all", &Right::ALL),
    ("none", &[]),
    ("download-only", &[Right::List, Right::Read]),
    ("upload-only", &[Right::List, Right::Write]),
];

pub fn right_set_named(word: &str) -> Option<&'static [Right]> {
    RIGHT_SETS.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(word)).map(|(_, rights)| rights)
}

pub fn right_named(word: &str) -> Option<Right> {
    Right::ALL.into_iter().find(|right| right.name().eq_ignore_ascii_case(word))
}

/// Whether the name contains an `=` followed by rights.
pub fn contains_rule(name: &str) -> bool {
    name.split('=').skip(1).any(|rest| {
        let word = rest.trim_start().split(|c: char| !c.is_alphanumeric() && c != '-').next().unwrap_or_default();
        right_set_named(word).is_some() || right_named(word).is_some()
    })
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("contains another rule: give each folder its own rule")]
pub struct RuleInFolder;

/// Rejects a folder name that is a misread list of rules, regardless of how the rule was entered.
pub fn check_rule_folder(folder: &str) -> Result<(), RuleInFolder> {
    if contains_rule(folder) { Err(RuleInFolder) } else { Ok(()) }
}
