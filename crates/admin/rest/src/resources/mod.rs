//! The resources, one module each.
//!
//! | file | subject |
//! |---|---|
//! | `accounts`, `account_import`, `account_search`, `groups`, `sheets`, `ssh_keys`, `partner_factor`, `logins`, `new_password`, `login_state` | partners and their logins |
//! | `files`, `unavailable_files`, `account_sessions`, `connections`, `account_uploads`, `quarantine`, `erasure`, `record_erasure` | their files, sessions and unfinished uploads |
//! | `routes`, `steps`, `dry_run`, `schedules`, `integrations`, `integration_changes`, `integration_search`, `site_checks`, `site_failures`, `site_pause`, `site_probe`, `pgp_keys`, `as2`, `mappings`, `providers` | file processing |
//! | `shared_routes`, `route_reach`, `route_versions` | routes for many accounts; the saved versions of routes |
//! | `route_hazards` | loops, and routes that can double, lose or misdeliver a file |
//! | `route_drafts`, `route_failures` | the checks, the preview and the failed events behind the console's route editor |
//! | `settings_check` | the checks of texts and references that requests and the configuration file share |
//! | `key_cursor` | the pages that continue from a key |
//! | `owner_cursor` | the pages of lists that have some rows for each account |
//! | `settings_form` | a form of the console's settings, saved as one change |
//! | `staging` | the proposal of a change that does not fit in one log entry |
//! | `route_test` | the test of a route on a copy |
//! | `expectations`, `deadlines` | expected files |
//! | `counters` | the correction of a `{counter}` |
//! | `guards` | the memory of `guard` steps |
//! | `reviews` | what expires, and who can log in |
//! | `events`, `event_filter`, `event_view`, `receiver_references`, `event_operations`, `holds`, `causes`, `queue`, `lanes`, `transaction_manager` | the event queue |
//! | `transfers`, `transfer_filter`, `destinations`, `transfer_export`, `activity`, `receipts`, `audit`, `audit_evidence`, `tracking`, `server_log`, `changes` | logs and feeds |
//! | `administrators`, `sessions`, `second_factor`, `api_tokens`, `administrator_certificates` | the users of this API |
//! | `cluster`, `clock`, `servers`, `member_zone`, `primary`, `reserve`, `old_site`, `late_files`, `join`, `join_tokens`, `peers`, `upgrade`, `backup`, `sync`, `parameters`, `configuration` | members and settings |
//! | `certificates`, `certificate_details`, `shared_certificate`, `certificate_authorities`, `acme`, `ssh_host_keys`, `secret`, `encryption` | keys and trust |
//! | `status`, `health`, `doctor`, `zones`, `metrics`, `lane_metrics`, `pass_metrics`, `history_metrics`, `statistics`, `reports`, `reconciliation`, `history` | monitoring |
//! | `grants` | invitations, and the list of all mailed links |
//! | `links` | links to files, and file requests |
//! | `file_contents`, `file_imports`, `import_lists`, `migration` | administrators' own work on files; the move from another server |
//! | `file_archive`, `resubmission` | the archive of received and sent files; sending a file again |
//! | `approvals`, `held_changes`, `approval_mail` | four eyes |
//! | `edge_keys` | pairing an Edge, and taking it over after a restore |
//! | `description` | the API description |

mod account_import;
pub mod account_search;
pub mod account_sessions;
pub mod account_uploads;
pub mod accounts;
pub(crate) mod acme;
pub mod activity;
pub mod administrator_certificates;
pub mod administrators;
pub mod api_tokens;
pub mod approval_mail;
pub mod approvals;
pub mod as2;
pub mod audit;
pub mod audit_evidence;
pub(crate) mod backup;
pub mod causes;
pub mod certificate_authorities;
mod certificate_details;
pub mod certificates;
mod changes;
mod clock;
pub mod cluster;
pub mod configuration;
pub mod connections;
mod counters;
pub mod deadlines;
mod description;
mod destinations;
pub mod doctor;
pub mod dry_run;
mod edge_keys;
pub mod encryption;
mod erasure;
mod event_filter;
pub mod event_operations;
mod event_view;
pub mod events;
pub mod expectations;
pub mod file_archive;
pub mod file_contents;
mod file_imports;
pub mod files;
mod grants;
pub mod groups;
mod guards;
pub(crate) mod health;
mod held_changes;
pub(crate) mod history;
mod history_metrics;
pub mod holds;
mod import_lists;
mod integration_changes;
pub mod integration_search;
pub mod integrations;
mod join;
pub mod join_tokens;
mod key_cursor;
mod lane_metrics;
pub mod lanes;
mod late_files;
pub mod links;
mod login_state;
pub mod logins;
mod mappings;
pub mod member_zone;
mod metrics;
pub mod migration;
mod new_password;
mod old_site;
mod owner_cursor;
pub mod parameters;
pub mod partner_factor;
mod pass_metrics;
pub(crate) mod peers;
pub mod pgp_keys;
pub mod primary;
mod providers;
pub mod quarantine;
mod queue;
pub mod receipts;
mod receiver_references;
pub mod reconciliation;
mod record_erasure;
pub mod reports;
mod reserve;
pub mod resubmission;
pub mod reviews;
pub mod route_drafts;
pub mod route_failures;
mod route_hazards;
mod route_reach;
pub mod route_test;
pub mod route_versions;
pub mod routes;
pub mod schedules;
pub mod second_factor;
pub mod secret;
pub mod server_log;
pub mod servers;
pub mod sessions;
pub(crate) mod settings_check;
pub mod settings_form;
mod shared_certificate;
pub mod shared_routes;
pub mod sheets;
pub mod site_checks;
mod site_failures;
pub mod site_pause;
mod site_probe;
pub mod ssh_host_keys;
pub mod ssh_keys;
mod staging;
pub mod statistics;
mod status;
pub mod steps;
pub mod sync;
mod tracking;
pub mod transaction_manager;
pub mod transfer_export;
mod transfer_filter;
pub mod transfers;
mod unavailable_files;
mod upgrade;
pub mod zones;

use std::str::FromStr;

use actix_web::{HttpRequest, web};
use flotilla_api::Done;
use flotilla_model::{AccountName, Command, EncodedCommand, NameError, Outcome, Rejection, State, VersionedRow};
use flotilla_replicated_log::{Committed, ProposalError};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::server::{Caller, Versioned};

pub(crate) use cluster::standings;
pub(crate) use route_reach::link_warning;

/// Adds the routes of all resources.
pub(crate) fn add(routes: &mut Routes) {
    add_cluster(routes);
    add_partners_and_flows(routes);
    add_logs_and_security(routes);
}

fn add_cluster(routes: &mut Routes) {
    cluster::add(routes);
    primary::add(routes);
    zones::add(routes);
    upgrade::add(routes);
    erasure::add(routes);
    clock::add(routes);
    reserve::add(routes);
    old_site::add(routes);
    late_files::add(routes);
    status::add(routes);
    sync::add(routes);
    doctor::add(routes);
    changes::add(routes);
    servers::add(routes);
    member_zone::add(routes);
    join::add(routes);
    join_tokens::add(routes);
    peers::add(routes);
    transaction_manager::add(routes);
    parameters::add(routes);
    configuration::add(routes);
}

fn add_partners_and_flows(routes: &mut Routes) {
    accounts::add(routes);
    account_import::add(routes);
    groups::add(routes);
    account_sessions::add(routes);
    connections::add(routes);
    logins::add(routes);
    account_uploads::add(routes);
    sheets::add(routes);
    ssh_keys::add(routes);
    partner_factor::add(routes);
    files::add(routes);
    file_contents::add(routes);
    file_imports::add(routes);
    migration::add(routes);
    integrations::add(routes);
    site_probe::add(routes);
    site_pause::add(routes);
    as2::add(routes);
    edge_keys::add(routes);
    routes::add(routes);
    route_test::add(routes);
    shared_routes::add(routes);
    route_versions::add(routes);
    schedules::add(routes);
    expectations::add(routes);
    deadlines::add(routes);
    guards::add(routes);
    counters::add(routes);
    quarantine::add(routes);
    grants::add(routes);
    links::add(routes);
    events::add(routes);
    lanes::add(routes);
}

fn add_logs_and_security(routes: &mut Routes) {
    transfers::add(routes);
    activity::add(routes);
    receipts::add(routes);
    record_erasure::add(routes);
    tracking::add(routes);
    server_log::add(routes);
    statistics::add(routes);
    reports::add(routes);
    reconciliation::add(routes);
    reviews::add(routes);
    history::add(routes);
    audit::add(routes);
    certificates::add(routes);
    acme::add(routes);
    certificate_authorities::add(routes);
    ssh_host_keys::add(routes);
    secret::add(routes);
    encryption::add(routes);
    backup::add(routes);
    administrators::add(routes);
    administrator_certificates::add(routes);
    second_factor::add(routes);
    sessions::add(routes);
    api_tokens::add(routes);
    approvals::add(routes);
    health::add(routes);
    metrics::add(routes);
    description::add(routes);
}

pub(crate) async fn not_found(request: HttpRequest) -> Result<&'static str, ApiError> {
    let path: String = request.path().chars().take(200).collect();
    Err(ApiError::not_found(format!("there is nothing at {path}")))
}

/// Parses a name from the path.
fn name_in_path(text: &str) -> Result<AccountName, ApiError> {
    typed_name(text)
}

/// Parses the name of a group or an integration in a path.
fn typed_name<N: FromStr<Err = NameError>>(text: &str) -> Result<N, ApiError> {
    text.parse().map_err(|error: NameError| ApiError::invalid("name", error.to_string()))
}

/// The response to a change.
fn done(applied: &Committed) -> web::Json<Done> {
    let version = match applied.outcome {
        Outcome::Version(version) => Some(version),
        _ => None,
    };
    web::Json(Done {
        still_valid: Vec::new(),
        remedies: Vec::new(),
        still_held: Vec::new(),
        version,
        log_index: applied.index,
    })
}

/// The response to a change of a versioned row.
fn changed(applied: &Committed) -> Versioned<Done> {
    let web::Json(document) = done(applied);
    Versioned { version: document.version, document }
}

/// The maximum number of attempts at an update that conflicts with concurrent changes.
const AMENDS_MAX: usize = 8;

/// Updates a row based on its current value. `make` builds the command from a state, and also returns the row's version in that state. If
/// the row changes in the meantime, the update is retried unless the caller specified a version.
async fn amend(
    admin: &Admin,
    caller: &Caller,
    expected_version: Option<u64>,
    make: impl Fn(&State) -> Result<(u64, MakeCommand), ApiError>,
) -> Result<Committed, ApiError> {
    for _ in 0..AMENDS_MAX {
        let (version, command) = make(&admin.fresh_view().await?.state)?;
        match admin.propose(caller, command(expected_version.unwrap_or(version))).await? {
            Err(ProposalError::Rejected(Rejection::VersionConflict { .. })) if expected_version.is_none() => {}
            answer => return answer.map_err(|error| caller.shown(&admin.view().state, ApiError::from(error))),
        }
    }
    Err(ApiError::new(Code::Unavailable, "the resource is being changed concurrently").remedy("try again"))
}

/// Builds a command for a given row version.
type MakeCommand = Box<dyn FnOnce(u64) -> Command>;

/// Adds a version condition to a command that has no field for one.
fn if_version(row: VersionedRow, expected_version: Option<u64>, command: Command) -> Command {
    match expected_version {
        Some(expected_version) => Command::IfVersion { row, expected_version, command: EncodedCommand::new(&command) },
        None => command,
    }
}

/// The limits on the rows returned and the rows examined per page. A filter with few matches can therefore produce a short page.
const PAGE_ROWS_MAX: usize = 1000;
const PAGE_ROWS_DEFAULT: usize = 50;
const SCANNED_ROWS_MAX: usize = 20_000;

fn page_size(limit: Option<usize>) -> Result<usize, ApiError> {
    checked_limit(limit.unwrap_or(PAGE_ROWS_DEFAULT), PAGE_ROWS_MAX)
}

fn checked_limit(limit: usize, most: usize) -> Result<usize, ApiError> {
    if (1..=most).contains(&limit) {
        return Ok(limit);
    }
    Err(ApiError::invalid("limit", format!("the limit must be between 1 and {most}")))
}
