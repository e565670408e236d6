//! `cluster/encryption`: switches encryption on, rotates and retires data keys, and shows the progress of the conversion.

use std::time::Duration;

use actix_web::web;
use flotilla_api::nodes::{NodeAnswer, NodeRequest};
use flotilla_api::{DataKeyState, DataKeyView, EncryptionView, NodeStatus, from_ms};
use flotilla_cipher::DataKey;
use flotilla_model::{
    ChangeEncryption, Command, DataKeyAddedMeanwhile, DataKeyRow, EncryptionChange, Member, Rejection,
    RotationUnderWay, Sealed, State, encryption, members,
};
use flotilla_replicated_log::ProposalError;
use futures::future::join_all;
use prometheus_client::registry::Registry;
use tokio::time::timeout;

use super::metrics::gauge;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Read, now_ms};

/// How long the status waits for a node's report on its conversion.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Secret);
    routes.get("/cluster/encryption", show).named("getEncryption", "The data keys, and the progress of conversions");
    routes
        .post("/cluster/encryption/enable", enable)
        .named("enableEncryption", "Switches encryption on, and starts converting what is stored")
        .refuses(&[Code::WrongState]);
    routes
        .post("/cluster/encryption/rotation", rotate)
        .named("rotateDataKey", "Adds a data key, which encrypts all new data")
        .refuses(&[Code::WrongState]);
    routes
        .post("/cluster/encryption/keys/{id}/operations/retire", retire)
        .named("retireDataKey", "Converts the data of a key to the current one, then forgets the key")
        .refuses(&[Code::NotFound, Code::WrongState]);
}

pub async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<EncryptionView> {
    web::Json(view(&admin).await)
}

pub async fn enable(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
) -> Result<web::Json<EncryptionView>, ApiError> {
    let state = admin.fresh_view().await?.state;
    if state.encryption.current_data_key().is_none() {
        match admin.propose(&caller, next_key(&admin, &state)?).await? {
            // Another administrator was faster.
            Ok(_) | Err(ProposalError::Rejected(Rejection::Encryption(DataKeyAddedMeanwhile))) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(web::Json(view(&admin).await))
}

pub async fn rotate(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
) -> Result<web::Json<EncryptionView>, ApiError> {
    let state = admin.fresh_view().await?.state;
    if state.encryption.current_data_key().is_none() {
        let error = ApiError::new(Code::WrongState, "encryption is off, so there is no data key to rotate");
        return Err(error.remedy("switch it on with 'flotilla encryption enable'"));
    }
    admin.change(&caller, next_key(&admin, &state)?).await?;
    Ok(web::Json(view(&admin).await))
}

pub async fn retire(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<u64>,
) -> Result<web::Json<EncryptionView>, ApiError> {
    let number = u32::try_from(*id).map_err(|_| ApiError::not_found(format!("there is no data key {id}")))?;
    let change = EncryptionChange::RetireKey { number };
    admin.change(&caller, Command::Encryption(ChangeEncryption { change, now_ms: now_ms() })).await?;
    Ok(web::Json(view(&admin).await))
}

fn next_key(admin: &Admin, state: &State) -> Result<Command, ApiError> {
    // During a rotation, the key could be sealed under the old secret, or under one that some nodes lack.
    if let Some(row) = state.trust.secret_rotations().values().find(|row| row.finished_ms.is_none()) {
        return Err(Rejection::Trust(RotationUnderWay { started_ms: row.started_ms }).into());
    }
    let number = state.encryption.next_data_key();
    let key = DataKey::generate(number).map_err(|error| ApiError::internal(error.to_string()))?;
    let sealed = admin.parts().secrets.current().seal(&DataKeyRow::context(number), key.bytes());
    let sealed = Sealed(sealed.map_err(|error| ApiError::internal(error.to_string()))?);
    Ok(Command::Encryption(ChangeEncryption { change: EncryptionChange::AddKey { number, sealed }, now_ms: now_ms() }))
}

/// The status, with the failures that the nodes report.
async fn view(admin: &Admin) -> EncryptionView {
    let state = admin.view().state;
    let mut view = describe(&state);
    if !view.left_to_convert.is_empty() {
        let running = state.members.values().filter(|member| member.is_full() && member.is_up());
        view.obstacles.extend(join_all(running.map(|member| failure_of(admin, member))).await.into_iter().flatten());
    }
    view
}

async fn failure_of(admin: &Admin, member: &Member) -> Option<String> {
    let failure = match timeout(REPORT_TIMEOUT, admin.ask(member.id, NodeRequest::Status)).await {
        Ok(Ok(NodeAnswer::Status(status))) => status.files.conversion_failure?,
        _ => "no response".to_owned(),
    };
    Some(format!("node {}: {failure}", member.id))
}

/// The status as far as the state shows it.
pub(crate) fn describe(state: &State) -> EncryptionView {
    let keys: Vec<DataKeyView> =
        state.encryption.data_keys().iter().map(|(number, row)| key(state, *number, row)).collect();
    let is_on = !keys.is_empty();
    let left = encryption::left_to_convert(state);
    let is_erasure_pending = is_erasure_pending(state);
    let is_retiring = keys.iter().any(|key| key.state == DataKeyState::Retiring);
    let mut obstacles = Vec::new();
    for member in state.members.values().filter(|member| !member.is_up()) {
        let node = member.id;
        if left.contents > 0 && state.contents_only_on(node) > 0 {
            obstacles.push(format!("node {node} is down: contents that no running node has cannot be converted"));
        } else if is_erasure_pending {
            obstacles.push(format!("node {node} is down: it erases its old copies when it returns"));
        }
    }
    if let Some(node) = members::reserve_delaying_conversion(state, now_ms()).filter(|_| left.contents > 0) {
        let remedy = "see 'flotilla reserve status', and remove the node if it is gone for good";
        obstacles.push(format!("node {node} is a reserve that has to catch up: {remedy}"));
    }
    if is_erasure_pending {
        let erasing = state.encryption.erasure().nodes.into_iter();
        obstacles
            .extend(erasing.filter_map(|(node, row)| Some(format!("node {node} cannot erase: {}", row.obstacle?))));
    }
    EncryptionView {
        is_on,
        keys,
        clear: state.key_usage(None).into(),
        left_to_convert: left.into(),
        is_erasure_pending,
        is_finished: left.is_empty() && !is_retiring && !is_erasure_pending,
        obstacles,
    }
}

/// The state does not record which request followed a conversion, so every unfinished erasure counts.
fn is_erasure_pending(state: &State) -> bool {
    state
        .encryption
        .data_keys()
        .values()
        .next_back()
        .is_some_and(|row| row.needs_erasure || !state.encryption.erasure().is_finished())
}

fn key(state: &State, number: u32, row: &DataKeyRow) -> DataKeyView {
    DataKeyView {
        number,
        state: match &row.retirement {
            Some(_) => DataKeyState::Retiring,
            None if state.encryption.current_data_key() == Some(number) => DataKeyState::Current,
            None => DataKeyState::Former,
        },
        created_at: from_ms(row.created_ms),
        stored: state.key_usage(Some(number)).into(),
        retiring_since: row.retirement.as_ref().map(|retirement| from_ms(retirement.since_ms)),
        unreleased_by: row.retirement.as_ref().map(|one| encryption::nodes_holding_key(state, one)).unwrap_or_default(),
    }
}

pub(super) fn metrics(registry: &mut Registry, state: &State, status: &NodeStatus) {
    let current = state.encryption.data_keys().values().next_back();
    let clear = state.key_usage(None);
    let left = encryption::left_to_convert(state);
    gauge(registry, "encryption_on", "1 when new contents and event data are encrypted", u64::from(current.is_some()));
    gauge(registry, "encryption_keys", "Data keys", state.encryption.data_keys().len() as u64);
    let help = "Creation of the current data key, Unix time; 0 without one";
    gauge(registry, "encryption_key_created_seconds", help, current.map_or(0, |row| row.created_ms / 1000));
    gauge(registry, "encryption_clear_contents", "File contents that are stored unencrypted", clear.contents);
    gauge(registry, "encryption_left_contents", "File contents that are left to convert", left.contents);
    gauge(registry, "encryption_left_bytes", "Size of the file contents that are left to convert", left.bytes);
    gauge(registry, "encryption_left_events", "Events whose data is left to convert", left.events);
    let is_failing = status.files.conversion_failure.is_some();
    gauge(registry, "encryption_conversion_failing", "1 while a conversion fails on this node", u64::from(is_failing));
    let is_overdue = crate::doctor::is_erasure_overdue(state, now_ms());
    gauge(
        registry,
        "erasure_overdue",
        "1 while an erasure is later than Files.eraseWithin allows",
        u64::from(is_overdue),
    );
}
