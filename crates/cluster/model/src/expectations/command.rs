//! The commands that concern expected files, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::changes::{advance_deadlines, put_expectation};
use crate::{AccountName, DeadlinePlan, Expectation, ExpectationKey, NodeId, Outcome, Rejection, State};

/// A command that concerns expected files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ExpectationCommand {
    /// Creates or replaces an expectation.
    PutExpectation {
        key: ExpectationKey,
        expectation: Box<Expectation>,
        expected_version: Option<u64>,
        now_ms: u64,
    },
    RemoveExpectation {
        key: ExpectationKey,
        expected_version: Option<u64>,
    },
    /// Judges an account's deadlines of one expectation, and sets the next one. `node` may claim the mail first.
    AdvanceDeadlines {
        account: AccountName,
        key: ExpectationKey,
        plan: Option<DeadlinePlan>,
        node: NodeId,
        now_ms: u64,
    },
}

impl ExpectationCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PutExpectation { key, expectation, expected_version, now_ms } => {
                put_expectation(state, key, expectation, *expected_version, *now_ms)
            }
            Self::RemoveExpectation { key, expected_version } => {
                state.expectations.remove_expectation(key, *expected_version)
            }
            Self::AdvanceDeadlines { account, key, plan, node, now_ms } => {
                advance_deadlines(state, (account.clone(), key.clone()), plan.as_ref(), *node, *now_ms)
            }
        }
    }
}
