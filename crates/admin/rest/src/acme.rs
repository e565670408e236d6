//! Certificates from public CAs: validation of requests, and the status shown to administrators.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_api::{ACME_PROFILE_MARK, acme_context, acme_directory_and_profile};
use flotilla_api::{
    AcmeCertificateRequest, AcmeCertificateView, AcmeChallengeName, AcmeExternalAccountRequest, AcmeFailureView,
    from_ms,
};
use flotilla_model::{AcmeCertificate, AcmeChallenge, AcmeExternalAccount, AcmeSettings, NodeId, Sealed, State};

use crate::error::ApiError;
use crate::server::GuardedSecrets;

/// The limit that Let's Encrypt imposes.
const NAMES_MAX: usize = 100;
const CONTACTS_MAX: usize = 8;
const PROFILE_BYTES_MAX: usize = 64;

fn stored_address(mut directory_url: reqwest::Url, profile: Option<&str>) -> Result<String, ApiError> {
    directory_url.set_fragment(None);
    let Some(profile) = profile else { return Ok(directory_url.to_string()) };
    if !(1..=PROFILE_BYTES_MAX).contains(&profile.len()) || !profile.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(ApiError::invalid("profile", format!("{profile:?} is not a valid profile name"))
            .remedy("use a profile that the CA lists, such as shortlived"));
    }
    Ok(format!("{directory_url}{ACME_PROFILE_MARK}{profile}"))
}

/// Validates a request and converts it to the ACME settings that the log stores.
pub(crate) fn settings(
    alias: &str,
    request: &AcmeCertificateRequest,
    secrets: &GuardedSecrets,
) -> Result<AcmeSettings, ApiError> {
    let directory_url = reqwest::Url::parse(&request.directory_url).ok();
    let directory_url = directory_url.filter(|url| url.scheme() == "https" && url.username().is_empty());
    let directory_url = directory_url.ok_or_else(|| {
        ApiError::invalid("directory_url", format!("{:?} is not an https:// address", request.directory_url))
            .remedy("use the URL of the CA's directory, such as https://acme-v02.api.letsencrypt.org/directory")
    })?;
    let mut names = request.names.iter().map(|name| checked_name(name)).collect::<Result<Vec<_>, _>>()?;
    names.sort();
    names.dedup();
    if names.is_empty() || names.len() > NAMES_MAX {
        return Err(ApiError::invalid("names", format!("a certificate must have 1 to {NAMES_MAX} names")));
    }
    let is_address = |text: &String| {
        text.split_once('@').is_some_and(|(who, host)| !who.is_empty() && host.contains('.'))
            && !text.contains(|character: char| character.is_whitespace() || character.is_control() || character == ',')
    };
    if let Some(wrong) = request.contacts.iter().find(|text| !is_address(text)) {
        return Err(ApiError::invalid("contacts", format!("{wrong:?} is not an email address")));
    }
    if request.contacts.len() > CONTACTS_MAX {
        return Err(ApiError::invalid("contacts", format!("at most {CONTACTS_MAX} contact addresses are allowed")));
    }
    let external = request.external_account.as_ref();
    Ok(AcmeSettings {
        directory_url: stored_address(directory_url, request.profile.as_deref())?,
        contacts: request.contacts.clone(),
        names,
        challenge: match request.challenge {
            AcmeChallengeName::TlsAlpn01 => AcmeChallenge::TlsAlpn01,
            AcmeChallengeName::Http01 => AcmeChallenge::Http01,
        },
        external_account: external.map(|external| sealed(alias, external, secrets)).transpose()?,
    })
}

fn checked_name(text: &str) -> Result<String, ApiError> {
    let name = text.trim().trim_end_matches('.').to_ascii_lowercase();
    if name.starts_with("*.") {
        return Err(ApiError::invalid(
            "names",
            format!("{name}: a wildcard certificate requires a DNS challenge, which is not supported"),
        )
        .remedy("list each host, or import a certificate that was ordered elsewhere: flotilla cert import"));
    }
    if let Ok(address) = name.parse::<IpAddr>() {
        return Ok(address.to_string());
    }
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    if name.len() > 253 || !name.split('.').all(is_label) {
        return Err(ApiError::invalid("names", format!("{text:?} is neither a DNS name nor an address"))
            .remedy("use the name that partners connect to, such as files.example.org; give international names in their xn-- form"));
    }
    Ok(name)
}

fn sealed(
    alias: &str,
    external: &AcmeExternalAccountRequest,
    secrets: &GuardedSecrets,
) -> Result<AcmeExternalAccount, ApiError> {
    let invalid = || {
        ApiError::invalid("external_account", "the key is not in base64url")
            .remedy("copy the key exactly as the CA shows it")
    };
    // Some CAs show the key in the standard base64 alphabet, or with padding.
    let text = external.key.as_str().trim().trim_end_matches('=').replace('+', "-").replace('/', "_");
    let key = URL_SAFE_NO_PAD.decode(text).ok().filter(|key| !key.is_empty()).ok_or_else(invalid)?;
    let key = secrets.seal(&acme_context(alias), &key).map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(AcmeExternalAccount { key_id: external.key_id.trim().to_owned(), key: Sealed(key) })
}

/// Renewal is due after two thirds of the certificate's lifetime, which leaves a third for resolving problems.
fn renewal_ms(not_before_ms: u64, not_after_ms: u64) -> u64 {
    not_before_ms.saturating_add(not_after_ms.saturating_sub(not_before_ms) / 3 * 2)
}

/// The certificates that the CA currently refuses to issue.
pub(crate) fn refused(state: &State) -> Vec<AcmeCertificateView> {
    let refused = state.trust.acme_certificates().iter().filter(|(_, row)| row.failure.is_some());
    refused.map(|(alias, row)| describe(state, alias, row)).collect()
}

pub(crate) fn describe(state: &State, alias: &str, row: &AcmeCertificate) -> AcmeCertificateView {
    let settings = &row.settings;
    let issue = row.issue.as_ref();
    let has_it = |node: &NodeId| {
        let record = state.trust.certificates().get(&(*node, alias.to_owned()));
        record.zip(issue).is_some_and(|(record, issue)| record.fingerprint == issue.fingerprint)
    };
    let (directory_url, profile) = acme_directory_and_profile(settings);
    AcmeCertificateView {
        alias: alias.to_owned(),
        directory_url: directory_url.to_owned(),
        profile: profile.map(str::to_owned),
        names: settings.names.clone(),
        contacts: settings.contacts.clone(),
        challenge: match settings.challenge {
            AcmeChallenge::TlsAlpn01 => AcmeChallengeName::TlsAlpn01,
            AcmeChallenge::Http01 => AcmeChallengeName::Http01,
        },
        external_account_key_id: settings.external_account.as_ref().map(|external| external.key_id.clone()),
        fingerprint: issue.map(|issue| issue.fingerprint.clone()),
        not_after: issue.map(|issue| from_ms(issue.not_after_ms)),
        renewal_at: issue.map(|issue| from_ms(renewal_ms(issue.not_before_ms, issue.not_after_ms))),
        nodes: state.members.iter().map(|(node, _)| *node).filter(has_it).collect(),
        failure: row.failure.as_ref().map(|failure| AcmeFailureView {
            count: failure.count.into(),
            reason: failure.reason.clone(),
            failed_at: from_ms(failure.failed_ms),
            next_try_at: from_ms(failure.next_ms),
        }),
    }
}
