//! The console's list of partners, and the members of a group.

use std::collections::BTreeSet;

use actix_web::web;
use flotilla_api::{AccountView, from_ms};
use flotilla_model::{Account, AccountName, Command, GroupName, PutAccount, State, StoredSetting};
use jiff::Timestamp;

use super::configuration::set_up::{UNKNOWN_OUTCOME, batch_of};
use super::shared_routes::name_at;
use super::{accounts, staging};
use crate::Admin;
use crate::error::ApiError;
use crate::listing::{Found, Part, SortKey, select};
use crate::server::{Administer, ReadOf, Scope, now_ms};

/// The conditions that a partner must meet.
#[derive(Default)]
pub struct PartnerFilter {
    /// A part of the name, of the display name, of the contact, or of a login's name or mail address. Case is ignored.
    pub text: String,
    pub in_group: Option<String>,
    pub outside_group: Option<String>,
}

pub struct PartnerRow {
    pub account: AccountView,
    pub last_file: Option<LastFile>,
    /// Transfers have left the state since the account was created, so only a search tells whether it has sent any.
    pub may_have_older_files: bool,
}

pub struct LastFile {
    pub transfer: u64,
    pub at: Timestamp,
    pub has_failed: bool,
}

fn last_file(state: &State, account: &Account) -> Option<LastFile> {
    // An older row belongs to a removed account of the same name.
    let row = state.transfers.newest_of(&account.name).filter(|row| row.stored_ms >= account.created_ms)?;
    Some(LastFile { transfer: row.id.0, at: from_ms(row.stored_ms), has_failed: row.standing().state.is_failure() })
}

fn display_name(account: &Account) -> Option<&str> {
    let mut settings = account.settings.iter();
    settings.find_map(|one| if let StoredSetting::DisplayName(name) = one { Some(name.as_str()) } else { None })
}

/// Returns a page of the matching partners, and their number.
pub fn search(admin: &Admin, ReadOf(scope): &ReadOf, filter: &PartnerFilter, part: &Part) -> Found<PartnerRow> {
    let (state, wanted) = (admin.view().state, filter.text.trim().to_lowercase());
    let has_text = |row: &Account| {
        let contact = row
            .settings
            .iter()
            .find_map(|one| if let StoredSetting::Contact(text) = one { Some(text.as_str()) } else { None });
        let texts = [row.name.as_str(), display_name(row).unwrap_or_default(), contact.unwrap_or_default()];
        texts.iter().any(|text| text.to_lowercase().contains(&wanted))
    };
    let logins = state.partners.further_logins().values().filter(|row| !wanted.is_empty() && has_text(row));
    let with_login: BTreeSet<&AccountName> = logins.map(Account::owner).collect();
    let is_wanted = |row: &&Account| {
        let is_in = |group: &String| {
            !scope.view(&state).hides_group(group)
                && state.settings_of(&row.name).groups().iter().any(|own| own.as_str() == group)
        };
        scope.covers(&row.name)
            && (wanted.is_empty() || has_text(row) || with_login.contains(&row.name))
            && filter.in_group.as_ref().is_none_or(is_in)
            && !filter.outside_group.as_ref().is_some_and(is_in)
    };
    let found = select(state.partners.accounts().values().filter(is_wanted), part, |row, column| match column {
        "files" => SortKey::Number(state.files.usage(&row.name).files),
        "size" => SortKey::Number(state.files.usage(&row.name).bytes),
        "time" => SortKey::Number(row.created_ms),
        "last" => SortKey::Number(last_file(&state, row).map_or(0, |file| file.transfer)),
        _ => SortKey::Text(row.name.as_str()),
    });
    let newest_segment =
        state.history.segments(flotilla_model::Stream::Transfers).next_back().map(|row| row.last_touched_ms);
    let newest_unwritten =
        state.history.unwritten(flotilla_model::Stream::Transfers).next_back().map(|row| row.touched_ms());
    found.map(|row| PartnerRow {
        account: scope.shown(&state, accounts::describe(row, &state)),
        last_file: last_file(&state, row),
        may_have_older_files: newest_segment.max(newest_unwritten) >= Some(row.created_ms),
    })
}

/// Puts the accounts into a group, behind their other groups, or takes them out. All of it is one change.
pub async fn change_members(
    admin: &Admin,
    Administer(caller): Administer,
    group: &str,
    names: Vec<String>,
    join: bool,
) -> Result<(), ApiError> {
    let (group, state): (GroupName, _) = (name_at("group", group)?, admin.fresh_view().await?.state);
    let planning = web::block(move || {
        let (mut commands, mut planned) = (Vec::new(), State::clone(&state));
        for name in &names {
            let row = accounts::find(&planned, &name_at("accounts", name)?)?;
            let mut groups = planned.settings_of(&row.name).groups().to_vec();
            if groups.contains(&group) == join {
                continue;
            }
            groups.retain(|other| *other != group);
            groups.extend(join.then(|| group.clone()));
            let command = Command::Partners(PutAccount(PutAccount {
                settings: vec![StoredSetting::Groups(groups)],
                ..row.change(now_ms())
            }));
            planned.apply(&command)?;
            commands.push(command);
        }
        batch_of(&state, &Scope::All, &commands)
    });
    match planning.await.map_err(|error| ApiError::internal(error.to_string()))?? {
        Some((parts, last)) => staging::commit(admin, &caller, parts, last, UNKNOWN_OUTCOME).await,
        None => Ok(()),
    }
}
