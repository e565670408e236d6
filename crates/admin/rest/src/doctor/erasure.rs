//! A finding about an erasure that has missed the time that `Files.eraseWithin` promises.

use flotilla_api::{Finding, from_ms};
use flotilla_config::parameters::Parameters;
use flotilla_model::{NodeId, State};

use super::warning;

fn overdue_since_ms(state: &State, now_ms: u64) -> Option<u64> {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let allowed_ms = parameters.files_erasure_delay().as_millis() as u64;
    state.encryption.erasure().waiting_since_ms.filter(|since| since.saturating_add(allowed_ms) < now_ms)
}

pub(crate) fn is_erasure_overdue(state: &State, now_ms: u64) -> bool {
    overdue_since_ms(state, now_ms).is_some()
}

pub(crate) fn overdue_erasure(state: &State, node: NodeId, now_ms: u64) -> Option<Finding> {
    let since_ms = overdue_since_ms(state, now_ms)?;
    let detail = format!("contents that were deleted before {:.0} are not erased everywhere yet", from_ms(since_ms));
    Some(warning(node, "erasure", detail, Some("'flotilla erase --status' names the node or the object store")))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{ChangeErasure, Command, CreateCluster, ErasureChange, Release};

    use super::*;

    #[test]
    fn an_erasure_is_overdue_after_half_a_day_until_it_is_finished() {
        let mut state = State::default();
        let create = Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 });
        for command in [create, state.use_formats(Release::newest(), "", 1), Command::erase(1)] {
            state.apply(&command).unwrap();
        }
        let is_overdue = |state: &State, hours: u64| overdue_erasure(state, NodeId(1), hours * 3_600_000).is_some();
        assert!(!is_overdue(&state, 11) && is_overdue(&state, 13));
        state
            .apply(&Command::Encryption(ChangeErasure {
                change: ErasureChange::ObjectsDeleted { number: 1 },
                now_ms: 1,
            }))
            .unwrap();
        assert!(!is_overdue(&state, 13));
    }
}
