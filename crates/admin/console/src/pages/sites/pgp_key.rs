//! OpenPGP keys: generating one, importing one, and downloading the public key. No response contains a private key or a passphrase.

use actix_web::{HttpResponse, web};
use askama::Template;
use flotilla_api::{IntegrationRequest, IntegrationView, Password, Service};
use flotilla_config::{PgpKeySettings, text};
use flotilla_model::Integration;
use flotilla_openpgp::{PgpError, PrivateKey, PublicKey, is_private_key};
use serde::Deserialize;
use zeroize::Zeroizing;

use super::{check_name, find};
use crate::download::download;
use crate::error::ApiError;
use crate::form::Checks;
use crate::pages::integrations::store;
use crate::server::now_ms;
use crate::{Answer, Form, Frame, Section, Upload, Visitor, page, see_other};

const USER_ID_BYTES_MAX: usize = 255;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/new-key").get(add))
        .service(web::resource("/new-key/generate").post(generate))
        .service(web::resource("/new-key/import").post(import))
        .service(web::resource("/keys/{name}").get(show))
        .service(web::resource("/keys/{name}/public").get(download_public));
}

#[derive(Template)]
#[template(path = "pgp_key.html")]
struct KeyPage<'a> {
    frame: Frame,
    view: &'a IntegrationView,
}

/// The name is empty for a new key.
pub(in crate::pages) fn key_page(visitor: &Visitor, view: &IntegrationView) -> HttpResponse {
    let title =
        if view.name.is_empty() { "Add an OpenPGP key".to_owned() } else { format!("OpenPGP key {}", view.name) };
    page(&KeyPage { frame: visitor.frame(title, Section::Sites), view })
}

async fn add(visitor: Visitor) -> Answer {
    visitor.administer()?;
    Ok(key_page(&visitor, &IntegrationView::default()))
}

async fn show(visitor: Visitor, name: web::Path<String>) -> Answer {
    let view = find(&visitor, Integration::PGP_KEY, &name).await?;
    Ok(key_page(&visitor, &view))
}

async fn download_public(visitor: Visitor, name: web::Path<String>) -> Answer {
    let Some(Service::PgpKey(key)) = find(&visitor, Integration::PGP_KEY, &name).await?.service else {
        return Err(ApiError::internal("the key cannot be read").into());
    };
    Ok(download(&format!("{name}.asc"), "application/pgp-keys", key.public_key.into_bytes()))
}

fn request_of(public: &PublicKey, private: Option<&PrivateKey>) -> Result<IntegrationRequest, PgpError> {
    let password = private.map(PrivateKey::armored).transpose()?.map(|text| Password::new(text.as_str()));
    let service = Some(Service::PgpKey(PgpKeySettings { public_key: public.armored()? }));
    Ok(IntegrationRequest { password, service, ..IntegrationRequest::default() })
}

#[derive(Deserialize)]
struct NewKey {
    name: String,
    user_id: String,
}

async fn generate(Form { visitor, fields }: Form<NewKey>) -> Answer {
    visitor.administer()?;
    let (name, user_id, mut checks) = (fields.name.trim(), fields.user_id.trim().to_owned(), Checks::default());
    checks.take(check_name(&visitor, name, 0));
    if user_id.is_empty() || user_id.len() > USER_ID_BYTES_MAX || user_id.contains(char::is_control) {
        let detail = format!("the owner must be one line of 1 to {USER_ID_BYTES_MAX} bytes");
        checks.take::<()>(Err(ApiError::invalid("user_id", detail)));
    }
    checks.end()?;
    let generating =
        move || PrivateKey::generate(&user_id, now_ms()).and_then(|key| request_of(&key.public(), Some(&key)));
    let generated = web::block(generating).await.map_err(|error| ApiError::internal(error.to_string()))?;
    store(&visitor, name, 0, generated.map_err(|error| ApiError::internal(error.to_string()))?).await?;
    Ok(see_other(&format!("/console/keys/{name}?done=pgp-key-generated")))
}

#[derive(Deserialize)]
struct ImportedKey {
    name: String,
    /// 0 for a new key.
    version: u64,
    #[serde(default)]
    key: String,
    #[serde(default)]
    passphrase: String,
}

async fn import(Upload { visitor, fields, file }: Upload<ImportedKey>) -> Answer {
    visitor.administer()?;
    let ImportedKey { name, version, key, passphrase } = fields;
    let (name, key, passphrase) = (name.trim(), Zeroizing::new(key), Zeroizing::new(passphrase));
    let field = if file.is_empty() { "key" } else { "file" };
    let reading = move || match (key.trim().as_bytes(), &file[..]) {
        ([], []) => Err(ApiError::invalid("key", "choose a file, or paste the key")),
        (bytes, []) | ([], bytes) => read_key(bytes, &passphrase).map_err(|error| {
            let is_locked = matches!(error, PgpError::PassphraseRequired | PgpError::WrongPassphrase);
            ApiError::invalid(if is_locked { "passphrase" } else { field }, error.to_string())
        }),
        _ => Err(ApiError::invalid("key", "choose a file or paste the key, but not both")),
    };
    let read = web::block(reading).await.map_err(|error| ApiError::internal(error.to_string()))?;
    let mut checks = Checks::default();
    checks.take(check_name(&visitor, name, version));
    let request = checks.take(read).unwrap_or_default();
    checks.end()?;
    store(&visitor, name, version, request).await.map_err(|error| {
        if matches!(error.field.as_deref(), Some("password" | "public_key")) { error.at(field) } else { error }
    })?;
    Ok(see_other(&format!("/console/keys/{name}?done=pgp-key-imported")))
}

/// Reads a public or a private key, armoured or binary. Unlocking a key may take seconds.
fn read_key(bytes: &[u8], passphrase: &str) -> Result<IntegrationRequest, PgpError> {
    // PowerShell saves the output of gpg as UTF-16.
    let armored = text::decode(bytes).ok().map(Zeroizing::new).filter(|text| text.contains("-----BEGIN PGP"));
    let bytes = armored.as_ref().map_or(bytes, |text| text.as_bytes());
    if !is_private_key(bytes) {
        return request_of(&PublicKey::parse(bytes)?, None);
    }
    let key = PrivateKey::parse(bytes, (!passphrase.is_empty()).then_some(passphrase))?;
    request_of(&key.public(), Some(&key))
}
