//! Plans and judges the deadlines of expected files. All progress is in the state, so a new primary continues where the previous one stopped.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::NodeId;
use flotilla_routes::DeadlinePlanner;
use tokio::task::JoinError;

use super::Automation;

/// The limit on commands in one log entry.
const COMMANDS_MAX: usize = 250;

impl Automation {
    pub(super) async fn judge_deadlines(self) {
        let mut planner = DeadlinePlanner::default();
        let mut has_more = false;
        loop {
            if !std::mem::take(&mut has_more) {
                tokio::time::sleep(Duration::from_millis(1001 - now_ms() % 1000)).await;
            }
            let state = self.log.view().state;
            if !self.is_primary() || (state.expectations.is_empty() && state.expectations.watches().is_empty()) {
                continue;
            }
            // This node's time follows a correction a moment after the log's.
            if flotilla_clock::is_in_doubt() && state.formats().has(flotilla_model::Feature::SafeRecovery) {
                continue;
            }
            let before = state.expectations.watches().digest();
            let working = state.members.values().filter(|member| member.is_full() && member.is_up());
            let mut nodes: Vec<NodeId> = working.map(|member| member.id).collect();
            if nodes.is_empty() {
                nodes.push(self.node);
            }
            let planning = tokio::task::spawn_blocking(move || {
                (planner.commands(&state, &nodes, now_ms(), COMMANDS_MAX), planner)
            });
            let commands;
            (commands, planner) = match planning.await.map_err(JoinError::try_into_panic) {
                Ok(planned) => planned,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The node is stopping.
                Err(Err(_)) => return,
            };
            if commands.is_empty() {
                continue;
            }
            match self.log.propose_as_primary(&commands).await {
                // After an outage, the commands change nothing until a tick has advanced the log's time.
                Ok(_) => {
                    has_more = commands.len() == COMMANDS_MAX
                        && self.log.view().state.expectations.watches().digest() != before;
                }
                Err(error) => tracing::debug!(%error, "deadlines have not been judged yet"),
            }
        }
    }
}
