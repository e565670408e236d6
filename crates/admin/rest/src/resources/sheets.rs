//! `accounts/NAME/sheet`: what a partner needs to connect.

use actix_web::web;
use flotilla_api::{Sheet, SheetLine, SheetQuery, SheetSection, from_ms};
use flotilla_model::{AccountName, Integration, Protocol, State};
use flotilla_openpgp::PublicKey;
use flotilla_sheets::{NodeAddresses, OurKey, endpoints, partner_sheet};

use super::name_in_path;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::server::{ReadOf, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .get("/accounts/{name}/sheet", show)
        .named("getAccountSheet", "The addresses, fingerprints, folders, deadlines and keys that a partner needs")
        .explained(
            "Has only what the partner may use, and no secret. A delegate gets it for the members of their groups.",
        );
}

pub(super) fn node_addresses(admin: &Admin) -> NodeAddresses {
    NodeAddresses { sftp_port: admin.parts().sftp_port, ftps_port: admin.parts().ftps_port }
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
    query: web::Query<SheetQuery>,
) -> Result<web::Json<Sheet>, ApiError> {
    let name = name_in_path(&name)?;
    scope.require_administers(&name)?;
    let login = query.login.as_deref().map(AccountName::parse).transpose();
    let login = login.map_err(|error| ApiError::invalid("login", error.to_string()))?;
    let state = admin.latest_view().await.state;
    let nodes = node_addresses(&admin);
    super::accounts::find(&state, &name)?;
    let sheet = partner_sheet(&state, &name, login.as_ref(), &nodes, now_ms());
    let mut sheet = sheet.ok_or_else(|| ApiError::not_found(format!("the account {name} has no such login")))?;
    let sections = sheet.sections.len();
    let warnings = sheet.warnings.len();
    let keys: Vec<_> = sheet.our_keys.iter().filter_map(key_section).collect();
    sheet.sections.extend(keys);
    let acting = state.login(login.as_ref().unwrap_or(&name));
    if acting.is_some_and(|one| one.account.enabled && one.protocols().contains(&Protocol::As2)) {
        let before = sheet.sections.len();
        add_as2(&state, &name, &nodes, &mut sheet);
        // An AS2 partner's account has no password, and usually no key either. A login with an SSH certificate shows by its use.
        let is_unused = state.logins_of(&name).all(|one| {
            let has_key = state.partners.ssh_keys_of(one.name()).next().is_some();
            one.is_keys_only() && !has_key && one.last_use().is_none_or(|last| last.protocol == Protocol::As2)
        });
        if is_unused && sheet.sections.len() > before {
            sheet.sections.drain(..sections);
            sheet.warnings.drain(..warnings);
        }
    }
    Ok(web::Json(sheet))
}

fn key_section(key: &OurKey) -> Option<SheetSection> {
    let public = PublicKey::parse(key.armoured.as_bytes()).ok()?;
    let mut lines = vec![SheetLine::new("User ID", public.user()), SheetLine::new("Fingerprint", public.fingerprint())];
    let end = public.expires_ms().map(|at_ms| from_ms(at_ms).strftime("%Y-%m-%d").to_string());
    lines.extend(end.map(|day| SheetLine::new("Valid until", day)));
    Some(SheetSection::new(key.title(), lines))
}

/// The HTTPS addresses for partners.
pub(super) fn https_urls(state: &State, nodes: &NodeAddresses) -> Vec<String> {
    let all = endpoints(state, nodes);
    all.iter().filter(|one| one.protocol == Protocol::Https).map(flotilla_sheets::Endpoint::url).collect()
}

/// Appends the sheets of the AS2 partners whose files the account receives.
fn add_as2(state: &State, account: &AccountName, nodes: &NodeAddresses, sheet: &mut Sheet) {
    let is_of_account = |row: &Integration| {
        row.kind == Integration::AS2_PARTNER
            && row.settings.contains(account.as_str())
            && row.references().iter().any(|one| one.kind.is_none() && one.name == account.as_str())
    };
    for (name, _) in state.integrations.iter().filter(|(_, row)| is_of_account(row)) {
        let Some(part) = flotilla_integrations::as2_sheet(state, name, &https_urls(state, nodes), now_ms()) else {
            continue;
        };
        let titled = |section: SheetSection| SheetSection { title: format!("AS2: {}", section.title), ..section };
        sheet.sections.extend(part.sections.into_iter().map(titled));
        sheet.our_certificates.extend(part.our_certificates);
        sheet.warnings.extend(part.warnings);
    }
}
