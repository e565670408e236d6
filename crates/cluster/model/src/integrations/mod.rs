//! The company's systems and the partners' sites that the cluster connects to.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `integration` | the rows; saving and removing them |
//! | `people` | the accounts and administrators that end with their directory or provider, or that it would create again |
//! | `site_state` | the outcome of logins to a site |
//! | `outages` | pauses and outages of sites |
//! | `site_slots` | a site's connection limit, divided among the nodes |
//! | `provisioning`, `assertions` | the users and groups that providers send by SCIM; used SAML assertions |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod assertions;
mod command;
mod integration;
mod outages;
mod people;
mod provisioning;
mod rejection;
mod site_slots;
mod site_state;
pub(crate) mod snapshot;

use std::ops::Deref;

use crate::indexed_table::IndexedTable;
use crate::names::IntegrationName;
use crate::table::Table;

use crate::correction::Correction;
use crate::mention::Mention;
pub use command::IntegrationCommand;
pub use integration::Integration;
use integration::IntegrationTerm;
pub(crate) use integration::{check_retirable, forget_integration, restart_integration};
pub use outages::{OutageMail, OutageNews, SiteOutage, SitePause};
pub(crate) use people::{check_leaver_stays_out, disabling_people, note_staff_lock_out};
pub use provisioning::{Provisioned, ProvisionedKey, ProvisionedUser, Provisioning};
pub use rejection::IntegrationRejection;
pub use site_slots::{SiteSlots, SlotRequest, SlotShare};
pub use site_state::{LoginTurn, SiteFailure, SiteNews, SiteState};

/// The integrations, readable as a table, and the state of the sites among them.
#[derive(Clone, Default)]
pub struct Integrations {
    rows: IndexedTable<IntegrationName, Integration>,
    site_states: Table<IntegrationName, SiteState>,
    login_turns: Table<IntegrationName, LoginTurn>,
    site_slots: Table<IntegrationName, SiteSlots>,
    provisioning: Provisioning,
    used_assertions: IndexedTable<String, assertions::UsedAssertion>,
}

impl Integrations {
    /// Copies the tables that the draft of a batch sees.
    pub(crate) fn copy_draft_inputs(&mut self, from: &Self) {
        self.rows = from.rows.clone();
    }

    pub(crate) fn has_draft_inputs(&self, copy: &Self) -> bool {
        self.rows.has_rows_of(&copy.rows)
    }

    /// The integrations of one kind, in name order. The thousands of sites and AS2 partners do not slow down the search for other kinds.
    pub fn of_kind<'a>(&'a self, kind: &str) -> impl Iterator<Item = (&'a IntegrationName, &'a Integration)> + use<'a> {
        self.rows.with(IntegrationTerm::Kind(kind.to_owned()))
    }

    pub(crate) fn mentioning(&self, mention: Mention) -> impl Iterator<Item = (&IntegrationName, &Integration)> {
        self.rows.with(IntegrationTerm::Mention(mention))
    }

    /// The integrations that may have this text as `their_name`. The caller checks each one.
    pub fn with_as2_name(&self, text: &str) -> impl Iterator<Item = (&IntegrationName, &Integration)> {
        self.mentioning(Mention::as2_name(text))
    }

    /// The AS2 partners whose files this account receives, in name order.
    pub fn as2_partners_of(&self, account: &str) -> Vec<&IntegrationName> {
        let names_it = |row: &Integration| row.references().iter().any(|one| one.kind.is_none() && one.name == account);
        self.mentioning(Mention::account(account)).filter(|(_, row)| names_it(row)).map(|(name, _)| name).collect()
    }

    pub fn site_states(&self) -> &Table<IntegrationName, SiteState> {
        &self.site_states
    }

    pub fn site_slots(&self) -> &Table<IntegrationName, SiteSlots> {
        &self.site_slots
    }

    pub fn provisioning(&self) -> &Provisioning {
        &self.provisioning
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.used_assertions.change_all(|row| by.shift(&mut row.expires_ms));
        self.site_states.change_all(|row| {
            by.shift(&mut row.turn_until_ms);
            let failed = row.failure.as_mut().map(|failure| &mut failure.at_ms);
            [&mut row.answered_ms, &mut row.rejected_ms].into_iter().chain(failed).for_each(|at_ms| by.redate(at_ms));
            by.redate(&mut row.resumed_ms);
            row.pause.iter_mut().for_each(|pause| by.redate(&mut pause.since_ms));
            row.outage.iter_mut().for_each(|outage| outage.redate(by));
        });
    }
}

impl Deref for Integrations {
    type Target = Table<IntegrationName, Integration>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
