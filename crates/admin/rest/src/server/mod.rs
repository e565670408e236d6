//! The admin server: HTTPS on its own port.
//!
//! Any node can serve any request; changes reach all nodes through the log. Every resource below `/api/v2.0/` requires an administrator or
//! the node's own token, except `cluster/join` and `cluster/discovery`, which require a join token or the join secret. `/livez` and `/readyz`
//! report only health and need no credentials. `/metrics` requires credentials.
//!
//! | file | subject |
//! |---|---|
//! | `start`, `context` | the port, and the state that handlers share |
//! | `waiting` | the port of a node that has no cluster yet |
//! | `connection` | TLS, and the limit on unauthenticated connections |
//! | `authenticate`, `client_certificate`, `browser_headers` | the identity of the caller |
//! | `permits` | the effects that the caller may have |
//! | `stale_state` | requests to a node without a majority |
//! | `body`, `merge_patch` | request bodies |
//! | `event_stream` | responses with server-sent events |
//! | `precondition`, `idempotency` | conditional and repeated requests |
//! | `administrator_use` | the record of each administrator's last use |
//! | `reads` | the record of reads of partners' data |

mod administrator_use;
mod authenticate;
mod body;
mod browser_headers;
mod client_certificate;
mod connection;
mod context;
pub(crate) mod event_stream;
mod idempotency;
mod merge_patch;
mod permits;
mod precondition;
mod reads;
mod stale_state;
mod start;
mod waiting;

pub use authenticate::{
    Administer, AdministerOf, Anybody, Caller, Credential, Operate, OperateOf, PASSWORD_PATH, Read, ReadOf, Scope,
    identify, identify_with, idle_timeout, must_enrol, remote_address, session_end, session_of,
};
pub(crate) use authenticate::{
    LOCKED, bad_credentials, check_password, checked_reason, has_password_expired, new_password_first,
    refuse_other_sites,
};
pub(crate) use body::LargeBody;
pub use body::{Body, read as read_body, read_large_form};
pub use context::{Admin, AdminParts};
pub use flotilla_clock::now_ms;
pub use idempotency::IdempotencyKey;
pub(crate) use idempotency::IdempotentCreation;
pub(crate) use merge_patch::{MergePatch, Patch};
pub use permits::{EventDataKeys, GuardedCredentials, GuardedNodes, GuardedPorts, GuardedSecretHandle};
pub(crate) use permits::{GuardedSecrets, SealedKind, StaffAction, StaffOperation, StaffPermit, check_requester};
pub(crate) use precondition::tag;
pub use precondition::{IfFingerprint, IfMatch, Precondition, Tagged, Versioned};
pub use reads::{PartnerData, REST_READS, RecordedReads, record_read};
pub use stale_state::lacks_majority;
pub(crate) use stale_state::require_trusted_state;
pub use start::{AdminServer, ConsoleRoutes, StartError};
pub use waiting::{WaitingServer, WaitingStatus};
