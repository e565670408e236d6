//! Reads the certificates and keys of AS2 from the files that people supply, and describes the stored ones.

use std::fmt::Display;

use flotilla_as2::{Certificate, Identity};
use flotilla_clock::from_ms;
use flotilla_config::As2IdentitySettings;
use flotilla_model::Integration;
use flotilla_pki::{
    Bundle, BundleError, CertificateInfo, EncryptedKeyError, Pkcs12Error, certificates_to_pem, read_certificates,
};
use flotilla_settings::{Password, Service, SettingError};
use flotilla_sheets::As2CertificateView;
use zeroize::Zeroizing;

/// The certificates of a partner or, for an identity, its own one. Empty for other integrations.
pub fn as2_certificates(row: &Integration) -> Vec<As2CertificateView> {
    if ![Integration::AS2_PARTNER, Integration::AS2_IDENTITY].contains(&row.kind.as_str()) {
        return Vec::new();
    }
    Service::of(row).as_ref().map(as2_certificates_of).unwrap_or_default()
}

/// Like [`as2_certificates`], for settings that need not be stored.
pub fn as2_certificates_of(service: &Service) -> Vec<As2CertificateView> {
    let (pem, count) = match service {
        Service::As2Partner(partner) => (&partner.certificates, usize::MAX),
        Service::As2Identity(identity) => (&identity.certificate, 1),
        _ => return Vec::new(),
    };
    let all = read_certificates(pem.as_bytes()).unwrap_or_default();
    let views = all.chunks(1).take(count).filter_map(|one| {
        let info = CertificateInfo::read(&one[0]).ok()?;
        Some(As2CertificateView {
            subject: info.subject,
            issuer: info.issuer,
            serial: info.serial.to_string(),
            fingerprint: info.fingerprint.to_string(),
            key: info.key,
            not_before: from_ms(info.not_before_ms),
            not_after: from_ms(info.not_after_ms),
            pem: certificates_to_pem(one),
        })
    });
    views.collect()
}

/// Reads a partner's certificates, each once and without their issuers. Certificates are pinned, so an issuer that came along in a
/// PKCS#7 file could otherwise sign in the partner's name, and messages could be encrypted for it.
pub(crate) fn partner_certificates(file: &str) -> Result<Vec<Certificate>, SettingError> {
    let wrong = |error: &dyn Display| SettingError::new("certificates", error);
    if file.trim().is_empty() {
        return Ok(Vec::new());
    }
    let all = read_certificates(file.as_bytes()).map_err(|error| wrong(&error))?;
    let infos: Result<Vec<_>, _> = all.iter().map(|der| CertificateInfo::read(der)).collect();
    let infos = infos.map_err(|error| wrong(&error))?;
    let mut own = Vec::new();
    for (der, info) in all.iter().zip(&infos) {
        if infos.iter().any(|other| other.issuer == info.subject && other.subject != info.subject) {
            continue;
        }
        let certificate = Certificate::from_der(der).map_err(|error| wrong(&format!("{}: {error}", info.subject)))?;
        if !own.contains(&certificate) {
            own.push(certificate);
        }
    }
    Ok(own)
}

/// Opens the key of a new identity, which is PEM, or PKCS#12 in base64. Returns the key in its stored form, and sets the certificate to
/// the key's chain. This can take seconds.
pub fn open_as2_identity(
    settings: &mut As2IdentitySettings,
    file: &Password,
    passphrase: Option<&Password>,
) -> Result<Password, SettingError> {
    let given = match settings.certificate.trim() {
        "" => String::new(),
        text => certificates_to_pem(
            &read_certificates(text.as_bytes()).map_err(|error| SettingError::new("certificate", error))?,
        ),
    };
    let is_pem = file.as_str().contains("PRIVATE KEY-----");
    let whole = Zeroizing::new([if is_pem { given.as_str() } else { "" }, file.as_str()].concat());
    let bundle = read_bundle(whole.as_bytes(), passphrase.map(Password::as_str))?;
    let chain = if is_pem || given.is_empty() { certificates_to_pem(&bundle.chain) } else { given };
    let key = bundle.key.to_pem();
    Identity::from_pem(chain.as_bytes(), key.as_bytes()).map_err(|error| SettingError::new("password", error))?;
    settings.certificate = chain;
    Ok(Password::new(key.as_str()))
}

/// Converts an old server's host key from PKCS#12, or from a file with a passphrase, to OpenSSH's form. This can take seconds.
pub fn open_host_key_file(file: &[u8], passphrase: Option<&str>) -> Result<Zeroizing<String>, SettingError> {
    let refused = |error| SettingError::new("private_key", error);
    let text = std::str::from_utf8(file).unwrap_or_default();
    if flotilla_ssh_keys::is_private_key(text) && !text.contains("CERTIFICATE-----") {
        return flotilla_ssh_keys::unlock_private_key(text, passphrase).map_err(refused);
    }
    flotilla_ssh_keys::unlock_private_key(&read_bundle(file, passphrase)?.key.to_pem(), None).map_err(refused)
}

fn read_bundle(file: &[u8], passphrase: Option<&str>) -> Result<Bundle, SettingError> {
    let read = match Bundle::read(file, passphrase) {
        // A PKCS#12 file that was saved without a password has the empty one.
        Err(error @ BundleError::Pkcs12(Pkcs12Error::PasswordNeeded)) => Bundle::read(file, Some("")).or(Err(error)),
        read => read,
    };
    read.map_err(|error| match error {
        BundleError::Pkcs12(Pkcs12Error::PasswordNeeded | Pkcs12Error::WrongPassword)
        | BundleError::EncryptedKey(EncryptedKeyError::PasswordNeeded | EncryptedKeyError::WrongPassword) => {
            SettingError::new("passphrase", error)
        }
        BundleError::MissingKey => {
            SettingError::new("password", "the file has no private key; an identity needs your certificate and its key")
        }
        BundleError::MissingCertificate => SettingError::new("certificate", "the key's certificate is missing"),
        _ => SettingError::new("password", error),
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) const ALICE: &str = include_str!("../../../security/as2/tests/keys/alice.crt");
    pub(crate) const BOB: &str = include_str!("../../../security/as2/tests/keys/bob.crt");
    const BOBS_KEY: &str = include_str!("../../../security/as2/tests/keys/bob.key");
    /// Made with OpenSSL: the certificate of a CA with a P-521 key, and the one that it has issued to `shop` for a P-256 key.
    pub(crate) const CHAIN: &str = include_str!("../tests/as2/chain.p7b");
    /// Bob's certificate and key as PKCS#12 in base64, with the password `open-sesame`.
    const BOBS_PKCS12: &str = include_str!("../tests/as2/bob.p12.base64");

    #[test]
    fn a_partner_keeps_each_certificate_once_and_no_issuer_or_key() {
        let bare: String = ALICE.lines().filter(|line| !line.starts_with('-')).collect();
        for (file, names) in [
            (" \n".to_owned(), &[][..]),
            (bare, &["alice"][..]),
            (format!("Our certificate:\r\n{}", ALICE.replace('\n', "\r\n")), &["alice"][..]),
            ([ALICE, BOB, ALICE].concat(), &["alice", "bob"][..]),
            ([BOBS_KEY, BOB].concat(), &["bob"][..]),
            ([CHAIN, ALICE].concat(), &["shop", "alice"][..]),
        ] {
            let read = partner_certificates(&file).unwrap();
            let found: Vec<_> = read.iter().map(|one| one.subject().rsplit("CN=").next().unwrap()).collect();
            assert_eq!(found, names, "{file}");
        }
        assert!(partner_certificates("no certificate").is_err() && partner_certificates(BOBS_KEY).is_err());
    }

    #[test]
    fn an_identity_is_read_from_pem_or_pkcs12() {
        let together = [ALICE, BOB, BOBS_KEY].concat();
        for (file, certificate, passphrase, wrong_field) in [
            (BOBS_KEY, BOB, None, None),
            (together.as_str(), "", None, None),
            (BOBS_PKCS12, "", Some("open-sesame"), None),
            (BOBS_PKCS12, "", None, Some("passphrase")),
            (BOBS_PKCS12, "", Some("wrong"), Some("passphrase")),
            (BOBS_PKCS12, ALICE, Some("open-sesame"), Some("password")),
            (BOBS_KEY, ALICE, None, Some("password")),
            (BOBS_KEY, "", None, Some("certificate")),
            (BOBS_KEY, "junk", None, Some("certificate")),
            (BOB, "", None, Some("password")),
        ] {
            let mut settings = As2IdentitySettings { certificate: certificate.to_owned() };
            let opened = open_as2_identity(&mut settings, &Password::new(file), passphrase.map(Password::new).as_ref());
            assert_eq!(opened.as_ref().err().map(|error| error.field.as_str()), wrong_field, "{opened:?}");
            if let Ok(key) = opened {
                let identity = Identity::from_pem(settings.certificate.as_bytes(), key.as_str().as_bytes()).unwrap();
                assert_eq!(identity.certificate(), &Certificate::from_pem(BOB.as_bytes()).unwrap());
                assert!(!settings.certificate.contains("PRIVATE"));
            }
        }
    }
}
