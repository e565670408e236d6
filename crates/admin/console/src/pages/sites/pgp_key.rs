//! OpenPGP keys: generating one, importing one, and downloading the public key. No response contains a private key or a passphrase.

use actix_web::{HttpResponse, web};
use askama::Template;
use flotilla_api::{IntegrationRequest, IntegrationView, Service};
use flotilla_model::Integration;
use serde::Deserialize;
use zeroize::Zeroizing;

use super::{check_name, find};
use crate::download::download;
use crate::error::ApiError;
use crate::form::Checks;
use crate::pages::integrations::store;
use crate::resources::pgp_keys;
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
    page(&KeyPage { frame: visitor.frame(title, Section::Keys), view })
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

#[derive(Deserialize)]
struct NewKey {
    name: String,
    user_id: String,
}

async fn generate(Form { visitor, fields }: Form<NewKey>) -> Answer {
    visitor.administer()?;
    let name = fields.name.trim();
    let user_id = fields.user_id.trim().to_owned();
    let mut checks = Checks::default();
    checks.take(check_name(&visitor, name, 0));
    if user_id.is_empty() || user_id.len() > USER_ID_BYTES_MAX || user_id.contains(char::is_control) {
        let detail = format!("the owner must be one line of 1 to {USER_ID_BYTES_MAX} bytes");
        checks.take::<()>(Err(ApiError::invalid("user_id", detail)));
    }
    checks.end()?;
    let generated = web::block(move || pgp_keys::generated(&user_id)).await;
    store(&visitor, name, 0, generated.map_err(|error| ApiError::internal(error.to_string()))??).await?;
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
    accept_older: Option<String>,
}

async fn import(Upload { visitor, fields, file }: Upload<ImportedKey>) -> Answer {
    visitor.administer()?;
    let ImportedKey { name, version, key, passphrase, accept_older } = fields;
    let name = name.trim();
    let key = Zeroizing::new(key);
    let passphrase = Zeroizing::new(passphrase);
    let field = if file.is_empty() { "key" } else { "file" };
    let reading = move || match (key.trim().as_bytes(), &file[..]) {
        ([], []) => Err(ApiError::invalid("key", "choose a file, or paste the key")),
        (bytes, []) | ([], bytes) => pgp_keys::imported(field, bytes, &passphrase),
        _ => Err(ApiError::invalid("key", "choose a file or paste the key, but not both")),
    };
    let read = web::block(reading).await.map_err(|error| ApiError::internal(error.to_string()))?;
    let mut checks = Checks::default();
    checks.take(check_name(&visitor, name, version));
    let request = checks.take(read).unwrap_or_default();
    checks.end()?;
    let request = if version == 0 || accept_older.is_some() {
        request
    } else {
        let stored = find(&visitor, Integration::PGP_KEY, name).await?;
        let checking = web::block(move || check_complete(&stored, &request).map(|()| request));
        checking.await.map_err(|error| ApiError::internal(error.to_string()))??
    };
    store(&visitor, name, version, request).await.map_err(|error| {
        if matches!(error.field.as_deref(), Some("password" | "public_key")) { error.at(field) } else { error }
    })?;
    Ok(see_other(&format!("/console/keys/{name}?done=pgp-key-imported")))
}

/// Refuses an export that lacks subkeys, revocations or extensions of the stored key. Blocks.
fn check_complete(stored: &IntegrationView, request: &IntegrationRequest) -> Result<(), ApiError> {
    let lost = pgp_keys::lost_by(stored.service.as_ref(), request);
    if lost.is_empty() {
        return Ok(());
    }
    let error = ApiError::invalid("accept_older", format!("this export lacks {}", lost.join(", ")));
    Err(error.remedy("import the latest export, or select Accept an older export and import this one again"))
}
