//! Partners' one-time codes, for every protocol that asks for them.

use flotilla_credentials::{Authenticator, CODE_SECRET_BYTES, authenticator, code_step, random_bytes};
use flotilla_model::{
    AccountName, ChangeSshAccess, CodeUsed, Command, EncodedCommand, NoSecondFactor, Origin, PartnerFactor, Rejection,
    Sealed, SshAccessChange, State,
};
use flotilla_pki::Purpose;
use flotilla_ssh_keys::partner_factor_context;
use zeroize::Zeroizing;

use crate::codes;
use crate::commit::{CommitError, Repeat, commit};
use crate::login::Client;
use crate::partners::{Partners, now_ms};
use crate::problem::Problem;

fn secret_of(partners: &Partners, account: &AccountName, factor: &PartnerFactor) -> Option<Zeroizing<Vec<u8>>> {
    let keys = partners.secrets.current().keys(Purpose::SealedValues);
    let context = partner_factor_context(account);
    let secret = keys.iter().find_map(|key| key.open(&context, &factor.secret.0).ok());
    if secret.is_none() {
        tracing::error!(%account, "cannot decrypt the second factor: remove it and set it up again");
    }
    secret.map(|secret| Zeroizing::new(secret.to_vec()))
}

/// Whether the code is correct and unused. The first correct code confirms the factor. Wrong codes share a limit with wrong passwords, and
/// every refusal is recorded.
pub async fn check_code(
    partners: &Partners,
    (account, client): (&AccountName, Client),
    factor: Option<&PartnerFactor>,
    code: &str,
) -> Result<bool, Problem> {
    let reason = "the one-time code is wrong or was used before";
    let mut check = partners.begin_check((account.as_str(), Some(account)), client, reason).await?;
    let is_right = match factor {
        Some(factor) => {
            spend_code(partners, account, factor, code).await.inspect_err(|problem| check.refuse(problem))?
        }
        None => false,
    };
    check.attempt.is_wrong = !is_right;
    Ok(is_right)
}

async fn spend_code(
    partners: &Partners,
    account: &AccountName,
    factor: &PartnerFactor,
    code: &str,
) -> Result<bool, Problem> {
    let Some(secret) = secret_of(partners, account, factor) else { return Ok(false) };
    let Some(step) = code_step(&secret, code, now_ms()) else { return Ok(false) };
    let change = SshAccessChange::SpendCode { secret: factor.secret.clone(), step };
    let command = Command::Partners(ChangeSshAccess { account: account.clone(), change, now_ms: now_ms() });
    match commit(partners, command, Repeat::Never).await {
        Ok(_) => Ok(true),
        Err(CommitError::Rejected {
            rejection: Rejection::Administrators(CodeUsed | NoSecondFactor { .. }), ..
        }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Returns the secret for the partner's authenticator, until the factor is confirmed. Creates a factor if the account has none.
pub async fn enrol(
    partners: &Partners,
    state: &State,
    account: &AccountName,
    client: Client,
) -> Result<Authenticator, Problem> {
    let internal = |error: &dyn std::fmt::Display| Problem::new(&codes::INTERNAL, error);
    let known = state.partners.second_factors().get(account).and_then(|factor| secret_of(partners, account, factor));
    let secret = match known {
        Some(secret) => secret,
        None => {
            let secret = random_bytes::<CODE_SECRET_BYTES>().map_err(|error| internal(&error))?;
            let key = partners.secrets.current().current().derive(Purpose::SealedValues);
            let sealed = key.seal(&partner_factor_context(account), &secret).map_err(|error| internal(&error))?;
            let change = SshAccessChange::EnrolFactor { secret: Sealed(sealed) };
            let change = Command::Partners(ChangeSshAccess { account: account.clone(), change, now_ms: now_ms() });
            let command = Command::Attributed {
                // The prefix keeps this name distinct from any administrator's.
                origin: Origin { who: format!("partner {account}"), remote: client.address.to_string() },
                credential: "password".to_owned(),
                command: EncodedCommand::new(&change),
                now_ms: now_ms(),
            };
            commit(partners, command, Repeat::Never).await?;
            Zeroizing::new(secret.to_vec())
        }
    };
    let shown = authenticator(&secret, account.as_str(), &state.cluster().name);
    shown.ok_or_else(|| internal(&"cannot build a URI from the secret"))
}
