//! The buttons that act on a partner immediately. Only pages of the previous release send SSH keys here; each login now has a page.

use actix_web::web;
use flotilla_api::{FileName, SshKeysRequest};
use serde::Deserialize;

use super::access::read_words;
use super::file_handling::of_folder;
use super::{PATH, of_name};
use crate::form::filled;
use crate::resources::{account_sessions as sessions, account_uploads as uploads, accounts, files, ssh_keys};
use crate::server::{Body, IfMatch};
use crate::{Answer, Form, see_other};

type Name = web::Path<String>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/access").post(super::access::change))
        .service(web::resource("/accounts/{name}/remove").post(remove))
        .service(web::resource("/accounts/{name}/files/delete").post(delete_file))
        .service(web::resource("/accounts/{name}/keys").post(add_keys))
        .service(web::resource("/accounts/{name}/keys/remove").post(remove_key))
        .service(web::resource("/accounts/{name}/sessions/end").post(end_session))
        .service(web::resource("/accounts/{name}/uploads/cancel").post(cancel_upload));
}

#[derive(Deserialize)]
struct Nothing {}

async fn remove(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: Name) -> Answer {
    let done = accounts::remove(visitor.admin.clone(), visitor.administer()?, name, IfMatch(None)).await?;
    let notice = if done.remedies.is_empty() { "account-removed" } else { "account-returns" };
    Ok(see_other(&format!("{PATH}?done={notice}")))
}

#[derive(Deserialize)]
struct OneFile {
    /// The folder that the page shows.
    #[serde(default)]
    folder: String,
    path: String,
    /// The hash of the contents that the page showed.
    sha256: String,
}

async fn delete_file(Form { visitor, fields }: Form<OneFile>, name: Name) -> Answer {
    let path = of_folder(&name, &fields.folder, "file-deleted");
    let which = FileName { account: name.into_inner(), path: fields.path, sha256: Some(fields.sha256) };
    files::remove(visitor.admin.clone(), visitor.operate_of()?, web::Query(which)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct One {
    id: String,
}

#[derive(Deserialize)]
struct NewKeys {
    public_keys: String,
    label: String,
    networks: String,
}

async fn add_keys(Form { visitor, fields }: Form<NewKeys>, name: Name) -> Answer {
    let path = of_name(&name, "", "key-added");
    let request = SshKeysRequest {
        public_keys: fields.public_keys,
        label: filled(&fields.label),
        expires_at: None,
        networks: read_words("networks", &fields.networks)?,
    };
    ssh_keys::put(visitor.admin.clone(), visitor.administer_of()?, name, Body(request)).await?;
    Ok(see_other(&path))
}

async fn remove_key(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "", "key-removed");
    let place = web::Path::from((name.into_inner(), fields.id));
    ssh_keys::remove(visitor.admin.clone(), visitor.administer_of()?, place).await?;
    Ok(see_other(&path))
}

async fn end_session(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "/activity", "session-ended");
    let place = web::Path::from((name.into_inner(), fields.id));
    sessions::end(visitor.admin.clone(), visitor.administer_of()?, place).await?;
    Ok(see_other(&path))
}

async fn cancel_upload(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "/activity", "upload-cancelled");
    let place = web::Path::from((name.into_inner(), fields.id));
    uploads::cancel(visitor.admin.clone(), visitor.operate_of()?, place).await?;
    Ok(see_other(&path))
}
