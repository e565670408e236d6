//! Exit codes, the same for every command: `flotilla --help`, the manual and `docs/reference/command-line.md` list them.

use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;

use anyhow::Result;
use flotilla_api::Problem;
use flotilla_client::ClientError;
use serde_json::{Value, json};

use crate::journal;
use crate::output::{self, Format};

pub const CHECK_FAILED: u8 = 1;
pub const USAGE: u8 = 2;
pub const UNAVAILABLE: u8 = 3;
pub const AWAITS_APPROVAL: u8 = 4;
pub const INCOMPLETE: u8 = 5;
pub const DIFFERS: u8 = 6;
pub const FATAL: u8 = 70;
pub const REMOVED: u8 = 71;

/// The meaning of each exit code. If a command uses a code more specifically, its own help explains that.
pub(crate) const CODES: [(u8, &str); 9] = [
    (0, "Done"),
    (CHECK_FAILED, "The command failed or was refused, or a check did not pass"),
    (USAGE, "The configuration, the command line or the node's data is invalid: restarting does not help"),
    (UNAVAILABLE, "The cluster could not be reached or has no majority; nothing was changed"),
    (AWAITS_APPROVAL, "The change was not made yet: it waits for a second administrator's approval"),
    (INCOMPLETE, "The command has done what it can; its output names what is left for a person"),
    (DIFFERS, "With --exit-code: the configuration file and the cluster were not equal"),
    (FATAL, "An essential component of the node has failed; the cluster takes over"),
    (REMOVED, "The node was removed from the cluster: restarting does not help"),
];

/// An error with an exit code of its own.
#[derive(Debug)]
pub(crate) struct ExitCodeError {
    pub(crate) code: u8,
    pub(crate) message: String,
    /// The node's refusal, if that is the cause.
    pub(crate) problem: Option<Box<Problem>>,
}

impl std::fmt::Display for ExitCodeError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.message.fmt(formatter)
    }
}

impl std::error::Error for ExitCodeError {}

/// An error that ends the process with `code`.
pub fn coded(code: u8, message: impl ToString) -> anyhow::Error {
    ExitCodeError { code, message: message.to_string(), problem: None }.into()
}

/// Gives a failed call an exit code that indicates whether a retry may help.
pub(crate) fn of_call(error: &ClientError) -> anyhow::Error {
    let code = match error {
        _ if error.awaits_approval() => AWAITS_APPROVAL,
        _ if error.is_retryable() => UNAVAILABLE,
        _ => CHECK_FAILED,
    };
    ExitCodeError { code, message: error.to_string(), problem: error.problem().cloned().map(Box::new) }.into()
}

/// The code with which this error would end the process.
pub fn code_of(error: &anyhow::Error) -> u8 {
    if error.downcast_ref::<ClientError>().is_some_and(ClientError::awaits_approval) {
        return AWAITS_APPROVAL;
    }
    error.downcast_ref::<ExitCodeError>().map_or(CHECK_FAILED, |coded| coded.code)
}

/// The table of exit codes for the help text.
pub(crate) fn listed() -> String {
    let lines = CODES.iter().map(|(code, meaning)| format!("\n  {code:<4}{meaning}"));
    format!("Exit codes:{}", lines.collect::<String>())
}

/// Formats an error with its causes. Many errors include their cause in their own text; such a cause is not repeated.
pub fn in_full(error: &anyhow::Error) -> String {
    error.chain().fold(String::new(), |said, cause| match cause.to_string() {
        first if said.is_empty() => first,
        known if said.contains(&known) => said,
        cause => format!("{said}: {cause}"),
    })
}

/// The error for scripts. `code` is that of the node's problem document, or else stands for the exit code.
fn as_json(error: &anyhow::Error) -> Value {
    let of_call = error.downcast_ref::<ExitCodeError>().and_then(|coded| coded.problem.as_deref());
    let problem = of_call.or_else(|| error.downcast_ref::<ClientError>()?.problem());
    let exit_code = code_of(error);
    let general = match exit_code {
        USAGE => "usage",
        UNAVAILABLE => "unavailable",
        AWAITS_APPROVAL => Problem::APPROVAL_REQUIRED,
        INCOMPLETE => "incomplete",
        DIFFERS => "differs",
        _ => "failed",
    };
    json!({"error": {
        "code": problem.map_or(general, |problem| problem.code.as_str()),
        "exit_code": exit_code,
        "message": output::printable(&in_full(error)),
        "field": problem.and_then(|problem| problem.field.as_deref()),
        "approval": problem.and_then(|problem| problem.approval),
    }})
}

/// With `--json`, the last line of standard error. On standard output, a script could mistake it for an empty result.
fn last_line(error: &anyhow::Error, format: Format) -> String {
    if format == Format::Json { format!("{}\n", as_json(error)) } else { String::new() }
}

/// Prints the error, if any, to standard error and returns the exit code. With `--json`, a last line repeats it as JSON.
pub(crate) fn report(result: Result<()>, format: Format) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    let text = format!("flotilla: {}\n{}", output::printable(&in_full(&error)), last_line(&error, format));
    let text = if journal::reads_standard_error() { journal::with_priority(&text, journal::ERROR) } else { text };
    // Even if the message cannot be written, the exit code reports the failure.
    let _ = io::stderr().write_all(text.as_bytes());
    ExitCode::from(code_of(&error))
}

/// Like [`report`], for a command line that clap has refused, or has answered with the help or the version.
pub(crate) fn report_usage(error: &clap::Error, arguments: &[OsString]) -> ExitCode {
    let _ = error.print();
    if !error.use_stderr() {
        return ExitCode::SUCCESS;
    }
    // clap stops at the first mistake, so it may not have read `--json`.
    let is_json = arguments.iter().take_while(|word| *word != "--").any(|word| word == "--json");
    let document = last_line(&coded(USAGE, usage_message(error)), Format::of(is_json));
    let _ = io::stderr().write_all(document.as_bytes());
    ExitCode::from(USAGE)
}

/// clap's message and tips in one line, without its closing advice.
fn usage_message(error: &clap::Error) -> String {
    let text = error.to_string();
    // For a noun without its verb, clap prints the help instead of a message.
    let Some(text) = text.strip_prefix("error: ") else { return "the command is incomplete: see --help".to_owned() };
    let parts = text.split("\n\n").take_while(|part| !part.starts_with("Usage:") && !part.starts_with("For more"));
    parts.map(|part| part.lines().map(str::trim).collect::<Vec<_>>().join(" ")).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use flotilla_host::data_dir::DataDirError;

    use super::*;

    #[test]
    fn each_cause_is_printed_once() {
        let read = DataDirError::Read { path: "identity.json".into(), source: io::Error::other("no such file") };
        let error = anyhow::Error::from(read).context("the node does not start");
        assert_eq!(in_full(&error), "the node does not start: \"identity.json\" cannot be read: no such file");
    }
}
