//! Validates AS2 partners and identities before they are stored, so that a mistake does not wait for the first message.

use std::str::FromStr;
use std::time::Duration;

use flotilla_as2::{
    As2Name, Certificate, Cipher, Compression, DigestAlgorithm, Heading, KeyTransport, MessageId, MicRule, SealError,
    Sealer, Sealing, SignatureScheme, UnknownAlgorithm,
};
use flotilla_clock::{from_ms, now_ms};
use flotilla_config::{As2IdentitySettings, As2PartnerSettings, ReceiptMode};
use flotilla_model::{AccountName, FilePath, Integration, IntegrationName, State};
use flotilla_pki::{Fingerprint, certificates_to_pem, read_certificates};
use flotilla_settings::{Service, SettingError};
use flotilla_sites::proxy_errors;
use reqwest::Url;

use crate::as2_certificates::partner_certificates;

/// The limit on each list of a partner. A message is tried against every key and certificate.
const ENTRIES_MAX: usize = 8;
const SUBJECT_BYTES_MAX: usize = 200;
const WAIT_MAX: Duration = Duration::from_secs(30 * 86_400);

fn ensure(holds: bool, field: &str, message: impl ToString) -> Result<(), SettingError> {
    if holds { Ok(()) } else { Err(SettingError::new(field, message)) }
}

/// Describes a risk of settings that are valid. OpenAS2 and pyas2lib do not recognise AES-GCM, store the envelope as the file, and report
/// success. Only the checksum in the receipt reveals that.
pub(crate) fn partner_warning(settings: &As2PartnerSettings, urls: &[String]) -> Option<String> {
    let cipher: Cipher = settings.cipher.as_deref()?.parse().ok()?;
    let unchecked = match settings.receipt {
        ReceiptMode::None => "receipt=none",
        _ if settings.unsigned_receipt => "unsigned_receipt",
        _ if settings.accept_missing_mic => "accept_missing_mic",
        _ => return None,
    };
    (cipher.is_gcm() && !settings.skip_encryption && !urls.is_empty()).then(|| {
        format!(
            "some products, such as OpenAS2, store a message with {cipher} without decrypting it, and with {unchecked} it still \
             counts as delivered; use cipher=aes-256-cbc, or confirm that the partner can read a test file"
        )
    })
}

/// Also brings the certificates into their stored form.
pub(crate) fn check_partner(
    state: &State,
    settings: &mut As2PartnerSettings,
    urls: &[String],
    secret: Option<&str>,
    former: Option<&Integration>,
) -> Result<(), SettingError> {
    let unused = "the password is for an HTTP login at the partner's server, so set user too";
    ensure(secret.is_none() || settings.user.is_some(), "password", unused)?;
    let known = match former.and_then(Service::of) {
        Some(Service::As2Partner(former)) => partner_certificates(&former.certificates).unwrap_or_default(),
        _ => Vec::new(),
    };
    check_settings(settings, urls, &known, now_ms())?;
    let is_readable = !settings.recognises_repeats || state.formats().has(flotilla_model::Feature::DeliveryGate);
    ensure(is_readable, "recognises_repeats", "this setting is new in 0.11: finish the upgrade first")?;
    let has_account = AccountName::parse(&settings.account).is_ok_and(|name| state.partners.accounts().contains(&name));
    ensure(has_account, "account", format!("there is no account {:?}", settings.account))?;
    for identity in &settings.identities {
        let row = IntegrationName::parse(identity).ok().and_then(|name| state.integrations.get(&name));
        let missing = format!("there is no AS2 identity {identity:?}; see 'flotilla as2 list'");
        ensure(row.is_some_and(|row| row.kind == Integration::AS2_IDENTITY), "identities", missing)?;
    }
    let is_other = |row: &Integration| former.is_none_or(|former| former.version != row.version);
    let has_same_names = |row: &Integration| match Service::of(row) {
        Some(Service::As2Partner(other)) => {
            other.their_name == settings.their_name && other.our_name == settings.our_name
        }
        _ => false,
    };
    let mut rivals = state.integrations.with_as2_name(&settings.their_name);
    match rivals.find(|(_, row)| is_other(row) && has_same_names(row)) {
        Some((name, ..)) => Err(SettingError::new("their_name", format!("the partner {name} has the same AS2 names"))),
        None => Ok(()),
    }
}

/// The partners that have `value` among their settings. Searching the text is much faster than parsing thousands of rows.
pub fn as2_partners_with<'a>(
    state: &'a State,
    value: &str,
) -> impl Iterator<Item = (&'a IntegrationName, &'a Integration, As2PartnerSettings)> + use<'a> {
    let quoted = serde_json::Value::from(value).to_string();
    state.integrations.iter().filter_map(move |(name, row)| {
        if row.kind != Integration::AS2_PARTNER || !row.settings.contains(&quoted) {
            return None;
        }
        let Service::As2Partner(settings) = Service::of(row)? else { return None };
        Some((name, row, settings))
    })
}

/// The checks that need no state. `known` are the stored certificates, which may have expired since.
fn check_settings(
    settings: &mut As2PartnerSettings,
    urls: &[String],
    known: &[Certificate],
    now_ms: u64,
) -> Result<(), SettingError> {
    As2Name::new(&settings.their_name).map_err(|error| SettingError::new("their_name", error))?;
    let our_name = As2Name::new(&settings.our_name).map_err(|error| SettingError::new("our_name", error))?;
    let folder = settings.folder.as_deref().unwrap_or_default();
    FilePath::parse("file").and_then(|file| file.inside(folder)).map_err(|error| SettingError::new("folder", error))?;
    check_addresses(settings, urls)?;
    check_login(settings, urls)?;
    let wrong = proxy_errors(settings.proxy.as_deref(), settings.proxy_user.as_deref(), &settings.edges);
    wrong.into_iter().try_for_each(|(field, why)| Err(SettingError::new(field, why)))?;
    let is_printable =
        |text: &String| text.len() <= SUBJECT_BYTES_MAX && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    let wrong = format!("the subject can have up to {SUBJECT_BYTES_MAX} printable ASCII characters");
    ensure(settings.subject.as_ref().is_none_or(is_printable), "subject", wrong)?;
    check_algorithms(settings)?;
    check_content_type(settings.content_type.as_deref(), our_name)?;
    check_limits(settings)?;
    let certificates = partner_certificates(&settings.certificates)?;
    check_certificates(settings, !urls.is_empty(), &certificates)?;
    let is_refused =
        |one: &&Certificate| one.not_after_ms() < now_ms && !settings.accept_expired && !known.contains(one);
    if let Some(expired) = certificates.iter().find(is_refused) {
        let subject = expired.subject();
        let day = from_ms(expired.not_after_ms()).strftime("%Y-%m-%d");
        let message = format!("{subject} expired on {day}; ask for the current certificate, or set accept_expired");
        return Err(SettingError::new("certificates", message));
    }
    settings.certificates = certificates.iter().map(Certificate::to_pem).collect();
    let needs_no_key = settings.accept_unencrypted && settings.skip_signing;
    let missing = "name one of your AS2 identities, which decrypts and signs; see 'flotilla as2 list'";
    ensure(needs_no_key || !settings.identities.is_empty(), "identities", missing)?;
    check_list("identities", &settings.identities)
}

fn check_list(field: &str, values: &[String]) -> Result<(), SettingError> {
    ensure(values.len() <= ENTRIES_MAX, field, format!("the list can have at most {ENTRIES_MAX} entries"))?;
    let repeats = values.iter().enumerate().any(|(at, value)| values[..at].contains(value));
    ensure(!repeats, field, "an entry is listed twice")
}

fn check_addresses(settings: &As2PartnerSettings, urls: &[String]) -> Result<(), SettingError> {
    let ours = settings.our_receipt_url.as_slice();
    for (field, urls) in [("urls", urls), ("receipt_urls", &settings.receipt_urls[..]), ("our_receipt_url", ours)] {
        check_list(field, urls)?;
        for text in urls {
            // The address is not quoted, because it may contain a password.
            let wrong = "write an address such as https://as2.example.org/as2, in ASCII and without spaces";
            let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
            let url = url.filter(|_| text.bytes().all(|byte| byte.is_ascii_graphic()));
            let url = url.ok_or_else(|| SettingError::new(field, wrong))?;
            let has_login = !url.username().is_empty() || url.password().is_some();
            ensure(!has_login, field, "the address must not contain a user or a password; use the setting user")?;
        }
    }
    let missing = "asynchronous receipts need the address at which the partner reaches /as2";
    ensure(settings.receipt != ReceiptMode::Async || !ours.is_empty(), "our_receipt_url", missing)
}

/// The login goes to every address of the partner, including those for receipts.
fn check_login(settings: &As2PartnerSettings, urls: &[String]) -> Result<(), SettingError> {
    let Some(user) = &settings.user else { return Ok(()) };
    let is_valid = !user.is_empty() && !user.contains(|character: char| character == ':' || character.is_control());
    ensure(is_valid, "user", "the name must be one line without a colon")?;
    let mut addresses = urls.iter().chain(&settings.receipt_urls);
    if addresses.all(|url| Url::parse(url).is_ok_and(|url| url.scheme() == "https")) {
        return Ok(());
    }
    ensure(settings.edges.is_empty(), "user", "an Edge must not see the password; use https:// addresses")?;
    let readable = "the password would be readable on the network; use https:// addresses, or set login_without_tls";
    ensure(settings.login_without_tls, "user", readable)
}

fn check_algorithm<T: FromStr<Err = UnknownAlgorithm> + PartialEq>(
    field: &str,
    name: Option<&str>,
    read_only: Option<T>,
) -> Result<(), SettingError> {
    let Some(name) = name else { return Ok(()) };
    let algorithm: T = name.parse().map_err(|error| SettingError::new(field, error))?;
    ensure(Some(algorithm) != read_only, field, SealError::ReadOnly(name.to_owned()))
}

fn check_algorithms(settings: &As2PartnerSettings) -> Result<(), SettingError> {
    check_algorithm("digest", settings.digest.as_deref(), Some(DigestAlgorithm::Sha1))?;
    check_algorithm("signature_scheme", settings.signature_scheme.as_deref(), Some(SignatureScheme::Ecdsa))?;
    check_algorithm("cipher", settings.cipher.as_deref(), Some(Cipher::TripleDesCbc))?;
    check_algorithm::<KeyTransport>("key_transport", settings.key_transport.as_deref(), None)?;
    check_algorithm::<Compression>("compression", settings.compression.as_deref(), None)
}

/// Starts an empty message, so that the rules for content types exist only in the sealer.
fn check_content_type(content_type: Option<&str>, name: As2Name) -> Result<(), SettingError> {
    let Some(content_type) = content_type else { return Ok(()) };
    let message_id = MessageId::new("check", &name);
    let heading = Heading { from: name.clone(), to: name, message_id, subject: None, receipt: None };
    let sealing = Sealing {
        heading: &heading,
        file_name: "file",
        content_type,
        signing: None,
        encryption: None,
        compression: None,
        is_base64: false,
        mic_rule: MicRule::Standard,
        now_ms: 0,
    };
    Sealer::new(&sealing).map(drop).map_err(|error| SettingError::new("content_type", error))
}

fn check_limits(settings: &As2PartnerSettings) -> Result<(), SettingError> {
    for (field, span) in [("timeout", &settings.timeout), ("receipt_timeout", &settings.receipt_timeout)] {
        let fits = span.as_ref().is_none_or(|span| (Duration::from_secs(1)..=WAIT_MAX).contains(&span.duration()));
        ensure(fits, field, "the time must be between 1s and 30d")?;
    }
    ensure(settings.max_inflation != Some(0), "max_inflation", "the factor must be at least 1")
}

fn check_certificates(settings: &As2PartnerSettings, sends: bool, all: &[Certificate]) -> Result<(), SettingError> {
    let verifies_receipts = sends && settings.receipt != ReceiptMode::None && !settings.unsigned_receipt;
    let verifies = !settings.accept_unsigned || verifies_receipts;
    ensure(
        !verifies || !all.is_empty(),
        "certificates",
        "the partner's certificate is needed to verify its signatures",
    )?;
    let too_many = format!("a partner can have at most {ENTRIES_MAX} certificates; remove the old ones");
    ensure(all.len() <= ENTRIES_MAX, "certificates", too_many)?;
    let can_encrypt = all.iter().any(Certificate::can_encrypt);
    let missing = "a certificate with an RSA key is needed to encrypt messages for the partner";
    ensure(!sends || settings.skip_encryption || can_encrypt, "certificates", missing)?;
    let Some(wanted) = &settings.encrypt_for else { return Ok(()) };
    let wanted: Fingerprint = wanted.parse().map_err(|error| SettingError::new("encrypt_for", error))?;
    let is_listed = all.iter().any(|one| one.can_encrypt() && one.fingerprint() == *wanted.as_bytes());
    ensure(is_listed, "encrypt_for", "none of the partner's RSA certificates has this fingerprint")
}

/// `has_secret` tells whether the identity will have a key. A new key must have passed [`crate::open_as2_identity`].
pub(crate) fn check_identity(
    settings: &mut As2IdentitySettings,
    has_secret: bool,
    former: Option<&Integration>,
) -> Result<(), SettingError> {
    ensure(has_secret, "password", "an identity needs its private key, as PEM or as PKCS#12 in base64")?;
    let chain = read_certificates(settings.certificate.as_bytes());
    settings.certificate = certificates_to_pem(&chain.map_err(|error| SettingError::new("certificate", error))?);
    let own = Certificate::from_pem(settings.certificate.as_bytes());
    let own = own.map_err(|error| SettingError::new("certificate", error))?;
    // Partners still encrypt for the stored certificate, and its key cannot be exported.
    if let Some(Service::As2Identity(former)) = former.and_then(Service::of) {
        let is_same = Certificate::from_pem(former.certificate.as_bytes()).is_ok_and(|former| former == own);
        let taken = "an identity with another certificate has this name; add the new one under a new name";
        return ensure(is_same, "name", taken);
    }
    Ok(())
}

/// An expired identity is accepted, because partners may still encrypt for it.
pub(crate) fn identity_warning(settings: &As2IdentitySettings, now_ms: u64) -> Option<String> {
    let end_ms = Certificate::from_pem(settings.certificate.as_bytes()).ok()?.not_after_ms();
    let day = from_ms(end_ms).strftime("%Y-%m-%d");
    (end_ms < now_ms).then(|| {
        format!(
            "the certificate expired on {day}; it still decrypts, and signs only for a partner without a valid identity"
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::as2_certificates::tests::{ALICE, BOB, CHAIN};

    const URL: &str = "https://shop.example/as2";
    const PLAIN_URL: &str = "http://shop.example/as2";

    fn checked(changes: &Value, urls: &[&str], known: &[Certificate], now_ms: u64) -> Option<String> {
        let mut settings =
            json!({"their_name": "SHOP", "our_name": "ACME", "identities": ["a"], "certificates": ALICE});
        settings.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let urls: Vec<String> = urls.iter().map(|url| (*url).to_owned()).collect();
        let mut settings = serde_json::from_value(settings).unwrap();
        check_settings(&mut settings, &urls, known, now_ms).err().map(|error| error.field)
    }

    #[test]
    fn each_wrong_setting_is_named() {
        let fingerprint = |pem: &str| hex::encode_upper(Certificate::from_pem(pem.as_bytes()).unwrap().fingerprint());
        let plain = json!({"certificates": "", "identities": [], "accept_unsigned": true, "accept_unencrypted": true,
            "skip_signing": true, "skip_encryption": true, "unsigned_receipt": true});
        for (changes, wrong_field) in [
            (json!({}), None),
            (plain, None),
            (json!({"their_name": "A SHOP", "folder": "/in/edi/", "cipher": "AES_128_GCM"}), None),
            (json!({"encrypt_for": fingerprint(ALICE), "receipt": "async", "our_receipt_url": URL}), None),
            (json!({"certificates": CHAIN, "skip_encryption": true}), None),
            (json!({"user": "acme", "subject": "Orders of ACME"}), None),
            (json!({"user": "acme", "receipt_urls": [PLAIN_URL], "login_without_tls": true}), None),
            (json!({"user": "acme", "receipt_urls": [PLAIN_URL]}), Some("user")),
            (
                json!({"user": "a", "receipt_urls": [PLAIN_URL], "login_without_tls": true, "edges": ["e"]}),
                Some("user"),
            ),
            (json!({"user": "acme:word"}), Some("user")),
            (json!({"proxy": "http://proxy.example:3128", "proxy_user": "acme"}), None),
            (json!({"proxy": "socks5://proxy.example"}), Some("proxy")),
            (json!({"proxy": "http://acme:word@proxy.example"}), Some("proxy")),
            (json!({"proxy": "http://proxy.example", "proxy_user": "a:b"}), Some("proxy_user")),
            (json!({"proxy": "http://proxy.example", "edges": ["e"]}), Some("edges")),
            (json!({"proxy_user": "acme"}), Some("proxy_user")),
            (json!({"subject": "two\nlines"}), Some("subject")),
            (json!({"their_name": ""}), Some("their_name")),
            (json!({"our_name": "Müller"}), Some("our_name")),
            (json!({"folder": "../other"}), Some("folder")),
            (json!({"receipt_urls": ["mailto:edi@shop.example"]}), Some("receipt_urls")),
            (json!({"receipt_urls": ["https://user:word@shop.example/"]}), Some("receipt_urls")),
            (json!({"receipt": "async"}), Some("our_receipt_url")),
            (json!({"digest": "sha1"}), Some("digest")),
            (json!({"signature_scheme": "ecdsa"}), Some("signature_scheme")),
            (json!({"cipher": "3des-cbc"}), Some("cipher")),
            (json!({"key_transport": "oaep"}), Some("key_transport")),
            (json!({"compression": "zip"}), Some("compression")),
            (json!({"content_type": "multipart/mixed"}), Some("content_type")),
            (json!({"receipt_timeout": "31d"}), Some("receipt_timeout")),
            (json!({"max_inflation": 0}), Some("max_inflation")),
            (json!({"certificates": ""}), Some("certificates")),
            (json!({"certificates": "", "accept_unsigned": true, "skip_encryption": true}), Some("certificates")),
            (json!({"certificates": CHAIN}), Some("certificates")),
            (json!({"encrypt_for": fingerprint(BOB)}), Some("encrypt_for")),
            (json!({"identities": []}), Some("identities")),
            (json!({"identities": ["a", "a"]}), Some("identities")),
        ] {
            assert_eq!(checked(&changes, &[URL], &[], 0).as_deref(), wrong_field, "{changes}");
        }
        assert_eq!(checked(&json!({}), &["shop.example/as2"], &[], 0).as_deref(), Some("urls"));
        assert_eq!(checked(&json!({"user": "acme"}), &[URL, PLAIN_URL], &[], 0).as_deref(), Some("user"));
        assert_eq!(checked(&json!({"certificates": CHAIN}), &[], &[], 0), None);
    }

    #[test]
    fn aes_gcm_gets_a_warning_if_no_checksum_would_reveal_an_unopened_message() {
        for (settings, named) in [
            (json!({"cipher": "aes-128-gcm", "receipt": "none"}), Some("with receipt=none")),
            (json!({"cipher": "AES_256_GCM", "unsigned_receipt": true}), Some("with unsigned_receipt")),
            (json!({"cipher": "aes-192-gcm", "accept_missing_mic": true}), Some("with accept_missing_mic")),
            (json!({"cipher": "aes-128-gcm"}), None),
            (json!({"cipher": "aes-128-gcm", "receipt": "none", "skip_encryption": true}), None),
            (json!({"cipher": "aes-128-cbc", "receipt": "none"}), None),
            (json!({"receipt": "none"}), None),
        ] {
            let partner = serde_json::from_value(settings.clone()).unwrap();
            let warning = partner_warning(&partner, &[URL.to_owned()]);
            assert_eq!(
                warning.map(|text| named.is_some_and(|name| text.contains(name))),
                named.map(|_| true),
                "{settings}"
            );
            assert_eq!(partner_warning(&partner, &[]), None, "nothing is sent to this partner");
        }
    }

    #[test]
    fn an_expired_identity_gets_a_warning() {
        let settings = As2IdentitySettings { certificate: ALICE.to_owned() };
        let end_ms = Certificate::from_pem(ALICE.as_bytes()).unwrap().not_after_ms();
        assert_eq!(identity_warning(&settings, end_ms), None);
        assert!(identity_warning(&settings, end_ms + 1).unwrap().contains("it still decrypts"));
    }

    #[test]
    fn an_expired_certificate_is_refused_only_if_it_is_new() {
        let stored = [Certificate::from_pem(ALICE.as_bytes()).unwrap()];
        let later_ms = stored[0].not_after_ms() + 1;
        assert_eq!(checked(&json!({}), &[URL], &[], later_ms).as_deref(), Some("certificates"));
        assert_eq!(checked(&json!({}), &[URL], &stored, later_ms), None);
        assert_eq!(checked(&json!({"accept_expired": true}), &[URL], &[], later_ms), None);
    }
}
