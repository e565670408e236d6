//! A plan can release the files of a route without touching the pause or the route that holds them back.

use super::fields::{DESTINATIONS, Fields, fields_of_item};
use super::item::ConfigurationItem;
use super::review::{ManualReview, OverwrittenChange, author_of};
use crate::names::{KindPattern, LaneName};
use crate::routes;
use crate::state::State;

/// The paused lane that a route leaves if its fields turn from `old` into `new`.
pub(super) fn paused_lane_left(
    state: &State,
    item: &ConfigurationItem,
    old: &Fields,
    new: &Fields,
) -> Option<LaneName> {
    let ConfigurationItem::Route(account, _) = item else { return None };
    let lane_of = |fields: &Fields| {
        let named = fields.value("lane").as_str().and_then(|name| LaneName::parse(name).ok());
        named.or_else(|| account.as_ref().map(LaneName::of))
    };
    let is_paused = |name: &LaneName| state.queue.lane(name).is_some_and(|(_, lane)| lane.is_paused);
    let stays_paused = lane_of(new).as_ref().is_some_and(is_paused);
    lane_of(old).filter(|lane| old.exists() && new.exists() && is_paused(lane) && !stays_paused)
}

impl ManualReview<'_> {
    /// The pauses that stay as they are, but no longer hold the route back.
    pub(super) fn pauses_left(
        &self,
        item: &ConfigurationItem,
        old: &Fields,
        new: &Fields,
    ) -> Option<OverwrittenChange> {
        let ConfigurationItem::Route(account, kind) = item else { return None };
        let pause = |of: &ConfigurationItem, change: String| {
            let paused = self.before.configuration.changes_by_hand(of).iter().rfind(|change| change.field == "paused");
            OverwrittenChange { change, author: paused.and_then(author_of), is_emergency: true }
        };
        // Without a lane of its own, a shared route uses those of its accounts.
        let of_an_account = || {
            let takes_lane = account.is_none() && old.value("lane").is_null() && !new.value("lane").is_null();
            let row = self.before.routes.shared_routes().get(kind).filter(|_| takes_lane)?;
            let mut lanes = routes::accounts_of_route(self.before, row).map(LaneName::of);
            lanes.find(|name| self.before.queue.lane(name).is_some_and(|(_, lane)| lane.is_paused))
        };
        if let Some(lane) = paused_lane_left(self.before, item, old, new).or_else(of_an_account) {
            let change = format!("its lane {lane}, which it would leave, was paused");
            return Some(pause(&ConfigurationItem::Lane(lane), change));
        }
        let key = (account.clone()?, kind.clone());
        let is_paused = |fields: &Fields| fields.values.contains_key("paused");
        let shared_runs = || {
            let shared = ConfigurationItem::Route(None, kind.clone());
            self.after.schedule(&key).is_some() && !is_paused(&fields_of_item(self.after, &shared))
        };
        let row = self.before.configuration.manual_changes.get(item);
        let is_of_file = row.is_some_and(|row| row.is_applied && row.changes.iter().all(|one| one.field != "paused"));
        (is_paused(old) && !new.exists() && !is_of_file && shared_runs())
            .then(|| pause(item, "it hides the shared schedule of the same name, and was paused".to_owned()))
    }

    /// A route without a destination keeps an account's files from its other routes, so its removal releases them.
    pub(super) fn hold_removed(
        &self,
        item: &ConfigurationItem,
        old: &Fields,
        new: &Fields,
    ) -> Option<OverwrittenChange> {
        let ConfigurationItem::Route(Some(account), kind) = item else { return None };
        let is_for_files = |kind: &KindPattern| kind.route_name().is_some() || *kind == KindPattern::of_files();
        if new.exists() || old.sets.contains_key(DESTINATIONS) || !is_for_files(kind) {
            return None;
        }
        let made = self
            .before
            .configuration
            .changes_by_hand(item)
            .iter()
            .rfind(|one| one.is_creation() || one.field == "steps")?;
        let own = self.after.routes.kind_routes().range((account.clone(), KindPattern::lowest())..).map(|(key, _)| key);
        let own = own.take_while(|(owner, _)| owner == account).map(|(_, kind)| kind.clone());
        let own = own.chain([KindPattern::of_files()]).map(|kind| (Some(account.clone()), kind));
        let shared = routes::shared_routes_of(self.after, account).map(|(kind, _)| (None, kind.clone()));
        let mut others = own.chain(shared).filter(|(_, kind)| is_for_files(kind));
        let delivers = others.any(|(owner, kind)| {
            fields_of_item(self.after, &ConfigurationItem::Route(owner, kind)).sets.contains_key(DESTINATIONS)
        });
        let change = "it holds back files that another route would pass on, and was set".to_owned();
        delivers.then(|| OverwrittenChange { change, author: author_of(made), is_emergency: true })
    }
}
