//! Checks a provider's response by the Web Browser SSO profile, and reads its assertion.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::signature::verified;
use crate::xml::{
    ASSERTION, Element, PROTOCOL, SIGNATURE, attribute, child, children, from_base64, optional, parse, text,
};
use crate::{IdentityProvider, SamlError, require};

/// The size of an encoded response with several hundred groups.
pub const RESPONSE_BYTES_MAX: usize = 128 << 10;
/// AD FS gives `NotBefore` no margin.
const CLOCK_SKEW_MS: u64 = 180_000;
const NAME_BYTES_MAX: usize = 512;
const SUCCESS: &str = "urn:oasis:names:tc:SAML:2.0:status:Success";
const BEARER: &str = "urn:oasis:names:tc:SAML:2.0:cm:bearer";
const PERSISTENT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent";
const TRANSIENT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:transient";

/// The login that a request begins, and that its response has to name.
#[derive(Debug, Clone, Copy)]
pub struct ExpectedLogin<'a> {
    /// This side's entity id.
    pub audience: &'a str,
    /// The URL to which the response is posted.
    pub recipient: &'a str,
    pub request_id: &'a str,
    pub now_ms: u64,
}

/// A verified statement about a person. The caller has to refuse its id from now on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assertion {
    pub id: String,
    pub name_id: String,
    /// The `NameID` has the format of an id that never passes to another person.
    pub is_persistent: bool,
    pub attributes: BTreeMap<String, Vec<String>>,
    /// The time at which the provider wants the session to end.
    pub session_end_ms: Option<u64>,
}

/// A response that is not verified yet.
pub struct SamlResponse(String);

impl SamlResponse {
    /// Decodes the field `SAMLResponse` of a form.
    pub fn decode(field: &str) -> Result<Self, SamlError> {
        require(
            field.len() <= RESPONSE_BYTES_MAX,
            format_args!("the response has more than {RESPONSE_BYTES_MAX} bytes: send fewer groups"),
        )?;
        let text = String::from_utf8(from_base64(field, "the response")?)
            .map_err(|_| SamlError::new("the response is not UTF-8"))?;
        Ok(Self(text.trim_start_matches('\u{feff}').to_owned()))
    }

    /// The claimed issuer of a response that answers no request. Its only use is to choose the provider for a normal login.
    pub fn unsolicited_issuer(&self) -> Option<String> {
        let document = parse(&self.0).ok()?;
        let issuer = document.descendants().find(|node| node.has_tag_name((ASSERTION, "Issuer")));
        issuer.filter(|_| attribute(document.root_element(), "InResponseTo").is_err()).map(text)
    }

    pub fn verify(&self, provider: &IdentityProvider, login: &ExpectedLogin<'_>) -> Result<Assertion, SamlError> {
        let document = parse(&self.0)?;
        let response = document.root_element();
        check_envelope(response, provider, login)?;
        let assertion = only_assertion(response)?;
        match (verified(response, &provider.keys)?, verified(assertion, &provider.keys)?) {
            (_, Some(assertion)) => read(parse(&assertion)?.root_element(), provider, login),
            (Some(response), None) => read(only_assertion(parse(&response)?.root_element())?, provider, login),
            (None, None) => Err(SamlError::new("neither the response nor the assertion is signed")),
        }
    }
}

fn same(what: &str, found: &str, expected: &str) -> Result<(), SamlError> {
    require(found == expected, format_args!("the {what} must be {expected}, but is {found}"))
}

/// The envelope may be unsigned, so it can only cause a refusal.
fn check_envelope(
    response: Element<'_>,
    provider: &IdentityProvider,
    login: &ExpectedLogin<'_>,
) -> Result<(), SamlError> {
    require(response.has_tag_name((PROTOCOL, "Response")), "the document is no response of SAML 2.0")?;
    let status = child(response, PROTOCOL, "Status")?;
    if attribute(child(status, PROTOCOL, "StatusCode")?, "Value")? != SUCCESS {
        let codes: Vec<_> =
            status.descendants().filter_map(|code| code.attribute("Value")?.rsplit(':').next()).collect();
        return Err(SamlError::new(format!("the provider reports {} {}", codes.join(", "), text(status)).trim_end()));
    }
    for (name, expected) in [("Destination", login.recipient), ("InResponseTo", login.request_id)] {
        same(name, response.attribute(name).unwrap_or(expected), expected)?;
    }
    optional(response, ASSERTION, "Issuer")?.map_or(Ok(()), |issuer| same("issuer", &text(issuer), &provider.entity_id))
}

/// Refuses every document in which a reader could take one element for another.
fn only_assertion(response: Element<'_>) -> Result<Element<'_>, SamlError> {
    let is_encrypted = response.descendants().any(|node| node.tag_name().name().starts_with("Encrypted"));
    require(!is_encrypted, "the assertion is encrypted: switch that off at the provider")?;
    let assertion = child(response, ASSERTION, "Assertion")?;
    let mut ids = BTreeSet::new();
    for node in response.descendants() {
        require(!node.is_comment() && !node.is_pi(), "the response contains a comment or a processing instruction")?;
        let mut own_ids = node.attributes().filter(|one| one.name().eq_ignore_ascii_case("id"));
        require(own_ids.all(|id| ids.insert(id.value())), "an ID occurs twice")?;
        let is_in_place = match node.tag_name().name() {
            "Response" => node == response,
            "Assertion" => node == assertion,
            "Signature" => {
                node.has_tag_name((SIGNATURE, "Signature"))
                    && [Some(response), Some(assertion)].contains(&node.parent())
            }
            _ => true,
        };
        require(is_in_place, format_args!("the response has a further {}", node.tag_name().name()))?;
    }
    Ok(assertion)
}

fn read(
    assertion: Element<'_>,
    provider: &IdentityProvider,
    login: &ExpectedLogin<'_>,
) -> Result<Assertion, SamlError> {
    same("version", attribute(assertion, "Version")?, "2.0")?;
    same("issuer", &text(child(assertion, ASSERTION, "Issuer")?), &provider.entity_id)?;
    check_conditions(child(assertion, ASSERTION, "Conditions")?, login)?;
    require(children(assertion, ASSERTION, "AuthnStatement").next().is_some(), "the assertion has no AuthnStatement")?;
    let subject = child(assertion, ASSERTION, "Subject")?;
    let bearers =
        children(subject, ASSERTION, "SubjectConfirmation").filter(|one| one.attribute("Method") == Some(BEARER));
    let confirmed = bearers.map(|bearer| check_bearer(bearer, login)).reduce(Result::or);
    confirmed.ok_or_else(|| SamlError::new("the subject has no bearer confirmation"))??;
    let name = optional(subject, ASSERTION, "NameID")?.filter(|name| name.attribute("Format") != Some(TRANSIENT));
    let is_persistent = name.is_some_and(|name| name.attribute("Format") == Some(PERSISTENT));
    let name_id = name
        .map(text)
        .ok_or_else(|| SamlError::new("the NameID is missing or transient: let the provider send a persistent one"))?;
    require(
        (1..=NAME_BYTES_MAX).contains(&name_id.len()),
        format_args!("the NameID must have 1 to {NAME_BYTES_MAX} bytes"),
    )?;
    let mut attributes = BTreeMap::<String, Vec<String>>::new();
    for one in children(assertion, ASSERTION, "AttributeStatement")
        .flat_map(|statement| children(statement, ASSERTION, "Attribute"))
    {
        attributes
            .entry(attribute(one, "Name")?.to_owned())
            .or_default()
            .extend(children(one, ASSERTION, "AttributeValue").map(text));
    }
    let session_end_ms = session_end_ms(assertion, login.now_ms)?;
    Ok(Assertion { id: attribute(assertion, "ID")?.to_owned(), name_id, is_persistent, attributes, session_end_ms })
}

/// The earliest end that a statement names. The clocks get no margin, because that would lengthen the session.
fn session_end_ms(assertion: Element<'_>, now_ms: u64) -> Result<Option<u64>, SamlError> {
    let ends = children(assertion, ASSERTION, "AuthnStatement").filter_map(|one| one.attribute("SessionNotOnOrAfter"));
    let end_ms = ends.map(in_ms).collect::<Result<Vec<_>, _>>()?.into_iter().min();
    require(
        end_ms.is_none_or(|end_ms| now_ms < end_ms),
        "the session at the provider has ended: log in there again, or compare the clocks",
    )?;
    Ok(end_ms)
}

pub(crate) fn in_ms(text: &str) -> Result<u64, SamlError> {
    // The last day of 9999 stands for "never", and is beyond the range of `Timestamp`.
    let parsed = text.replacen("9999-12-", "9998-12-", 1).parse::<Timestamp>();
    let time = parsed.map_err(|_| SamlError::new(format!("this is no time with a zone: {text}")))?;
    Ok(u64::try_from(time.as_millisecond()).unwrap_or(0))
}

fn check_conditions(conditions: Element<'_>, login: &ExpectedLogin<'_>) -> Result<(), SamlError> {
    require(
        children(conditions, ASSERTION, "AudienceRestriction").next().is_some(),
        "the assertion names no audience",
    )?;
    for condition in conditions.children().filter(Element::is_element) {
        match condition.tag_name().name() {
            "AudienceRestriction" => {
                let audiences: Vec<_> = children(condition, ASSERTION, "Audience").map(text).collect();
                let is_named = audiences.iter().any(|audience| audience == login.audience);
                require(
                    is_named,
                    format_args!("the audience must be {}, but is {}", login.audience, audiences.join(", ")),
                )?;
            }
            "OneTimeUse" | "ProxyRestriction" => {}
            other => return Err(SamlError::new(format!("the assertion has the unknown condition {other}"))),
        }
    }
    check_times(conditions, login.now_ms)
}

fn check_bearer(confirmation: Element<'_>, login: &ExpectedLogin<'_>) -> Result<(), SamlError> {
    let data = child(confirmation, ASSERTION, "SubjectConfirmationData")?;
    same("recipient", attribute(data, "Recipient")?, login.recipient)?;
    require(attribute(data, "InResponseTo")? == login.request_id, "the assertion belongs to another login")?;
    attribute(data, "NotOnOrAfter")?;
    check_times(data, login.now_ms)
}

fn check_times(element: Element<'_>, now_ms: u64) -> Result<(), SamlError> {
    if let Some(start) = element.attribute("NotBefore") {
        require(
            in_ms(start)? <= now_ms + CLOCK_SKEW_MS,
            format_args!("the assertion is valid only from {start}: compare the clocks"),
        )?;
    }
    if let Some(end) = element.attribute("NotOnOrAfter") {
        require(
            now_ms < in_ms(end)? + CLOCK_SKEW_MS,
            format_args!("the assertion expired at {end}: log in again, or compare the clocks"),
        )?;
    }
    Ok(())
}
