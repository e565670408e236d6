//! The connection test of an AS2 partner. It sends no message, because the partner would process one like any other.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use flotilla_as2::Headers;
use flotilla_clock::now_ms;
use flotilla_model::{FailureText, Integration, Protocol, State};
use reqwest::{Method, StatusCode};

use crate::as2_checks::partner_warning;
use crate::as2_partners::As2Partner;
use crate::{As2HttpError, As2Request, Payload, Services};

const TEST_TIMEOUT: Duration = Duration::from_secs(30);

impl As2Partner {
    /// Why messages would fail now although the settings were valid when they were saved.
    pub(crate) fn obstacle(&self, state: &State, now_ms: u64) -> Option<String> {
        let account = &self.account;
        let Some(row) = state.partners.accounts().get(account) else {
            return Some(format!("there is no account {account}"));
        };
        let settings = state.settings_of(account);
        let protocols = settings.protocols();
        if !row.enabled || settings.expires_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            Some(format!("the account {account} is disabled or has expired"))
        } else if !protocols.is_empty() && !protocols.contains(&Protocol::As2) {
            Some(format!("the account {account} may not use AS2; add as2 to its protocols"))
        } else if settings.requires_key_and_password() {
            Some(format!("the account {account} requires a key and a password together, so it refuses AS2"))
        } else if let Some(revocation) = self.revocation(state) {
            Some(revocation)
        } else if !self.certificates.is_empty() && self.accepted_certificates(now_ms).is_empty() {
            Some("none of the partner's certificates is valid now".to_owned())
        } else if !self.urls.is_empty()
            && !self.settings.skip_encryption
            && self.encryption_certificate(now_ms).is_none()
        {
            Some("the certificate for which messages are encrypted is not valid now".to_owned())
        } else {
            None
        }
    }
}

/// AS2 defines only POST, so most answers to another method show no more than that a server is there.
fn judge(status: StatusCode) -> Result<String, FailureText> {
    let problem = match status.as_u16() {
        300..=399 => "messages do not follow redirects, so use the final address",
        401 => "it asks for an HTTP login; check the setting user and the password",
        407 => "a proxy on the way asks for a login; if it is yours, set proxy and proxy_user",
        403 => "ask the partner whether it admits your IP address; some servers refuse everything but messages",
        404 => "check the path; some servers find it only for messages",
        502..=504 => "the AS2 server behind this address is not available",
        _ => return Ok(format!("the server answers (HTTP {}); no message was sent", status.as_u16())),
    };
    Err(format!("the server answers a GET request with {status}: {problem}").into())
}

fn with_causes(error: As2HttpError) -> FailureText {
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}")).into()
}

impl Services {
    /// The inner error is that of the request.
    async fn status_of_get(
        &self,
        partner: &As2Partner,
        url: &str,
        edges: &[String],
    ) -> Result<Result<StatusCode, FailureText>, Box<dyn Error + Send + Sync>> {
        // The request has no body that an Edge could read.
        let mut client = self.as2_client(partner, url, edges, Payload::Encrypted)?;
        client.timeout = TEST_TIMEOUT;
        let headers = &Headers::default();
        let on_progress = Arc::new(|| ());
        let request = As2Request { method: Method::GET, headers, body: None, reads_body: false, on_progress };
        Ok(match tokio::time::timeout(TEST_TIMEOUT, client.exchange(request)).await {
            Ok(exchange) => exchange.result.map_err(with_causes).map(|response| response.status),
            Err(_) => Err(format!("no response within {} s", TEST_TIMEOUT.as_secs()).into()),
        })
    }

    /// Records that a partner without automatic repeats is still down, if a request without a message shows that. A message would have an
    /// unknown outcome after a server error. For other partners, and after any other result, the next message decides.
    pub async fn check_as2_partner(&self, name: &str) {
        let Some(partner) =
            self.as2_partner(name).ok().filter(|partner| partner.reason_to_ask(&self.log.view().state).is_some())
        else {
            return;
        };
        // A message goes to the first address that accepts a connection.
        for url in &partner.urls {
            let Ok(Ok(status)) = self.status_of_get(&partner, url, &partner.settings.edges).await else { continue };
            if matches!(status.as_u16(), 502..=504) {
                self.note_outage(Integration::AS2_PARTNER, name, Some(&format!("the response was {status}"))).await;
            }
            return;
        }
    }

    /// `url` is empty for a partner that only sends. `edges` are the partner's Edges, or one of them.
    pub(crate) async fn test_as2_partner(
        &self,
        name: &str,
        url: &str,
        edges: &[String],
    ) -> Result<String, Box<dyn Error + Send + Sync>> {
        let partner = self.as2_partner(name)?;
        let obstacle = partner.obstacle(&self.log.view().state, now_ms());
        if let Some(obstacle) = obstacle {
            return Err(obstacle.into());
        }
        if url.is_empty() {
            return Ok("the keys and the account are usable; there is no address to connect to".to_owned());
        }
        let result = self.status_of_get(&partner, url, edges).await?.and_then(judge);
        let warning = partner_warning(&partner.settings, &partner.urls).map(|text| format!("; warning: {text}"));
        let with_warning = |text: &str| format!("{text}{}", warning.as_deref().unwrap_or_default());
        result.map(|text| with_warning(&text)).map_err(|text| with_warning(&text).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_refuses_only_the_method_counts_as_reached() {
        let is_reached = |status: u16| judge(StatusCode::from_u16(status).unwrap()).is_ok();
        assert!([200, 400, 405, 500, 501].into_iter().all(is_reached));
        assert!(![301, 401, 403, 404, 503].into_iter().any(is_reached));
    }
}
