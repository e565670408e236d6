//! The gateway over real HTTPS on loopback, with real blob stores in temporary folders and a real state behind a log held in
//! memory.
//!
//! | file | subject |
//! |---|---|
//! | `upload`, `download`, `listing`, `webdav`, `paths` | files by each method, and paths that must be refused |
//! | `resumable`, `tus_extensions` | resumable uploads |
//! | `events` | application events |
//! | `page` | the page for browsers |
//! | `guests` | the guests' door, invitations and password resets |
//! | `links` | links to files, and file requests |
//! | `receipts` | signed receipts |
//! | `access`, `logins`, `refused_logins`, `password_rules`, `own_factor`, `connections` | logins and their records, connection limits, graceful shutdown |
//! | `limits` | XML, times and responses at and beyond their limits |
//! | `clients_address` | load balancers, and pages of other web sites |
//! | `overview` | the states, refusals, languages and brand on the partner's page |
//! | `outcome` | changes while the log fails |
//! | `curl`, `rclone` | the real clients |
//! | `rig`, `nodes`, `log`, `raw` | test fixtures: a gateway, blob stores, a log in memory, a raw connection |

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod access;
mod clients_address;
mod connections;
mod curl;
mod download;
mod events;
mod guests;
mod limits;
mod links;
mod listing;
mod log;
mod logins;
mod nodes;
mod outcome;
mod overview;
mod own_factor;
mod page;
mod password_rules;
mod paths;
mod raw;
mod rclone;
mod receipts;
mod refused_logins;
mod resumable;
mod rig;
mod tus_extensions;
mod upload;
mod webdav;
