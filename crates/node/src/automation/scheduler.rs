//! Fires the schedules that are due. All that it knows is in the state, so a new primary continues where the former one stopped.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{Command, NodeId, State};
use flotilla_routes::Times;

use super::Automation;

/// Firings of one entry of the log; the others follow a second later.
const FIRINGS_MAX: usize = 500;

/// The times of schedules by the version of their route, for one state of routes and calendars.
#[derive(Default)]
struct KnownTimes {
    digests: (u64, u64),
    times: BTreeMap<u64, Option<Times>>,
}

impl KnownTimes {
    fn due(&mut self, state: &State, now_ms: u64) -> Vec<Command> {
        let digests = (state.kind_routes.digest(), state.integrations.digest());
        if self.digests != digests {
            *self = Self { digests, times: BTreeMap::new() };
        }
        let nodes: Vec<NodeId> = state
            .members
            .values()
            .filter(|member| member.is_full() && member.is_up())
            .map(|member| member.id)
            .collect();
        let mut idle: Vec<_> =
            state.schedules.iter().filter(|(_, row)| !row.is_suspended && state.active_run(row).is_none()).collect();
        idle.sort_by_key(|(_, row)| row.settled_ms);
        let commands = idle.into_iter().filter_map(|(key, row)| {
            state.accounts.get(&key.0).filter(|account| account.enabled)?;
            let route = state.kind_routes.get(key)?;
            let times = self.times.entry(route.version).or_insert_with(|| Times::of(state, route).ok()).as_ref()?;
            let firing = times.firing(row.settled_ms, now_ms)?;
            // The nodes take turns at the first go.
            let node = nodes[((route.version + row.runs_total) as usize).checked_rem(nodes.len())?];
            Some(Command::FireSchedule { account: key.0.clone(), kind: key.1.clone(), firing, node, now_ms })
        });
        commands.take(FIRINGS_MAX).collect()
    }
}

impl Automation {
    pub(super) async fn fire_schedules(self) {
        let mut known = KnownTimes::default();
        loop {
            tokio::time::sleep(Duration::from_millis(1000 - now_ms() % 1000)).await;
            let commands = if self.is_primary() { known.due(&self.log.view().state, now_ms()) } else { Vec::new() };
            if !commands.is_empty()
                && let Err(error) = self.log.propose_as_primary(&commands).await
            {
                tracing::debug!(%error, "schedules have not fired yet");
            }
        }
    }
}
