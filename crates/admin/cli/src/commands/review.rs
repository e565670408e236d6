//! `flotilla review`

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{AccessQuery, ExpiryQuery, ExpiryView, LoginReview};

use super::call;
use super::guard::all_keyed_pages;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::{ListArguments, PAGE_ROWS};
use crate::output::{Format, Table, or_dash};

#[derive(Debug, Subcommand)]
pub(crate) enum ReviewCommand {
    /// List the certificates, keys, passwords, accounts, tokens and calendars that expire soon or have expired.
    Expiry {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// How far to look ahead, in days or such as 26w.
        #[arg(long, value_name = "DAYS", default_value = "90", value_parser = units::days::<0, 36500>)]
        within: u64,
        /// Only this kind, such as pgp-key or as2-certificate.
        #[arg(long)]
        kind: Option<String>,
        #[command(flatten)]
        partners: ReviewedPartners,
        #[command(flatten)]
        list: ListArguments,
    },
    /// List who can log in, how, with which rights, and when last.
    Access {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only partners, or only administrators.
        #[arg(long, value_name = "WHO", value_parser = ["partners", "administrators"])]
        only: Option<String>,
        /// Only enabled logins without a recorded use in this many days.
        #[arg(long, value_name = "DAYS", value_parser = units::days::<0, 36500>)]
        unused_for: Option<u64>,
        #[command(flatten)]
        partners: ReviewedPartners,
        #[command(flatten)]
        list: ListArguments,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ReviewedPartners {
    /// Only this account.
    #[arg(long, conflicts_with = "group")]
    account: Option<String>,
    /// Only the members of this group.
    #[arg(long)]
    group: Option<String>,
}

pub(super) async fn run(command: ReviewCommand, format: Format) -> Result<()> {
    let cursor = None;
    let limit = Some(PAGE_ROWS);
    match command {
        ReviewCommand::Expiry { connection, within, kind, partners: ReviewedPartners { account, group }, list } => {
            let client = connect(&connection)?;
            let query = ExpiryQuery { within_days: Some(within), kind, account, group, cursor, after: None, limit };
            let ask =
                async |cursor, after| call(client.expiries(&ExpiryQuery { cursor, after, ..query.clone() }).await);
            let table =
                |rows: &[ExpiryView]| table_of_expiries(rows).or_if_empty(format!("nothing expires within {within} d"));
            list.print(format, all_keyed_pages(ask).await?, table)
        }
        ReviewCommand::Access { connection, only, unused_for, partners: ReviewedPartners { account, group }, list } => {
            let client = connect(&connection)?;
            let query = AccessQuery { only, account, group, unused_days: unused_for, cursor, after: None, limit };
            let ask =
                async |cursor, after| call(client.login_reviews(&AccessQuery { cursor, after, ..query.clone() }).await);
            list.print(format, all_keyed_pages(ask).await?, table_of_logins)
        }
    }
}

fn joined(texts: &[String], separator: &str) -> String {
    or_dash(Some(texts.join(separator)).filter(|text| !text.is_empty()))
}

fn table_of_expiries(rows: &[ExpiryView]) -> Table {
    let line = |row: &ExpiryView| {
        let renewal = if row.is_renewed { ", renews itself" } else { "" };
        [
            format!("{:.0}", row.expires_at),
            if row.has_expired { "expired".to_owned() } else { format!("{} d{renewal}", row.days_left) },
            row.kind.clone(),
            row.name.clone(),
            joined(&row.accounts, ", "),
            joined(&row.owner_mail, ", "),
            or_dash(Some(row.detail.clone()).filter(|text| !text.is_empty()).or(row.fingerprint.clone())),
        ]
    };
    Table::new(["expires", "left", "kind", "name", "account", "owner's mail", "detail"], rows.iter().map(line))
}

fn table_of_logins(rows: &[LoginReview]) -> Table {
    let line = |row: &LoginReview| {
        let factor = if row.has_second_factor { " + second factor" } else { "" };
        let until = row.disables_at.map(|at| format!(", if unused until {}", at.strftime("%Y-%m-%d")));
        [
            row.name.clone(),
            row.kind.clone(),
            or_dash(row.account.clone()),
            format!("{}{}", row.state, until.unwrap_or_default()),
            joined(&row.credentials, ", ") + factor,
            joined(&row.protocols, " "),
            joined(&row.rights, "; "),
            row.last_used_at.map_or_else(|| row.last_use.clone(), |at| format!("{at:.0}")),
        ]
    };
    Table::new(
        ["name", "kind", "account", "state", "credentials", "protocols", "rights", "last use"],
        rows.iter().map(line),
    )
}
