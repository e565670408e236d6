//! The terms under which the tables of the configuration index their rows, so that a search for references reads only its candidates.
//!
//! Each term depends on its row alone, and the table updates it with the row.

use std::sync::Arc;

use super::{Reference, mapped_groups, of_expectation, of_settings};
use crate::expectations::Expectation;
use crate::indexed_table::IndexedRow;
use crate::integrations::Integration;
use crate::mention::Mention;
use crate::partners::{Account, AccountSettings, PartnerGroup, SshKey};
use crate::routes::{Route, SharedRoute, Step};

impl From<Reference> for Mention {
    fn from(found: Reference) -> Self {
        if found.kind.is_some() { Self::integration(&found.name) } else { Self::account(&found.name) }
    }
}

fn of_step(step: &Step) -> Vec<Mention> {
    let mut all: Vec<_> = step.references().into_iter().map(Mention::from).collect();
    if let Some(group) = step.receiver_group() {
        all.push(Mention::group(group.as_str()));
    } else if step.kind() == "publish" && step.target_account().is_none() {
        all.push(Mention::ANY_ACCOUNT);
    }
    if step.kind() == "share" {
        all.push(Mention::SHARE_STEP);
    }
    all
}

impl IndexedRow for Arc<Route> {
    type Term = Mention;

    fn terms(&self) -> impl Iterator<Item = Mention> {
        let lane = self.lane.as_ref().map(|lane| Mention::account(lane.as_str()));
        self.steps.iter().flat_map(of_step).chain(lane)
    }
}

impl IndexedRow for SharedRoute {
    type Term = Mention;

    fn terms(&self) -> impl Iterator<Item = Mention> {
        self.route.terms()
    }
}

impl IndexedRow for PartnerGroup {
    type Term = Mention;

    fn terms(&self) -> impl Iterator<Item = Mention> {
        let named = of_settings(&self.settings).into_iter().map(Mention::from);
        named.chain(of_values(AccountSettings::own(&self.settings)))
    }
}

impl IndexedRow for Expectation {
    type Term = Mention;

    fn terms(&self) -> impl Iterator<Item = Mention> {
        of_expectation(self).map(Mention::from)
    }
}

impl IndexedRow for SshKey {
    type Term = Mention;

    fn terms(&self) -> impl Iterator<Item = Mention> {
        std::iter::once(Mention::maker(&self.added_by))
    }
}

/// A step can name an integration through any of a partner's values.
fn of_values(settings: AccountSettings<'_>) -> Vec<Mention> {
    let values = settings.variables().iter().filter_map(|entry| Some(entry.split_once('=')?.1));
    values.chain(settings.contact()).map(Mention::integration).collect()
}

impl Account {
    pub(crate) fn mentions(&self) -> Vec<Mention> {
        let mut all = of_values(AccountSettings::own(&self.settings));
        all.extend(of_settings(&self.settings).into_iter().map(Mention::from));
        all.extend(self.password.directory_person().map(|person| Mention::integration(person.directory.as_str())));
        let record = &self.password_record;
        for maker in record.key_makers.values().chain(record.maker.as_deref()).chain(self.contact_maker.as_deref()) {
            all.extend(maker.people().map(|person| Mention::maker(&person.name)));
        }
        all
    }
}

impl Integration {
    pub(crate) fn mentions(&self) -> Vec<Mention> {
        let settings: serde_json::Value = serde_json::from_str(&self.settings).unwrap_or_default();
        let own = &settings[self.kind.as_str()];
        let mut all: Vec<_> = Reference::all_in(&self.kind, own).into_iter().map(Mention::from).collect();
        all.extend(mapped_groups(&settings).map(Mention::group));
        all.extend(own["their_name"].as_str().map(Mention::as2_name));
        all
    }
}
