//! The documents that this side writes.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use jiff::Timestamp;
use quick_xml::escape::escape;

use crate::xml::{ASSERTION, METADATA, PROTOCOL};
use crate::{ExpectedLogin, IdentityProvider, SamlError};

pub(crate) const POST: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST";

/// The value of `SAMLRequest`. The request asks for no way of authentication, because Entra ID would then refuse logins without a password.
pub fn authentication_request(provider: &IdentityProvider, login: &ExpectedLogin<'_>) -> Result<String, SamlError> {
    let now = Timestamp::from_second((login.now_ms / 1000).cast_signed()).map_err(SamlError::new)?;
    let [id, destination, recipient, issuer] =
        [login.request_id, &provider.login_url, login.recipient, login.audience].map(escape);
    let request = format!(
        "<samlp:AuthnRequest xmlns:samlp=\"{PROTOCOL}\" xmlns:saml=\"{ASSERTION}\" ID=\"{id}\" Version=\"2.0\" IssueInstant=\"{now}\" \
         Destination=\"{destination}\" AssertionConsumerServiceURL=\"{recipient}\" ProtocolBinding=\"{POST}\">\
         <saml:Issuer>{issuer}</saml:Issuer></samlp:AuthnRequest>"
    );
    if provider.needs_post {
        return Ok(STANDARD.encode(request));
    }
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    let deflated = encoder.write_all(request.as_bytes()).and_then(|()| encoder.finish());
    deflated.map(|bytes| STANDARD.encode(bytes)).map_err(SamlError::new)
}

/// The metadata to register at a provider. It has no key, because AD FS encrypts as soon as it has one.
pub fn own_metadata(entity_id: &str, recipients: &[String]) -> String {
    let service = |(index, url): (usize, &String)| {
        format!("    <AssertionConsumerService index=\"{index}\" Binding=\"{POST}\" Location=\"{}\"/>\n", escape(url))
    };
    let entity_id = escape(entity_id);
    let services = recipients.iter().enumerate().map(service).collect::<String>();
    format!(
        "<EntityDescriptor xmlns=\"{METADATA}\" entityID=\"{entity_id}\">\n  \
         <SPSSODescriptor protocolSupportEnumeration=\"{PROTOCOL}\" AuthnRequestsSigned=\"false\" WantAssertionsSigned=\"true\">\n    \
         <NameIDFormat>urn:oasis:names:tc:SAML:2.0:nameid-format:persistent</NameIDFormat>\n\
         {services}  </SPSSODescriptor>\n</EntityDescriptor>\n"
    )
}
