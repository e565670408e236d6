//! The cluster's user at the old server can reach all homes, so the choice of an account's old home gives access to contents.

use crate::partners::AccountSettings;
use crate::{
    AccountName, Command, EncodedCommand, PutAccount, PutPartnerGroup, StageAccounts, StageBatch, State, StoredSetting,
};

/// The variable with the path of an account's folder on the server that it comes from.
pub const OLD_HOME: &str = "old_home";
/// The variable with the name of the server that an account was imported from.
pub const OLD_SERVER: &str = "old_server";
/// The variable that marks an account whose old server has rules that the import could not read.
pub const OLD_RULES: &str = "old_rules";
/// The variables with the name and number of an account's Unix user on that server, and those of its groups.
pub const OLD_USER: &str = "old_user";
pub const OLD_GROUPS: &str = "old_groups";
pub const TRUST_OLD_SERVERS: &str = "Access.trustOldServers";

/// Whether the rules and links that an old server does not show are assumed to be absent.
pub fn trusts_old_servers(state: &State) -> bool {
    state.parameters.effective(TRUST_OLD_SERVERS, None).is_none_or(|row| row.value != "false")
}

fn value_in<'a>(entries: &'a [String], variable: &str) -> Option<&'a str> {
    entries.iter().find_map(|entry| entry.strip_prefix(variable)?.strip_prefix('='))
}

fn own_value<'a>(settings: &'a [StoredSetting], variable: &str) -> Option<&'a str> {
    value_in(AccountSettings::own(settings).variables(), variable)
}

pub fn old_home_of<'a>(state: &'a State, account: &AccountName) -> Option<&'a str> {
    own_value(&state.partners.login_row(account)?.settings, OLD_HOME)
}

/// The words of [`OLD_USER`] or [`OLD_GROUPS`]. Without that variable, the Unix name is the account's.
pub fn old_names_of(state: &State, account: &AccountName, variable: &str) -> Vec<String> {
    let settings = state.settings_of(account);
    let value = value_in(settings.variables(), variable);
    value.unwrap_or(account.as_str()).split_whitespace().map(str::to_owned).collect()
}

fn sets_any(variables: &[&str], new: &[StoredSetting], stored: Option<&Vec<StoredSetting>>) -> bool {
    let stored = stored.map_or(&[][..], Vec::as_slice);
    variables.iter().any(|name| own_value(new, name).is_some_and(|value| Some(value) != own_value(stored, name)))
}

/// Whether the command, or the part of a batch or an import, gives an account a new home or user at the old server.
pub(crate) fn chooses_old_home(state: &State, command: &Command) -> bool {
    const OF_ACCOUNTS: &[&str] = &[OLD_HOME, OLD_USER, OLD_GROUPS];
    match command {
        Command::Partners(PutAccount(put)) => {
            sets_any(OF_ACCOUNTS, &put.settings, state.partners.login_row(&put.name).map(|row| &row.settings))
        }
        Command::Partners(PutPartnerGroup(put)) => {
            let stored = state.partners.groups().get(&put.name).map(|row| &row.settings);
            sets_any(&[OLD_USER, OLD_GROUPS], &put.settings, stored)
        }
        Command::Partners(StageAccounts { accounts, .. }) => {
            accounts.iter().any(|new| sets_any(OF_ACCOUNTS, &new.settings, None))
        }
        Command::Configuration(StageBatch { commands, .. }) => {
            commands.iter().filter_map(EncodedCommand::decode).any(|command| chooses_old_home(state, &command))
        }
        _ => false,
    }
}
