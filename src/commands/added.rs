//! The result of setting a user's password. The password was either supplied or generated; a generated one is shown once.

use anyhow::{Result, bail};
use flotilla_client::ClientError;
use flotilla_credentials::random_password;
use serde::Serialize;

use super::call;
use crate::exit::{AWAITS_APPROVAL, code_of};
use crate::output::{Format, answer};

#[derive(Serialize)]
pub(super) struct Added {
    name: String,
    /// Set only if the password was generated here.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
}

/// Differs from the document that reports success.
#[derive(Serialize)]
struct Held<'a> {
    #[serde(flatten)]
    added: &'a Added,
    awaits_approval: bool,
}

impl Added {
    /// A result with no password to show.
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), password: None }
    }

    /// Uses the given password or generates one, and also returns it.
    pub(super) fn with_password(name: &str, given: Option<String>) -> Result<(Self, String)> {
        if let Some(given) = given {
            return Ok((Self::new(name), given));
        }
        let made_up = random_password()?;
        Ok((Self { password: Some(made_up.clone()), ..Self::new(name) }, made_up))
    }

    /// Turns the node's version conflict into a plain "already exists" error.
    pub(super) fn answer<T>(&self, what: &str, answer: Result<T, ClientError>) -> Result<T> {
        match &answer {
            Err(error) if error.problem().is_some_and(|problem| problem.code == "version-conflict") => {
                bail!("{what} {:?} already exists: change it with 'flotilla {what} set'", self.name)
            }
            _ => call(answer),
        }
    }

    /// Shows a generated password even if the change waits for an approval, because the approved change will use it.
    pub(super) fn show_if_held<T>(&self, what: &str, format: Format, result: Result<T>) -> Result<T> {
        if self.password.is_some() && result.as_ref().is_err_and(|error| code_of(error) == AWAITS_APPROVAL) {
            let held = Held { added: self, awaits_approval: true };
            answer(format, &held, |held| format!("after the approval: {}", held.added.text(what)))?;
        }
        result
    }

    pub(super) fn text(&self, what: &str) -> String {
        match &self.password {
            Some(password) => format!("{what} {} with password {password}   (shown once)", self.name),
            None => format!("{what} {}", self.name),
        }
    }
}
