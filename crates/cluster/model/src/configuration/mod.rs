//! The configuration as a whole: changes of many items in one step, references between items, and changes by hand.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `access` | the declarations of which settings give or withdraw access |
//! | `batches` | many changes that take effect together |
//! | `draft` | the work of a large batch, in steps before its commit |
//! | `references` | the settings that name an account, a group or an integration |
//! | `manual` | changes by hand, which a configuration file must not undo |
//! | `account_import` | many new accounts in one step |
//! | `audit_rows` | changes that are too large for the audit log |
//! | `staging` | the staged parts of batches and imports |
//! | `snapshot` | the tables in a snapshot, and their digests |

pub(crate) mod access;
mod account_import;
mod audit_rows;
mod batches;
mod command;
mod draft;
mod manual;
mod references;
mod rejection;
pub(crate) mod snapshot;
mod staging;

use crate::table::Table;

use crate::correction::Correction;
pub use crate::routes::{RouteInUse, routes_in_use};
pub use access::AccessDeclaration;
pub(crate) use account_import::import_accounts;
pub use audit_rows::check_audit_room;
pub use batches::batch_of;
pub(crate) use batches::{commit_batch, configuration_digest, forget_account_in_routes};
pub use command::ConfigurationCommand;
pub(crate) use draft::{
    FollowUpEffect, SMALL_BATCH_MAX, adopt_import, drafted_comparison, forget_abandoned_draft, forget_draft_of,
};
pub use draft::{draft_position, next_draft_step, order_for_draft, upload_wait_of_request, upload_waits};
use manual::ManualChanges;
pub use manual::{ConfigurationItem, FileItem, ManualReview, OverwrittenChange, Stated, settlement, undone_by_request};
pub(crate) use manual::{note_manual_account, noting_manual_changes, only_withdraws_access};
pub(crate) use references::has_lost_references;
pub use references::{
    PendingUsers, Reference, Users, is_later_account, later_accounts_of, missing_accounts, pending_users,
    routes_of_account, routes_to_any_account, senders_to, users_of_account, users_of_group, users_of_integration,
};
pub use rejection::ConfigurationRejection;
pub(crate) use staging::{stage_part, staging_commands_for, unstage_for};

/// The record of the changes that were made by hand.
#[derive(Clone, Default)]
pub struct Configuration {
    manual_changes: Table<ConfigurationItem, ManualChanges>,
    /// A cache, which is not stored and may differ between nodes.
    draft: Option<std::sync::Arc<draft::BatchDraft>>,
    /// `None` except in the state of a draft.
    postponed: Option<Vec<FollowUpEffect>>,
    /// Set only within a commit, while it applies consecutive removals of accounts. Not stored.
    is_removing_accounts: bool,
    /// Set only in a draft's states, which lack the tokens and requests that show who is behind its author. Not stored.
    pub(crate) drafted_co_makers: Option<Vec<crate::grants::CredentialMaker>>,
}

impl Configuration {
    pub(crate) fn redate(&mut self, by: Correction) {
        self.manual_changes.change_all(|row| row.times_mut().for_each(|at_ms| by.redate(at_ms)));
    }
}
