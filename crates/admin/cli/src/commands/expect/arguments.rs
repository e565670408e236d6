//! Arguments of `flotilla expect`.

use clap::{ArgGroup, Args, Subcommand};

use crate::cli::{ConnectionArguments, units};
use crate::commands::owner::OwnedName;
use crate::list::ListArguments;

const SPAN_MAX_S: u64 = 366 * 86_400;

#[derive(Debug, Subcommand)]
pub(crate) enum ExpectCommand {
    /// Show the state of each account's expected files.
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only this account, including the expectations of its groups.
        #[arg(long)]
        account: Option<String>,
        /// Only this group's expectations.
        #[arg(long)]
        group: Option<String>,
        /// Only this state.
        #[arg(long, value_parser = ["missing", "at-risk", "late", "waiting", "met", "paused"])]
        state: Option<String>,
    },
    /// Show the expectations of accounts and groups.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only this account's own expectations.
        #[arg(long, conflicts_with = "group")]
        account: Option<String>,
        /// Only this group's expectations.
        #[arg(long)]
        group: Option<String>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show an expectation, its deadlines and the files that have counted.
    Show(WhichExpectation),
    /// Add an expectation: files that must arrive, be delivered or be fetched by a deadline.
    Add(Box<ExpectArguments>),
    /// Replace all settings of an expectation, or create it.
    Set(Box<ExpectArguments>),
    /// Stop judging deadlines. This also clears the current state.
    #[command(visible_alias = "disable")]
    Pause(WhichExpectation),
    /// Judge deadlines again, starting with the next one.
    #[command(visible_alias = "enable")]
    Resume(WhichExpectation),
    /// Remove an expectation. Reports keep its results.
    Remove(WhichExpectation),
}

#[derive(Debug, Args)]
pub(crate) struct WhichExpectation {
    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    #[command(flatten)]
    pub(super) owned: OwnedName<true>,
    /// The group that the expectation belongs to, instead of ACCOUNT. Each of its accounts has to meet it.
    #[arg(long, conflicts_with = "account_option")]
    pub(super) group: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("deadline").required(true).args(["by", "cron"])))]
pub(crate) struct ExpectArguments {
    #[command(flatten)]
    pub(super) which: WhichExpectation,
    /// Whether the files must arrive, a send step must deliver them, or the partner must fetch them.
    #[arg(long, value_parser = ["arrive", "deliver", "fetch"], default_value = "arrive")]
    pub(super) kind: String,
    /// The files are in this folder or below it. [default: all folders]
    #[arg(long)]
    pub(super) folder: Option<String>,
    /// A pattern for the names, such as '*.csv'. Repeat the option for alternatives.
    #[arg(long = "pattern", value_name = "PATTERN")]
    pub(super) patterns: Vec<String>,
    /// The number of different files. [default: 1]
    #[arg(long)]
    pub(super) count: Option<u32>,
    /// Smaller files do not count, such as 10KB. With 0, empty files count. [default: 1]
    #[arg(long, value_parser = units::bytes)]
    pub(super) min_size: Option<u64>,
    /// Larger files do not count.
    #[arg(long, value_parser = units::bytes)]
    pub(super) max_size: Option<u64>,
    /// The deadline as a clock time, such as 06:00.
    #[arg(long)]
    pub(super) by: Option<String>,
    /// The weekdays for --by, such as mon-fri. [default: every day]
    #[arg(long, conflicts_with = "cron")]
    pub(super) days: Option<String>,
    /// The deadlines as a cron line, such as '0 6 1 * *'.
    #[arg(long)]
    pub(super) cron: Option<String>,
    /// Time zone, such as Europe/Berlin. [default: UTC]
    #[arg(long)]
    pub(super) time_zone: Option<String>,
    /// A calendar of holidays, which have no deadline.
    #[arg(long)]
    pub(super) calendar: Option<String>,
    /// Files count only from this long before the deadline, such as 8h. [default: from the previous deadline]
    #[arg(long, value_parser = units::seconds::<1, SPAN_MAX_S>)]
    pub(super) opens_before: Option<u64>,
    /// The deadline is at risk if files are lacking this long before it, such as 30m.
    #[arg(long, value_parser = units::seconds::<1, SPAN_MAX_S>)]
    pub(super) warn_before: Option<u64>,
    /// Lacking files count as late for this long after the deadline. [default: half the time to the next one]
    #[arg(long, value_parser = units::seconds::<0, SPAN_MAX_S>)]
    pub(super) late_for: Option<u64>,
    /// The mail server.
    #[arg(long, requires = "to")]
    pub(super) mail: Option<String>,
    /// The recipients' addresses. `{partner.contact}` is the contact of the account whose deadline it is.
    #[arg(long, value_delimiter = ',', requires = "mail")]
    pub(super) to: Vec<String>,
    /// The states that send a mail. [default: at-risk,missing,late]
    #[arg(long, value_delimiter = ',', value_parser = ["at-risk", "missing", "late", "met"], requires = "mail")]
    pub(super) mail_on: Vec<String>,
    /// Create the expectation paused.
    #[arg(long)]
    pub(super) paused: bool,
}
