//! The passwords and keys that the guest of an invitation or a reset gives. They pass through the ordinary commands, so the audit log
//! shows them like a partner's own changes.

use serde::{Deserialize, Serialize};

use super::grant::Grant;
use super::mail::{MailTopic, check_mail, queue_mail};
use crate::author::Origin;
use crate::ids::GrantId;
use crate::{
    AccountName, ChangeKind, ChangeSshAccess, Command, GrantClosed, Integration, IntegrationName, LoginSessionId,
    Password, PutAccount, PutIntegration, Rejection, SshAccessChange, SshKey, State, StoredSetting,
};

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GivenCredential {
    /// Only [`Password::Hash`] is accepted.
    Password(Password),
    SshKeys(Vec<SshKey>),
    /// A public key in ASCII armour, which the proposer has checked.
    PgpKey {
        fingerprint: String,
        armoured: String,
    },
}

/// The number of digits of a fingerprint that the key's name has.
const NAME_DIGITS: usize = 16;

impl Grant {
    /// The OpenPGP key that the guest has given, while it is stored but is not the account's.
    pub fn waiting_pgp_key(&self, state: &State) -> Option<&IntegrationName> {
        let key = self.invitation()?.pgp_key.as_ref().filter(|key| state.integrations.contains(key));
        key.filter(|key| state.settings_of(&self.account).pgp_key() != Some(*key))
    }
}

fn start_of_key_names(account: &AccountName) -> String {
    format!("{:.40}-", account.as_str())
}

/// Whether the key has the name that an invitation gives. The invitation itself may have been replaced since.
pub fn is_given_pgp_key(account: &AccountName, key: &IntegrationName) -> bool {
    let digits = key.as_str().strip_prefix(&start_of_key_names(account));
    digits.is_some_and(|digits| digits.len() == NAME_DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

/// Applies all of the changes or none. The caller has checked the session.
pub(super) fn give(
    state: &mut State,
    id: GrantId,
    session: LoginSessionId,
    credential: &GivenCredential,
    remote: &str,
    now_ms: u64,
) -> Result<(), Rejection> {
    let mut grant = state.grants.get(&id).cloned().ok_or(GrantClosed)?;
    let login = grant.purpose.login().cloned().ok_or(GrantClosed)?;
    let (commands, is_first_use) = (commands_for(state, &mut grant, &login, credential, now_ms)?, grant.uses == 0);
    let mut next = state.clone();
    // A new password cancels the login's grants. This one is put back afterwards.
    next.grants.remove(id);
    let origin = Origin { who: format!("partner {login}"), remote: remote.to_owned() };
    let means = format!("{} {id}", grant.purpose.name());
    for command in &commands {
        crate::apply::carried_out(&mut next, (&origin, means.as_str()), command, now_ms)?;
    }
    if is_first_use && !matches!(credential, GivenCredential::PgpKey { .. }) {
        grant.uses = 1;
        // The guest of an invitation continues with the tests. Any other holder of the link is shut out.
        let is_invitation = grant.invitation().is_some();
        grant.guests.retain(|guest| is_invitation && guest.id == session);
        tell_contacts(&mut next, id, &grant)?;
    }
    next.grants.put(id, grant);
    *state = next;
    Ok(())
}

/// Also notes the credential in an invitation.
fn commands_for(
    state: &State,
    grant: &mut Grant,
    name: &AccountName,
    credential: &GivenCredential,
    now_ms: u64,
) -> Result<Vec<Command>, Rejection> {
    let login = state.login(name).ok_or(GrantClosed)?;
    match credential {
        GivenCredential::Password(password @ Password::Hash(_)) if !login.is_keys_only() => {
            grant.change_invitation(|invitation| invitation.has_set_password = true);
            let put = PutAccount { password: Some(password.clone()), ..login.row.change(now_ms) };
            Ok(vec![Command::Partners(PutAccount(put))])
        }
        GivenCredential::SshKeys(keys) if grant.invitation().is_some() && !keys.is_empty() => {
            // A stored key keeps its networks and its expiry, which an administrator may have set.
            let is_new = |key: &&SshKey| !state.partners.ssh_keys().contains(&(name.clone(), key.fingerprint.clone()));
            let put = |key: &SshKey| {
                let change = SshAccessChange::PutKey(key.clone());
                Command::Partners(ChangeSshAccess { account: name.clone(), change, now_ms })
            };
            Ok(keys.iter().filter(is_new).map(put).collect())
        }
        // Only the guest who has used the invitation gives a key, and only once.
        GivenCredential::PgpKey { fingerprint, armoured }
            if grant.uses > 0 && grant.invitation().is_some_and(|invitation| invitation.pgp_key.is_none()) =>
        {
            let digits = fingerprint.get(fingerprint.len().saturating_sub(NAME_DIGITS)..).unwrap_or_default();
            let key = start_of_key_names(&grant.account) + digits.to_ascii_lowercase().as_str();
            let key = IntegrationName::parse(&key).map_err(|_| Rejection::Unreadable)?;
            grant.change_invitation(|invitation| invitation.pgp_key = Some(key.clone()));
            let settings = serde_json::json!({ "pgp-key": { "public_key": armoured } }).to_string();
            let integration = Integration { kind: Integration::PGP_KEY.to_owned(), settings, ..Integration::default() };
            let put = PutIntegration { name: key.clone(), integration, expected_version: Some(0), now_ms };
            let assignment = takes_pgp_key(state, name).then(|| {
                let settings = vec![StoredSetting::PgpKey(Some(key))];
                Command::Partners(PutAccount(PutAccount { settings, ..login.account.change(now_ms) }))
            });
            Ok([Command::Integrations(put)].into_iter().chain(assignment).collect())
        }
        _ => Err(GrantClosed.into()),
    }
}

/// Whether a guest's OpenPGP key becomes the account's key by itself. The key decides who can read the account's files and whose
/// signature counts, so an administrator has to assign it if it would replace one, if four eyes guards keys, or if the login has fewer
/// rights than its account.
fn takes_pgp_key(state: &State, name: &AccountName) -> bool {
    let is_guarded = state.approvals.policy().is_some_and(|policy| policy.holds(ChangeKind::Keys));
    state.login(name).is_some_and(|login| {
        let is_limited =
            !login.is_first() && login.row.settings.iter().any(|one| matches!(one, StoredSetting::Rights(_)));
        !is_guarded && !is_limited && state.settings_of(&login.account.name).pgp_key().is_none()
    })
}

/// Tells the login's address and the account's, so that a theft of the link is noticed.
fn tell_contacts(state: &mut State, id: GrantId, grant: &Grant) -> Result<(), Rejection> {
    let of_account = state.login(&grant.account).and_then(|login| login.mail().map(str::to_owned));
    let of_account = of_account.filter(|address| !address.eq_ignore_ascii_case(&grant.recipient));
    check_mail(state, &grant.recipient, 2)?;
    for address in [grant.recipient.clone()].into_iter().chain(of_account) {
        queue_mail(state, &address, MailTopic::Used(id));
    }
    Ok(())
}
