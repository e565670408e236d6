//! Checks that cannot run on this machine because a program or root access is missing.

use std::fmt;
use std::process::Command;

use crate::step::describe;

/// A step returns this as its error. `cargo xtask test` continues and lists it at the end; any other task fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LeftOut {
    /// The checks that did not run, such as "the tests with Chromium".
    pub(crate) checks: String,
    /// The reason, such as "chromium is not installed".
    pub(crate) cause: String,
    /// A shell command that supplies what is missing.
    pub(crate) remedy: String,
}

/// The remedy for missing rights: the current command, run as root.
pub(crate) fn repeat_as_root() -> String {
    let mut command = Command::new("cargo");
    command.arg("xtask").args(std::env::args_os().skip(1));
    format!(r#"sudo -E env PATH="$PATH" {}"#, describe(&command))
}

impl fmt::Display for LeftOut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}\n    {}", self.checks, self.cause, self.remedy)
    }
}

impl std::error::Error for LeftOut {}
