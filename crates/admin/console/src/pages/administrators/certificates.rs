//! Adding and removing the client certificates that administrators and their programs authenticate with.

use actix_web::web;
use flotilla_api::{AdministratorCertificateRequest, AdministratorCertificateView, AdministratorView};
use flotilla_pki::{certificates_to_pem, read_certificates};
use serde::Deserialize;

use super::PATH;
use crate::error::ApiError;
use crate::form::{filled, text_of};
use crate::resources::administrator_certificates as certificates;
use crate::server::Body;
use crate::{Answer, Form, Upload, Visitor, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/client-certificates").post(add))
        .service(web::resource("/client-certificates/remove").post(remove));
}

/// A certificate and its owner.
pub(super) struct Row {
    pub(super) owner: String,
    pub(super) view: AdministratorCertificateView,
}

/// The certificates of all the given administrators, in the same order.
pub(super) async fn rows(visitor: &Visitor, administrators: &[AdministratorView]) -> Result<Vec<Row>, ApiError> {
    let mut rows = Vec::new();
    for administrator in administrators {
        let name = web::Path::from(administrator.name.clone());
        let found = certificates::list(visitor.admin.clone(), visitor.anybody()?, name).await?.into_inner().items;
        rows.extend(found.into_iter().map(|view| Row { owner: administrator.name.clone(), view }));
    }
    Ok(rows)
}

#[derive(Deserialize)]
struct Addition {
    owner: String,
    /// Pasted text, as an alternative to the file.
    #[serde(default)]
    text: String,
    #[serde(default)]
    description: String,
}

async fn add(Upload { visitor, fields, file }: Upload<Addition>) -> Answer {
    // Refuse a form that has both a file and pasted text: only one would be used, and the user could not tell which.
    let certificate_pem = match (file.is_empty(), filled(&fields.text)) {
        (false, None) => match text_of(&file) {
            // Pass the text on unchanged, so that a private key in it is reported.
            Ok(text) => text,
            Err(_) => {
                let read = read_certificates(&file).map_err(|error| ApiError::invalid("file", error.to_string()));
                certificates_to_pem(&read?)
            }
        },
        (true, Some(pem)) => pem,
        (true, None) => return Err(ApiError::invalid("file", "choose a file, or paste its text").into()),
        (false, Some(_)) => return Err(ApiError::invalid("file", "choose a file or paste its text, not both").into()),
    };
    let body = Body(AdministratorCertificateRequest { certificate_pem, description: filled(&fields.description) });
    certificates::create(visitor.admin.clone(), visitor.anybody()?, web::Path::from(fields.owner), body).await?;
    Ok(see_other(&format!("{PATH}?done=client-certificate-added")))
}

#[derive(Deserialize)]
struct Removal {
    owner: String,
    fingerprint: String,
}

async fn remove(Form { visitor, fields }: Form<Removal>) -> Answer {
    let place = web::Path::from((fields.owner, fields.fingerprint));
    certificates::remove(visitor.admin.clone(), visitor.anybody()?, place).await?;
    Ok(see_other(&format!("{PATH}?done=client-certificate-removed")))
}
