//! `flotilla param`

pub(crate) mod arguments;
mod history;
mod transfer;

use anyhow::Result;
use flotilla_api::{Done, NodeId, ParameterView};
use flotilla_client::Client;

use super::call;
use super::dropped::{self, Dropped};
use crate::commands::parameter::arguments::ParameterCommand;
use crate::connection::connect;
use crate::output::{Format, Table, answer, or_dash};

pub(super) async fn run(command: ParameterCommand, format: Format) -> Result<()> {
    match command {
        ParameterCommand::List { connection, watch, search, list } => {
            let client = connect(&connection)?;
            let search = search.unwrap_or_default().to_lowercase();
            let ask = async || {
                let mut rows = call(client.parameters().await)?;
                rows.retain(|row| row.name.to_lowercase().contains(&search));
                Ok(rows)
            };
            list.watch(&watch, format, &client, ask, table_of).await
        }
        ParameterCommand::Show { connection, name, node } => {
            let row = call(connect(&connection)?.parameter_of(node.map(NodeId), &name).await)?;
            answer(format, &row, one)
        }
        ParameterCommand::Set { connection, name, value, node, expected_version } => {
            let change = Change { node: node.map(NodeId), name: &name, value: Some(&value), expected_version };
            set(&connect(&connection)?, change, format).await
        }
        ParameterCommand::Unset { connection, name, node, expected_version } => {
            let change = Change { node: node.map(NodeId), name: &name, value: None, expected_version };
            set(&connect(&connection)?, change, format).await
        }
        ParameterCommand::History { connection, name, node } => {
            history::show(&connect(&connection)?, &name, node.map(NodeId), format).await
        }
        ParameterCommand::Revert { connection, name, node, to } => {
            history::revert(&connect(&connection)?, &name, node.map(NodeId), to, format).await
        }
        ParameterCommand::Export { connection, all, out } => {
            transfer::export(&connect(&connection)?, all, out.as_deref(), format).await
        }
        ParameterCommand::Import { connection, file, dry_run, undo } => {
            transfer::import(&connect(&connection)?, &file, dry_run, undo.allow_undo, format).await
        }
    }
}

/// Warns after a change of `Files.replicas` that the cluster cannot fulfil yet. The value is accepted, because nodes may join later.
async fn warn_of_fewer_copies(client: &Client, changed: &str) {
    if changed.eq_ignore_ascii_case(flotilla_model::parameter_names::REPLICAS)
        && let Some(shortfall) = client.cluster().await.ok().and_then(|cluster| cluster.replica_shortfall)
    {
        crate::output::remark(&format!("warning: {shortfall}"));
    }
}

/// A misspelt `Mail.server` stops all alerts. The value is accepted, because scripts may add the server afterwards.
async fn warn_of_unknown_mail_server(client: &Client, changed: &str, value: &str) {
    if changed.eq_ignore_ascii_case(flotilla_model::parameter_names::MAIL_SERVER)
        && !value.is_empty()
        && let Ok(known) = client.integrations().await
        && !known.iter().any(|one| one.name == value && one.kind == flotilla_model::Integration::MAIL)
    {
        crate::output::remark(&format!(
            "warning: there is no mail server {value}, so no alerts or invitations are sent: see 'flotilla integration list'"
        ));
    }
}

/// The rule protects an administrator only after the set-up.
fn warn_of_open_enrolment(changed: &str, value: &str) {
    if changed.eq_ignore_ascii_case(flotilla_model::parameter_names::REQUIRE_SECOND_FACTOR)
        && flotilla_config::parameters::validate(changed, value).is_ok_and(|value| value.to_string() == "true")
    {
        crate::output::remark(
            "until an administrator has set up a factor, anybody who knows their password can do it: see 'flotilla doctor'",
        );
    }
}

struct Change<'a> {
    node: Option<NodeId>,
    name: &'a str,
    value: Option<&'a str>,
    expected_version: Option<u64>,
}

async fn set(client: &Client, change: Change<'_>, format: Format) -> Result<()> {
    let Change { node, name, value, expected_version } = change;
    let parts = match value {
        Some(value) => dropped::of_parameter(client, node, name, value).await?,
        None => Vec::new(),
    };
    let loss = Dropped::ask(name, parts, dropped::WHOLE_LIST)?;
    let done: Done = loss.report(call(client.set_parameter_of(node, name, value, expected_version).await))?;
    super::added::remark_on_kept(&done);
    warn_of_open_enrolment(name, value.unwrap_or_default());
    warn_of_fewer_copies(client, name).await;
    warn_of_unknown_mail_server(client, name, value.unwrap_or_default()).await;
    if name.eq_ignore_ascii_case("Sftp.certificateAuthorities") && value.is_some_and(|keys| !keys.is_empty()) {
        crate::output::remark("note: each CA can certify a key for any account, so list no CA that a partner controls");
    }
    answer(format, &done, |done| {
        let version = or_dash(done.version);
        match (value.map(flotilla_config::parameters::abridged), node) {
            (Some(value), None) => format!("{name} = {value} (version {version})"),
            (Some(value), Some(node)) => format!("{name} = {value} on node {node} (version {version})"),
            (None, None) => format!("{name} was reset to its default"),
            (None, Some(node)) => format!("{name} uses the cluster's value again on node {node}"),
        }
    })
}

fn shown(row: &ParameterView) -> String {
    let value = if row.unit.is_empty() {
        flotilla_config::parameters::abridged(&row.value)
    } else {
        format!("{} {}", row.value, row.unit)
    };
    row.nodes.iter().fold(value, |value, own| format!("{value}, {} on node {}", own.value, own.node))
}

fn table_of(rows: &[ParameterView]) -> Table {
    let line = |row: &ParameterView| [row.name.clone(), shown(row), row.default.clone(), row.help.clone()];
    Table::new(["parameter", "value", "default", "what it is"], rows.iter().map(line))
}

fn one(row: &ParameterView) -> String {
    format!(
        "{}\n  value    {}\n  default  {}\n  range    {}\n  scope    {}\n  version  {}\n  changed  {} {}\n\n{}",
        row.name,
        shown(row),
        row.default,
        row.range,
        row.scope,
        row.version,
        or_dash(row.changed_by.as_ref()),
        or_dash(row.changed_at),
        row.help
    )
}
