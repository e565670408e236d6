//! The output of an import or its dry run.

use anyhow::Result;
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{AccessView, ImportResult, ImportedAccount, LoginState};
use serde::Serialize;

use super::records::Record;
use crate::commands::account_settings::{describe, describe_quotas};
use crate::exit::{INCOMPLETE, coded};
use crate::output::{or_dash, table};

const WOULD_BE_CREATED: &str = "would be created";

#[derive(Serialize)]
pub(super) struct Imported {
    name: String,
    result: &'static str,
    /// Set only if the password was generated here; shown once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) password: Option<String>,
    ssh_keys: u64,
    /// Unexpected results, and properties that have no equivalent in Flotilla.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    remarks: Vec<String>,
    /// The reasons why a new account is disabled.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    decisions: Vec<String>,
    /// The old server's rules that this kind of file does not contain.
    #[serde(skip_serializing_if = "Option::is_none")]
    unread_rules: Option<&'static str>,
    state: LoginState,
    groups: Vec<String>,
    in_force: AccessView,
}

fn in_words(result: ImportResult) -> &'static str {
    match result {
        ImportResult::Created => "created",
        ImportResult::WouldBeCreated => WOULD_BE_CREATED,
        ImportResult::Exists => "exists",
    }
}

impl Imported {
    pub(super) fn new(account: ImportedAccount, record: &Record) -> Self {
        let ImportedAccount { name, result, state, groups, in_force, ssh_keys, remarks } = account;
        let mut remarks = [record.remarks.clone(), remarks].concat();
        if matches!(result, ImportResult::Exists) && state == LoginState::Disabled {
            remarks.push("stays disabled until you run `flotilla account enable`".to_owned());
        }
        let decisions = record.decisions.clone();
        Self {
            name,
            result: in_words(result),
            password: None,
            ssh_keys,
            remarks,
            decisions,
            unread_rules: record.unread_rules,
            state,
            groups,
            in_force,
        }
    }

    pub(super) fn is_new(&self) -> bool {
        self.result == WOULD_BE_CREATED
    }

    pub(super) fn is_keys_only(&self) -> bool {
        self.in_force.is_keys_only
    }

    /// Replaces the plan with the result.
    pub(super) fn update(&mut self, account: ImportedAccount) {
        self.result = in_words(account.result);
        self.state = account.state;
        self.ssh_keys = account.ssh_keys;
        self.groups = account.groups;
        self.in_force = account.in_force;
        for remark in account.remarks {
            if !self.remarks.contains(&remark) {
                self.remarks.push(remark);
            }
        }
    }

    pub(super) fn set_waiting(&mut self) {
        self.result = "waits for approval";
    }

    pub(super) fn set_unknown(&mut self) {
        self.result = "unknown";
    }

    fn limits(&self) -> String {
        let mut parts = Vec::new();
        parts.extend((self.state != LoginState::Enabled).then(|| self.state.to_string()));
        parts.extend((!self.groups.is_empty()).then(|| format!("groups {}", self.groups.join(" "))));
        let mut limits = describe(self.in_force.values());
        limits.extend(describe_quotas(self.in_force.quota_files, self.in_force.quota_bytes));
        parts.extend(limits.is_empty().then(|| "no limits".to_owned()));
        parts.extend(limits.iter().map(|(name, text)| format!("{name} {text}")));
        parts.join("; ")
    }
}

/// Fails with the open decisions in full, because the table may truncate them.
pub(super) fn check_decided(rows: &[Imported]) -> Result<()> {
    let open = rows.iter().filter(|row| !row.decisions.is_empty());
    let lines: Vec<_> = open.map(|row| format!("{} ({}): {}", row.name, row.state, row.decisions.join("; "))).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let problem = "these accounts need a decision, because they could do more than at the old server once enabled";
    Err(coded(INCOMPLETE, format!("{problem}\n  {}", lines.join("\n  "))))
}

pub(super) fn list(rows: &[Imported]) -> String {
    let line = |row: &Imported| {
        [
            row.name.clone(),
            row.result.to_owned(),
            or_dash(row.password.as_ref()),
            row.ssh_keys.to_string(),
            [&row.decisions[..], &row.remarks[..]].concat().join("; "),
        ]
    };
    table(["account", "result", "password (shown once)", "SSH keys", "remarks"], rows.iter().map(line))
}

/// Prints the limits below the table, because the table would truncate them on a terminal.
pub(super) fn with_limits(rows: &[Imported]) -> String {
    let limits: Vec<_> = rows.iter().map(|row| format!("  {}: {}", row.name, row.limits())).collect();
    format!("{}\nlimits, including those of groups:\n{}", list(rows), limits.join("\n"))
}
