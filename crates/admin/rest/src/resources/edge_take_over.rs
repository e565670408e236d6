//! Lets a restored cluster take over an Edge from the cluster that was backed up.

use actix_web::web;
use flotilla_api::Done;
use flotilla_edge::EdgeError;

use super::{done, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::Administer;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Integrations);
    routes
        .post("/integrations/{name}/operations/takeOver", take_over)
        .named("takeOverEdge", "Makes an Edge serve this cluster instead of the one from which it was restored")
        .refuses(&[Code::WrongState])
        .explained("The Edge refuses while nodes of the other cluster are connected.");
}

async fn take_over(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let name = typed_name(&name)?;
    let unknown = || ApiError::not_found(format!("there is no Edge {name}"));
    let edges = admin.parts().edges.as_ref().ok_or_else(unknown)?;
    let command = edges.take_over(&name).await.map_err(|error| match error {
        EdgeError::Unknown => unknown(),
        EdgeError::Unreachable { .. } => ApiError::new(Code::WrongState, error.to_string())
            .remedy("if the Edge is running, its keys may be newer than the backup: add it again with a new code"),
        _ => ApiError::new(Code::WrongState, error.to_string()),
    })?;
    Ok(done(&admin.change(&caller, command).await?))
}
