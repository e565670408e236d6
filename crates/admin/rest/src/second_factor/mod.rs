//! An administrator's second factor: one-time codes, and recovery codes in case the device is lost. The log stores the sealed secret and
//! ensures that no code is accepted twice.

mod enrolment;

use flotilla_credentials::{code_step, recovery_code_hash};
use flotilla_model::{AccountName, FactorProof, Sealed, SecondFactor, Sha256};

use crate::server::{GuardedSecrets, SealedKind};

pub(crate) use enrolment::Enrolment;

/// Returns the time step for which the sealed secret produces this code, if it is close to the current time.
pub(crate) fn step_of(
    name: &AccountName,
    sealed: &Sealed,
    code: &str,
    secrets: &GuardedSecrets,
    now_ms: u64,
) -> Option<u64> {
    let Some(secret) = secrets.open(SealedKind::AdministratorFactor(name), &sealed.0) else {
        tracing::error!(%name, "the second factor cannot be unsealed: have another administrator reset it");
        return None;
    };
    code_step(&secret, code, now_ms)
}

/// Verifies a code, which is either an authenticator code or a recovery code. Returns `None` if it is neither.
pub(crate) fn proof_of(
    name: &AccountName,
    factor: &SecondFactor,
    code: &str,
    secrets: &GuardedSecrets,
    now_ms: u64,
) -> Option<FactorProof> {
    let hash = Sha256(recovery_code_hash(code));
    FactorProof::of_code(&factor.recovery_codes, hash, || step_of(name, &factor.secret, code, secrets, now_ms))
}

#[cfg(test)]
mod tests {
    use flotilla_api::second_factor_context;
    use flotilla_pki::{ClusterSecret, SecretSet};
    use totp_rs::Totp;

    use super::*;

    /// The secret of the test vectors of RFC 6238, appendix B.
    const SECRET: &[u8] = b"12345678901234567890";

    fn secrets() -> GuardedSecrets {
        GuardedSecrets::new(SecretSet::new(ClusterSecret::generate().unwrap()))
    }

    fn name(text: &str) -> AccountName {
        AccountName::parse(text).unwrap()
    }

    fn sealed(name: &AccountName, secrets: &GuardedSecrets) -> Sealed {
        Sealed(secrets.seal(&second_factor_context(name), SECRET).unwrap())
    }

    #[test]
    fn codes_match_the_rfc_test_vectors() {
        let ada = name("ada");
        let secrets = secrets();
        let sealed = sealed(&ada, &secrets);
        for (time_s, code) in
            [(59, "287082"), (1_111_111_109, "081804"), (1_234_567_890, "005924"), (2_000_000_000, "279037")]
        {
            let step = |after_s: i64| step_of(&ada, &sealed, code, &secrets, (time_s + after_s) as u64 * 1000);
            assert_eq!(step(0), Some(time_s as u64 / 30), "{code}");
            assert_eq!((step(30), step(-29).is_some()), (Some(time_s as u64 / 30), true), "clocks differ");
            assert_eq!(step(90), None, "{code} is too old");
        }
        for wrong in ["", "287083", "28708", "2870820", "abcdef", "２８７０８２"] {
            assert_eq!(step_of(&ada, &sealed, wrong, &secrets, 59_000), None, "{wrong}");
        }
    }

    #[test]
    fn a_secret_is_bound_to_its_row_and_cluster_secret() {
        let ada = name("ada");
        let bob = name("bob");
        let secrets = secrets();
        let sealed = sealed(&ada, &secrets);
        assert_eq!(step_of(&bob, &sealed, "287082", &secrets, 59_000), None);
        assert_eq!(step_of(&ada, &sealed, "287082", &self::secrets(), 59_000), None);
    }

    #[test]
    fn recovery_codes_ignore_case_and_separators() {
        let ada = name("ada");
        let secrets = secrets();
        let made = Enrolment::draw(&ada, "flotilla", &secrets).unwrap();
        let factor = SecondFactor {
            secret: made.sealed,
            created_ms: 0,
            confirmed_ms: Some(0),
            last_step: 0,
            recovery_codes: made.recovery_code_hashes,
        };
        let code = &made.recovery_codes[3];
        for typed in [code.clone(), code.to_uppercase(), code.replace('-', " "), code.replace('-', "")] {
            let proof = proof_of(&ada, &factor, &typed, &secrets, 0);
            assert_eq!(proof, Some(FactorProof::RecoveryCode { hash: factor.recovery_codes[3] }), "{typed}");
        }
        assert_eq!(proof_of(&ada, &factor, &code[1..], &secrets, 0), None);
    }

    #[test]
    fn the_otpauth_uri_of_an_enrolment_matches_its_sealed_secret() {
        let ada = name("ada");
        let secrets = secrets();
        let made = Enrolment::draw(&ada, "north: harbour", &secrets).unwrap();
        assert!(made.uri.starts_with("otpauth://totp/north%20%20harbour:ada?secret="), "{}", made.uri);
        assert_eq!(made.recovery_codes.len(), 10);
        let totp = Totp::from_url(&made.uri).unwrap();
        let code = totp.generate(59).to_string();
        assert_eq!(step_of(&ada, &made.sealed, &code, &secrets, 59_000), Some(1));
        assert_eq!(totp.secret().to_base32(), made.secret);
    }
}
