//! One file per top-level command, with its arguments and its implementation. [`crate::program`] lists the exceptions.
//!
//! | file | subject |
//! |---|---|
//! | `join_token`, `nodes`, `primary`, `reserve`, `upgrade`, `clock`, `sync`, `edge`, `parameter` | nodes and the cluster; `nodes` is `flotilla node` |
//! | `grant`, `link` | invitations and password resets; links to files, and file requests |
//! | `file_archive`, `resubmission` | the archive of received and sent files; sending a file again |
//! | `account`, `account_copy`, `account_import`, `account_activity`, `account_settings`, `login`, `group`, `ssh_keys`, `files`, `quarantine`, `erase` | partners and their files |
//! | `route`, `schedule`, `expect`, `guard`, `integration`, `service`, `site`, `pgp`, `as2` | file processing |
//! | `queue`, `processing` | events |
//! | `transfers`, `transfer_export`, `transfer_holds`, `activity`, `receipts`, `record`, `audit`, `audit_chain`, `audit_check`, `audit_status`, `tracking`, `log` | logs |
//! | `who` | connected partners |
//! | `administrator`, `administrator_certificate`, `second_factor`, `api_token`, `approvals`, `session`, `profile` | administrators |
//! | `certificate`, `authority`, `acme`, `secret` | certificates, `ca`, and the cluster secret |
//! | `root_key` | the key that protects a node's cluster secret |
//! | `encryption` | the encryption of stored data, and its keys |
//! | `import`, `migration`, `file_import`, `file_handling` | the move from another server; putting and getting files |
//! | `status`, `doctor`, `zones`, `metrics`, `statistics`, `report`, `reconcile`, `review`, `history` | monitoring |
//! | `configuration`, `configuration_values` | `export` and `apply`, and the values that `apply` reads |
//! | `man_pages` | `man` |
//! | `added`, `sheet`, `member`, `owner`, `settings`, `differences`, `dropped` | code shared by several commands |

pub(crate) mod account;
mod account_activity;
mod account_copy;
pub(crate) mod account_import;
mod account_settings;
pub(crate) mod acme;
pub(crate) mod activity;
mod added;
pub(crate) mod administrator;
mod administrator_certificate;
pub(crate) mod api_token;
pub(crate) mod approvals;
pub(crate) mod as2;
pub(crate) mod audit;
mod audit_chain;
mod audit_check;
mod audit_status;
pub(crate) mod authority;
pub(crate) mod certificate;
pub(crate) mod clock;
pub(crate) mod configuration;
mod configuration_values;
mod differences;
pub(crate) mod doctor;
mod dropped;
pub(crate) mod edge;
pub(crate) mod encryption;
pub(crate) mod erase;
pub(crate) mod expect;
pub(crate) mod file_archive;
mod file_handling;
mod file_import;
pub(crate) mod files;
pub(crate) mod grant;
pub(crate) mod group;
pub(crate) mod guard;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod integration;
pub(crate) mod join_token;
pub(crate) mod link;
pub(crate) mod log;
mod login;
pub(crate) mod man_pages;
mod member;
pub(crate) mod metrics;
pub(crate) mod migration;
pub(crate) mod nodes;
mod owner;
pub(crate) mod parameter;
pub(crate) mod pgp;
pub(crate) mod primary;
pub(crate) mod processing;
pub(crate) mod profile;
pub(crate) mod quarantine;
pub(crate) mod queue;
pub(crate) mod receipts;
pub(crate) mod reconcile;
pub(crate) mod record;
pub(crate) mod report;
pub(crate) mod reserve;
mod resubmission;
pub(crate) mod review;
pub(crate) mod root_key;
pub(crate) mod route;
pub(crate) mod schedule;
mod second_factor;
pub(crate) mod secret;
mod service;
pub(crate) mod session;
mod settings;
mod sheet;
pub(crate) mod site;
pub(crate) mod ssh_keys;
pub(crate) mod statistics;
pub(crate) mod status;
pub(crate) mod sync;
pub(crate) mod tracking;
mod transfer_export;
mod transfer_holds;
pub(crate) mod transfers;
pub(crate) mod upgrade;
pub(crate) mod who;
pub(crate) mod zones;

use anyhow::{Context, Result};
use flotilla_client::ClientError;
use futures::future::LocalBoxFuture;

use self::edge::EdgeCommand;
use self::reserve::ReserveCommand;
use crate::cli::{Cli, Command};
use crate::exit::{USAGE, coded};
use crate::output::Format;
use crate::program::{ProgramCommand, ProgramRunner};
use crate::{completion, demo, table, top};

pub(crate) fn run(cli: Cli, program: ProgramRunner) -> Result<()> {
    // The only crypto provider. Installing it fails only if one is already installed.
    let _ = flotilla_http_client::ring_provider().install_default();
    let format = Format::of(cli.json);
    if cli.is_confirmed || cli.json {
        dropped::never_ask();
    }
    if cli.wide {
        table::show_all();
    }
    if cli.profile.is_some() && !cli.command.takes_profile() {
        return Err(coded(USAGE, "--profile does not apply: this command does not connect to a cluster"));
    }
    let command = match cli.command {
        Command::Init(arguments) => ProgramCommand::Init(arguments),
        Command::Join(arguments) => ProgramCommand::Join(arguments),
        Command::Run(arguments) => ProgramCommand::Run(arguments),
        Command::Start(arguments) => ProgramCommand::Start(arguments),
        Command::Backup(arguments) => ProgramCommand::Backup(arguments),
        Command::Restore(arguments) => ProgramCommand::Restore(arguments),
        Command::Recover(arguments) => ProgramCommand::Recover(arguments),
        Command::Manual(arguments) => ProgramCommand::Manual(arguments),
        Command::Reserve(ReserveCommand::Promote(arguments)) => ProgramCommand::Promote(arguments),
        Command::Reserve(ReserveCommand::Rehearse(arguments)) => ProgramCommand::Rehearse(arguments),
        Command::Reserve(ReserveCommand::LateFiles(arguments)) => ProgramCommand::LateFiles(arguments),
        Command::Edge(EdgeCommand::Run { dir }) => ProgramCommand::RunEdge { dir },
        other => return block_on(Box::pin(dispatch(other, format))),
    };
    program(command, format)
}

/// Runs a command on this thread. The future is boxed, so that the runtime's code is compiled only once.
pub fn block_on(command: LocalBoxFuture<'_, Result<()>>) -> Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?.block_on(command)
}

/// One match, with an arm for each command.
async fn dispatch(command: Command, format: Format) -> Result<()> {
    match command {
        Command::Init(_)
        | Command::Join(_)
        | Command::Run(_)
        | Command::Start(_)
        | Command::Backup(_)
        | Command::Restore(_)
        | Command::Recover(_)
        | Command::Manual(_) => unreachable!("the program runs this command"),
        Command::Edge(command) => edge::run(command, format).await,
        Command::Demo(arguments) => demo::run(&arguments, format).await,
        Command::Status(arguments) => status::run(&arguments, format).await,
        Command::Top(arguments) => top::run(&arguments, format).await,
        Command::JoinToken(command) => join_token::run(command, format).await,
        Command::Param(command) => parameter::run(command, format).await,
        Command::Export(arguments) => configuration::export(arguments, format).await,
        Command::Apply(arguments) => configuration::apply(arguments, format).await,
        Command::Account(command) => account::run(command, format).await,
        Command::Admin(command) => administrator::run(command, format).await,
        Command::ApiToken(command) => api_token::run(command, format).await,
        Command::Approvals(command) => approvals::run(command, format).await,
        Command::Who(arguments) => who::run(arguments, format).await,
        Command::Session(command) => session::run(command, format).await,
        Command::Route(command) => route::run(command, format).await,
        Command::Schedule(command) => schedule::run(command, format).await,
        Command::Expect(command) => expect::run(command, format).await,
        Command::Pgp(command) => pgp::run(command, format).await,
        Command::As2(command) => as2::run(command, format).await,
        Command::Guard(command) => guard::run(command, format).await,
        Command::Quarantine(command) => quarantine::run(command, format).await,
        Command::Grant(command) => grant::run(command, format).await,
        Command::Link(command) => link::run(command, format).await,
        Command::Archive(command) => file_archive::run(command, format).await,
        Command::Tracking(command) => tracking::run(command, format).await,
        Command::Files(command) => files::run(command, format).await,
        Command::Erase(arguments) => erase::run(&arguments, format).await,
        Command::Transfers(command) => transfers::run(command, format).await,
        Command::Record(command) => record::run(command, format).await,
        Command::Receipt(command) => receipts::run(command, format).await,
        Command::Statistics(arguments) => statistics::run(arguments, format).await,
        Command::Reconcile(arguments) => reconcile::run(arguments, format).await,
        Command::Report(arguments) => report::run(arguments, format).await,
        Command::Import(command) => import::run(command, format).await,
        Command::Migration(command) => migration::run(command, format).await,
        Command::Review(command) => review::run(command, format).await,
        Command::History(arguments) => history::run(arguments, format).await,
        Command::Log(arguments) => log::run(arguments, format).await,
        Command::Queue(command) => queue::run(command, format).await,
        Command::Node(command) => nodes::run(command, format).await,
        Command::Ca(command) => authority::run(command, format).await,
        Command::Cert(command) => certificate::run(command, format).await,
        Command::Acme(command) => acme::run(command, format).await,
        Command::Site(command) => site::run(command, format).await,
        Command::Integration(command) => integration::run(command, format).await,
        Command::Group(command) => group::run(command, format).await,
        Command::HostKey(command) => ssh_keys::host_keys(command, format).await,
        Command::Activity(command) => activity::run(command, format).await,
        Command::Audit(command) => audit::run(command, format).await,
        Command::Primary(command) => primary::run(command, format).await,
        Command::Reserve(command) => reserve::run(command, format).await,
        Command::Clock(command) => clock::run(command, format).await,
        Command::Upgrade(command) => upgrade::run(command, format).await,
        Command::Processing(command) => processing::run(command, format).await,
        Command::Sync(command) => sync::run(command, format).await,
        Command::Doctor(arguments) => doctor::run(&arguments, format).await,
        Command::Zones(arguments) => zones::run(&arguments, format).await,
        Command::Secret(command) => secret::run(command, format).await,
        Command::RootKey(command) => root_key::run(command, format).await,
        Command::Encryption(command) => encryption::run(command, format).await,
        Command::Profile(command) => profile::run(command, format).await,
        Command::Completions(arguments) => completion::print_script(&arguments, format),
        Command::Man(arguments) => man_pages::run(&arguments, format),
        Command::Metrics(arguments) => metrics::run(&arguments, format).await,
    }
}

/// Gives a failed call an exit code that indicates whether a retry may help.
pub fn call<T>(answer: Result<T, ClientError>) -> Result<T> {
    answer.map_err(|error| crate::exit::of_call(&error))
}
