//! Arguments of `flotilla route`, and the step arguments that other commands share.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use flotilla_api::{CommandStep, WebhookStep};

use super::shared::PartnerArguments;
use super::versions::VersionCommand;
use crate::cli::{ConnectionArguments, units};
use crate::commands::owner::{OWNED_NAME_IDS, OwnedName};
use crate::list::ListArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum RouteCommand {
    /// Show the routes of all accounts.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only the routes that apply to this account.
        #[arg(long)]
        account: Option<String>,
        /// Show only the shared routes. With --json they are shown only this way.
        #[arg(long)]
        shared: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show an account's routes, one of them, or a shared route.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        owned: OwnedName<false>,
        /// The name of a shared route, instead of an account.
        #[arg(long, value_name = "NAME", conflicts_with_all = OWNED_NAME_IDS, conflicts_with = "kind")]
        shared: Option<String>,
        /// Only the route of this kind, as it was set.
        #[arg(long)]
        kind: Option<String>,
    },
    /// Add a route to an account, or a shared route.
    Add(Box<RouteArguments>),
    /// Replace all steps of an account's route or of a shared route, or create it.
    Set(Box<RouteArguments>),
    /// Show what a route would do with a transfer, an event or a hypothetical file. Nothing is run, and no other system is contacted.
    #[command(group(clap::ArgGroup::new("subject").required(true).args(["transfer", "event", "file"])))]
    DryRun {
        #[command(flatten)]
        connection: ConnectionArguments,
        account: String,
        /// A transfer of the account.
        #[arg(long)]
        transfer: Option<u64>,
        /// An unfinished event of the account.
        #[arg(long)]
        event: Option<u64>,
        /// The path of a hypothetical file.
        #[arg(long)]
        file: Option<String>,
        /// The size of the hypothetical file. [default: 1kB]
        #[arg(long, requires = "file", value_parser = units::bytes)]
        size: Option<u64>,
        /// With --step: use these steps instead of the stored ones.
        #[command(flatten)]
        steps: StepArguments,
    },
    /// Test a route on a private copy of a file. Steps that check and transform really run; nothing is delivered or changed.
    #[command(after_help = crate::cli::exit_codes::ROUTE_TEST)]
    Test(super::on_copy::TestArguments),
    /// Remove an account's route, or a shared route.
    Remove(RouteName),
    #[command(flatten)]
    History(VersionCommand<RouteName>),
    /// Set the next number of a counter, such as one that a recovery has estimated.
    SetCounter(super::counter::CounterArguments),
    /// Show the kinds of steps, or the settings of one kind.
    Steps { kind: Option<String> },
    /// Print routes, schedules, sites, calendars and public keys as TOML, or with --json as JSON. Secrets are left out.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Import everything in an exported file. Stored secrets are kept.
    Import(super::exchange::ImportArguments),
}

#[derive(Debug, Args)]
#[command(mut_arg("steps", |steps| steps.required(true)))]
pub(crate) struct RouteArguments {
    #[command(flatten)]
    pub(super) which: RouteName,
    #[command(flatten)]
    pub(super) partners: PartnerArguments,
    /// Lane in which the route's events are queued. [default: the account's lane]
    #[arg(long)]
    pub(super) lane: Option<String>,
    /// Priority of events that have none of their own: 0 to 9, where 9 is highest. [default: 4]
    #[arg(long, value_parser = clap::value_parser!(u8).range(0..=9))]
    pub(super) priority: Option<u8>,
    #[command(flatten)]
    pub(super) steps: StepArguments,
}

#[derive(Debug, Args)]
pub(crate) struct RouteName {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    #[command(flatten)]
    pub(crate) owned: OwnedName<false>,
    /// The kind of events to route: `file.received`, an application's own kind, or all kinds with a prefix: 'order.*'.
    #[arg(long, default_value = "file.received")]
    pub(crate) kind: String,
    /// The name of a shared route, instead of an account. Shared routes are tried in name order, after the account's own.
    #[arg(long, value_name = "NAME", conflicts_with_all = OWNED_NAME_IDS, conflicts_with = "kind")]
    pub(crate) shared: Option<String>,
}

/// Steps, in order.
#[derive(Debug, Args)]
pub(crate) struct StepArguments {
    /// A kind of step with its settings, such as `'send site=bank folder=in'`: see `flotilla route steps`. The short forms are
    /// `publish=ACCOUNT:FOLDER`, `webhook=URL`, `command=PROGRAM` and `log=TEXT`. The options below apply to all steps of their kind that
    /// do not have the setting themselves.
    #[arg(long = "step")]
    pub(crate) steps: Vec<String>,
    /// Make `checksum` re-read the stored file and compare. By default it reports the SHA-256 of the upload.
    #[arg(long, requires = "steps")]
    pub(crate) checksum_reads_file: bool,
    /// Let published files replace files of the same name that the recipient has not fetched. By default they get a numbered name.
    #[arg(long, requires = "steps")]
    pub(crate) publish_replaces: bool,
    /// Read the key that signs the webhooks from the first line of standard input.
    #[arg(long, requires = "steps")]
    pub(crate) webhook_key_stdin: bool,
    /// Keep the current signing key of each webhook URL.
    #[arg(long, requires = "steps", conflicts_with = "webhook_key_stdin")]
    pub(crate) webhook_keep_key: bool,
    /// Webhook timeout, in milliseconds or with a unit, such as 10s.
    #[arg(long, default_value_t = WebhookStep::default_timeout_ms(), value_parser = units::milliseconds::<1, 300_000>)]
    pub(crate) webhook_timeout: u64,
    /// The endpoint ignores duplicates by their idempotency key, so deliveries with an unknown outcome are repeated.
    #[arg(long, requires = "steps")]
    pub(crate) webhook_idempotent: bool,
    /// File with CA certificates (PEM or DER) to trust for webhook endpoints, in addition to the CAs of the cluster and of the nodes'
    /// operating systems.
    #[arg(long, value_name = "FILE", requires = "steps")]
    pub(crate) webhook_ca: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) command: CommandArguments,
}

#[derive(Debug, Args)]
pub(crate) struct CommandArguments {
    /// An argument for the commands; may be repeated. It is not interpreted by a shell. The audit log records it, so pass no secret.
    #[arg(long = "command-argument", requires = "steps", allow_hyphen_values = true)]
    pub(crate) command_arguments: Vec<String>,
    /// Time after which the commands are killed, in milliseconds or with a unit, such as 5m.
    #[arg(long, default_value_t = CommandStep::default_timeout_ms(), value_parser = units::milliseconds::<1, 86_400_000>)]
    pub(crate) command_timeout: u64,
    /// Running the commands twice does no harm, so they are repeated if the outcome is unknown.
    #[arg(long, requires = "steps")]
    pub(crate) command_idempotent: bool,
    /// The files that the commands write to the folder `$FLOTILLA_OUTPUT` are their results. Implies --command-idempotent.
    #[arg(long, requires = "steps")]
    pub(crate) command_returns_files: bool,
}
