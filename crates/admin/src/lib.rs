//! Administration: REST over HTTPS on the admin port, the web console, health and metrics.
//!
//! The server knows the replicated log and what the node publishes about itself ([`NodeFacts`]); it knows no actors. The JSON types and the
//! client are in `flotilla_client`. Any node answers; a change is a command in the log.
//!
//! | file | subject |
//! |---|---|
//! | `server`, `problems` | the port, what all requests share, and errors |
//! | `session`, `login_guard`, `second_factor`, `api_token`, `join` | logins, and tokens for programs and new members |
//! | `resources`, `listing` | REST |
//! | `interface`, `reader` | its description, and the pages made of that |
//! | `console` | the web console |
//! | `nodes`, `statuses`, `history`, `server_log`, `doctor` | requests to single nodes, and what is made of their answers |
//! | `certificates`, `acme` | checks of certificates and of orders from public CAs |
//! | `backup`, `changes`, `statistics`, `webhook` | contents of backups, live changes, figures and webhooks |
//! | `ports` | what the server needs from the node |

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

/// The OpenAPI document of this interface, as `GET openapi.json` answers it.
pub fn openapi_json() -> String {
    String::from_utf8_lossy(&interface::document().json).into_owned()
}
