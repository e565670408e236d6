//! Administration: REST over HTTPS on the admin port, the web console, health and metrics.
//!
//! The server depends on the replicated log and on the status that the node publishes ([`NodeFacts`]), but not on the actors. The JSON
//! types are in `flotilla_api`, and the client is in `flotilla_client`. Any node can serve a request; each change is a command in the log.
//!
//! | file | subject |
//! |---|---|
//! | `server`, `problems` | the listener, common request handling, and errors |
//! | `session`, `login_guard`, `second_factor`, `api_token`, `join` | logins, and tokens for programs and new members |
//! | `resources`, `listing` | the REST API |
//! | `interface`, `reader` | the API description, and the pages generated from it |
//! | `console` | the web console |
//! | `nodes`, `statuses`, `history`, `server_log`, `doctor` | requests to individual nodes, and the evaluation of their responses |
//! | `certificates`, `acme` | checks of certificates and of orders from public CAs |
//! | `backup`, `changes`, `statistics`, `webhook` | backup contents, live changes, statistics and webhooks |
//! | `ports` | the interfaces that the server needs from the node |

mod acme;
mod api_token;
mod backup;
mod certificates;
mod changes;
mod console;
mod doctor;
mod error;
mod history;
mod interface;
pub mod join;
mod listing;
mod login_guard;
pub mod nodes;
mod ports;
mod problems;
mod reader;
mod resources;
mod second_factor;
mod server;
mod server_log;
mod session;
mod statistics;
mod statuses;
mod webhook;

pub use acme::{acme_context, acme_directory_and_profile};
pub use ports::{ContentSource, ContentStream, NodeFacts, PeerFacts, SyncFacts, WantedContent};
pub use problems::reference_page as problems_page;
pub use second_factor::second_factor_context;
pub use server::{Admin, AdminParts, AdminServer, StartError};
pub use webhook::{WEBHOOK_KEY_CONTEXT, webhook_notice};

/// The OpenAPI document of this API, as returned by `GET openapi.json`.
pub fn openapi_json() -> String {
    String::from_utf8_lossy(&interface::document().json).into_owned()
}
