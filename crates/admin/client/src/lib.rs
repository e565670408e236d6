//! The client side of the admin REST API: its JSON types ([`api`]) and a typed client ([`Client`]).
//!
//! The server (`flotilla-rest`), the command line, the load harness and the tests use this crate, so it must stay small: no web server,
//! no consensus.
//!
//! | module | holds |
//! |---|---|
//! | `alerts` | alerts derived from a cluster's status, shared by the console and `flotilla top` |
//! | `api` | the JSON types of all resources |
//! | `client` | [`Client`]: a method for each request, and failover between nodes |
//! | `local_token` | [`LocalToken`]: the login of programs that can read a node's folder |
//! | `member_login` | [`MemberLogin`]: the equivalent login for other nodes, while that node is down |
//! | `parameter_file` | parameters as a file: export, comparison, import |
//! | `settings` | settings of steps and services as users type them |
//! | `stored_times` | times in stored settings, which release 0.8 reads differently |
//! | `json_text` | indented JSON with the original digits and order of keys |

pub mod alerts;
pub mod api;
mod client;
pub mod json_text;
mod local_token;
mod member_login;
pub mod parameter_file;
pub mod settings;
pub mod stored_times;

pub use client::{AnswerReader, Client, ClientError, Endpoints, Login};
pub use local_token::{LocalToken, LocalTokenError};
pub use member_login::{MemberLogin, MemberLoginError, member_of};
