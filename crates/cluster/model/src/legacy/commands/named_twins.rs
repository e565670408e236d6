//! The two twins that release 0.9 can also write with named fields.

use serde::{Deserialize, Serialize};

use crate::{AccountName, AdministratorRole, Command, KindPattern, Password, PutAdministrator, PutKindRoute, Step};

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) enum NamedTwin {
    /// Only read. It is older than the audit log, so no row has its former subject.
    PutRoute { account: AccountName, steps: Vec<Step>, expected_version: Option<u64> },
    PutDelegate {
        name: AccountName,
        password: Option<Password>,
        must_change_password: bool,
        accounts: Vec<AccountName>,
        now_ms: u64,
    },
}

impl NamedTwin {
    /// The twin that holds the whole command, if the previous release needs one to read it.
    pub(crate) fn of(command: &Command) -> Option<Self> {
        let Command::Administrators(put) = command else { return None };
        let PutAdministrator { name, password, accounts, must_change_password, now_ms, .. } = put.clone() else {
            return None;
        };
        let twin = Self::PutDelegate { name, password, must_change_password, accounts: accounts?, now_ms };
        (Command::from(twin.clone()) == *command).then_some(twin)
    }
}

impl From<NamedTwin> for Command {
    fn from(twin: NamedTwin) -> Self {
        match twin {
            NamedTwin::PutRoute { account, steps, expected_version } => {
                let kind = KindPattern::of_files();
                PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version }.into()
            }
            NamedTwin::PutDelegate { name, password, must_change_password, accounts, now_ms } => {
                let role = Some(AdministratorRole::Delegate);
                let accounts = Some(accounts);
                PutAdministrator {
                    handles_files: None,
                    name,
                    password,
                    role,
                    accounts,
                    groups: Vec::new(),
                    must_change_password,
                    now_ms,
                }
                .into()
            }
        }
    }
}
