//! The commands that are sent around a transfer over FTPS: which are allowed, and what a value may add to them.

use flotilla_settings::SettingError;
use serde_json::Value;

use super::{GAP, fill_checked, written};
use crate::partner::PARTNER;
use crate::{NamingError, Placeholders};

/// The longest command that common servers read.
const COMMAND_BYTES_MAX: usize = 500;
const COMMANDS_MAX: usize = 16;
/// Commands before a transfer are repeated with each attempt, so none of them works on a file.
const VERBS_BEFORE: &[&str] = &["SITE", "ALLO", "RCMD"];
const VERBS_AFTER: &[&str] = &["SITE", "RCMD", "DELE", "RNFR", "RNTO", "MKD", "RMD", "MFMT"];
/// The forms of `SITE` whose further words are operands, and not parameters.
const FORMS_WITH_OPERANDS: [&str; 4] = ["CHMOD", "CHGRP", "CHOWN", "UTIME"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandTime {
    Before,
    After,
}

/// z/OS accepts any abbreviation of a parameter from a shortest one.
fn abbreviates(word: &str, parameter: &str, shortest: usize) -> bool {
    word.len() >= shortest && parameter.starts_with(word)
}

fn problem_of_parameters(parameters: &[&str]) -> Option<&'static str> {
    let has_operands = parameters.first().is_some_and(|first| FORMS_WITH_OPERANDS.contains(first));
    parameters.iter().filter(|_| !has_operands).find_map(|word| {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        if key.split_once(GAP).is_some_and(|(before, _)| !before.contains(['/', '\''])) {
            Some("would let a value choose a parameter: put the placeholder behind a name, as in LRECL={value.length}")
        } else if abbreviates(key, "FILETYPE", 4) && value != "SEQ" {
            Some("would make the server run the file as a job or a query, which is not supported")
        } else if abbreviates(key, "CTRLCONN", 4) {
            Some("would change the character set of the commands, which would break the session")
        } else {
            None
        }
    })
}

/// A clause about the command, if it must not be sent.
pub(crate) fn problem_of_command(template: &str, time: CommandTime) -> Option<String> {
    let text = written(template).to_ascii_uppercase();
    let words: Vec<_> = text.split(' ').filter(|word| !word.is_empty()).collect();
    let verbs = if time == CommandTime::Before { VERBS_BEFORE } else { VERBS_AFTER };
    let problem = match words[..] {
        _ if text.contains(char::is_control) => {
            "contains a line break or a control character: give each command separately"
        }
        _ if text.replace(GAP, "").len() > COMMAND_BYTES_MAX => {
            return Some(format!("is longer than {COMMAND_BYTES_MAX} bytes: split it into several commands"));
        }
        _ if text.trim() != text => "begins or ends with a blank: remove it",
        ["QUOTE" | "LITERAL", ..] => "begins with a word of command-line clients: write only the command behind it",
        ["TYPE" | "ASCII" | "BINARY", ..] => "would change the type of the transfer: set as_text in the step for text",
        ["CWD" | "CD", ..] => "would have no effect, because Flotilla sends full names: set folder in the step",
        [verb, _, ..] if verbs.contains(&verb) => problem_of_parameters(&words[1..]).filter(|_| verb == "SITE")?,
        _ => return Some(format!("is not allowed here: begin with one of {}, and add its argument", verbs.join(", "))),
    };
    Some(problem.to_owned())
}

/// The rules for a whole list. A rename that stayed open would be completed by a later one.
pub(crate) fn check_commands(field: &str, templates: &[String]) -> Result<(), SettingError> {
    let has_verb = |position: usize, verb: &str| {
        templates.get(position).and_then(|template| template.get(..4)).is_some_and(|own| own.eq_ignore_ascii_case(verb))
    };
    let problem = if templates.len() > COMMANDS_MAX {
        format!("the maximum is {COMMANDS_MAX} commands")
    } else if has_verb(0, "RNTO") || (0..templates.len()).any(|at| has_verb(at, "RNFR") != has_verb(at + 1, "RNTO")) {
        "write each RNFR directly before its RNTO".to_owned()
    } else {
        return Ok(());
    };
    Err(SettingError::new(field, problem))
}

/// The rules for the lists of a site.
pub(crate) fn check_commands_of_site(settings: &Value) -> Result<(), SettingError> {
    ["before_send", "after_send", "before_fetch"].into_iter().try_for_each(|field| {
        let templates: Vec<String> = serde_json::from_value(settings[field].clone()).unwrap_or_default();
        if templates.iter().any(|template| template.contains(PARTNER) || template.contains("{counter")) {
            let why = "a site has no counter and no partner's values: put this command into the step";
            return Err(SettingError::new(field, why));
        }
        check_commands(field, &templates)
    })
}

/// Whether a value is one word to every server, and no option or path.
fn is_word(value: &str) -> bool {
    let is_allowed = |character: char| character.is_alphanumeric() || "._-@#$".contains(character);
    value.chars().all(is_allowed) && !value.starts_with('-') && !value.trim_matches('.').is_empty()
}

/// The commands for the file at `index`.
pub(super) fn expand_commands(
    field: &str,
    templates: &[String],
    time: CommandTime,
    values: &Placeholders<'_>,
    index: usize,
) -> Result<Vec<String>, NamingError> {
    check_commands(field, templates)?;
    let expand = |template: &String| -> Result<String, NamingError> {
        let refuse = |problem: &str| SettingError::new(field, format!("{template:?} {problem}"));
        if let Some(problem) = problem_of_command(template, time) {
            return Err(refuse(&problem).into());
        }
        let rule = "a value in a command must be one word of letters, digits and . _ - @ # $";
        let command = fill_checked(field, template, values, index, is_word, rule)?;
        if command.len() > COMMAND_BYTES_MAX {
            return Err(refuse(&format!("expands to more than {COMMAND_BYTES_MAX} bytes")).into());
        }
        Ok(command)
    };
    templates.iter().map(expand).collect()
}
