//! *Cluster secret* (`taeh`): its fingerprint, rotation while the cluster is running, and export. The page also manages the data keys that it protects.

use actix_web::web;
use askama::Template;
use flotilla_api::{EncryptionView, RotationFinish, RotationRequest, SecretView};
use serde::Deserialize;

use crate::download::download;
use crate::error::ApiError;
use crate::form::text_of;
use crate::resources::{encryption, secret};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Upload, Visitor, filters, page, see_other};

const PATH: &str = "/console/secret";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/secret").get(show))
        .service(web::resource("/secret/live").get(live))
        .service(web::resource("/secret/change").post(change))
        .service(web::resource("/secret/import").post(import))
        .service(web::resource("/secret/finish").post(finish))
        .service(web::resource("/secret/encryption/enable").post(enable_encryption))
        .service(web::resource("/secret/encryption/rotate").post(rotate_data_key))
        .service(web::resource("/secret/encryption/retire").post(retire_data_key))
        .service(web::resource("/secret/export").post(export));
}

#[derive(Template)]
#[template(path = "secret.html")]
struct SecretPage {
    frame: Frame,
    live: Live,
}

#[derive(Template)]
#[template(path = "secret_live.html")]
struct Live {
    secret: SecretView,
    encryption: EncryptionView,
    may_administer: bool,
    csrf: String,
}

async fn read(visitor: &Visitor, frame: &Frame) -> Result<Live, ApiError> {
    let secret = secret::show(visitor.admin.clone(), visitor.read()?).await.into_inner();
    let encryption = encryption::show(visitor.admin.clone(), visitor.read()?).await.into_inner();
    Ok(Live { secret, encryption, may_administer: frame.may_administer, csrf: frame.csrf.clone() })
}

async fn show(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Cluster secret", Section::Setup);
    let live = read(&visitor, &frame).await?;
    Ok(page(&SecretPage { frame, live }))
}

async fn live(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Cluster secret", Section::Setup);
    Ok(page(&read(&visitor, &frame).await?))
}

#[derive(Deserialize)]
struct Nothing {}

async fn change(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let body = Body(RotationRequest { secret: None });
    secret::rotate(visitor.admin.clone(), visitor.administer()?, body).await?;
    Ok(see_other(&format!("{PATH}?done=secret-changes")))
}

/// Imports a secret that the operator supplies, in the export format.
async fn import(Upload { visitor, fields: Nothing {}, file }: Upload<Nothing>) -> Answer {
    let text = text_of(&file)?;
    let body = Body(RotationRequest { secret: Some(text) });
    secret::rotate(visitor.admin.clone(), visitor.administer()?, body).await?;
    Ok(see_other(&format!("{PATH}?done=secret-changes")))
}

async fn finish(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let body = Body(RotationFinish { force: true });
    secret::finish(visitor.admin.clone(), visitor.administer()?, body).await?;
    Ok(see_other(&format!("{PATH}?done=secret-finished")))
}

async fn export(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let made = secret::export(visitor.admin.clone(), visitor.administer()?).await?.into_inner();
    Ok(download("taeh", "application/octet-stream", made.secret.into_bytes()))
}

async fn enable_encryption(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    encryption::enable(visitor.admin.clone(), visitor.administer()?).await?;
    Ok(see_other(&format!("{PATH}?done=encryption-on")))
}

async fn rotate_data_key(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    encryption::rotate(visitor.admin.clone(), visitor.administer()?).await?;
    Ok(see_other(&format!("{PATH}?done=data-key-added")))
}

#[derive(Deserialize)]
struct ChosenDataKey {
    number: u64,
}

async fn retire_data_key(Form { visitor, fields }: Form<ChosenDataKey>) -> Answer {
    encryption::retire(visitor.admin.clone(), visitor.administer()?, fields.number.into()).await?;
    Ok(see_other(&format!("{PATH}?done=data-key-retiring")))
}
