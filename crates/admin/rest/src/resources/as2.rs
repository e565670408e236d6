//! The operations that only AS2 integrations have: setting a partner up in one step, generating a key, and the sheet.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{Done, IntegrationRequest, NewAs2Identity, Password, Service, Sheet};
use flotilla_config::{As2IdentitySettings, As2PartnerSettings};
use flotilla_credentials::random_bytes;
use flotilla_integrations::{NewSecrets, as2_partners_with, open_as2_identity};
use flotilla_model::{
    AccountName, Command, ConfigurationChanged, Integration, IntegrationName, PutAccount, PutIntegration, Rejection,
    State, StoredSetting, configuration,
};
use flotilla_replicated_log::ProposalError;

use super::{changed, done, integrations, sheets, staging, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Read, Versioned, now_ms};

/// The longest common name that X.509 allows.
const COMMON_NAME_MAX: usize = 64;
const USUAL_BITS: u32 = 2048;
const USUAL_DAYS: u32 = 3 * 365;
const DAYS_MAX: u32 = 20 * 365;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Integrations);
    routes
        .post("/integrations/{name}/operations/addAs2Partner", add_partner)
        .named("addAs2Partner", "Creates an AS2 partner and, if needed, its account and your identity")
        .refuses(&[Code::NameTaken, Code::WrongState])
        .explained("Without `account`, an account with the partner's name is created. Without `identities`, the partner gets those of another partner with the same `our_name`, or else a new one. All of this happens, or nothing.");
    routes
        .post("/integrations/{name}/operations/generateAs2Identity", generate_identity)
        .named("generateAs2Identity", "Creates an AS2 identity with a new key and a self-signed certificate")
        .refuses(&[Code::NameTaken, Code::WrongState]);
    routes
        .get("/integrations/{name}/as2Sheet", sheet)
        .named("getAs2Sheet", "The names, addresses, algorithms and certificates that an AS2 partner needs");
}

fn new_name(state: &State, name: &str) -> Result<IntegrationName, ApiError> {
    let name: IntegrationName = typed_name(name)?;
    match state.integrations.get(&name) {
        Some(row) => {
            let taken = ApiError::new(Code::NameTaken, format!("the {} {name} exists already", row.kind));
            Err(taken.at("name").remedy("choose another name"))
        }
        None => Ok(name),
    }
}

fn put_new(name: IntegrationName, integration: Integration) -> Command {
    Command::Integrations(PutIntegration { name, integration, expected_version: Some(0), now_ms: now_ms() })
}

pub async fn generate_identity(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    Body(request): Body<NewAs2Identity>,
) -> Result<Versioned<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let command = generated(&admin, &state, new_name(&state, &name)?, request).await?;
    Ok(changed(&admin.change(&caller, command).await?))
}

/// The command that stores a new key pair.
async fn generated(
    admin: &Admin,
    state: &Arc<State>,
    name: IntegrationName,
    request: NewAs2Identity,
) -> Result<Command, ApiError> {
    let common_name = request.common_name.trim().to_owned();
    let bits = request.bits.unwrap_or(USUAL_BITS);
    let days = request.valid_days.unwrap_or(USUAL_DAYS);
    if !(1..=COMMON_NAME_MAX).contains(&common_name.chars().count()) || common_name.contains(char::is_control) {
        let detail = format!("the name in the certificate must be one line of 1 to {COMMON_NAME_MAX} characters");
        return Err(ApiError::invalid("common_name", detail));
    }
    if ![2048, 3072, 4096].contains(&bits) {
        return Err(ApiError::invalid("bits", "the key must have 2048, 3072 or 4096 bits"));
    }
    if !(1..=DAYS_MAX).contains(&days) {
        return Err(ApiError::invalid("valid_days", format!("the certificate must be valid for 1 to {DAYS_MAX} days")));
    }
    let generating = web::block(move || flotilla_as2::generate_identity(&common_name, bits as usize, now_ms(), days));
    let pair = generating.await.map_err(|error| ApiError::internal(error.to_string()))?;
    let pair = pair.map_err(|error| ApiError::internal(error.to_string()))?;
    let request = IntegrationRequest {
        password: Some(Password::new(pair.key.as_str())),
        service: Some(Service::As2Identity(As2IdentitySettings { certificate: pair.certificate })),
        ..IntegrationRequest::default()
    };
    let integration = integrations::checked(admin, state, &name, request, &mut None).await?;
    Ok(put_new(name, integration))
}

/// Replaces the key file in a request for an identity with the key in its stored form. Other requests stay as they are.
pub(super) async fn open_identity(service: &mut Service, new: &mut NewSecrets) -> Result<(), ApiError> {
    let Service::As2Identity(settings) = service else { return Ok(()) };
    let Some(file) = new.unnamed.take() else { return Ok(()) };
    let mut completed = settings.clone();
    let passphrase = new.passphrase.take();
    let opening = web::block(move || {
        let key = open_as2_identity(&mut completed, &file, passphrase.as_ref());
        key.map(|key| (completed, key))
    });
    let (completed, key) = opening.await.map_err(|error| ApiError::internal(error.to_string()))??;
    *settings = completed;
    new.unnamed = Some(key);
    Ok(())
}

/// Gives a partner without an account a new one, which has no password and no key.
fn own_account(state: &State, name: &str, settings: &mut As2PartnerSettings) -> Result<Option<Command>, ApiError> {
    if !settings.account.is_empty() {
        return Ok(None);
    }
    let account: AccountName = typed_name(name)?;
    if state.partners.accounts().contains(&account) {
        let exists = ApiError::invalid("account", format!("an account {account} exists already"));
        return Err(exists.remedy("name the account that is to receive the partner's files"));
    }
    settings.account = account.to_string();
    let put = PutAccount { settings: vec![StoredSetting::KeysOnly(true)], ..PutAccount::new(account, now_ms()) };
    Ok(Some(Command::Partners(PutAccount(put))))
}

/// Gives a partner without identities those that our AS2 name already has. Otherwise returns the name of the identity to generate.
fn shared_identities(
    state: &State,
    partner: &IntegrationName,
    settings: &mut As2PartnerSettings,
) -> Option<IntegrationName> {
    if !settings.identities.is_empty() {
        return None;
    }
    let mut others = as2_partners_with(state, &settings.our_name).map(|(_, _, other)| other);
    if let Some(other) = others.find(|other| other.our_name == settings.our_name && !other.identities.is_empty()) {
        settings.identities = other.identities;
        return None;
    }
    let letters = settings.our_name.chars().take(40);
    let stem: String = letters.map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' }).collect();
    let mut names = (1_u32..).filter_map(|number| IntegrationName::parse(&format!("as2-{stem}-{number}")).ok());
    let name = names.find(|name| name != partner && !state.integrations.contains(name))?;
    settings.identities = vec![name.to_string()];
    Some(name)
}

pub async fn add_partner(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    Body(mut request): Body<IntegrationRequest>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let name = new_name(&state, &name)?;
    let Some(Service::As2Partner(settings)) = &mut request.service else {
        return Err(ApiError::invalid("service", "give the settings of an as2-partner"));
    };
    let mut commands: Vec<Command> = own_account(&state, name.as_str(), settings)?.into_iter().collect();
    super::settings_check::check_new_accounts_in(&state, &commands)?;
    let identity = shared_identities(&state, &name, settings);
    let common_name: String = settings.our_name.chars().take(COMMON_NAME_MAX).collect();
    // The partner is checked against a placeholder, so that a mistake is reported before a key is generated.
    let placeholder = Integration { kind: Integration::AS2_IDENTITY.to_owned(), ..Integration::default() };
    let placeholder = identity.clone().map(|identity| put_new(identity, placeholder));
    let mut planned = State::clone(&state);
    for command in commands.iter().chain(&placeholder) {
        planned.apply(command)?;
    }
    let partner = integrations::checked(&admin, &Arc::new(planned), &name, request, &mut None).await?;
    if let Some(identity) = identity {
        let request = NewAs2Identity { common_name, bits: None, valid_days: None };
        commands.push(generated(&admin, &state, identity, request).await?);
    }
    let mut command = put_new(name, partner);
    if !commands.is_empty() {
        commands.push(command);
        let (parts, commit) =
            configuration::batch_of(&state, &commands, u128::from_le_bytes(random_bytes()?), now_ms())?;
        staging::stage(&admin, parts).await?;
        command = commit;
    }
    match admin.propose(&caller, command).await? {
        Err(ProposalError::Rejected(Rejection::Configuration(ConfigurationChanged))) => {
            Err(ApiError::new(Code::WrongState, "the configuration was changed at the same time").remedy("try again"))
        }
        answer => Ok(done(&answer?)),
    }
}

pub async fn sheet(admin: web::Data<Admin>, _: Read, name: web::Path<String>) -> Result<web::Json<Sheet>, ApiError> {
    let name: IntegrationName = typed_name(&name)?;
    let state = admin.latest_view().await.state;
    let urls = sheets::https_urls(&state, &sheets::node_addresses(&admin));
    let sheet = flotilla_integrations::as2_sheet(&state, &name, &urls, now_ms());
    sheet.map(web::Json).ok_or_else(|| ApiError::not_found(format!("there is no AS2 partner {name}")))
}
