//! Generating certificates on a node, and importing them.

use actix_web::web;
use flotilla_api::{GenerateCertificate, Hidden, ImportCertificate, Password};
use serde::Deserialize;

use super::{PATH, node_of};
use crate::error::ApiError;
use crate::form::{filled, seconds};
use crate::pages::accounts::words;
use crate::resources::certificates;
use crate::server::Body;
use crate::{Answer, Form, Upload, see_other};

const DAY_S: u64 = 86_400;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/certificates/generate").post(generate))
        .service(web::resource("/certificates/import").post(import));
}

/// The option in the node list that selects all nodes.
const SHARED: &str = "shared";

#[derive(Deserialize)]
struct Generation {
    alias: String,
    node: String,
    #[serde(default)]
    common_name: String,
    #[serde(default)]
    names: String,
    algorithm: String,
    #[serde(default)]
    days: String,
    replace: Option<String>,
}

async fn generate(Form { visitor, fields }: Form<Generation>) -> Answer {
    let is_shared = fields.node == SHARED;
    let algorithm = fields.algorithm.parse().map_err(|error| invalid("algorithm", &error))?;
    let request = GenerateCertificate {
        alias: fields.alias.trim().to_owned(),
        node: if is_shared { None } else { node_of(&fields.node)? },
        is_shared,
        common_name: filled(&fields.common_name),
        names: words(&fields.names),
        algorithm,
        lifetime_s: filled(&fields.days).map(|days| seconds("days", &days, DAY_S)).transpose()?,
        replace: fields.replace.is_some(),
    };
    let made = certificates::generate(visitor.admin.clone(), visitor.administer()?, Body(request)).await?;
    Ok(see_other(&of_view(&made.document, "certificate-made")))
}

fn invalid(field: &str, error: &dyn std::fmt::Display) -> ApiError {
    ApiError::invalid(field, error.to_string())
}

#[derive(Deserialize)]
struct Import {
    #[serde(default)]
    alias: String,
    node: String,
    #[serde(default)]
    password: String,
    replace: Option<String>,
}

async fn import(Upload { visitor, fields, file }: Upload<Import>) -> Answer {
    let request = ImportCertificate {
        alias: filled(&fields.alias),
        node: node_of(&fields.node)?,
        file: Hidden::new(file.to_vec()),
        password: Some(fields.password).filter(|password| !password.is_empty()).map(Password::new),
        replace: fields.replace.is_some(),
    };
    let made = certificates::import(visitor.admin.clone(), visitor.administer()?, Body(request)).await?;
    Ok(see_other(&of_view(&made.document, "certificate-imported")))
}

/// The path of the resulting certificate's page.
fn of_view(made: &flotilla_api::CertificateView, done: &str) -> String {
    match made.node {
        Some(node) => format!("{PATH}/{node}/{}?done={done}", made.alias),
        None => format!("{PATH}?done={done}"),
    }
}
