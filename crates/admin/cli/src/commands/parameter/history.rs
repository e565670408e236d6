//! The history of a parameter, and rollback to an earlier value.

use anyhow::{Context, Result, bail};
use flotilla_api::{NodeId, ParameterVersionView};
use flotilla_client::Client;

use super::{Change, set};
use crate::commands::call;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer, table};

pub(super) async fn show(client: &Client, name: &str, node: Option<NodeId>, format: Format) -> Result<()> {
    let rows = call(client.parameter_history(node, name).await)?;
    answer(format, &rows, |rows| {
        let line = |row: &ParameterVersionView| {
            let value = row.value.clone().unwrap_or_else(|| "(default)".to_owned());
            [row.version.to_string(), row.changed_at.to_string(), row.changed_by.clone(), value]
        };
        table(["version", "at", "who", "value"], rows.iter().map(line))
    })
}

/// Reverts to the default if the history has no older value.
pub(super) async fn revert(
    client: &Client,
    name: &str,
    node: Option<NodeId>,
    to: Option<u64>,
    format: Format,
) -> Result<()> {
    let rows = call(client.parameter_history(node, name).await)?;
    let way = way_back(&rows, to).map_err(|reason| coded(CHECK_FAILED, format!("{name} {reason}")))?;
    let value = way.value.as_deref();
    let expected_version = Some(way.expected_version);
    set(client, Change { node, name, value, expected_version }, format).await
}

/// The change that restores an earlier value.
#[derive(Debug, PartialEq, Eq)]
struct WayBack {
    value: Option<String>,
    /// The version seen in the history, so that a concurrent change is not overwritten.
    expected_version: u64,
}

/// `rows` is the history, newest first.
fn way_back(rows: &[ParameterVersionView], to: Option<u64>) -> Result<WayBack> {
    let newest = rows.first().context("has no history to revert to")?;
    let value = match to {
        Some(version) => match rows.iter().find(|row| row.version == version) {
            Some(row) => row.value.clone(),
            None => bail!("has no version {version}: see 'flotilla param history'"),
        },
        None => rows.get(1).and_then(|row| row.value.clone()),
    };
    // An unset value has no row, and therefore no version.
    let expected_version = if newest.value.is_some() { newest.version } else { 0 };
    if value == newest.value {
        bail!("already has that value");
    }
    Ok(WayBack { value, expected_version })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(version: u64, value: Option<&str>) -> ParameterVersionView {
        let value = value.map(str::to_owned);
        let changed_by = "root".to_owned();
        ParameterVersionView { version, value, changed_by, changed_at: "2026-11-27T08:00:00Z".parse().unwrap() }
    }

    #[test]
    fn a_revert_expects_the_version_seen_in_the_history() {
        let rows = [row(9, Some("c")), row(7, Some("b")), row(5, None), row(3, Some("a"))];
        let back =
            |value: Option<&str>, expected_version| Ok(WayBack { value: value.map(str::to_owned), expected_version });
        let cases = [
            (&rows[..], None, back(Some("b"), 9)),
            (&rows[..], Some(3), back(Some("a"), 9)),
            (&rows[..], Some(5), back(None, 9)),
            (&rows[2..], None, back(Some("a"), 0)),
            (&rows[3..], None, back(None, 3)),
            (&rows[..], Some(4), Err("has no version 4: see 'flotilla param history'".to_owned())),
            (&rows[..], Some(9), Err("already has that value".to_owned())),
            (&[], None, Err("has no history to revert to".to_owned())),
        ];
        for (rows, to, expected) in cases {
            assert_eq!(way_back(rows, to).map_err(|error| error.to_string()), expected, "{to:?}");
        }
    }
}
