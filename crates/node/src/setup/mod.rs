//! Creating a node: the first of a cluster (`init`) or an additional one (`join`).
//!
//! | file | subject |
//! |---|---|
//! | `init`, `join`, `restore`, `recover` | the four ways to create a node |
//! | `start` | chooses between `init` and `join` for an empty folder, by asking the peers |
//! | `promote` | makes a reserve the first node of a new main site |
//! | `location`, `preflight` | its folder and ports, and checks before anything is created |
//! | `trust` | its CA and certificate |

mod init;
mod join;
mod location;
mod preflight;
mod promote;
mod recover;
pub(crate) mod restore;
mod start;
mod trust;

pub(crate) use init::random_number;
pub use init::{InitError, InitOptions, InitReport, init};
pub use join::{JoinError, JoinOptions, JoinReport, Permission, join};
pub use location::NodeLocation;
pub use preflight::{Obstacle, Obstacles};
pub(crate) use promote::finish_promotion;
pub use promote::{
    LateFile, LateFiles, LateFilesOptions, LateRestoreError, Lateness, OldNodeState, OldNodeStatus, PreparedPromotion,
    PromoteError, PromoteOptions, PromotionFindings, PromotionPlan, RestoreResult, RestoredItem, RestoredLateFiles,
    late_files, prepare_promotion, rehearse, restore_late_files,
};
pub use recover::{
    ContentTotals, Findings, ListedEntry, Loss, MissingFile, RecoverError, RecoverOptions, Recovery, RecoveryPlan,
    rehearse_replay,
};
pub use restore::{
    ContinuedCounter, FirstNode, FollowUp, RestoreError, RestoreOptions, RestoreReport, Room, SafeguardOptions,
    Verified, lost_key_warning, restore, unopened_data_keys, verify,
};
pub use start::{CreatedNode, EmptyNode, StartError, StartOptions};
pub(crate) use trust::CLUSTER_ALIAS;
