//! Grants: mailed secrets with one purpose, one recipient and an end. See `docs/design/grants.md`.
//!
//! The state holds only hashes. The worker that sends a mail draws its secret, so no command, request or event ever contains one.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `grant`, `purpose` | a grant, and everything that depends on its purpose |
//! | `lifecycle` | making, ending and forgetting grants |
//! | `makers` | grants that end with the rights of their makers |
//! | `left_behind` | the credentials that outlast their makers |
//! | `credential_maker` | the people who may have set a credential |
//! | `suspension` | links that keep their files after a recovery, until a person renews them |
//! | `guests` | codes and sessions |
//! | `invitations`, `credentials` | invitations and password resets; the passwords and keys that their guests give |
//! | `mail`, `mail_limits` | the cluster's own mail, and its limits |
//! | `operators` | the operators' addresses, and links to the console |
//! | `owned_credentials`, `credential_changes` | an owner's credentials; what a new password ends, and the mail about a change |
//! | `snapshot` | the tables in a snapshot |

mod command;
mod credential_changes;
mod credential_maker;
mod credentials;
mod grant;
mod guests;
mod invitations;
mod left_behind;
mod lifecycle;
mod mail;
mod mail_limits;
mod makers;
mod operators;
mod owned_credentials;
mod purpose;
mod rejection;
pub(crate) mod snapshot;
mod suspension;

use std::ops::Deref;

use crate::correction::Correction;
use crate::names::AccountName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::table::Table;

pub use crate::ids::GrantId;
pub use command::GrantCommand;
pub(crate) use credential_changes::follow_credential_changes;
pub use credential_changes::{CredentialNotice, administrator_address};
pub use credential_maker::{CredentialMaker, leaver_behind_passwords, passwords_known_to_others};
pub(crate) use credential_maker::{REPLACED_PASSWORDS_MAX, ReplacedPassword, remember_replaced_password};
pub use credentials::{GivenCredential, is_given_pgp_key};
pub use grant::{Grant, GrantEnd, GrantStatus};
pub use guests::{GuestAction, grant_of_request, guest_grant};
pub use invitations::{Invitation, TestFile, may_reset, offers_reset};
pub(crate) use invitations::{cancel_links_to_former, is_contact, note_test_file, review_logins};
pub use left_behind::{
    LeftCredential, credentials_left_by, detached_from_source, dormant_makers, is_certificate_of_leaver,
    is_token_of_leaver, leavers_between, left_by, left_with, recreated_by_source, remedies_after, restored_by_source,
    unmatched_kept_entries,
};
pub(crate) use left_behind::{is_closed_after_leaver, refused_with, refuses_left_credentials};
pub use lifecycle::check_available;
pub(crate) use lifecycle::{add, check_new, end, expire, forget_account};
pub use mail::{GrantMailNote, MailTopic, ProductMail, mail_server, public_url};
pub(crate) use mail::{check_account_name, is_mail_server, is_sender, send_text};
pub use makers::{address_from_leaver, administers};
pub(crate) use makers::{cancel_links_by, forget_orphaned_invitation, review_invitations_by};
pub use operators::{console_link, expiry_addresses, operator_addresses};
pub(crate) use operators::{mail_operators, mail_staff};
pub(crate) use owned_credentials::links_of;
pub use owned_credentials::{OwnedCredential, OwnedKind, kept_credentials, kept_in_words};
pub use purpose::GrantPurpose;
pub use rejection::GrantRejection;
pub use suspension::{RENEWED_MAX, Suspended, adopted_link};
pub(crate) use suspension::{adopt_suspended, drop_lost_file, supersede_suspended, suspend_all};

/// All grants, readable as a table, and the counts of recent mails.
#[derive(Clone, Default)]
pub struct Grants {
    rows: Table<GrantId, Grant>,
    mail_counts: mail_limits::MailCounts,
    // Derived from `rows`.
    by_secret: OrderedMap<crate::Sha256, GrantId>,
    by_login: OrderedSet<(AccountName, Option<AccountName>, GrantId)>,
    /// The grants that have not ended.
    by_expiry: OrderedSet<(u64, GrantId)>,
    /// The ended grants that are forgotten after a time.
    by_end: OrderedSet<(u64, GrantId)>,
    /// The number of each account's entries in `by_expiry`.
    unended: OrderedMap<AccountName, u64>,
    /// The links that await their renewal, by the transfers of the files that were not downloaded.
    owed: OrderedSet<(crate::TransferId, GrantId)>,
    /// The administrators' links that can still end, by maker.
    by_administrator: OrderedSet<(AccountName, GrantId)>,
    /// The invitations and resets that a departure [may change](Grant::may_be_orphaned).
    orphanable: OrderedSet<GrantId>,
}

impl Grants {
    /// An account's grants: first those without a login, then those of each login, each oldest first.
    pub fn of_account<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = (GrantId, &'a Grant)> {
        self.starting_at(account, None)
    }

    /// The login's latest invitation, which is kept for as long as the login.
    pub fn invitation_of<'a>(&'a self, account: &AccountName, login: &AccountName) -> Option<(GrantId, &'a Grant)> {
        let key = |id| (account.clone(), Some(login.clone()), GrantId(id));
        let mut own =
            self.by_login.range(key(0)..=key(u64::MAX)).filter_map(|(.., id)| Some((*id, self.rows.get(id)?)));
        own.find(|(_, grant)| grant.invitation().is_some())
    }

    /// The grant of a secret, even if it is used up.
    pub fn id_of_secret(&self, secret_hash: &crate::Sha256) -> Option<GrantId> {
        self.by_secret.get(secret_hash).copied()
    }

    /// The grant that a link's secret opens now. Unknown, expired, used and revoked secrets all get `None`.
    pub fn opened_by(&self, secret_hash: &crate::Sha256, now_ms: u64) -> Option<(GrantId, &Grant)> {
        let id = self.by_secret.get(secret_hash)?;
        Some((*id, self.rows.get(id).filter(|grant| grant.status(now_ms) == GrantStatus::Open)?))
    }

    /// The account's grants from this login on.
    fn starting_at<'a>(
        &'a self,
        account: &'a AccountName,
        login: Option<AccountName>,
    ) -> impl Iterator<Item = (GrantId, &'a Grant)> {
        let own = self.by_login.range((account.clone(), login, GrantId(0))..);
        own.take_while(move |(owner, ..)| owner == account).filter_map(|(.., id)| Some((*id, self.rows.get(id)?)))
    }

    /// An administrator's links that can still end, oldest first.
    fn of_administrator(&self, name: &AccountName) -> impl Iterator<Item = (GrantId, &Grant)> {
        let own = self.by_administrator.range((name.clone(), GrantId(0))..=(name.clone(), GrantId(u64::MAX)));
        own.filter_map(|(_, id)| Some((*id, self.rows.get(id)?)))
    }

    /// The invitations and resets that a departure may change, oldest first.
    fn orphanable(&self) -> impl Iterator<Item = (GrantId, &Grant)> {
        self.orphanable.iter().filter_map(|id| Some((*id, self.rows.get(id)?)))
    }

    fn put(&mut self, id: GrantId, grant: Grant) {
        self.remove(id);
        self.index(id, &grant);
        self.rows.insert(id, grant);
    }

    /// Changes a grant. Only `lifecycle` may end one.
    pub(crate) fn update(&mut self, id: GrantId, change: impl FnOnce(&mut Grant)) {
        if let Some(mut grant) = self.rows.get(&id).cloned() {
            change(&mut grant);
            self.put(id, grant);
        }
    }

    fn index(&mut self, id: GrantId, grant: &Grant) {
        for hash in &grant.secret_hashes {
            self.by_secret.insert(*hash, id);
        }
        self.by_login.insert((grant.account.clone(), grant.purpose.login().cloned(), id));
        if let Some(name) = grant.ends_with_administrator() {
            self.by_administrator.insert((name.clone(), id));
        }
        if grant.may_be_orphaned() {
            self.orphanable.insert(id);
        }
        match grant.end {
            None => {
                self.by_expiry.insert((grant.expires_ms, id));
                self.unended.insert(grant.account.clone(), self.unended_of(&grant.account) + 1);
            }
            Some(_) if grant.awaits_renewal() => {
                for file in grant.owed_files() {
                    self.owed.insert((file.transfer, id));
                }
            }
            Some((_, at_ms)) if grant.invitation().is_none() => {
                self.by_end.insert((at_ms, id));
            }
            Some(_) => {}
        }
    }

    fn remove(&mut self, id: GrantId) {
        let Some(grant) = self.rows.remove(&id) else { return };
        for hash in &grant.secret_hashes {
            self.by_secret.remove(hash);
        }
        self.by_login.remove(&(grant.account.clone(), grant.purpose.login().cloned(), id));
        if let Some(name) = grant.ends_with_administrator() {
            self.by_administrator.remove(&(name.clone(), id));
        }
        if grant.may_be_orphaned() {
            self.orphanable.remove(&id);
        }
        if let Some((_, at_ms)) = grant.end {
            self.by_end.remove(&(at_ms, id));
            for file in grant.owed_files() {
                self.owed.remove(&(file.transfer, id));
            }
            return;
        }
        self.by_expiry.remove(&(grant.expires_ms, id));
        if let Some(count) = self.unended.remove(&grant.account).filter(|count| *count > 1) {
            self.unended.insert(grant.account.clone(), count - 1);
        }
    }

    fn unended_of(&self, account: &AccountName) -> u64 {
        self.unended.get(account).copied().unwrap_or(0)
    }

    fn rebuild_indexes(&mut self) {
        let rows = self.rows.clone();
        *self = Self { rows: rows.clone(), mail_counts: self.mail_counts.reindexed(), ..Self::default() };
        rows.iter().for_each(|(id, grant)| self.index(*id, grant));
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.rows.change_all(|grant| grant.redate(by));
        self.mail_counts.redate(by);
        self.rebuild_indexes();
    }
}

impl Deref for Grants {
    type Target = Table<GrantId, Grant>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
