//! Whether the old site's records show all its deliveries. If they do, the gate stops asking about the files that the reserve had.

use super::change::LateEffect;
use super::old_site::OldSiteState;
use super::plan::{LateItem, LateVerdict, Planner};
use super::tables::{LateKey, LateRemark};
use crate::names::AccountName;
use crate::routes::{Route, passing_steps};
use crate::state::State;

impl OldSiteState {
    /// The resumed schedules of the `new` site that may have repeated a delivery of which neither site has a record.
    pub fn unverified_schedules(&self, new: &State) -> usize {
        if new.recovery.late.restored.contains(&LateKey::LostPeriod) {
            return 0;
        }

        let routes = &self.state.routes;
        let delivers = |route: &Route| passing_steps(&route.steps).next().is_some();
        let own = routes.kind_routes().iter().filter(|(key, route)| {
            delivers(route) && new.routes.schedules().get(*key).is_some_and(|row| !row.is_suspended)
        });
        let shared = routes.shared_routes().iter().filter(|(kind, row)| {
            let is_resumed = new.routes.shared_routes().get(*kind).is_some_and(|own| !own.is_suspended);
            kind.schedule_name().is_some() && is_resumed && delivers(&row.route)
        });
        if self.may_have_unlogged_files() { own.count() + shared.count() } else { 0 }
    }

    /// Whether the transfer log may lack the row of a file that the reserve had.
    fn may_have_unlogged_files(&self) -> bool {
        let log = &self.state.transfers;
        let last = self.promotion.last_transfer;
        match &self.base {
            Some(base) => base.files.iter().any(|(_, _, file)| !log.contains(&file.transfer)),
            None => (log.range(..=last).count() as u64) < last.0,
        }
    }
}

impl Planner<'_> {
    /// The last change of a restore whose comparison was exact, and whose `others` leave no delivery to check.
    pub(super) fn proof(&self, others: &[LateItem]) -> Option<LateItem> {
        let sites = self.sites;
        let is_exact = sites.old.is_complete && sites.old.base.is_some() && sites.accepts_all_changes();
        let is_proven = is_exact
            && sites.former.holds_steps
            && others.iter().all(|item| self.is_settled(item))
            && sites.old.unverified_schedules(sites.new) == 0;
        if !is_proven {
            return None;
        }

        let draft = || Ok((vec![LateEffect::AccountForLostPeriod], Vec::new()));
        self.item(LateKey::LostPeriod, 0, &AccountName::lowest(), "the deliveries of the lost period", draft)
    }

    fn is_settled(&self, item: &LateItem) -> bool {
        // The gate does not judge downloads.
        if matches!(item.key, LateKey::Metadata(_)) {
            return true;
        }
        // Contents that are only named belong to no file of the new site.
        let LateVerdict::Done(record) = &item.verdict else { return matches!(item.key, LateKey::Contents(_)) };
        let is_unlogged = matches!(item.key, LateKey::Transfer(id) if !self.sites.old.state.transfers.contains(&id));
        (!is_unlogged || record.placed == 0)
            && record.remarks.iter().all(|remark| matches!(remark, LateRemark::SentAgain(_) | LateRemark::Numbered))
    }
}
