//! Further names of an account, such as `CORP\ann` or `Müller GmbH`, which partners know from another server. Only clients use them: paths,
//! routes and records have the login's own name.

use icu_normalizer::ComposingNormalizerBorrowed;

use super::account::Account;
use super::{AccountSettings, Login, Partners, StoredSetting};
use crate::AliasTaken;
use crate::names::AccountName;
use crate::outcome::Rejection;
use crate::state::State;

/// The form in which an alias is stored and looked up. A Mac sends umlauts decomposed.
pub fn composed_alias(text: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned()
}

impl Account {
    pub fn aliases(&self) -> &[String] {
        AccountSettings::own(&self.settings).aliases()
    }
}

impl<'a> Login<'a> {
    /// The name of this login at the old server. It never comes from the client, whose spelling may be another user's name there.
    pub fn old_name(self) -> &'a str {
        self.row.aliases().first().map_or(self.name().as_str(), String::as_str)
    }
}

impl Partners {
    fn with_alias(&self, text: &str) -> Option<&Account> {
        self.accounts.with_similar_alias(text).find(|row| row.aliases().iter().any(|alias| alias == text))
    }

    /// Rejects a row whose name or aliases would take an exact name from another login.
    pub(super) fn check_aliases(&self, name: &AccountName, settings: &[StoredSetting]) -> Result<(), Rejection> {
        let aliases = AccountSettings::own(settings).aliases().iter().map(String::as_str);
        for text in std::iter::once(name.as_str()).chain(aliases) {
            let named = || self.login_row(&AccountName::parse(text).ok()?);
            if let Some(other) = self.with_alias(text).into_iter().chain(named()).find(|other| other.name != *name) {
                return Err(AliasTaken { name: text.to_owned(), login: other.name.clone() }.into());
            }
        }
        Ok(())
    }
}

impl State {
    /// The login that a client means. An exact name or alias comes first, so two users whose names differ only in case stay apart.
    pub fn login_called(&self, text: &str) -> Option<Login<'_>> {
        let name = AccountName::parse(text).ok();
        if let Some(login) = name.as_ref().and_then(|name| self.login(name)) {
            return Some(login);
        }
        let text = composed_alias(text);
        let of_exact_alias = || self.login(&self.partners.with_alias(&text)?.name);
        let of_similar_alias = || {
            let mut rows = self.partners.accounts.with_similar_alias(&text);
            self.login(&rows.next().filter(|_| rows.next().is_none())?.name)
        };
        of_exact_alias().or_else(|| self.login_named(name.as_ref()?)).or_else(of_similar_alias)
    }
}
