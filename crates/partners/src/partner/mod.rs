//! A partner who is logged in over a protocol with sessions, such as SFTP: what they find in their files, and how they change names.
//!
//! To the account that sent it, an upload that broke off is a file that can be resumed. HTTPS has no sessions and shows only complete files.
//!
//! | file | subject |
//! |---|---|
//! | `names` | paths of clients, and changes of names |
//! | `seen`, `attributes` | the entry that an account finds under a path |
//! | `listing` | folders that clients read |
//! | `beginning`, `parts` | uploads that broke off, kept and resumed |
//! | `rescue` | uploads whose node has died |
//! | `under_way` | uploads that this node receives, and those that failed lately |

mod attributes;
mod beginning;
mod listing;
mod names;
mod parts;
mod rescue;
mod seen;
mod under_way;

use std::net::SocketAddr;
use std::sync::Arc;

use flotilla_model::{Account, AccountName, Protocol, State};
use parking_lot::Mutex;

pub use attributes::Attributes;
pub use beginning::{Beginning, Mode, ToldLength};
pub use listing::Listing;
pub use names::{below_the_top, resolve};
pub use parts::incomplete;
pub use rescue::rescue;
pub use seen::{Seen, unfinished};
pub use under_way::{Entry, Shown, UnderWay};

use crate::codes;
use crate::limits::Presence;
use crate::login::Client;
use crate::partners::Partners;
use crate::problem::Problem;
use crate::rights::shut_out;
use crate::storage::{Owner, Sender};

pub struct Partner {
    pub partners: Arc<Partners>,
    pub account: AccountName,
    pub owner: Owner,
    /// Another account of this name is another partner.
    created_ms: u64,
    pub peer: SocketAddr,
    pub protocol: Protocol,
    /// The number of the connection on this node.
    pub connection: u64,
    /// The last path whose length the client has asked for, and the answer.
    told: Mutex<Option<(String, ToldLength)>>,
    /// Counts among the connections that the account may have.
    _presence: Presence,
}

impl Partner {
    /// After the login. Fails if the account has too many connections. `state`: the one in which the partner was let in.
    pub fn enter(
        partners: &Arc<Partners>,
        state: &State,
        account: AccountName,
        (peer, protocol): (SocketAddr, Protocol),
    ) -> Result<Self, Problem> {
        Ok(Self {
            partners: Arc::clone(partners),
            owner: Owner::of(state, &account),
            created_ms: state.accounts.get(&account).map_or(0, |row| row.created_ms),
            peer,
            protocol,
            connection: partners.under_way.next_connection(),
            told: Mutex::default(),
            _presence: partners.enter(state, &account)?,
            account,
        })
    }

    pub fn client(&self) -> Client {
        Client { address: self.peer.ip(), protocol: self.protocol }
    }

    pub fn sender(&self) -> Sender {
        Sender { peer: Some(self.peer), traceparent: None, protocol: self.protocol }
    }

    /// The partner's account. Fails once the partner may not be logged in any more.
    pub fn check<'a>(&self, state: &'a State) -> Result<&'a Account, Problem> {
        let account = state.accounts.get(&self.account);
        let account = account.filter(|account| account.created_ms == self.created_ms);
        let account =
            account.ok_or_else(|| Problem::new(&codes::ACCOUNT_DISABLED, "the account was removed meanwhile"))?;
        match shut_out(state, account, self.client()) {
            Some(reason) => Err(Problem::new(&codes::ACCOUNT_DISABLED, reason)),
            None => Ok(account),
        }
    }
}
