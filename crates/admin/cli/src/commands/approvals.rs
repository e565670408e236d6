//! `flotilla approval`

use anyhow::Result;
use clap::Subcommand;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use flotilla_api::{
    ApprovalDetail, ApprovalExplanation, ApprovalRejection, ApprovalView, ApprovalsQuery, FourEyesChange, FourEyesView,
    HeldChangeView,
};
use flotilla_model::{ApprovalStatus, ChangeKind};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, remark};
use crate::standard_input::confirm;

#[derive(Debug, Subcommand)]
pub(crate) enum ApprovalsCommand {
    /// Show whether four eyes is on, and for which kinds of change.
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Switch four eyes on, or change its settings. Removing a kind or extending the lifetime needs an approval.
    Enable {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The kinds of change that wait, separated by commas. `access` always waits. [default: the current ones, or all except
        /// resubmissions]
        #[arg(long, value_delimiter = ',', value_parser = kind_parser())]
        kinds: Option<Vec<ChangeKind>>,
        /// How long a request waits before it expires, such as 8h. [default: the current time, or 3 days]
        #[arg(long, value_parser = units::seconds::<60, 2_592_000>)]
        lifetime: Option<u64>,
    },
    /// Switch four eyes off. This needs an approval.
    Disable {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Show the open requests, newest first.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Also show the last 200 requests that have ended.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show what a request changes, whom it affects, and its reason.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Number of the request.
        id: u64,
    },
    /// Show another administrator's request, and approve it.
    Approve {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Number of the request.
        id: u64,
        /// Do not show the request or ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Reject a request.
    Reject {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Number of the request.
        id: u64,
        /// The reason, for the requester and the audit log.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Give the reason for your own request, or replace it.
    Explain {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Number of the request.
        id: u64,
        /// The reason, for the approvers and the audit log.
        reason: String,
    },
    /// Withdraw your own request.
    Withdraw {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Number of the request.
        id: u64,
    },
}

fn kind_parser() -> impl TypedValueParser<Value = ChangeKind> {
    let values = ChangeKind::ALL.map(|kind| PossibleValue::new(kind.name()).help(kind.description()));
    PossibleValuesParser::new(values).try_map(|text| ChangeKind::parse(&text).ok_or("this is not a kind of change"))
}

pub(super) async fn run(command: ApprovalsCommand, format: Format) -> Result<()> {
    match command {
        ApprovalsCommand::Status { connection } => {
            answer(format, &call(connect(&connection)?.four_eyes().await)?, policy)
        }
        ApprovalsCommand::Enable { connection, kinds, lifetime } => {
            let change = FourEyesChange { enabled: true, kinds, lifetime_s: lifetime };
            let view = call(connect(&connection)?.put_four_eyes(&change).await)?;
            if change.kinds.is_none() && !view.kinds.contains(&ChangeKind::Resubmissions) {
                remark("note: one person can still send a file again; to prevent that, add resubmissions to the kinds");
            }
            answer(format, &view, policy)
        }
        ApprovalsCommand::Disable { connection } => {
            let change = FourEyesChange { enabled: false, kinds: None, lifetime_s: None };
            answer(format, &call(connect(&connection)?.put_four_eyes(&change).await)?, policy)
        }
        ApprovalsCommand::List { connection, all, list } => {
            list.print(format, call(connect(&connection)?.approvals(&ApprovalsQuery { all }).await)?.items, table_of)
        }
        ApprovalsCommand::Show { connection, id } => {
            answer(format, &rehearsed(&connect(&connection)?, id).await?, RehearsedRequest::in_words)
        }
        ApprovalsCommand::Approve { connection, id, yes } => {
            let client = connect(&connection)?;
            if yes {
                // An ended request has no notes, so they are read first.
                for note in call(client.approval(id).await)?.remarks {
                    remark(&format!("note: {}", one_line(&note)));
                }
            } else {
                let shown = rehearsed(&client, id).await?;
                // Otherwise the node's refusal says what is wrong.
                if shown.detail.request.status == ApprovalStatus::Waiting && shown.detail.obstacle.is_none() {
                    remark(&shown.in_words());
                    confirm(&format!("Approve request {id}?"))?;
                }
            }
            answer(format, &call(client.approve(id).await)?, outcome)
        }
        ApprovalsCommand::Reject { connection, id, reason } => {
            let rejection = ApprovalRejection { reason: reason.unwrap_or_default() };
            answer(format, &call(connect(&connection)?.reject(id, &rejection).await)?, outcome)
        }
        ApprovalsCommand::Explain { connection, id, reason } => {
            let explanation = ApprovalExplanation { reason };
            answer(format, &call(connect(&connection)?.explain_request(id, &explanation).await)?, outcome)
        }
        ApprovalsCommand::Withdraw { connection, id } => {
            answer(format, &call(connect(&connection)?.withdraw(id).await)?, outcome)
        }
    }
}

fn policy(view: &FourEyesView) -> String {
    let Some(lifetime_s) = view.lifetime_s else { return "four eyes is off".to_owned() };
    let kinds: Vec<&str> = view.kinds.iter().map(|kind| kind.name()).collect();
    let lifetime = jiff::SignedDuration::from_secs(lifetime_s as i64);
    let warnings: Vec<String> = view.warnings.iter().map(|warning| format!("\nwarning:      {warning}")).collect();
    let warnings = warnings.concat();
    format!(
        "four eyes is on\nkinds:        {}\nlifetime:     {lifetime:#}\napprovers:    {}\nwaiting:      {}\nemergencies:  {}{warnings}",
        kinds.join(", "),
        view.approvers.join(", "),
        view.waiting,
        view.emergencies
    )
}

fn table_of(rows: &[ApprovalView]) -> Table {
    let line = |row: &ApprovalView| {
        let status = if row.is_stale { "stale" } else { row.status.name() }.to_owned();
        let at = format!("{:.0}", row.requested_at);
        [
            row.id.to_string(),
            status,
            row.requested_by.clone(),
            at,
            title_of(row),
            row.reason.clone().unwrap_or_default(),
        ]
    };
    Table::new(["request", "status", "by", "requested", "change", "reason"], rows.iter().map(line))
}

/// A requester's text must not be able to imitate further lines of the difference.
fn one_line(text: &str) -> String {
    text.replace('\n', "\\n")
}

fn title(operation: &str, subject: &str) -> String {
    one_line(format!("{operation} {subject}").trim_end())
}

/// A node of release 0.9 sends no title.
fn title_of(row: &ApprovalView) -> String {
    if row.title.is_empty() { title(&row.operation, &row.subject) } else { one_line(&row.title) }
}

fn outcome(row: &ApprovalView) -> String {
    let id = row.id;
    let approvers = row.approved_by.join(" and ");
    let note = row.note.as_ref().map(|note| format!(" ({})", one_line(note))).unwrap_or_default();
    match row.status {
        _ if row.is_stale => format!("request {id} can no longer be carried out"),
        ApprovalStatus::Waiting => {
            let given = row.approved_by.len();
            let needed = row.approvals_needed;
            format!("request {id} waits until {:.0}, and has {given} of {needed} approvals", row.expires_at)
        }
        ApprovalStatus::Granted => format!(
            "request {id} is approved by {approvers}: {} can now repeat the operation, once, until {:.0}",
            row.requested_by, row.expires_at
        ),
        ApprovalStatus::Applied => format!("request {id} is approved by {approvers}, and the change was made{note}"),
        status => format!("request {id} is {}{note}", status.name()),
    }
}

#[derive(serde::Serialize)]
struct RehearsedRequest {
    #[serde(flatten)]
    detail: ApprovalDetail,
    /// Present if the change touches the logins, rights or routes of a partner.
    #[serde(skip_serializing_if = "Option::is_none")]
    rehearsal: Option<flotilla_api::RehearsalReport>,
}

impl RehearsedRequest {
    fn in_words(&self) -> String {
        let rehearsal = self.rehearsal.iter().flat_map(super::migration::rehearsal_in_words);
        std::iter::once(detail(&self.detail)).chain(rehearsal).collect::<Vec<_>>().join("\n")
    }
}

/// A delegate may not rehearse, and a node of release 0.9 cannot.
async fn rehearsed(client: &flotilla_client::Client, id: u64) -> Result<RehearsedRequest> {
    let mut shown = RehearsedRequest { detail: call(client.approval(id).await)?, rehearsal: None };
    if !shown.detail.changes.is_empty() && !shown.detail.request.needs_repeat {
        match client.rehearse_request(id).await {
            Ok(report) => {
                shown.rehearsal = Some(report).filter(|report| report.accounts > 0 || !report.not_judged.is_empty())
            }
            Err(error) if error.problem().is_some_and(|problem| problem.status == 403) => {}
            Err(error) => remark(&format!("the change was not rehearsed: {error}")),
        }
    }
    Ok(shown)
}

fn detail(view: &ApprovalDetail) -> String {
    let row = &view.request;
    let mut lines = vec![
        outcome(row),
        format!("change:     {}", title_of(row)),
        format!("requested:  {:.0} by {} from {} ({})", row.requested_at, row.requested_by, row.remote, row.credential),
    ];
    lines.push(format!("reason:     {}", row.reason.as_deref().unwrap_or("none was given")));
    lines.extend(view.partners.iter().map(|partners| format!("affects:    {partners}")));
    lines.extend(view.obstacle.clone());
    lines.extend(view.remarks.iter().map(|remark| format!("note:       {}", one_line(remark))));
    lines.extend(view.changes.iter().map(difference));
    lines.join("\n")
}

fn difference(change: &HeldChangeView) -> String {
    if change.change.is_some() {
        let sentences: String = change.sentences.iter().flat_map(|line| ["\n  ", line.as_str()]).collect();
        return format!("\n{}{sentences}", change.heading);
    }
    // A node of release 0.9 sends only values.
    let mut text = format!("\n{}", title(&change.operation, &change.subject));
    for value in &change.values {
        for (sign, side) in [('-', &value.before), ('+', &value.after)] {
            text.extend(side.iter().map(|side| format!("\n  {sign} {}: {}", one_line(&value.name), one_line(side))));
        }
    }
    text
}
