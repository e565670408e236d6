//! The page of one site: its form, and the result of its test.

use actix_web::web;
use askama::Template;
use flotilla_api::{IntegrationCheck, IntegrationRequest, IntegrationView, Password, Service};
use flotilla_model::Integration;
use flotilla_sites::SiteKind;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::host_key::UntrustedKeys;
use super::inputs::{Control, InputGroup, groups};
use super::{check_name, find};
use crate::error::ApiError;
use crate::form::filled;
use crate::pages::integrations::store;
use crate::pages::services::take_secrets;
use crate::problems::Code;
use crate::resources::site_checks::all_errors;
use crate::{Answer, Form, Frame, Refusal, Section, Visitor, filters, page, see_other};

#[derive(Template)]
#[template(path = "site.html")]
struct SitePage<'a> {
    frame: Frame,
    view: &'a IntegrationView,
    protocol: &'static SiteKind,
    groups: Vec<InputGroup>,
    untrusted: UntrustedKeys,
    /// The results of the test, except those that `untrusted` reports.
    checks: Vec<IntegrationCheck>,
}

impl SitePage<'_> {
    /// The link, title and selection of each protocol.
    fn choices(&self) -> Vec<(String, &'static str, bool)> {
        let path = if self.view.name.is_empty() { "new-site".to_owned() } else { format!("sites/{}", self.view.name) };
        let link = |one: &SiteKind| format!("/console/{path}?protocol={}", one.scheme());
        SiteKind::ALL.iter().map(|one| (link(one), one.title, one.scheme() == self.protocol.scheme())).collect()
    }
}

#[derive(Deserialize)]
pub(in crate::pages) struct ProtocolChoice {
    #[serde(default, deserialize_with = "kind_of_scheme")]
    protocol: Option<&'static SiteKind>,
}

fn kind_of_scheme<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'static SiteKind>, D::Error> {
    let scheme = String::deserialize(deserializer)?;
    SiteKind::of_scheme(&scheme).map(Some).ok_or_else(|| D::Error::custom(format!("unknown protocol {scheme:?}")))
}

/// The name is empty for a new site. Without a choice, the form has the fields for the site's addresses.
pub(in crate::pages) fn site_page(
    visitor: &Visitor,
    view: &IntegrationView,
    choice: Option<ProtocolChoice>,
    mut checks: Vec<IntegrationCheck>,
) -> Answer {
    let mut protocols: Vec<_> = match choice.and_then(|choice| choice.protocol) {
        Some(protocol) => vec![protocol],
        None => view.urls.iter().filter_map(|url| SiteKind::of_url(url)).collect(),
    };
    if protocols.is_empty() {
        protocols.push(&SiteKind::ALL[0]);
    }
    let title = if view.name.is_empty() { "Add a site".to_owned() } else { format!("Site {}", view.name) };
    Ok(page(&SitePage {
        frame: visitor.frame(title, Section::Sites),
        view,
        protocol: protocols[0],
        groups: groups(&protocols, view),
        untrusted: UntrustedKeys::take(view, &mut checks),
        checks,
    }))
}

pub(super) async fn add(visitor: Visitor, choice: web::Query<ProtocolChoice>) -> Answer {
    visitor.administer()?;
    site_page(&visitor, &IntegrationView::default(), Some(choice.into_inner()), Vec::new())
}

pub(super) async fn show(visitor: Visitor, name: web::Path<String>, choice: web::Query<ProtocolChoice>) -> Answer {
    let view = find(&visitor, Integration::SITE, &name).await?;
    site_page(&visitor, &view, Some(choice.into_inner()), Vec::new())
}

pub(in crate::pages) async fn save_site(Form { visitor, mut fields }: Form<Vec<(String, String)>>) -> Answer {
    visitor.administer()?;
    let secrets = take_secrets(&mut fields, Integration::SITE);
    let take =
        |name: &str| fields.extract_if(.., |(field, _)| field == name).map(|(_, value)| value).collect::<String>();
    let [name, version, scheme, urls, authorities_pem, passphrase, _] =
        ["name", "version", "protocol", "urls", "authorities_pem", "passphrase", "csrf"].map(take);
    let name = name.trim();
    let version = version.parse().unwrap_or(0);
    let mut errors: Vec<ApiError> = check_name(&visitor, name, version).err().into_iter().collect();
    fields.retain(|pair| {
        let read = Service::from_pairs(Integration::SITE, std::slice::from_ref(pair));
        read.map_err(|error| errors.push(error.into())).is_ok()
    });
    let request = IntegrationRequest {
        urls: urls.lines().filter_map(filled).map(|url| with_scheme(&scheme, url)).collect(),
        authorities_pem,
        secrets,
        passphrase: (!passphrase.is_empty()).then(|| Password::new(passphrase)),
        service: Some(Service::from_pairs(Integration::SITE, &fields).map_err(ApiError::from)?),
        ..IntegrationRequest::default()
    };
    if errors.is_empty() {
        match store(&visitor, name, version, request.clone()).await {
            Ok(()) => return Ok(see_other(&format!("/console/sites/{name}?done=site-saved"))),
            Err(error) if error.code == Code::InvalidValue => errors.push(error),
            Err(error) => return Err(error.into()),
        }
    }
    let others =
        web::block(move || all_errors(&request)).await.map_err(|error| ApiError::internal(error.to_string()))?;
    for error in others {
        if errors.iter().all(|known| known.field != error.field) {
            errors.push(error);
        }
    }
    Err(Refusal::Fields(errors))
}

/// The address for a text that was typed or pasted into the form of `scheme`.
fn with_scheme(scheme: &str, text: String) -> String {
    match (scheme, text.split_once("://")) {
        // Otherwise this would be a WebDAV site.
        ("api" | "azure", Some((pasted, rest))) if pasted.eq_ignore_ascii_case("https") => format!("{scheme}://{rest}"),
        ("smb", None) => format!("smb://{}", text.replace('\\', "/").trim_start_matches('/')),
        _ if text.contains(":/") || scheme.is_empty() => text,
        _ => format!("{scheme}://{text}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_address_keeps_the_kind_of_its_form() {
        for (scheme, text, expected) in [
            ("api", "https://bank.example/v1", "api://bank.example/v1"),
            ("smb", r"\\files\exchange\in", "smb://files/exchange/in"),
            ("https", "https://bank.example/dav", "https://bank.example/dav"),
            ("sftp", "bank.example/in", "sftp://bank.example/in"),
        ] {
            assert_eq!(with_scheme(scheme, text.to_owned()), expected);
        }
    }
}
