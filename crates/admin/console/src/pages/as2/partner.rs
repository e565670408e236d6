//! The page of one AS2 partner: its certificates, its form, and the result of its test.

use actix_web::{HttpResponse, web};
use askama::Template;
use flotilla_api::{IntegrationCheck, IntegrationRequest, IntegrationView, Password, SecretPart, Service};
use flotilla_model::Integration;
use flotilla_settings::Field;

use super::{find, pem_of};
use crate::error::ApiError;
use crate::form::{Checks, SettingsForm, filled};
use crate::pages::integrations::store;
use crate::pages::services::take_secrets;
use crate::resources::as2;
use crate::server::Body;
use crate::{Answer, Frame, Section, Upload, Visitor, filters, page, see_other};

/// The settings that the template shows itself. The others follow from their schema, in folded groups.
const MAIN_SETTINGS: [&str; 9] = [
    "their_name",
    "our_name",
    "account",
    "identities",
    "certificates",
    "our_receipt_url",
    "user",
    "proxy",
    "proxy_user",
];

#[derive(Template)]
#[template(path = "as2_partner.html")]
struct As2PartnerPage<'a> {
    frame: Frame,
    view: &'a IntegrationView,
    values: &'a [(String, String)],
    groups: Vec<FoldedSettings<'a>>,
    checks: Vec<IntegrationCheck>,
}

struct FoldedSettings<'a> {
    title: &'static str,
    form: SettingsForm<'a>,
}

impl As2PartnerPage<'_> {
    fn value(&self, name: &str) -> &str {
        self.values.iter().find(|(field, _)| field == name).map_or("", |(_, value)| value.as_str())
    }

    fn has_proxy_password(&self) -> bool {
        self.view.secret_parts.contains(&SecretPart::ProxyPassword.to_string())
    }
}

fn group_of(field: &Field) -> &'static str {
    if field.name == "folder" {
        return "Receiving";
    }
    ["Receiving", "Sending"].into_iter().find(|title| field.help.starts_with(*title)).unwrap_or("More settings")
}

/// The name is empty for a new partner.
pub(in crate::pages) fn partner_page(
    visitor: &Visitor,
    view: &IntegrationView,
    checks: Vec<IntegrationCheck>,
) -> HttpResponse {
    let title =
        if view.name.is_empty() { "Add an AS2 partner".to_owned() } else { format!("AS2 partner {}", view.name) };
    let values = view.service.as_ref().map(Service::pairs).unwrap_or_default();
    let mut groups = Vec::new();
    for title in ["Receiving", "Sending", "More settings"] {
        let form = SettingsForm::new(Integration::AS2_PARTNER, &values, String::new());
        let form = form.only(|field| group_of(field) == title && !MAIN_SETTINGS.contains(&field.name.as_str()));
        groups.push(FoldedSettings { title, form });
    }
    page(&As2PartnerPage { frame: visitor.frame(title, Section::As2), view, values: &values, groups, checks })
}

pub(super) async fn add(visitor: Visitor) -> Answer {
    visitor.administer()?;
    Ok(partner_page(&visitor, &IntegrationView::default(), Vec::new()))
}

/// The form has only the certificates to add and to remove. Its version ensures that the stored ones are those that it has shown.
pub(super) async fn save(Upload { visitor, mut fields, file }: Upload<Vec<(String, String)>>) -> Answer {
    let guard = visitor.administer()?;
    let secrets = take_secrets(&mut fields, Integration::AS2_PARTNER);
    let take =
        |name: &str| fields.extract_if(.., |(field, _)| field == name).map(|(_, value)| value).collect::<String>();
    let [name, version, urls, authorities_pem, passphrase, pasted, removed, _, _] =
        ["name", "version", "urls", "authorities_pem", "passphrase", "certificates", "removed", "file", "csrf"]
            .map(take);
    let name = name.trim();
    let version = version.parse::<u64>().unwrap_or(0);
    let stored = if version == 0 { Vec::new() } else { find(&visitor, name).await?.as2_certificates };
    let mut certificates: String =
        stored.into_iter().filter(|one| !removed.contains(&one.fingerprint)).map(|one| one.pem).collect();
    let mut checks = Checks::default();
    certificates.extend(checks.take(pem_of("file", &file)));
    certificates.extend(checks.take(pem_of("certificates", pasted.as_bytes())));
    fields.push(("certificates".to_owned(), certificates));
    let service = checks.take(Service::from_pairs(Integration::AS2_PARTNER, &fields).map_err(ApiError::from));
    checks.end()?;
    let request = IntegrationRequest {
        urls: urls.lines().filter_map(filled).collect(),
        authorities_pem,
        secrets,
        passphrase: (!passphrase.is_empty()).then(|| Password::new(passphrase)),
        service,
        ..IntegrationRequest::default()
    };
    if version == 0 {
        as2::add_partner(visitor.admin.clone(), guard, web::Path::from(name.to_owned()), Body(request)).await?;
    } else {
        store(&visitor, name, version, request).await?;
    }
    Ok(see_other(&format!("/console/integrations/{name}?done=as2-partner-saved")))
}
