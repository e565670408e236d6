//! The cluster's user at the old server can reach all homes, so the choice of an account's old home gives access to contents.

use crate::configuration::staging_commands_for;
use crate::partners::AccountSettings;
use crate::{AccountName, Command, EncodedCommand, PutAccount, StageAccounts, StageBatch, State, StoredSetting};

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

fn value_of<'a>(settings: &'a [StoredSetting], variable: &str) -> Option<&'a str> {
    AccountSettings::own(settings).variables().iter().find_map(|entry| entry.strip_prefix(variable)?.strip_prefix('='))
}

pub fn old_home_of<'a>(state: &'a State, account: &AccountName) -> Option<&'a str> {
    value_of(&state.partners.login_row(account)?.settings, OLD_HOME)
}

/// The words of [`OLD_USER`] or [`OLD_GROUPS`].
pub fn old_names_of(state: &State, account: &AccountName, variable: &str) -> Vec<String> {
    let value = state.partners.login_row(account).and_then(|row| value_of(&row.settings, variable));
    value.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

fn changes_old_home(new: &[StoredSetting], stored: Option<&Vec<StoredSetting>>) -> bool {
    let stored = stored.map_or(&[][..], Vec::as_slice);
    let differs = |name: &str| value_of(new, name) != value_of(stored, name);
    // Without its user and groups, an import guesses them, and may take more.
    new.iter().any(|setting| matches!(setting, StoredSetting::Variables(_)))
        && ((value_of(new, OLD_HOME).is_some() && differs(OLD_HOME)) || differs(OLD_USER) || differs(OLD_GROUPS))
}

/// Whether the command, or the part of a batch or an import, gives an account a new home or user at the old server.
pub(crate) fn chooses_old_home(state: &State, command: &Command) -> bool {
    match command {
        Command::Partners(PutAccount(put)) => {
            changes_old_home(&put.settings, state.partners.login_row(&put.name).map(|row| &row.settings))
        }
        Command::Partners(StageAccounts { accounts, .. }) => {
            accounts.iter().any(|new| changes_old_home(&new.settings, None))
        }
        Command::Configuration(StageBatch { commands, .. }) => {
            commands.iter().filter_map(EncodedCommand::decode).any(|command| chooses_old_home(state, &command))
        }
        _ => staging_commands_for(&state.backlog, command).iter().any(|part| chooses_old_home(state, part)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_removal_of_the_home_itself_is_harmless() {
        let variables = |text: &str| vec![StoredSetting::Variables(text.split(';').map(str::to_owned).collect())];
        let stored = variables("old_home=/a;old_user=ann");
        for (new, is_change) in [
            (variables("old_home=/a;old_user=ann;n=1"), false),
            (variables("old_user=ann"), false),
            (Vec::new(), false),
            (variables("old_home=/b;old_user=ann"), true),
            (variables("old_home=/a;old_user=ann;old_groups=0"), true),
            (variables("old_home=/a"), true),
        ] {
            assert_eq!(changes_old_home(&new, Some(&stored)), is_change, "{new:?}");
        }
    }
}
