//! The checks of a run: one file per invariant.
//!
//! | file | subject |
//! |---|---|
//! | `acknowledged` | responses to clients were correct |
//! | `digests`, `leaders` | equal states at an index, one leader in a term |
//! | `completions`, `order`, `work` | events end once, in order, and never run twice concurrently |
//! | `zones` | files and votes survive the loss of any zone |
//! | `panics` | no task panics |

mod acknowledged;
mod completions;
mod digests;
mod leaders;
mod order;
pub(crate) mod panics;
mod work;
mod zones;

pub(crate) use acknowledged::{ACCOUNT, Acknowledged, Key};
pub(crate) use order::check_order;
pub(crate) use work::check_leases;
pub(crate) use zones::check_voters;

#[derive(Default)]
pub(crate) struct Oracles {
    pub(crate) acknowledged: Acknowledged,
    pub(crate) completions: completions::Completions,
    pub(crate) digests: digests::Digests,
    pub(crate) leaders: leaders::Leaders,
    pub(crate) work: work::Work,
    pub(crate) zones: zones::ZoneCopies,
}
