//! Bounds the memory of bodies that are read whole. A limit on one body's bytes does not do that: many bodies arrive at the same time,
//! and a parsed tree can be a hundred times as large as its text.
//!
//! The budgets belong to the process. Each kind of sender has its own, so that strangers cannot use up that of a provider.

mod budget;
mod json;

use tokio::sync::{Mutex, MutexGuard};

pub use budget::{BudgetFull, MemoryBudget, MemoryReservation};
pub use json::JsonCounts;

/// The connection's own buffers are larger than such a body.
pub const SMALL_BODY_BYTES: usize = 16 << 10;

/// Forms before login, including SAML responses, and AS2 receipts.
pub static ANONYMOUS_BODIES: MemoryBudget = MemoryBudget::new(32 << 20, SMALL_BODY_BYTES);
pub static WEBDAV_BODIES: MemoryBudget = MemoryBudget::new(16 << 20, SMALL_BODY_BYTES);
pub static SCIM_BODIES: MemoryBudget = MemoryBudget::new(32 << 20, SMALL_BODY_BYTES);
/// Ordinary bodies of the REST API and the console, until their trees have room.
pub static ADMIN_BODIES: MemoryBudget = MemoryBudget::new(16 << 20, SMALL_BODY_BYTES);
/// The trees of those bodies, until their requests end.
pub static ADMIN_TREES: MemoryBudget = MemoryBudget::new(64 << 20, 64 << 10);
/// Imports, configuration files and the console's uploads.
pub static LARGE_ADMIN_BODIES: MemoryBudget = MemoryBudget::new(96 << 20, 0);
/// The lists of members of large ZIP downloads. The largest list takes 66 MiB.
pub static LARGE_ARCHIVE_MEMBERS: MemoryBudget = MemoryBudget::new(80 << 20, 0);
/// Partners' reconciliations, until their clients have read them. The slot of a large request covers the first MiB.
pub static RECONCILIATION_RESPONSES: MemoryBudget = MemoryBudget::new(32 << 20, 1 << 20);

pub type LargeTreeTurn = MutexGuard<'static, ()>;

/// Waits for the right to build a tree that may take hundreds of megabytes. The holder must not wait for a second turn.
pub async fn large_tree_turn() -> LargeTreeTurn {
    static TURN: Mutex<()> = Mutex::const_new(());
    TURN.lock().await
}
