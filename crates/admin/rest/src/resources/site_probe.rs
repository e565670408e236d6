//! `integrations/NAME/probe`: uses a probe file to find out how a site's server behaves.

use actix_web::web;
use flotilla_api::{SiteHabits, SiteProbe};
use flotilla_model::{Command, Integration, RecordOperation};

use super::typed_name;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::server::{Body, Operate};
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

pub(super) fn add(routes: &mut Routes) {
    routes
        .post("/integrations/{name}/probe", probe)
        .named("probeSite", "Tests the behaviour of a site's server with a probe file")
        .refuses(&[Code::WrongState])
        .explained("The node uploads, reads, renames and deletes a small file. The partner may see and collect it. No setting is changed.");
}

pub(crate) async fn probe(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    name: web::Path<String>,
    Body(request): Body<SiteProbe>,
) -> Result<web::Json<SiteHabits>, ApiError> {
    let name = typed_name(&name)?;
    let state = admin.fresh_view().await?.state;
    if state.integrations.get(&name).is_none_or(|row| row.kind != Integration::SITE) {
        return Err(ApiError::not_found(format!("there is no site {name}")));
    }
    let operation = "integration.probe".to_owned();
    let subject = name.to_string();
    admin.change(&caller, Command::Audit(RecordOperation { operation, subject, before: None, after: None })).await?;
    let node = admin.parts().facts.status().node;
    let folder = request.folder.trim_matches('/').to_owned();
    match admin.parts().nodes.ask(node, NodeRequest::ProbeSite { name, folder }).await {
        Ok(NodeAnswer::SiteProbed(Ok(habits))) => Ok(web::Json(habits)),
        Ok(NodeAnswer::SiteProbed(Err(reason))) => {
            Err(ApiError::new(Code::WrongState, format!("the probe failed: {reason}")))
        }
        Ok(other) => Err(ApiError::internal(format!("unexpected response from the node: {other:?}"))),
        Err(problem) => Err(ApiError::internal(problem.to_string())),
    }
}
