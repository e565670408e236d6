//! The model from outside.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod account_options;
mod acme;
mod activity;
mod api_tokens;
mod audit;
mod automation;
mod carried;
mod common;
mod copies;
mod deduplication;
mod disabling;
mod drawn;
mod files;
mod folders;
mod formats;
mod golden;
mod integrations;
mod journal;
mod lanes;
mod listing;
mod login;
mod operators;
mod ordering;
mod partner_sessions;
mod people_of_accounts;
mod properties;
mod publishing;
mod queue;
mod restored;
mod resubmission;
mod setup;
mod shared_folders;
mod snapshots;
mod ssh;
mod times;
mod uploads;
