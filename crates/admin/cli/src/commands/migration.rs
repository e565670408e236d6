//! `flotilla migration`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{MigrationQuery, PartnerMove, RehearsalReport};

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, printable};

#[derive(Debug, Subcommand)]
pub(crate) enum MigrationCommand {
    /// Show for each partner: imported, files copied, has logged in, password, flow moved.
    #[command(alias = "list")]
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only members of this group, such as a wave.
        #[arg(long)]
        group: Option<String>,
        /// Only partners who have not logged in, or whose password is not known yet.
        #[arg(long)]
        waiting: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Let further passwords of an account be tried at the old server. Reset the user's failed logins there first.
    RetryPassword {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The account's name.
        account: String,
    },
}

pub(super) async fn run(command: MigrationCommand, format: Format) -> Result<()> {
    match command {
        MigrationCommand::Status { connection, group, waiting, list } => {
            let moves = call(connect(&connection)?.partner_moves(&MigrationQuery { group, waiting }).await)?;
            list.print(format, moves.items, table_of)
        }
        MigrationCommand::RetryPassword { connection, account } => {
            let done = call(connect(&connection)?.retry_password(&account).await)?;
            answer(format, &done, |_| format!("the next password of {account} is tried at the old server"))
        }
    }
}

fn table_of(moves: &[PartnerMove]) -> Table {
    let line = |one: &PartnerMove| {
        [
            one.account.clone(),
            one.imported_at.strftime("%Y-%m-%d").to_string(),
            one.files_in_words(),
            one.logged_in_at.map_or_else(|| "no".to_owned(), |at| format!("{at:.0}")),
            one.password.name().to_owned(),
            (if one.is_flow_moved { "yes" } else { "no" }).to_owned(),
            one.problems.join("; "),
        ]
    };
    let header = ["account", "imported", "files copied", "logged in", "password", "flow moved", "problems"];
    Table::new(header, moves.iter().map(line))
}

/// The lines that `apply` and `approval` print.
pub(super) fn rehearsal_in_words(report: &RehearsalReport) -> Vec<String> {
    let findings = report.findings.iter().map(|finding| format!("  {}", finding.in_words()));
    let reservations = report.reservations().map(|text| printable(&format!("  not judged: {text}")));
    std::iter::once(format!("rehearsal: {}", report.summary())).chain(findings).chain(reservations).collect()
}
