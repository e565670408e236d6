//! Reads partners from an `authorized_keys` file. The comment after each key names its owner.

use std::collections::BTreeMap;

use flotilla_api::AccountChange;
use flotilla_ssh_keys::{LineError, parse_authorized_keys};

use super::records::Record;

/// Whether the first line that is not blank or a comment contains a key.
pub(super) fn is_one(text: &str) -> bool {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    let key = first.and_then(|line| parse_authorized_keys(line).pop());
    key.is_some_and(|key| !matches!(key, Err(LineError::Key { .. } | LineError::Quotes { .. })))
}

pub(super) fn partners(text: &str) -> (Vec<Record>, Vec<String>) {
    let mut records: Vec<Record> = Vec::new();
    let mut problems: Vec<String> = Vec::new();
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let mut first_comments = BTreeMap::new();
    for key in parse_authorized_keys(text) {
        let key = match key {
            Ok(key) => key,
            Err(error) => {
                problems.push(error.to_string());
                continue;
            }
        };
        let place = format!("line {}", key.line);
        let line = lines[key.line - 1].to_owned();
        // SSH clients generate comments such as `ann@desk`.
        let name = key.key.comment.split('@').next().unwrap_or_default().trim();
        if name.is_empty() {
            problems.push(format!("{place}: the key is not followed by a name"));
            continue;
        }
        let first = first_comments.entry(name.to_owned()).or_insert_with(|| key.key.comment.clone());
        match records.iter_mut().find(|record| record.name == name) {
            Some(record) => {
                if *first != key.key.comment {
                    record.block(format!("the keys of {first:?} and {:?} may have different owners", key.key.comment));
                }
                record.public_keys.push(line);
            }
            None => records.push(Record {
                place,
                name: name.to_owned(),
                change: AccountChange { is_keys_only: Some(true), ..AccountChange::default() },
                public_keys: vec![line],
                unread_rules: Some("sshd's configuration, file modes, and the time zone (expiry-time is read as UTC)"),
                ..Record::default()
            }),
        }
    }
    (records, problems)
}

#[cfg(test)]
mod tests {
    use super::super::records::read;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    #[test]
    fn keys_are_assigned_to_the_account_named_in_their_comment() {
        let text = format!("# partners\n{KEY} ann@desk\nfrom=\"10.0.0.0/8\" {KEY} bob\n{KEY} ann\n");
        let records = read(&text).unwrap();
        let found: Vec<_> = records.iter().map(|record| (record.name.as_str(), record.public_keys.len())).collect();
        assert_eq!(found, [("ann", 2), ("bob", 1)]);
        assert_eq!((records[0].change.is_enabled, records[1].change.is_enabled), (Some(false), None));
        assert_eq!(records[1].change.is_keys_only, Some(true));
        assert!(
            read(&format!("{KEY} ann\n{KEY}\n")).unwrap_err()[0].contains("line 2: the key is not followed by a name")
        );
    }
}
