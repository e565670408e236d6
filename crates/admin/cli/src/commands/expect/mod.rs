//! `flotilla expect`

mod arguments;

use anyhow::Result;
use clap::Args;
use flotilla_api::{
    DeadlineView, DeadlinesQuery, ExpectationOwnerQuery, ExpectationSettings, ExpectationView, ExpectationsQuery,
    ExpectedMove,
};
use flotilla_client::{Client, ClientError};
use serde::Serialize;

pub(crate) use self::arguments::ExpectCommand;
use self::arguments::{ExpectArguments, WhichExpectation};
use super::added::Saving;
use super::call;
use super::dropped::{self, Dropped};
use super::guard::all_keyed_pages;
use crate::connection::connect;
use crate::output::{Format, Table, answer, or_dash, printable, table};

const PAGE_ROWS: usize = 1000;

/// The output of `expect show`.
#[derive(Serialize)]
struct ExpectationWithDeadlines {
    #[serde(flatten)]
    expectation: ExpectationView,
    deadlines: Vec<DeadlineView>,
}

impl WhichExpectation {
    fn name(&self) -> &str {
        self.owned.name.as_deref().unwrap_or_default()
    }

    fn owner(&self) -> ExpectationOwnerQuery {
        ExpectationOwnerQuery { account: self.owned.account.clone(), group: self.group.clone() }
    }

    async fn show(&self, format: Format) -> Result<()> {
        let client = connect(&self.connection)?;
        let expectation = call(client.expectation(&self.owner(), self.name()).await)?;
        let account = self.owned.account.clone();
        let group = self.group.clone();
        let name = self.owned.name.clone();
        let mut deadlines = deadlines(&client, DeadlinesQuery { account, group, name, ..Default::default() }).await?;
        // One of the account's groups may have an expectation with the same name.
        deadlines.retain(|row| row.group == self.group);
        answer(format, &ExpectationWithDeadlines { expectation, deadlines }, |both| match &both.deadlines[..] {
            [one] => format!("{}\n{}", describe(&both.expectation), describe_deadline(one)),
            all => format!("{}\n{}", describe(&both.expectation), status(all)),
        })
    }

    async fn describe_saved(&self, client: &Client, format: Format) -> Result<()> {
        answer(format, &call(client.expectation(&self.owner(), self.name()).await)?, describe)
    }

    async fn set_paused(&self, paused: bool, format: Format) -> Result<()> {
        let client = connect(&self.connection)?;
        let row = call(client.expectation(&self.owner(), self.name()).await)?;
        let settings = ExpectationSettings { paused, ..row.settings };
        call(client.put_expectation(&self.owner(), self.name(), &settings, Some(row.version)).await)?;
        self.describe_saved(&client, format).await
    }
}

/// The option of `expect set` for a field of the request.
fn option_for(field: &str) -> Option<String> {
    let name = match field {
        "names" => "pattern".to_owned(),
        // The name is usually given as a word.
        "name" => return None,
        _ => field.trim_end_matches("_s").replace("_bytes", "-size").replace('_', "-"),
    };
    let command = ExpectArguments::augment_args(clap::Command::new("set"));
    let exists = command.get_arguments().any(|option| option.get_long() == Some(name.as_str()));
    exists.then(|| format!("--{name}"))
}

/// Makes a refusal name the option that the user has typed.
fn naming_option(mut error: ClientError) -> ClientError {
    if let ClientError::Refused { problem, .. } = &mut error {
        problem.field = problem.field.take().map(|field| option_for(&field).unwrap_or(field));
    }
    error
}

async fn deadlines(client: &Client, query: DeadlinesQuery) -> Result<Vec<DeadlineView>> {
    let query = DeadlinesQuery { limit: Some(PAGE_ROWS), ..query };
    let ask = async |cursor, after| call(client.deadlines(&DeadlinesQuery { cursor, after, ..query.clone() }).await);
    all_keyed_pages(ask).await
}

async fn expectations(client: &Client, query: ExpectationsQuery) -> Result<Vec<ExpectationView>> {
    let query = ExpectationsQuery { limit: Some(PAGE_ROWS), ..query };
    let ask =
        async |cursor, after| call(client.expectations(&ExpectationsQuery { cursor, after, ..query.clone() }).await);
    all_keyed_pages(ask).await
}

async fn save(arguments: ExpectArguments, saving: Saving, format: Format) -> Result<()> {
    let settings = ExpectationSettings {
        kind: match arguments.kind.as_str() {
            "deliver" => ExpectedMove::Deliver,
            "fetch" => ExpectedMove::Fetch,
            _ => ExpectedMove::Arrive,
        },
        folder: arguments.folder,
        names: arguments.patterns,
        count: arguments.count,
        min_bytes: arguments.min_size,
        max_bytes: arguments.max_size,
        by: arguments.by,
        days: arguments.days,
        cron: arguments.cron,
        time_zone: arguments.time_zone,
        calendar: arguments.calendar,
        opens_before_s: arguments.opens_before,
        warn_before_s: arguments.warn_before,
        late_for_s: arguments.late_for,
        mail: arguments.mail,
        to: arguments.to,
        mail_on: arguments.mail_on,
        paused: arguments.paused,
    };
    let client = connect(&arguments.which.connection)?;
    let which = &arguments.which;
    let mut parts = Vec::new();
    if saving == Saving::Set
        && let Some(former) = dropped::stored(client.expectation(&which.owner(), which.name()).await)?
    {
        parts = dropped::of_settings(&former.settings, &settings);
    }
    let subject = format!("the expectation {}", which.name());
    let loss = Dropped::ask(&subject, parts, dropped::ALL_SETTINGS)?;
    let result = client.put_expectation(&which.owner(), which.name(), &settings, saving.precondition()).await;
    loss.report(saving.answer(&subject, "expect set", result.map_err(naming_option)))?;
    if !matches!(settings.kind, ExpectedMove::Arrive) {
        crate::output::remark("deliveries and downloads from before the expectation was added do not count");
    }
    which.describe_saved(&client, format).await
}

pub(super) async fn run(command: ExpectCommand, format: Format) -> Result<()> {
    match command {
        ExpectCommand::Status { connection, account, group, state } => {
            let query = DeadlinesQuery { account, group, state, ..DeadlinesQuery::default() };
            answer(format, &deadlines(&connect(&connection)?, query).await?, |rows| status(rows))
        }
        ExpectCommand::List { connection, account, group, list } => {
            let query = ExpectationsQuery { account, group, ..ExpectationsQuery::default() };
            list.print(format, expectations(&connect(&connection)?, query).await?, table_of)
        }
        ExpectCommand::Show(which) => which.show(format).await,
        ExpectCommand::Add(arguments) => save(*arguments, Saving::Add, format).await,
        ExpectCommand::Set(arguments) => save(*arguments, Saving::Set, format).await,
        ExpectCommand::Pause(which) => which.set_paused(true, format).await,
        ExpectCommand::Resume(which) => which.set_paused(false, format).await,
        ExpectCommand::Remove(which) => {
            let done = call(connect(&which.connection)?.delete_expectation(&which.owner(), which.name()).await)?;
            answer(format, &done, |_| format!("the expectation {} was removed", which.name()))
        }
    }
}

fn table_of(rows: &[ExpectationView]) -> Table {
    let line = |row: &ExpectationView| {
        let note = row.problem.clone().or_else(|| row.settings.paused.then(|| "paused".to_owned()));
        [owner(row), row.name.clone(), row.summary.clone(), or_dash(note)]
    };
    Table::new(["owner", "expectation", "expects", "note"], rows.iter().map(line))
}

fn owner(row: &ExpectationView) -> String {
    row.group.as_ref().map(|group| format!("group {group}")).or_else(|| row.account.clone()).unwrap_or_default()
}

fn status(rows: &[DeadlineView]) -> String {
    let line = |row: &DeadlineView| {
        let files = format!("{} of {}", row.files.len(), row.needed);
        let due = or_dash(row.due_at);
        let problem = or_dash(row.problem.as_ref());
        let last = or_dash(row.results.first().map(|result| &result.state));
        [row.account.clone(), row.name.clone(), row.state.clone(), due, files, last, problem]
    };
    table(["account", "expectation", "state", "deadline", "files", "last result", "problem"], rows.iter().map(line))
}

fn describe(row: &ExpectationView) -> String {
    let settings = &row.settings;
    let span = |seconds: u64| format!("{:#}", jiff::SignedDuration::from_secs(seconds as i64));
    let on =
        if settings.mail_on.is_empty() { "at-risk, missing, late".to_owned() } else { settings.mail_on.join(", ") };
    let lines = [
        Some(format!("{} of {}: {}", row.name, owner(row), row.summary)),
        settings.opens_before_s.map(|seconds| format!("files count from {} before the deadline", span(seconds))),
        settings.warn_before_s.map(|seconds| format!("at risk from {} before the deadline", span(seconds))),
        settings.late_for_s.map(|seconds| format!("files count as late for {}", span(seconds))),
        settings.mail.as_ref().map(|server| format!("mail through {server} to {} when {on}", settings.to.join(", "))),
        settings.paused.then(|| "paused: no deadline is judged".to_owned()),
        row.problem.as_ref().map(|problem| format!("warning: {problem}")),
    ];
    lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
}

fn describe_deadline(row: &DeadlineView) -> String {
    let mut lines = vec![format!("state of {}: {}", row.account, row.state)];
    if let (Some(due), Some(opens), Some(closes)) = (row.due_at, row.opens_at, row.closes_at) {
        lines.push(format!("deadline: {due}; files count from {opens:.0}, and as late until {closes:.0}"));
        lines.push(format!("files: {} of {}", row.files.len(), row.needed));
    }
    lines.extend(row.files.iter().map(|file| format!("  {:.0}  {}", file.at, printable(&file.path))));
    lines.extend(row.next_due_at.filter(|next| Some(*next) != row.due_at).map(|next| format!("next deadline: {next}")));
    lines.extend(row.results.iter().map(|result| format!("result of {}: {}", result.due_at, result.state)));
    lines.extend(row.problem.iter().map(|problem| format!("warning: {problem}")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_setting_is_reported_by_its_option() {
        for field in json!(ExpectationSettings::default()).as_object().unwrap().keys() {
            assert!(option_for(field).is_some(), "{field}");
        }
        assert_eq!([option_for("max_bytes").as_deref(), option_for("name").as_deref()], [Some("--max-size"), None]);
    }

    #[test]
    fn the_status_shows_the_last_result_beside_the_next_deadline() {
        let result = |day: u8, state: &str| json!({ "due_at": format!("2027-01-0{day}T06:00:00Z"), "state": state });
        let row = json!({
            "account": "ann", "name": "daily", "summary": "", "state": "waiting", "needed": 1, "files": [],
            "results": [result(2, "met"), result(1, "late")],
        });
        let text = status(&[serde_json::from_value(row).unwrap()]);
        assert!(text.contains("waiting") && text.contains("met") && !text.contains("late"), "{text}");
    }
}
