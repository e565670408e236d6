//! Evaluation of the certificates that nodes report: whether the cluster accepts a certificate, which certificate each port presents, and
//! whether switching an alias or removing a member would cut off a node or its operators.

mod departure;
mod switch;
mod verdict;

pub(crate) use departure::check_departure;
pub(crate) use switch::{check_switch, is_switch};
pub(crate) use verdict::{UNKNOWN_END, Verdicts};
