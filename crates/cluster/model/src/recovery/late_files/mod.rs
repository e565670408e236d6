//! The changes that an old site made after its reserve's last log entry, and their restore at the promoted reserve.
//!
//! The restore is a merge of two states. [`LatePlan`] compares them outside the log, and `apply` makes each resulting change atomically,
//! if the rows that it was planned for are unchanged. See `docs/design/late-files.md`.
//!
//! | file | subject |
//! |---|---|
//! | `parting` | the recovery that has left the old site behind |
//! | `old_site` | the old site's last state, and which of its files are late |
//! | `progress` | how far the old site's runs had come: the deliveries that are done or in doubt |
//! | `new_site` | what the new site has done since the promotion |
//! | `both_sites` | steps that have run at both sites, or at neither |
//! | `contests` | the record of such steps for the reconciliation |
//! | `plan` | the comparison, and the order of its changes |
//! | `transfers`, `log_rows`, `scanning` | the change for each transfer, its row in the log, and its scanner's verdict |
//! | `names`, `runs`, `ends` | its parts: files and folders, open events, and ended ones |
//! | `memory`, `holders`, `unscanned` | its further parts: guards and the gate, the archive and links, missed scans |
//! | `outlived` | files whose twins the new site may have forgotten |
//! | `metadata` | downloads, times and properties of the files that both sites have |
//! | `outcomes` | answers and closing mails that are still owed |
//! | `marks` | whether a merged row marks its file as undelivered |
//! | `lone_deliveries` | deliveries that are restored without their run |
//! | `proof` | whether the old site's records show all its deliveries |
//! | `receivers` | accounts that must not get late files |
//! | `withdrawals` | access that only the old site has withdrawn |
//! | `subjects` | the fate of each subject of the state |
//! | `omission` | the reasons why an item is left out |
//! | `change`, `tables` | the commands, and the rows that they leave |

mod both_sites;
mod change;
mod contests;
mod ends;
mod holders;
mod log_rows;
mod lone_deliveries;
mod marks;
mod memory;
mod metadata;
mod names;
mod new_site;
mod old_site;
mod omission;
mod outcomes;
mod outlived;
mod parting;
mod plan;
mod progress;
mod proof;
mod receivers;
mod runs;
mod scanning;
mod subjects;
mod tables;
mod transfers;
mod unscanned;
mod withdrawals;

pub use change::{LATE_CHANGES_MAX, LateChange, LateChanges, StageLateContents};
pub(crate) use change::{LateEffect, LateRun, LateTransfer, PlacedFile, RunStart, digest_of_targets};
pub use old_site::OldSiteState;
pub use parting::Parting;
pub use plan::{LateItem, LatePlan, LateVerdict};
pub(crate) use progress::deliveries_from;
pub use progress::{LateDelivery, LateDeliveryState};
pub use tables::{LateKey, LateRecord, LateRemark, LateTables};
