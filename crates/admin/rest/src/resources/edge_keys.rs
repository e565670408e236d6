//! The two operations that change an Edge itself: pairing it, and taking it over from the cluster that was backed up.

use actix_web::web;
use flotilla_api::{Done, IntegrationRequest, Password};
use flotilla_config::{EdgeSettings, HostPort};
use flotilla_edge::{EdgeError, IdentityError, PairingCode};
use flotilla_integrations::NewSecrets;
use flotilla_model::{Command, Integration, IntegrationName, PutIntegration, Sealed, State};

use super::{done, integration_changes, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Caller, now_ms};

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
    let state = admin.fresh_view().await?.state;
    let row = state.integrations.get(&name).filter(|row| row.kind == Integration::EDGE).ok_or_else(unknown)?;
    // The takeover writes the settings in this release's form, and the approval must be for the same values.
    let settings = serde_json::from_str::<EdgeSettings>(&row.settings).and_then(|read| serde_json::to_string(&read));
    let settings = settings.map_err(|error| ApiError::internal(error.to_string()))?;
    require_approval(&admin, &caller, &state, &name, Integration { settings, ..row.clone() }, None).await?;
    let command = edges.take_over(&name).await.map_err(|error| match error {
        EdgeError::Unknown => unknown(),
        EdgeError::Unreachable { .. } => ApiError::new(Code::WrongState, error.to_string())
            .remedy("if the Edge is running, its keys may be newer than the backup: add it again with a new code"),
        _ => ApiError::new(Code::WrongState, error.to_string()),
    })?;
    Ok(done(&admin.change(&caller, command).await?))
}

/// The pairing code in a request for an Edge.
pub(super) fn code_in(request: &IntegrationRequest) -> Option<Password> {
    request.edge.as_ref().and_then(|_| integration_changes::take_secrets(&mut request.clone()).unnamed)
}

pub(super) fn address_in(urls: &[String]) -> Result<HostPort, ApiError> {
    let address = match urls {
        [url] => url.strip_prefix("edge://").and_then(|address| address.parse::<HostPort>().ok()),
        _ => None,
    };
    address.ok_or_else(|| {
        ApiError::invalid("urls", "an Edge must have exactly one address")
            .remedy("use an address like edge://edge.example.org:44432")
    })
}

pub(super) fn read_code(code: &Password) -> Result<PairingCode, ApiError> {
    code.as_str().parse().map_err(|error: IdentityError| ApiError::invalid("password", error.to_string()))
}

/// Pairs the Edge that `row` describes, and returns the row with the key by which the nodes authenticate to it.
pub(super) async fn pair(
    admin: &Admin,
    caller: &Caller,
    state: &State,
    name: &IntegrationName,
    row: Integration,
    code: &Password,
    mut expected_version: Option<u64>,
) -> Result<Integration, ApiError> {
    let (address, code) = (address_in(&row.urls)?, read_code(code)?);
    require_approval(admin, caller, state, name, row.clone(), expected_version).await?;
    let edges = admin.parts().edges.as_ref().ok_or_else(|| ApiError::internal("this node has no Edges"))?;
    let key = edges.pair(&address, &code).await.map_err(|error| ApiError::new(Code::WrongState, error.to_string()))?;
    let new = NewSecrets { unnamed: Some(Password::new(&key)), ..NewSecrets::default() };
    let secret = integration_changes::sealed_secret(admin, state, name, &row, new, &mut expected_version).await?;
    Ok(Integration { secret, ..row })
}

/// Fails unless the row may get new keys now. This comes before any contact with the Edge, which stores the keys and uses up its code.
async fn require_approval(
    admin: &Admin,
    caller: &Caller,
    state: &State,
    name: &IntegrationName,
    row: Integration,
    expected_version: Option<u64>,
) -> Result<(), ApiError> {
    let with_keys = |keys: &[u8]| {
        let integration = Integration { secret: Some(Sealed(keys.to_vec())), ..row.clone() };
        Command::Integrations(PutIntegration { name: name.clone(), integration, expected_version, now_ms: now_ms() })
    };
    if Admin::would_wait(caller, state, &with_keys(b"any"))? {
        // Without keys, the command can only become a request, so this fails even if the approval has just arrived.
        admin.change(caller, with_keys(b"")).await?;
    }
    Ok(())
}
