//! Receivers that the old site has removed or replaced. The configuration is not restored, so they would get their successors' files.

use super::change::LateEffect;
use super::new_site::Sites;
use super::omission::Omission;
use crate::ReceiverKey;
use crate::names::{AccountName, GroupName};
use crate::routes::{ActionKind, Step, all_routes_of, with_wildcards};
use crate::text::matches_pattern;

/// An account that has a name or a variable only at the new site.
pub(super) struct FormerReceiver {
    account: AccountName,
    group: Option<GroupName>,
    key: ReceiverKey,
}

impl FormerReceiver {
    fn may_be_found_by(&self, step: &Step) -> bool {
        let (field, text) = match &self.key {
            ReceiverKey::Name(name) => ("account", name),
            ReceiverKey::Variable(entry) => ("variable", entry),
        };
        let templates: Vec<String> = match step {
            Step::Action {
                kind: ActionKind::Publish | ActionKind::Copy | ActionKind::Move | ActionKind::Rename,
                settings,
            } => {
                let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
                settings[field].as_str().map(str::to_owned).into_iter().collect()
            }
            _ if matches!(self.key, ReceiverKey::Variable(_)) => Vec::new(),
            _ => step.destinations().into_iter().filter(|(one, _)| one.is_account).map(|(one, _)| one.name).collect(),
        };
        step.receiver_group() == self.group && templates.iter().any(|one| matches_pattern(&with_wildcards(one), text))
    }
}

impl Sites<'_> {
    pub(super) fn find_former_receivers(&self) -> Vec<FormerReceiver> {
        let mut found = Vec::new();
        for row in self.new.partners.accounts().values().filter(|row| row.created_ms < self.promoted_ms()) {
            let keys = self.old.state.partners.keys_taken_from(row, self.old.promotion.left_ms);
            found.extend(keys.into_iter().map(|(group, key)| FormerReceiver { account: row.name.clone(), group, key }));
        }
        found
    }

    /// Refuses a late run, or a file of a late transfer, that a step could give to a former receiver.
    pub(super) fn check_receivers(&self, effects: &[LateEffect]) -> Result<(), Omission> {
        if self.former_receivers.is_empty() {
            return Ok(());
        }
        let old = &self.old.state;
        let mut steps: Vec<&Step> = Vec::new();
        for effect in effects {
            match effect {
                LateEffect::Place(one) if self.old.is_late(one.file.transfer) => {
                    steps.extend(all_routes_of(self.new, &one.account).flat_map(|route| &route.steps));
                }
                LateEffect::PutRun(run) if self.is_late_event(run.event) => {
                    if let Some(event) = old.queue.events().get(&run.event) {
                        steps.extend(event.route.steps.iter().skip(old.runs.open_step(event) as usize));
                    }
                }
                _ => {}
            }
        }
        match self.former_receivers.iter().find(|one| steps.iter().any(|step| one.may_be_found_by(step))) {
            Some(one) => Err(Omission::ReceiverReplaced { account: one.account.clone(), key: one.key.clone() }),
            None => Ok(()),
        }
    }
}
