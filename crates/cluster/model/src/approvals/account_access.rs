//! The changes that let somebody into an account, although their subject is a parameter, an Edge or a CA.

use super::kinds::ChangeKind;
use crate::command::Command;
use crate::configuration::access::{AccessArea, AccessDeclaration};
use crate::integrations::Integration;
use crate::mention::Mention;
use crate::state::State;
use crate::{IntegrationName, PutIntegration, ReplaceAuthority, SetParameters, TrustAuthority};

pub(super) fn area_of_parameter(state: &State, name: &str) -> AccessArea {
    match AccessDeclaration::of_parameter(name) {
        Some(declared) if state.formats().has(crate::Feature::StaffPermits) => declared.area,
        _ => crate::legacy::undeclared_area(state, name),
    }
}

fn checks_passwords(state: &State, site: &IntegrationName) -> bool {
    let mention = Mention::integration(site.as_str());
    let rows = state.partners.accounts().mentioning(mention).chain(state.partners.further_logins().mentioning(mention));
    rows.filter_map(|row| state.login(&row.name)).any(|login| login.awaits_password_from(state) == Some(site))
}

/// Whether a change of something other than an account can let somebody into one.
pub(super) fn opens_accounts(state: &State, command: &Command) -> bool {
    match command {
        Command::Parameters(SetParameters { changes, .. }) => {
            changes.iter().any(|change| area_of_parameter(state, &change.name) == AccessArea::Accounts)
        }
        // Invitations and password resets pass through this server.
        Command::Integrations(PutIntegration { name, .. }) if crate::grants::is_mail_server(state, name) => true,
        // The old server decides whether a password is right.
        Command::Integrations(PutIntegration { name, .. }) if checks_passwords(state, name) => true,
        // An Edge states the partner's address, on which the networks of accounts and keys depend.
        Command::Integrations(PutIntegration { name, integration, .. }) if integration.kind == Integration::EDGE => {
            state
                .integrations
                .get(name)
                .is_none_or(|old| old.urls != integration.urls || old.secret != integration.secret)
        }
        // The cluster's CAs also vouch for the servers that check passwords.
        Command::Trust(TrustAuthority { .. } | ReplaceAuthority { .. }) => {
            state.integrations.values().any(|row| ChangeKind::of_integration(&row.kind) == ChangeKind::Access)
        }
        _ => false,
    }
}
