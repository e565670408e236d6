//! The pages, one module each.
//!
//! | file | subject |
//! |---|---|
//! | `overview`, `first_steps`, `attention`, `search`, `statistics` | the start page, and entry points to the other pages |
//! | `files`, `file`, `case`, `expected_files`, `expectations`, `quarantine`, `activity`, `connections`, `receipts`, `reconciliation`, `report` | file tracking, and partner activity |
//! | `queue`, `event`, `bulk`, `control`, `schedules` | events, the nodes that process them, and schedules |
//! | `accounts`, `partner_login`, `groups`, `sheets`, `routes`, `sites`, `as2`, `integrations`, `services` | partners, their routes, and the company's systems |
//! | `setup`, `cluster`, `parameters`, `certificates`, `host_keys`, `backup`, `secret` | the cluster and its keys |
//! | `switch_on` | the offer to switch on a feature that is off |
//! | `links` | links to files, and file requests |
//! | `reviews`, `migration` | what expires, and who can log in |
//! | `file_archive`, `resubmission` | the archive, and the question before a file is sent again |
//! | `doctor`, `log`, `audit` | diagnostics and logs |
//! | `administrators`, `approvals`, `login`, `sign_on`, `providers`, `password`, `second_factor` | administrators and their logins |

mod accounts;
mod activity;
mod administrators;
mod approvals;
mod as2;
mod attention;
mod audit;
mod backup;
mod bulk;
mod case;
mod certificates;
mod cluster;
mod connections;
mod control;
mod doctor;
mod event;
mod expectations;
mod expected_files;
mod file;
mod file_archive;
mod files;
mod first_steps;
mod groups;
mod host_keys;
mod integrations;
mod links;
mod log;
mod login;
mod migration;
mod overview;
mod parameters;
mod partner_login;
mod password;
mod providers;
mod quarantine;
mod queue;
mod receipts;
mod reconciliation;
mod report;
mod resubmission;
mod reviews;
mod routes;
mod schedules;
mod search;
mod second_factor;
mod secret;
mod services;
mod setup;
mod sheets;
mod sign_on;
mod sites;
mod statistics;
mod switch_on;

use actix_web::web;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::error::ApiError;
use crate::form::filled;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .configure(login::configure)
        .configure(sign_on::configure)
        .configure(password::configure)
        .configure(second_factor::configure)
        .configure(overview::configure)
        .configure(search::configure)
        .configure(attention::configure)
        .configure(cluster::configure)
        .configure(queue::configure)
        .configure(bulk::configure)
        .configure(event::configure)
        .configure(files::configure)
        .configure(file::configure)
        .configure(resubmission::configure)
        .configure(file_archive::configure)
        .configure(links::configure)
        .configure(switch_on::configure)
        .configure(activity::configure)
        .configure(connections::configure)
        .configure(receipts::configure)
        .configure(statistics::configure)
        .configure(reconciliation::configure)
        .configure(report::configure)
        .configure(reviews::configure)
        .configure(migration::configure)
        .configure(control::configure)
        .configure(setup::configure)
        .configure(secret::configure)
        .configure(backup::configure)
        .configure(host_keys::configure)
        .configure(parameters::configure)
        .configure(certificates::configure)
        .configure(sheets::configure)
        .configure(accounts::configure)
        .configure(partner_login::configure)
        .configure(groups::configure)
        .configure(integrations::configure)
        .configure(routes::configure)
        .configure(schedules::configure)
        .configure(expected_files::configure)
        .configure(expectations::configure)
        .configure(services::configure)
        .configure(sites::configure)
        .configure(as2::configure)
        .configure(quarantine::configure)
        .configure(administrators::configure)
        .configure(approvals::configure)
        .configure(audit::configure)
        .configure(log::configure)
        .configure(doctor::configure);
}

/// Parses a time from a form as UTC. Browsers send it without seconds or a time zone.
fn time(field: &'static str, text: &str) -> Result<Option<Timestamp>, ApiError> {
    let Some(text) = filled(text) else { return Ok(None) };
    let parsed = text.parse::<Timestamp>().or_else(|_| {
        let at = text.parse::<DateTime>()?;
        Ok(at.to_zoned_datetime(TimeZone::UTC)?.timestamp())
    });
    let wrong =
        |_: jiff::Error| ApiError::invalid(field, "this is not a valid time").remedy("use the format 2026-11-27T08:00");
    parsed.map(Some).map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::time;

    #[test]
    fn times_are_parsed_in_the_format_that_browsers_send() {
        for text in ["2026-11-27T08:00", "2026-11-27T08:00:00Z", "2026-11-27T09:00:00+01:00"] {
            assert_eq!(time("since", text).unwrap().unwrap().to_string(), "2026-11-27T08:00:00Z");
        }
        assert!(time("since", " ").unwrap().is_none() && time("since", "yesterday").is_err());
    }
}
