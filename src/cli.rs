//! The command line: all commands, and what several of them take. The arguments of a command are beside what it does, in `src/commands`.
//!
//! | file | subject |
//! |---|---|
//! | `connection`, `node_name`, `units`, `watch` | arguments that several commands take |
//! | `exit_codes`, `rest_operations` | exit codes in the help; a test that REST and the commands match |

mod connection;
pub(crate) mod exit_codes;
mod node_name;
#[cfg(test)]
mod rest_operations;
pub(crate) mod units;
mod watch;

use clap::{Parser, Subcommand};

use crate::commands::account::AccountCommand;
use crate::commands::acme::AcmeCommand;
use crate::commands::activity::ActivityCommand;
use crate::commands::administrator::AdministratorCommand;
use crate::commands::api_token::ApiTokenCommand;
use crate::commands::audit::AuditCommand;
use crate::commands::authority::AuthorityCommand;
use crate::commands::backup::{BackupArguments, RestoreArguments};
use crate::commands::certificate::arguments::CertificateCommand;
use crate::commands::doctor::DoctorArguments;
use crate::commands::edge::EdgeCommand;
use crate::commands::files::FilesCommand;
use crate::commands::group::GroupCommand;
use crate::commands::history::HistoryArguments;
use crate::commands::integration::IntegrationCommand;
use crate::commands::log::LogArguments;
use crate::commands::manager::ManagerCommand;
use crate::commands::manual::{CompletionsArguments, ManArguments};
use crate::commands::metrics::MetricsArguments;
use crate::commands::node::{InitArguments, JoinArguments, RunArguments};
use crate::commands::parameter::arguments::ParameterCommand;
use crate::commands::pgp::PgpCommand;
use crate::commands::primary::PrimaryCommand;
use crate::commands::profile::ProfileCommand;
use crate::commands::quarantine::QuarantineCommand;
use crate::commands::queue::arguments::QueueCommand;
use crate::commands::recover::RecoverArguments;
use crate::commands::route::arguments::RouteCommand;
use crate::commands::schedule::ScheduleCommand;
use crate::commands::servers::ServersCommand;
use crate::commands::session::SessionCommand;
use crate::commands::ssh_keys::HostKeyCommand;
use crate::commands::statistics::StatisticsArguments;
use crate::commands::status::StatusArguments;
use crate::commands::sync::SyncCommand;
use crate::commands::taeh::TaehCommand;
use crate::commands::token::TokenCommand;
use crate::commands::tracking::TrackingCommand;
use crate::commands::transfers::TransfersCommand;
use crate::commands::upgrade::UpgradeCommand;
use crate::demo::DemoArguments;
use crate::top::TopArguments;

pub(crate) use connection::{ConnectionArguments, StorePlace};
pub(crate) use node_name::NodeName;
pub(crate) use units::Lifetime;
pub(crate) use watch::WatchArguments;

/// An active/active cluster of secure file-transfer servers.
///
/// Two commands make a cluster: `flotilla init` on the first host, `flotilla join` on each further one; `flotilla run` starts a node.
/// `flotilla demo` shows all of it on this machine.
#[derive(Debug, Parser)]
#[command(name = "flotilla", version, max_term_width = 110, after_help = crate::exit::listed())]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,

    /// Print one JSON document instead of text.
    #[arg(long, global = true)]
    pub(crate) json: bool,

    /// Show tables as wide as they are, also where the terminal is narrower.
    #[arg(long, global = true)]
    pub(crate) wide: bool,

    /// Before the command, too: where there is one, it is that of [`ConnectionArguments`], by the same name.
    #[arg(long, global = true, hide = true, value_name = "NAME")]
    pub(crate) profile: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster of processes on this machine and send a file through it.
    #[command(after_help = exit_codes::DEMO)]
    Demo(DemoArguments),
    /// Make the first node of a cluster.
    Init(InitArguments),
    /// Make a further node of a cluster.
    Join(JoinArguments),
    /// Save everything that a running cluster has, files included, or prove that such an archive can be restored.
    #[command(after_help = exit_codes::BACKUP)]
    Backup(BackupArguments),
    /// Make the first node of a new cluster from a backup.
    Restore(RestoreArguments),
    /// Make the first node of a new cluster from the folder of a surviving node, which stays unchanged.
    #[command(after_help = exit_codes::RECOVER)]
    Recover(RecoverArguments),
    /// Run a node until it is stopped.
    #[command(after_help = exit_codes::RUN)]
    Run(RunArguments),
    /// Show nodes, roles, log, event queue, workers.
    #[command(after_help = exit_codes::STATUS)]
    Status(StatusArguments),
    /// Watch the cluster in the terminal: nodes, queue, lanes, alerts. h shows the keys, q ends it.
    Top(TopArguments),
    /// One-time permissions to join.
    #[command(subcommand)]
    Token(TokenCommand),
    /// Parameters of the cluster.
    #[command(subcommand)]
    Param(ParameterCommand),
    /// Accounts of partners.
    #[command(subcommand)]
    Account(AccountCommand),
    /// Groups of partners, with settings that they share.
    #[command(subcommand)]
    Group(GroupCommand),
    /// Other systems: directories, partners' sites, virus scanners, mail, event monitors, databases, object stores.
    #[command(subcommand)]
    Integration(IntegrationCommand),
    /// Routes that run at fixed times: transfers, folder monitors, retention.
    #[command(subcommand)]
    Schedule(ScheduleCommand),
    /// OpenPGP keys for the steps of routes.
    #[command(subcommand)]
    Pgp(PgpCommand),
    /// Files that a virus scanner has refused.
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// The feed of all changes of transfers, for event monitors and databases.
    #[command(subcommand)]
    Tracking(TrackingCommand),
    /// Administrators of the cluster.
    #[command(subcommand, alias = "administrator")]
    Admin(AdministratorCommand),
    /// API tokens: how programs come in.
    #[command(subcommand)]
    ApiToken(ApiTokenCommand),
    /// Sessions of administrators in browsers.
    #[command(subcommand)]
    Session(SessionCommand),
    /// Routes: the steps that process an account's files and its applications' events.
    #[command(subcommand)]
    Route(RouteCommand),
    /// The files that accounts have.
    #[command(subcommand)]
    Files(FilesCommand),
    /// The transfer log.
    #[command(subcommand)]
    Transfers(TransfersCommand),
    /// Count the files and events of accounts, by hour or day.
    Statistics(StatisticsArguments),
    /// Show how the nodes fared in the last hour, ten seconds a row.
    History(HistoryArguments),
    /// Show the log of all nodes' processes, merged.
    Log(LogArguments),
    /// The event queue: its events, its dead letters, its lanes.
    #[command(subcommand, alias = "events")]
    Queue(QueueCommand),
    /// The members, in order of promotion.
    #[command(subcommand)]
    Servers(ServersCommand),
    /// The primary: show it, or hand the role over to another node.
    #[command(subcommand)]
    Primary(PrimaryCommand),
    /// An upgrade to a new release, and its end.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
    /// The Transaction Managers: which nodes work on events.
    #[command(subcommand)]
    Tm(ManagerCommand),
    /// Look, from every node, at names, ports, clocks, disks, certificates, agreement.
    #[command(after_help = exit_codes::DOCTOR)]
    Doctor(DoctorArguments),
    /// Whether all nodes have the same state.
    #[command(subcommand)]
    Sync(SyncCommand),
    /// The cluster secret.
    #[command(subcommand)]
    Taeh(TaehCommand),
    /// The CAs of the nodes, and whom the cluster trusts.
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
    /// The keys by which SFTP clients recognise the cluster.
    #[command(subcommand)]
    HostKey(HostKeyCommand),
    /// The activity log of partners: logins, downloads and changes of names.
    #[command(subcommand)]
    Activity(ActivityCommand),
    /// The audit log: who changed what.
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Profiles of clusters: how each is reached, by a name.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Print the metrics of the node for Prometheus.
    Metrics(MetricsArguments),
    /// Print the script with which a shell completes commands and options.
    Completions(CompletionsArguments),
    /// Write the manual, a page for each command.
    Man(ManArguments),
}

impl Command {
    /// Works with a cluster that a profile may name.
    pub(crate) fn takes_profile(&self) -> bool {
        !matches!(
            self,
            Self::Demo(_)
                | Self::Init(_)
                | Self::Join(_)
                | Self::Restore(_)
                | Self::Recover(_)
                | Self::Run(_)
                | Self::Profile(_)
                | Self::Completions(_)
                | Self::Man(_)
        )
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn a_profile_is_named_before_or_behind_the_command() {
        for arguments in [["flotilla", "--profile", "prod", "status"], ["flotilla", "status", "--profile", "prod"]] {
            match Cli::try_parse_from(arguments).unwrap().command {
                Command::Status(status) => assert_eq!(status.connection.profile.as_deref(), Some("prod")),
                other => panic!("{other:?}"),
            }
        }
        let init = Cli::try_parse_from(["flotilla", "--profile", "prod", "init", "--name", "x"]).unwrap();
        assert!(init.profile.is_some() && !init.command.takes_profile());
    }

    #[test]
    fn names_of_commands_and_arguments_are_consistent() {
        Cli::command().debug_assert();
    }
}
