//! The command line: the list of commands and their shared arguments. Each command's own arguments are next to its code, in `commands`.
//!
//! | file | subject |
//! |---|---|
//! | `connection`, `node_name`, `units`, `watch` | arguments shared by several commands |
//! | `definition` | the finished definition, and parsing |
//! | `overview`, `help`, `examples`, `descriptions`, `exit_codes` | the help of the program and of each command |
//! | `plurals`, `verbs`, `tips` | other forms of the nouns and verbs, and tips for wrong guesses |
//! | `replacing` | the commands that ask before they drop stored values |
//! | `rest_operations`, `tests` | tests that REST and the commands match, and of the whole definition |

mod connection;
mod definition;
mod descriptions;
pub(crate) mod examples;
pub(crate) mod exit_codes;
mod help;
mod node_name;
mod overview;
mod plurals;
mod replacing;
#[cfg(test)]
mod rest_operations;
#[cfg(test)]
mod tests;
mod tips;
pub(crate) mod units;
mod verbs;
mod watch;

use clap::{Parser, Subcommand};

use crate::commands::account::AccountCommand;
use crate::commands::acme::AcmeCommand;
use crate::commands::activity::ActivityCommand;
use crate::commands::administrator::AdministratorCommand;
use crate::commands::api_token::ApiTokenCommand;
use crate::commands::approvals::ApprovalsCommand;
use crate::commands::as2::As2Command;
use crate::commands::audit::AuditCommand;
use crate::commands::authority::AuthorityCommand;
use crate::commands::certificate::arguments::CertificateCommand;
use crate::commands::clock::ClockCommand;
use crate::commands::configuration::{ApplyArguments, ExportArguments};
use crate::commands::doctor::DoctorArguments;
use crate::commands::edge::EdgeCommand;
use crate::commands::encryption::EncryptionCommand;
use crate::commands::erase::EraseArguments;
use crate::commands::expect::ExpectCommand;
use crate::commands::file_archive::ArchiveCommand;
use crate::commands::files::FilesCommand;
use crate::commands::grant::GrantCommand;
use crate::commands::group::GroupCommand;
use crate::commands::guard::GuardCommand;
use crate::commands::history::HistoryArguments;
use crate::commands::import::ImportCommand;
use crate::commands::integration::IntegrationCommand;
use crate::commands::join_token::JoinTokenCommand;
use crate::commands::link::LinkCommand;
use crate::commands::log::LogArguments;
use crate::commands::man_pages::ManArguments;
use crate::commands::metrics::MetricsArguments;
use crate::commands::migration::MigrationCommand;
use crate::commands::nodes::NodeCommand;
use crate::commands::parameter::arguments::ParameterCommand;
use crate::commands::pgp::PgpCommand;
use crate::commands::primary::PrimaryCommand;
use crate::commands::processing::ProcessingCommand;
use crate::commands::profile::ProfileCommand;
use crate::commands::quarantine::QuarantineCommand;
use crate::commands::queue::arguments::QueueCommand;
use crate::commands::receipts::ReceiptCommand;
use crate::commands::reconcile::ReconcileArguments;
use crate::commands::record::RecordCommand;
use crate::commands::report::MonthlyReportArguments;
use crate::commands::reserve::ReserveCommand;
use crate::commands::review::ReviewCommand;
use crate::commands::root_key::RootKeyCommand;
use crate::commands::route::arguments::RouteCommand;
use crate::commands::schedule::ScheduleCommand;
use crate::commands::secret::SecretCommand;
use crate::commands::session::SessionCommand;
use crate::commands::site::SiteCommand;
use crate::commands::ssh_keys::HostKeyCommand;
use crate::commands::statistics::StatisticsArguments;
use crate::commands::status::StatusArguments;
use crate::commands::sync::SyncCommand;
use crate::commands::tracking::TrackingCommand;
use crate::commands::transfers::TransfersCommand;
use crate::commands::upgrade::UpgradeCommand;
use crate::commands::who::WhoArguments;
use crate::commands::zones::ZonesArguments;
use crate::completion::CompletionsArguments;
use crate::demo::DemoArguments;
use crate::program::{
    BackupArguments, InitArguments, JoinArguments, ManualArguments, RecoverArguments, RestoreArguments, RunArguments,
    StartArguments,
};
use crate::top::TopArguments;

pub use connection::ConnectionArguments;
pub(crate) use connection::KeyStoreArguments;
pub(crate) use definition::{Located, PROGRAM, command, option_named, parse};
pub(crate) use help::{CONNECTION_TOPIC, connection_options};
pub(crate) use node_name::NodeName;
pub(crate) use units::Lifetime;
pub(crate) use watch::WatchArguments;

/// An active/active cluster of secure file-transfer servers.
#[derive(Debug, Parser)]
#[command(name = "flotilla", version, max_term_width = 110, after_help = crate::exit::listed())]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,

    /// Print one JSON document instead of text. A failure gives one with a `code`, on standard error.
    #[arg(long, global = true, display_order = 900)]
    pub(crate) json: bool,

    /// Show tables at full width, even if the terminal is narrower.
    #[arg(long, global = true, display_order = 901)]
    pub(crate) wide: bool,

    /// Also accepted before the command. It has the same name as the option in [`ConnectionArguments`], for the commands that have that
    /// option.
    #[arg(long, global = true, hide = true, value_name = "NAME")]
    pub(crate) profile: Option<String>,

    /// Whether a command of `replacing` has `--yes`.
    #[arg(skip)]
    pub(crate) is_confirmed: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster of processes on this machine, and run an example bank with a tour on it.
    #[command(after_help = exit_codes::DEMO)]
    Demo(DemoArguments),
    /// Create the first node of a cluster.
    Init(InitArguments),
    /// Create an additional node and join it to a cluster.
    Join(JoinArguments),
    /// Back up a running cluster, including its files, or verify that a backup can be restored.
    #[command(after_help = exit_codes::BACKUP)]
    Backup(BackupArguments),
    /// Create the first node of a new cluster from a backup.
    Restore(RestoreArguments),
    /// Create the first node of a new cluster from the folder of a surviving node, which stays unchanged.
    #[command(after_help = exit_codes::RECOVER)]
    Recover(RecoverArguments),
    /// Run a node until it is stopped.
    #[command(after_help = exit_codes::RUN)]
    Run(RunArguments),
    /// Run the node in a folder. If the folder is empty, first join the cluster of the peers, or create it.
    #[command(after_help = exit_codes::RUN)]
    Start(Box<StartArguments>),
    /// Show the nodes, their roles, the log, the event queue and the workers.
    #[command(after_help = exit_codes::STATUS)]
    Status(StatusArguments),
    /// Watch the cluster in the terminal: nodes, queue, lanes, alerts. Press h for help, q to quit.
    Top(TopArguments),
    /// One-time tokens for joining the cluster.
    #[command(subcommand, alias = "token")]
    JoinToken(JoinTokenCommand),
    /// Cluster parameters.
    #[command(subcommand)]
    Param(ParameterCommand),
    /// Write accounts, groups, routes, sites, parameters and more as one file, without secrets.
    Export(ExportArguments),
    /// Compare a configuration file with the cluster, and make all of its changes or none.
    Apply(ApplyArguments),
    /// Partner accounts.
    #[command(subcommand)]
    Account(AccountCommand),
    /// Groups of partners with shared settings.
    #[command(subcommand)]
    Group(GroupCommand),
    /// Partners' servers, buckets and folders that files are sent to or fetched from.
    #[command(subcommand)]
    Site(SiteCommand),
    /// Other systems: directories, partners' sites, virus scanners, mail, event monitors, databases, object stores.
    #[command(subcommand)]
    Integration(IntegrationCommand),
    /// Routes that run at fixed times: transfers, folder monitors, retention.
    #[command(subcommand)]
    Schedule(ScheduleCommand),
    /// Files that must arrive, be delivered or be fetched by a deadline.
    #[command(subcommand)]
    Expect(ExpectCommand),
    /// The memory of guard steps: earlier files, sequence numbers and usual sizes.
    #[command(subcommand)]
    Guard(GuardCommand),
    /// OpenPGP keys for route steps.
    #[command(subcommand)]
    Pgp(PgpCommand),
    /// AS2 partners, and your own certificates for them.
    #[command(subcommand)]
    As2(As2Command),
    /// Files that a virus scanner has refused.
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// Files as they were received and sent, kept for accounts with --archive-days. For backups, see `flotilla backup`.
    #[command(subcommand)]
    Archive(ArchiveCommand),
    /// Links to files, and file requests, for people without a login.
    #[command(subcommand)]
    Link(LinkCommand),
    /// Invitations, password resets and links that were mailed.
    #[command(subcommand)]
    Grant(GrantCommand),
    /// The tracking feed: all transfer updates, for event monitors and databases.
    #[command(subcommand)]
    Tracking(TrackingCommand),
    /// Administrators of the cluster.
    #[command(subcommand, alias = "administrator")]
    Admin(AdministratorCommand),
    /// API tokens, which programs use to authenticate.
    #[command(subcommand)]
    ApiToken(ApiTokenCommand),
    /// Four eyes: changes that wait until a second administrator approves them.
    #[command(subcommand, name = "approval", alias = "approvals")]
    Approvals(ApprovalsCommand),
    /// Administrators' browser sessions.
    #[command(subcommand)]
    Session(SessionCommand),
    /// Show the partners that are connected to any node.
    ///
    /// `account session end` ends a session of this list.
    #[command(after_help = exit_codes::WHO)]
    Who(WhoArguments),
    /// Routes: the steps that process an account's files and its applications' events.
    #[command(subcommand)]
    Route(RouteCommand),
    /// The files stored in accounts.
    #[command(subcommand, name = "file", alias = "files")]
    Files(FilesCommand),
    /// Erase the remains of deleted files and event data from all nodes and object stores now, and wait for the result.
    #[command(after_help = exit_codes::ERASE)]
    Erase(EraseArguments),
    /// Erase the records of an account, or give up a damaged part of the history.
    #[command(subcommand)]
    Record(RecordCommand),
    /// The transfer log.
    #[command(subcommand, name = "transfer", alias = "transfers")]
    Transfers(TransfersCommand),
    /// Signed receipts of transfers, and AS2 receipts.
    #[command(subcommand)]
    Receipt(ReceiptCommand),
    /// Count the files and events of accounts, by hour or day.
    Statistics(StatisticsArguments),
    /// Report on a month of a partner or group: files received, delivered and failed, and deadlines met.
    Report(MonthlyReportArguments),
    /// Close a day: check that every file has left exactly once, and list the exceptions.
    #[command(after_help = exit_codes::RECONCILE)]
    Reconcile(ReconcileArguments),
    /// Translate the configuration of SecureTransport or OpenSSH into a file for `apply`, with a report. Needs no cluster.
    #[command(subcommand, alias = "imports")]
    Import(ImportCommand),
    /// See how far partners have moved in from another server.
    #[command(subcommand)]
    Migration(MigrationCommand),
    /// Review everything that expires, and everybody who can log in.
    #[command(subcommand)]
    Review(ReviewCommand),
    /// Show the nodes' metrics for the last hour, one row per ten seconds.
    History(HistoryArguments),
    /// Show the merged server log of all nodes.
    Log(LogArguments),
    /// The event queue: events, their failures, and lanes.
    #[command(subcommand, alias = "events")]
    Queue(QueueCommand),
    /// The cluster's nodes, in the order in which they become primary.
    #[command(subcommand, alias = "servers")]
    Node(NodeCommand),
    /// The primary: show it, or hand the role over to another node.
    #[command(subcommand)]
    Primary(PrimaryCommand),
    /// The reserve: its possible loss, and the switch to it.
    #[command(subcommand)]
    Reserve(ReserveCommand),
    /// Check and finish an upgrade to a new release.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
    /// The cluster's time: compare it with the nodes' clocks, or set it to theirs.
    #[command(subcommand)]
    Clock(ClockCommand),
    /// Start and stop the processing of files and events on nodes.
    #[command(subcommand, alias = "tm")]
    Processing(ProcessingCommand),
    /// Check names, ports, clocks, disks, certificates and consistency from every node.
    #[command(after_help = exit_codes::DOCTOR)]
    Doctor(DoctorArguments),
    /// Show what would happen if a zone were lost now: majority, files, uploads, and room for the repair.
    Zones(ZonesArguments),
    /// Check whether all nodes have the same state.
    #[command(subcommand)]
    Sync(SyncCommand),
    /// The encryption of stored files and event data, and its keys.
    #[command(subcommand)]
    Encryption(EncryptionCommand),
    /// The cluster secret.
    #[command(subcommand, alias = "taeh")]
    Secret(SecretCommand),
    /// The key that protects the cluster secret on this host.
    #[command(subcommand)]
    RootKey(RootKeyCommand),
    /// The nodes' CAs, and the CAs that the cluster trusts.
    #[command(subcommand)]
    Ca(AuthorityCommand),
    /// The certificates of the nodes.
    #[command(subcommand)]
    Cert(CertificateCommand),
    /// Certificates from public CAs, ordered and renewed by the cluster (ACME).
    #[command(subcommand)]
    Acme(AcmeCommand),
    /// Relays in the DMZ, through which partners reach the nodes.
    #[command(subcommand)]
    Edge(EdgeCommand),
    /// The keys that SFTP clients use to recognise the cluster.
    #[command(subcommand)]
    HostKey(HostKeyCommand),
    /// The partner activity log: logins, downloads, and changes to files and folders.
    #[command(subcommand)]
    Activity(ActivityCommand),
    /// The audit log: who changed what.
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Named connection profiles for clusters.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Print the node's metrics for Prometheus.
    Metrics(MetricsArguments),
    /// Print a page of the manual, list its pages, or write it as a static site.
    Manual(ManualArguments),
    /// Print a script with which a shell completes commands, options, and the names of accounts, sites and routes.
    Completions(CompletionsArguments),
    /// Write the man pages, one per command.
    Man(ManArguments),
}

impl Command {
    /// Whether the command connects to a cluster, and so accepts a profile.
    pub(crate) fn takes_profile(&self) -> bool {
        !matches!(
            self,
            Self::Demo(_)
                | Self::Init(_)
                | Self::Join(_)
                | Self::Restore(_)
                | Self::Recover(_)
                | Self::Reserve(ReserveCommand::Promote(_) | ReserveCommand::Rehearse(_))
                | Self::Run(_)
                | Self::Start(_)
                | Self::Import(_)
                | Self::RootKey(_)
                | Self::Profile(_)
                | Self::Manual(_)
                | Self::Completions(_)
                | Self::Man(_)
        )
    }
}
