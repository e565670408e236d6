//! Partners' one-time codes and recovery codes, for every protocol that asks for them.

use flotilla_credentials::{CODE_SECRET_BYTES, code_step, random_bytes, random_recovery_codes, recovery_code_hash};
use flotilla_model::{
    AccountName, ChangeSshAccess, CodeUsed, Command, EncodedCommand, FactorProof, NoSecondFactor, Origin,
    PartnerFactor, Rejection, Sealed, SecondFactorExists, Sha256, SshAccessChange, State,
};
use flotilla_pki::Purpose;
use flotilla_ssh_keys::partner_factor_context;
use zeroize::Zeroizing;

use crate::Client;
use crate::codes;
use crate::commit::{CommitError, Repeat, commit};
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

/// Whether the one-time code or recovery code is correct and unused. The first correct code confirms the factor. Wrong codes share a limit
/// with wrong passwords, and every refusal is recorded.
pub async fn check_code(
    partners: &Partners,
    account: &AccountName,
    client: Client,
    factor: Option<&PartnerFactor>,
    code: &str,
) -> Result<bool, Problem> {
    let reason = "the one-time code is wrong or was used before";
    let mut check = partners.begin_check(account.as_str(), Some(account), client, reason).await?;
    let is_right = match factor {
        Some(factor) => {
            spend_code(partners, account, client, factor, code).await.inspect_err(|problem| check.refuse(problem))?
        }
        None => false,
    };
    check.attempt.is_wrong = !is_right;
    Ok(is_right)
}

async fn spend_code(
    partners: &Partners,
    login: &AccountName,
    client: Client,
    factor: &PartnerFactor,
    code: &str,
) -> Result<bool, Problem> {
    let hash = Sha256(recovery_code_hash(code));
    let step = || secret_of(partners, login, factor).and_then(|secret| code_step(&secret, code, now_ms()));
    let command = match FactorProof::of_code(&factor.recovery_codes, hash, step) {
        None => return Ok(false),
        Some(FactorProof::RecoveryCode { hash }) => {
            attributed(login, client, SshAccessChange::SpendRecoveryCode { hash })
        }
        Some(FactorProof::Code { step }) => {
            let change = SshAccessChange::SpendCode { secret: factor.secret.clone(), step };
            if factor.is_confirmed() {
                Command::Partners(ChangeSshAccess { account: login.clone(), change, now_ms: now_ms() })
            } else {
                attributed(login, client, change)
            }
        }
    };
    match commit(partners, command, Repeat::Never).await {
        Ok(_) => Ok(true),
        Err(CommitError::Rejected {
            rejection: Rejection::Administrators(CodeUsed | NoSecondFactor { .. }), ..
        }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn internal(error: impl std::fmt::Display) -> Problem {
    Problem::new(&codes::INTERNAL, error)
}

/// A partner's change of its own factor, which the audit log records.
fn attributed(login: &AccountName, client: Client, change: SshAccessChange) -> Command {
    let change = Command::Partners(ChangeSshAccess { account: login.clone(), change, now_ms: now_ms() });
    Command::Attributed {
        // The prefix keeps this name distinct from any administrator's.
        origin: Origin { who: format!("partner {login}"), remote: client.address.to_string() },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&change),
        now_ms: now_ms(),
    }
}

async fn change_factor(
    partners: &Partners,
    login: &AccountName,
    client: Client,
    change: SshAccessChange,
) -> Result<(), Problem> {
    match commit(partners, attributed(login, client, change), Repeat::Never).await {
        Ok(_) => Ok(()),
        Err(CommitError::Rejected {
            rejection: Rejection::Administrators(SecondFactorExists { .. } | NoSecondFactor { .. }),
            ..
        }) => Err(Problem::new(&codes::ACCOUNT_CHANGED, "the second factor has changed in the meantime: try again")),
        Err(error) => Err(error.into()),
    }
}

fn seal(partners: &Partners, login: &AccountName, secret: &[u8]) -> Result<Sealed, Problem> {
    let key = partners.secrets.current().current().derive(Purpose::SealedValues);
    key.seal(&partner_factor_context(login), secret).map(Sealed).map_err(internal)
}

/// New recovery codes, and their hashes.
fn draw_recovery_codes() -> Result<(Vec<String>, Vec<Sha256>), Problem> {
    let codes = random_recovery_codes().map_err(internal)?;
    let hashes = codes.iter().map(|code| Sha256(recovery_code_hash(code))).collect();
    Ok((codes, hashes))
}

/// Returns the secret for the partner's authenticator, until the factor is confirmed. Creates a factor if the login has none.
pub async fn enrol(
    partners: &Partners,
    state: &State,
    login: &AccountName,
    client: Client,
) -> Result<Zeroizing<Vec<u8>>, Problem> {
    if let Some(known) =
        state.partners.second_factors().get(login).and_then(|factor| secret_of(partners, login, factor))
    {
        return Ok(known);
    }
    let secret = Zeroizing::new(random_bytes::<CODE_SECRET_BYTES>().map_err(internal)?.to_vec());
    let change = SshAccessChange::EnrolFactor { secret: seal(partners, login, &secret)? };
    change_factor(partners, login, client, change).await?;
    Ok(secret)
}

/// Switches on a factor that the partner has set up, and returns its recovery codes. `None` if the code does not match the secret.
pub async fn switch_on(
    partners: &Partners,
    login: &AccountName,
    client: Client,
    secret: &[u8; CODE_SECRET_BYTES],
    code: &str,
) -> Result<Option<Vec<String>>, Problem> {
    let Some(step) = code_step(secret, code, now_ms()) else { return Ok(None) };
    let (shown, recovery_codes) = draw_recovery_codes()?;
    let change = SshAccessChange::SwitchOnFactor { secret: seal(partners, login, secret)?, step, recovery_codes };
    change_factor(partners, login, client, change).await?;
    Ok(Some(shown))
}

/// Replaces all recovery codes of a confirmed factor, and returns the new ones.
pub async fn renew_recovery_codes(
    partners: &Partners,
    login: &AccountName,
    client: Client,
    factor: &PartnerFactor,
) -> Result<Vec<String>, Problem> {
    let (shown, recovery_codes) = draw_recovery_codes()?;
    let change = SshAccessChange::SetRecoveryCodes { secret: factor.secret.clone(), recovery_codes };
    change_factor(partners, login, client, change).await?;
    Ok(shown)
}

pub async fn switch_off(partners: &Partners, login: &AccountName, client: Client) -> Result<(), Problem> {
    change_factor(partners, login, client, SshAccessChange::RemoveFactor).await
}
