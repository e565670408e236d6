//! The meaning of steps, without I/O. The workers and the dry run both use it, so a preview shows what a run does.
//!
//! | file | subject |
//! |---|---|
//! | `check` | settings, order and references of steps |
//! | `placeholders`, `names` | the names of results |
//! | `counters` | the values of `{counter}` after a restore |
//! | `selection` | the files of `select` and `wait-for` |
//! | `schedule` | times, and missed runs |
//! | `plan` | the dry run |

mod check;
mod counters;
mod names;
mod placeholders;
mod plan;
mod schedule;
mod selection;

pub use check::{Reference, action_of, check_order, references, step_of};
pub use counters::{CounterGap, counter_gaps};
pub use names::Naming;
pub use placeholders::Placeholders;
pub use plan::Plan;
pub use schedule::{Times, repeats_files};
pub use selection::{SELECTED_MAX, Selection, awaited, matches_any, selected};
