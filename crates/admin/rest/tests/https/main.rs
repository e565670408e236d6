//! Black-box tests of the admin server, over real HTTPS on loopback and with the real state machine.
//!
//! | file | subject |
//! |---|---|
//! | `access`, `sessions`, `lockout`, `refusals`, `second_factor`, `login_rules`, `api_tokens`, `client_certificates`, `delegates`, `business_units`, `sheets` | logins and rights |
//! | `accounts`, `account_import`, `account_settings`, `partner_logins`, `partner_settings`, `integration_changes`, `account_activity`, `routes_by_kind`, `shared_routes`, `checked_settings`, `dry_runs` | partners, routes and dry runs |
//! | `events`, `event_filters`, `event_changes`, `releases`, `lanes` | the event queue |
//! | `read_only_endpoints`, `joining`, `peers`, `member_zone`, `removals`, `set_up`, `parameters`, `certificates`, `encryption`, `consensus` | the cluster |
//! | `audit`, `audit_evidence`, `audit_reads`, `changes`, `history`, `receipts`, `reports`, `reviews`, `server_log` | logs and streams |
//! | `requests`, `conditions`, `description`, `several_nodes`, `keyed_pages` | HTTP and the client |
//! | `configuration`, `configuration_emergencies`, `configuration_pitfalls`, `configuration_services` | the configuration as one file |
//! | `expectations` | expected files and their deadlines |
//! | `invitations` | invitations, also from a file |
//! | `permits` | effects on contents and keys |
//! | `approvals` | four eyes |
//! | `sign_ons` | the people behind credentials |
//! | `alerts` | the operators' alerts |
//! | `as2` | AS2 partners and identities |
//! | `route_tests` | tests of routes on a copy |
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod access;
mod account_activity;
mod account_import;
mod account_settings;
mod accounts;
mod alerts;
mod api_tokens;
mod approvals;
mod as2;
mod audit;
mod audit_evidence;
mod audit_reads;
mod business_units;
mod certificates;
mod changes;
mod checked_settings;
mod client_certificates;
mod conditions;
mod configuration;
mod configuration_emergencies;
mod configuration_pitfalls;
mod configuration_services;
mod consensus;
mod delegates;
mod description;
mod dry_runs;
mod encryption;
mod event_changes;
mod event_filters;
mod events;
mod expectations;
mod history;
mod integration_changes;
mod invitations;
mod joining;
mod keyed_pages;
mod lanes;
mod lockout;
mod login_rules;
mod member_zone;
mod parameters;
mod partner_logins;
mod partner_settings;
mod peers;
mod permits;
mod read_only_endpoints;
mod receipts;
mod refusals;
mod releases;
mod removals;
mod reports;
mod requests;
mod reviews;
mod route_tests;
mod routes_by_kind;
mod second_factor;
mod server_log;
mod sessions;
mod set_up;
mod several_nodes;
mod shared_routes;
mod sheets;
mod sign_ons;

use flotilla_test_admin_server::{browser, harness, queue, scenes};
