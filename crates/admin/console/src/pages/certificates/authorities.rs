//! Importing, exporting, renewing and removing the CAs that the cluster trusts.

use actix_web::web;
use flotilla_api::{Hidden, ImportAuthorities, RemoveAuthorityQuery, RenewAuthority};
use flotilla_model::NodeId;
use serde::Deserialize;

use super::PATH;
use crate::download::download;
use crate::error::ApiError;
use crate::resources::certificate_authorities as authorities;
use crate::server::Body;
use crate::{Answer, Form, Upload, Visitor, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/certificates/authorities/import").post(import))
        .service(web::resource("/certificates/authorities/renew").post(renew))
        .service(web::resource("/certificates/authorities/distrust").post(distrust))
        .service(web::resource("/certificates/authorities/all").get(all))
        .service(web::resource("/certificates/authorities/{fingerprint}/pem").get(one));
}

#[derive(Deserialize)]
struct Import {
    /// Pasted text, in addition to the file or instead of it.
    #[serde(default)]
    text: String,
}

async fn import(Upload { visitor, fields, file }: Upload<Import>) -> Answer {
    let certificates_pem = fields.text.trim().to_owned();
    let file = Some(file).filter(|file| !file.is_empty()).map(|file| Hidden::new(file.to_vec()));
    if certificates_pem.is_empty() && file.is_none() {
        return Err(ApiError::invalid("file", "choose a file, or paste its text").into());
    }
    let body = Body(ImportAuthorities { certificates_pem, file });
    authorities::import(visitor.admin.clone(), visitor.administer()?, body).await?;
    Ok(see_other(&format!("{PATH}?done=authority-trusted")))
}

#[derive(Deserialize)]
struct Renewal {
    node: NodeId,
}

async fn renew(Form { visitor, fields }: Form<Renewal>) -> Answer {
    let body = Body(RenewAuthority { node: Some(fields.node), ..RenewAuthority::default() });
    authorities::renew(visitor.admin.clone(), visitor.administer()?, body).await?;
    Ok(see_other(&format!("{PATH}?done=authority-renewed")))
}

#[derive(Deserialize)]
struct Removal {
    fingerprint: String,
}

async fn distrust(Form { visitor, fields }: Form<Removal>) -> Answer {
    let admin = visitor.admin.clone();
    let query = web::Query(RemoveAuthorityQuery { force: false });
    authorities::remove(admin, visitor.administer()?, web::Path::from(fields.fingerprint), query).await?;
    Ok(see_other(&format!("{PATH}?done=authority-distrusted")))
}

const PEM: &str = "application/x-pem-file";

/// Downloads all CAs, for a new node or for a partner who needs to trust every node.
async fn all(visitor: Visitor) -> Answer {
    let found = authorities::list(visitor.admin.clone(), visitor.read()?).await.into_inner().items;
    let text: String = found.into_iter().map(|row| row.certificate_pem).collect();
    Ok(download("authorities.pem", PEM, text.into_bytes()))
}

async fn one(visitor: Visitor, fingerprint: web::Path<String>) -> Answer {
    let name = format!("ca-{}.pem", fingerprint.chars().take(16).collect::<String>());
    let found = authorities::show(visitor.admin.clone(), visitor.read()?, fingerprint).await?.into_inner();
    Ok(download(&name, PEM, found.certificate_pem.into_bytes()))
}
