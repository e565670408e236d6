//! Waits for the output of a command. Starting the program costs as much as 80 requests, so a wait polls the command's REST resource over
//! an open connection. The command runs once the resource meets the condition, and its output must meet it too.

use anyhow::{Context, Result, ensure};
use flotilla_api::wording::{event_state_value, transfer_state_value};
use flotilla_local_cluster::wait_until;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::common::{DEADLINE, Scene};

impl Scene {
    /// Waits until the JSON of a command on the first node contains the text.
    pub(crate) async fn shows(&self, line: &str, wanted: &str) -> Result<Value> {
        self.wait_for(wanted, 0, line, |answer: &Value| answer.to_string().contains(wanted)).await
    }

    /// Waits until the JSON of a command meets the condition, and returns it. If [`resource_of`] does not list the command, or the node
    /// does not answer the request, each poll runs the command.
    pub(crate) async fn wait_for<T: DeserializeOwned>(
        &self,
        what: &str,
        index: usize,
        line: &str,
        condition: impl Fn(&T) -> bool,
    ) -> Result<T> {
        let words = shlex::split(line).context("a quotation mark is not closed")?;
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        let resource = resource_of(&words);
        let check = |source: &str, answer: Value| -> Result<T> {
            let parsed = T::deserialize(&answer)?;
            ensure!(condition(&parsed), "{source}: {answer}");
            Ok(parsed)
        };
        wait_until(what, DEADLINE, async || {
            if let Some(resource) = &resource
                && let Ok(answer) = self.resource(index, resource).await
            {
                check(resource, answer)?;
            }
            check(line, self.cluster.command(index, &words).await?).map(Some)
        })
        .await
    }
}

/// The resource that a command prints.
fn resource_of(words: &[&str]) -> Option<String> {
    Some(match words {
        ["acme", "show", alias] => format!("acmeCertificates/{alias}"),
        ["account", "show", name] => format!("accounts/{name}"),
        ["activity", "list", options @ ..] => filtered("logs/activity", options, |state| state)?,
        ["encryption", "status"] => "cluster/encryption".to_owned(),
        ["erase", "--status"] => "cluster/erasure".to_owned(),
        ["file" | "files", "list", options @ ..] => filtered("files", options, |state| state)?,
        ["integration" | "site", "show", name] => format!("integrations/{name}"),
        ["primary", "show"] => "cluster/primary".to_owned(),
        ["queue", "list", options @ ..] => filtered("events", options, event_state_value)?,
        ["queue", "show", id] => format!("events/{id}"),
        ["reserve", "old-site"] => "cluster/oldSite".to_owned(),
        ["reserve", "status"] => "cluster/reserve".to_owned(),
        ["taeh", "show-fingerprint"] => "cluster/secret".to_owned(),
        ["transfer" | "transfers", "list", options @ ..] => filtered("logs/transfers", options, transfer_state_value)?,
        ["transfer" | "transfers", "show", id] => format!("logs/transfers/{id}"),
        ["zones"] => "cluster/zones".to_owned(),
        // These commands print the resource's rows in another shape, so their conditions can only search the text.
        ["edge" | "integration", "list"] => "integrations".to_owned(),
        ["expect", "status", options @ ..] => filtered("deadlines", options, |state| state)?,
        ["schedule", "show", account, _] if *account != "--shared" => format!("schedules?account={account}"),
        _ => return None,
    })
}

/// A list with a command's options as its query. `state_value` translates the command's word for a state.
fn filtered(list: &str, options: &[&str], state_value: fn(&str) -> &str) -> Option<String> {
    let mut parts = vec![format!("{list}?limit=1000")];
    for option in options.chunks(2) {
        parts.push(match option {
            [name @ ("--account" | "--contains" | "--kind" | "--lane"), value] => format!("{}={value}", &name[2..]),
            ["--state", state] => format!("state={}", state_value(state)),
            ["--unavailable"] => "unavailable=true".to_owned(),
            _ => return None,
        });
    }
    Some(parts.join("&"))
}
