//! Decides which records a reader gets, and which names they show.

use std::collections::BTreeSet;

use flotilla_model::administrators::UnitView;
use flotilla_model::{Account, AccountName, Activity, ActivityKind, NameScope, Protocol, Right, State, Transfer};

/// The person who asks for a receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reader {
    /// Any role except delegate.
    Administrator,
    /// A delegate with these accounts.
    Delegate(BTreeSet<AccountName>),
    /// The name of a partner's login.
    Partner(AccountName),
}

/// Whether a record with this date is certainly from the time of the account or login, and not from that of a removed namesake.
fn has_existed(state: &State, row: &Account, at_ms: u64) -> bool {
    let may_be_of_namesake = state.history.may_be_misdated(at_ms, row.created_ms)
        && (row.login.is_some() || state.partners.has_removed_account(&row.name));
    row.created_ms <= at_ms && !may_be_of_namesake
}

impl Reader {
    /// The reader who sees only what each member of staff who looks after this account may see.
    pub fn staff_of(state: &State, account: &AccountName) -> Self {
        let units = state.administrators.delegations().values().map(|delegation| {
            let members = delegation.groups.iter().flat_map(|group| state.partners.accounts_in(group));
            members.chain(&delegation.accounts).cloned().collect::<BTreeSet<_>>()
        });
        let common = units.filter(|unit| unit.contains(account)).reduce(|one, other| &one & &other);
        common.map_or(Self::Administrator, Self::Delegate)
    }

    /// Whether the reader may see the names of sites, the details of steps and the reasons of failures.
    pub(crate) fn is_staff(&self) -> bool {
        !matches!(self, Self::Partner(_))
    }

    /// A partner gets no texts of staff, so only a delegate needs a narrower view.
    pub(crate) fn view<'a>(&'a self, state: &'a State) -> UnitView<'a> {
        match self {
            Self::Delegate(accounts) => UnitView::of_unit(state, accounts, None),
            Self::Administrator | Self::Partner(_) => UnitView::of_all(state),
        }
    }

    /// The path of a transfer. If its final name is in a folder that is closed to a login, that login gets the former name.
    pub(crate) fn path_of<'a>(&self, state: &State, row: &'a Transfer) -> &'a str {
        let path = row.path.as_str();
        let Self::Partner(own) = self else { return path };
        let narrow = state.login(own).filter(|login| !login.own_settings().rights().is_empty());
        let Some(login) = narrow.filter(|_| !row.names().is_empty()) else { return path };
        let others =
            row.names().iter().filter(|name| matches!(&name.place, NameScope::Account(one) if *one == row.account));
        let mut paths = std::iter::once(path).chain(others.map(|name| name.path.as_str()));
        paths.find(|path| login.sees_file(path) || login.allows(Right::Write, path)).unwrap_or(UnitView::NAME)
    }

    /// Whether the reader may know what an account did at `at_ms`. Neither a partner nor its delegate inherits from an earlier
    /// account with its name.
    pub(crate) fn sees_account(&self, state: &State, account: &AccountName, at_ms: u64) -> bool {
        match self {
            Self::Administrator => true,
            Self::Delegate(accounts) => {
                accounts.contains(account)
                    && state.partners.accounts().get(account).is_none_or(|row| has_existed(state, row, at_ms))
            }
            Self::Partner(own) => state
                .login(own)
                .is_some_and(|login| login.account.name == *account && has_existed(state, login.account, at_ms)),
        }
    }

    /// A failed run without a file is no transfer. A partner did not send a fetched file, so it learns of one only as a listing allows.
    pub(crate) fn sees_transfer(&self, state: &State, row: &Transfer) -> bool {
        self.sees_account(state, &row.account, row.stored_ms)
            && !row.is_run()
            && self.sees_place(state, row.path.as_str(), row.login(), row.stored_ms)
            // A partner has a receipt for each received file, and did not send this one.
            && (self.is_staff() || row.published_from().is_none())
            && ((row.protocol != Protocol::Fetch && !row.is_for_partner()) || self.sees_contents(state, row))
    }

    /// Over these protocols a partner can append to a file that it may not read. The row does not always record whether it did, and the hash would
    /// then describe the contents of others.
    pub(crate) fn sees_sha256(&self, state: &State, row: &Transfer) -> bool {
        !matches!(row.protocol, Protocol::Sftp | Protocol::Ftps | Protocol::Ftp) || self.sees_contents(state, row)
    }

    /// Sums come from the contents, so a login must have sent all of them or be allowed to read them.
    pub(crate) fn sees_sums(&self, state: &State, row: &Transfer) -> bool {
        let Self::Partner(own) = self else { return true };
        let is_whole_upload =
            row.protocol != Protocol::Fetch && !row.is_for_partner() && row.brought_bytes() == row.length;
        state.login(own).is_some_and(|login| {
            let is_sender = row.login().unwrap_or(&row.account) == own && has_existed(state, login.row, row.stored_ms);
            (is_sender && is_whole_upload && self.sees_sha256(state, row))
                || login.allows(Right::Read, row.path.as_str())
        })
    }

    /// Whether the reader may search the values that a route of `by` has read. A match confirms a guess about the contents, so the
    /// right to list the file is not enough.
    pub(crate) fn sees_values(&self, state: &State, row: &Transfer, by: &AccountName) -> bool {
        let Self::Partner(own) = self else { return self.sees_account(state, by, row.stored_ms) };
        let is_upload = row.protocol != Protocol::Fetch && !row.protocol.is_of_visitor() && !row.is_for_partner();
        let is_sender = is_upload && row.login().unwrap_or(&row.account) == own && row.brought_bytes() == row.length;
        *by == row.account
            && state.login(own).is_some_and(|login| {
                (is_sender && has_existed(state, login.row, row.stored_ms))
                    || login.allows(Right::Read, row.path.as_str())
            })
    }

    /// Only downloads, failed uploads and received files are transfers. A partner learns of a received file only as a listing allows.
    pub(crate) fn sees_activity(&self, state: &State, row: &Activity) -> bool {
        let is_transfer = match row.kind {
            ActivityKind::Download => self.is_staff() || !row.is_through_staff_link(),
            ActivityKind::Upload => true,
            ActivityKind::Receive => self.sees_file(state, &row.path),
            _ => false,
        };
        is_transfer
            && self.sees_account(state, &row.account, row.at_ms)
            && self.sees_place(state, &row.path, row.login(), row.at_ms)
    }

    fn sees_contents(&self, state: &State, row: &Transfer) -> bool {
        self.sees_file(state, row.path.as_str())
    }

    fn sees_file(&self, state: &State, path: &str) -> bool {
        let Self::Partner(own) = self else { return true };
        state.login(own).is_some_and(|login| login.sees_file(path))
    }

    /// A login with rights of its own learns what it has done itself, and what has happened to files that it may list or read.
    pub(crate) fn sees_place(&self, state: &State, path: &str, by: Option<&AccountName>, at_ms: u64) -> bool {
        let Self::Partner(own) = self else { return true };
        state.login(own).is_some_and(|login| {
            let is_own = by == Some(own) && has_existed(state, login.row, at_ms);
            login.own_settings().rights().is_empty() || is_own || login.sees_file(path)
        })
    }

    /// The reader, as a receipt names it.
    pub(crate) fn title(&self) -> String {
        match self {
            Self::Administrator => "administrator".to_owned(),
            Self::Delegate(_) => "delegate".to_owned(),
            Self::Partner(account) => format!("partner {account}"),
        }
    }
}
