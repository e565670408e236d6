//! Logins that fail before an HTTP request reaches the server: at the proxy, or in the TLS handshake.

use std::error::Error;

use rustls::AlertDescription as Alert;

use crate::error::SiteError;
use crate::proxy;

/// Checks whether one cause of an HTTP client error indicates a rejected login.
pub(crate) fn of_connection(cause: &(dyn Error + 'static)) -> Option<SiteError> {
    let Some(rustls::Error::AlertReceived(alert)) = cause.downcast_ref() else {
        // The type of this error is private to hyper-util.
        return cause.to_string().ends_with("proxy authorization required").then(proxy::rejection);
    };
    let problem = match alert {
        Alert::CertificateRequired => "requires a client certificate".to_owned(),
        Alert::BadCertificate
        | Alert::UnsupportedCertificate
        | Alert::CertificateRevoked
        | Alert::CertificateExpired
        | Alert::CertificateUnknown
        | Alert::UnknownCA
        | Alert::AccessDenied => format!("rejected the client certificate ({alert:?})"),
        // TLS 1.2 has no alert of its own for a missing certificate.
        Alert::HandshakeFailure => {
            let reason =
                "the server ended the TLS handshake; it lacks modern ciphers, or requires a client certificate";
            return Some(SiteError::Unreachable(reason.into()));
        }
        _ => return None,
    };
    Some(SiteError::LoginRejected(format!(
        "the server {problem}; check the `client_certificate` part of the site's secret"
    )))
}
