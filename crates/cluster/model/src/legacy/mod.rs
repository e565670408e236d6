//! The positional forms in which releases up to 0.8 store the rows that people edit, and their commands. Only the code that encodes
//! commands and snapshots uses these forms. The last two files serve the logs and open requests of release 0.9. See `docs/design/stored-rows.md`.
//!
//! The types here are frozen: their fields, variants and order define both the bytes and the digests of earlier releases.
//!
//! | file | subject |
//! |---|---|
//! | `people` | accounts, groups and administrators, and the markers in their password hashes |
//! | `routes` | routes, and the twin variants of their steps |
//! | `integrations` | integrations |
//! | `commands` | the commands that carry these rows, and the twins of commands |
//! | `rows` | the layouts of transfers, runs, activity and other numerous rows, which every release writes |
//! | `rules` | the questions that `apply` asks when it replays a log from before release 0.10 |
//! | `parameter_areas` | how four eyes sorts parameters without their declarations |
//! | `raising` | the commands that raise such formats |
//! | `snapshots` | the rows that snapshots up to version 18 store in another form |
//! | `audit_rows`, `request_values` | the texts of audit rows, and the values of requests for approval, up to release 0.9 |

mod audit_rows;
mod commands;
mod integrations;
mod parameter_areas;
mod people;
mod raising;
mod request_values;
mod routes;
mod rows;
mod rules;
pub(crate) mod snapshots;

use std::hash::{Hash, Hasher};

use serde::Serialize;

use crate::administrators::Administrator;
use crate::integrations::Integration;
use crate::partners::{Account, PartnerGroup};
use crate::routes::Route;

pub(crate) use audit_rows::{audit_text, cut_audit_row};
pub use commands::LegacyRunChange;
pub(crate) use commands::{CommandForm, NamedTwin, OldCommand};
pub(crate) use parameter_areas::undeclared_area;
pub use raising::SnapshotHead;
pub(crate) use raising::unrecorded_formats;
pub(crate) use request_values::{OldValues, changed_values_in_words};
pub(crate) use rows::{OptionWith, packed_bytes};
pub(crate) use rules::{
    attempts_since_ms, checks_references, compares_keyholders, describes_changes, ends_sessions_with_factor,
    has_arrivals, has_automation, has_folders, has_full_records, has_gate, has_grants, has_implied_folders, has_limits,
    has_partner_texts, has_request_outlines, has_send_follow_ups, marks_since_ms, names_abandoned_files,
    records_login_uses, records_manual_changes, records_vacancies, refuses_similar_accounts,
};

/// A value that earlier releases store in a positional form.
pub(crate) trait HasOldForm: PartialEq + Sized {
    type Old: Clone;

    /// Leaves out whatever the old form cannot hold.
    fn to_old_lossy(&self) -> Self::Old;

    fn from_old(old: Self::Old) -> Self;

    /// Returns `None` if the old form would lose something. The conversion back decides this, so a new field cannot be overlooked.
    fn to_old(&self) -> Option<Self::Old> {
        let old = self.to_old_lossy();
        (Self::from_old(old.clone()) == *self).then_some(old)
    }
}

/// Hashes a row as earlier releases do, so that the digests of two releases are equal. Only a row that they cannot store is hashed by its
/// named encoding.
fn hash<T: HasOldForm<Old: Hash> + Serialize>(row: &T, hasher: &mut impl Hasher) {
    match row.to_old() {
        Some(old) => old.hash(hasher),
        None => crate::named::encode(row).ok().hash(hasher),
    }
}

macro_rules! hashed_in_old_form {
    ($($row:ty),*) => {$(
        impl Hash for $row {
            fn hash<H: Hasher>(&self, hasher: &mut H) {
                hash(self, hasher);
            }
        }
    )*};
}

hashed_in_old_form!(Account, Administrator, PartnerGroup, Route, Integration);
