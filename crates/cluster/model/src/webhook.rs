//! Uniform access to the two forms of a route's webhook step.

use serde::{Deserialize, Serialize};

use crate::route::Step;
use crate::sealed::Sealed;

/// A rarely needed webhook setting. New options are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum WebhookOption {
    /// PEM certificates that may sign the receiver's certificate, in addition to those that every webhook trusts.
    Authorities { pem: String },
}

/// A webhook step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Webhook<'a> {
    pub url: &'a str,
    /// The key for the HMAC signature.
    pub key: Option<&'a Sealed>,
    pub timeout_ms: u64,
    /// The receiver honours the idempotency key, so a delivery with an unknown outcome may be repeated.
    pub idempotent: bool,
    /// As in [`WebhookOption::Authorities`].
    pub authorities_pem: Option<&'a str>,
}

impl Step {
    /// The step as a webhook, if it is one.
    pub fn webhook(&self) -> Option<Webhook<'_>> {
        let (url, key, timeout_ms, idempotent, options) = match self {
            Self::Webhook { url, key, timeout_ms, idempotent } => (url, key, timeout_ms, idempotent, &[][..]),
            Self::WebhookWith { url, key, timeout_ms, idempotent, options } => {
                (url, key, timeout_ms, idempotent, &options[..])
            }
            _ => return None,
        };
        let authorities_pem = options.iter().map(|WebhookOption::Authorities { pem }| pem.as_str()).next();
        Some(Webhook { url, key: key.as_ref(), timeout_ms: *timeout_ms, idempotent: *idempotent, authorities_pem })
    }

    /// The webhook's URL, and the key that signs its requests.
    pub fn webhook_key_mut(&mut self) -> Option<(&str, &mut Sealed)> {
        match self {
            Self::Webhook { url, key, .. } | Self::WebhookWith { url, key, .. } => Some((url.as_str(), key.as_mut()?)),
            _ => None,
        }
    }
}

impl From<Webhook<'_>> for Step {
    fn from(webhook: Webhook<'_>) -> Self {
        let Webhook { timeout_ms, idempotent, .. } = webhook;
        let (url, key) = (webhook.url.to_owned(), webhook.key.cloned());
        match webhook.authorities_pem {
            None => Self::Webhook { url, key, timeout_ms, idempotent },
            Some(pem) => {
                let options = vec![WebhookOption::Authorities { pem: pem.to_owned() }];
                Self::WebhookWith { url, key, timeout_ms, idempotent, options }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_webhook_with_options_uses_the_new_format() {
        let key = Sealed(vec![1]);
        let plain =
            Webhook { url: "https://x/", key: Some(&key), timeout_ms: 5, idempotent: true, authorities_pem: None };
        let with_authorities = Webhook { authorities_pem: Some("PEM"), ..plain };
        assert!(matches!(Step::from(plain), Step::Webhook { .. }));
        assert!(matches!(Step::from(with_authorities), Step::WebhookWith { .. }));
        for webhook in [plain, with_authorities] {
            let mut step = Step::from(webhook);
            assert_eq!(step.webhook(), Some(webhook));
            assert_eq!((step.kind(), step.is_idempotent()), ("webhook", true));
            *step.webhook_key_mut().unwrap().1 = Sealed(vec![2]);
            assert_eq!(step.webhook().unwrap().key, Some(&Sealed(vec![2])));
        }
        assert_eq!(Step::Checksum.webhook(), None);
    }
}
