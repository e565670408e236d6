//! Putting, getting and moving a partner's files, for administrators with the right to handle them.

use actix_web::web;
use flotilla_api::{EntryMove, EntryName, NewFileQuery};
use futures::StreamExt;
use ring::digest::{SHA256, digest};
use serde::Deserialize;

use super::of_name;
use crate::form::Upload;
use crate::resources::file_contents;
use crate::server::Body;
use crate::{Answer, Form, see_other};

type Name = web::Path<String>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/files/get").post(get))
        .service(web::resource("/accounts/{name}/files/put").post(put))
        .service(web::resource("/accounts/{name}/files/move").post(move_entry))
        .service(web::resource("/accounts/{name}/files/make-folder").post(make_folder));
}

#[derive(Deserialize)]
struct OnePath {
    path: String,
}

/// A form, because a link on another site must not write an audit row or use up an approval.
async fn get(Form { visitor, fields }: Form<OnePath>, name: Name) -> Answer {
    let which = EntryName { account: name.into_inner(), path: fields.path };
    Ok(file_contents::get(visitor.admin.clone(), visitor.operate_of()?, web::Query(which)).await?)
}

#[derive(Deserialize)]
struct NewFile {
    path: String,
    replace: Option<String>,
}

async fn put(Upload { visitor, fields, file }: Upload<NewFile>, name: Name) -> Answer {
    let next = of_name(&name, "/files", "file-put");
    let query = NewFileQuery {
        account: name.into_inner(),
        path: fields.path,
        size_bytes: file.len() as u64,
        sha256: digest(&SHA256, &file).as_ref().iter().map(|byte| format!("{byte:02x}")).collect(),
        replace: fields.replace.is_some(),
        check_only: false,
    };
    let pieces = futures::stream::once(std::future::ready(Ok(file))).boxed();
    file_contents::put_file(&visitor.admin, &visitor.operate_of()?, &query, pieces).await?;
    Ok(see_other(&next))
}

#[derive(Deserialize)]
struct Move {
    from: String,
    to: String,
}

async fn move_entry(Form { visitor, fields }: Form<Move>, name: Name) -> Answer {
    let next = of_name(&name, "/files", "file-moved");
    let request = EntryMove { account: name.into_inner(), from: fields.from, to: fields.to, replace: false };
    file_contents::move_entry(visitor.admin.clone(), visitor.operate_of()?, Body(request)).await?;
    Ok(see_other(&next))
}

async fn make_folder(Form { visitor, fields }: Form<OnePath>, name: Name) -> Answer {
    let next = of_name(&name, "/files", "folder-made");
    let request = EntryName { account: name.into_inner(), path: fields.path };
    file_contents::make_folder(visitor.admin.clone(), visitor.operate_of()?, Body(request)).await?;
    Ok(see_other(&next))
}
