//! Handlers for resumable uploads: POST creates one, PATCH appends a part, HEAD reports the offset, DELETE cancels it.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_model::{
    CancelUpload, Command, LENGTH_UNKNOWN, NoSuchUpload, PartialUpload, PutCondition, Rejection, Right, UploadId,
    UploadOffset,
};
use flotilla_receipts::FileNotice;

use crate::access::authenticate;
use crate::context::{Context, new_id, now_ms};
use crate::events::check_media_type;
use crate::files::{permit_upload, record_failure};
use crate::request::conditions::Conditions;
use crate::request::digest;
use crate::request::head::{RequestHead, text};
use crate::request::time::http_date;
use crate::resumable::checksum::Checksum;
use crate::resumable::finish::finish;
use crate::resumable::part::{Part, Progress};
use crate::resumable::protocol::{
    ConcatenationRole, MEDIA_TYPE, UPLOAD_DEFER_LENGTH, UPLOAD_EXPIRES, UPLOAD_LENGTH, UPLOAD_OFFSET, bytes, describe,
    location, nameless, path_of,
};
use flotilla_file_space::admission::{check_size, check_zones, slot};
use flotilla_file_space::codes;
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::pressure;
use flotilla_file_space::{Caller, NewUpload, Operation, Permit, Problem};

pub(super) async fn create(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let checksum = Checksum::parse(head.headers)?;
    let id = begin(context, head, &caller).await?;
    let location = location(id);
    match first_part(context, head, &caller, id, checksum, payload).await {
        Ok(progress) => Ok(HttpResponse::Created()
            .insert_header((header::LOCATION, location))
            .insert_header((UPLOAD_OFFSET, progress.offset.to_string()))
            .insert_header((UPLOAD_EXPIRES, http_date(progress.expires_ms)))
            .finish()),
        // The upload exists despite the error, and the client needs its URL to resume it.
        Err(problem) => Err(problem.with(header::LOCATION, location)),
    }
}

async fn begin(context: &Context, head: RequestHead<'_>, caller: &Caller) -> Result<UploadId, Problem> {
    let account = &caller.account;
    let state = context.state();
    let purpose = ConcatenationRole::parse(head)?;
    let length = match &purpose {
        ConcatenationRole::Whole(pieces) => {
            check_own_rights(caller, pieces).await?;
            pieces.iter().filter_map(|id| Some(state.uploads.upload(account, *id)?.parts_bytes())).sum()
        }
        _ => announced_length(head)?,
    };
    let id = UploadId(new_id());
    let path = path_of(head, id)?;
    let sha256 = digest::of_representation(head.headers)?;
    let conditions = Conditions::parse(head.headers)?;
    let is_known = length != LENGTH_UNKNOWN;
    check_size(context, &state, is_known.then_some(length))
        .inspect_err(|problem| record_failure(caller, path.as_str(), problem))?;
    // The pieces already count against the quota.
    let new_bytes = if is_known && !matches!(purpose, ConcatenationRole::Whole(_)) { length } else { 0 };
    let operation = match purpose {
        ConcatenationRole::Piece if caller.allows(&state, Right::Write, path.as_str()) => {
            Operation::SendPiece { path, length: new_bytes }
        }
        ConcatenationRole::Piece => Operation::SendPiece { path: nameless(id)?, length: new_bytes },
        _ => Operation::Write { path, length: new_bytes },
    };
    let (permit, condition) = permit_upload(caller, head, operation, &conditions).await?;
    pressure::check_upload(permit.state(), account)?;
    check_zones(permit.state())?;
    let upload = NewUpload { id, length, sha256, condition, created_ms: now_ms() };
    match purpose {
        ConcatenationRole::Whole(pieces) => permit.join_uploads(upload, pieces).await?,
        _ => permit.open_upload(upload).await?,
    }
    Ok(id)
}

fn announced_length(head: RequestHead<'_>) -> Result<u64, Problem> {
    match (bytes(head, UPLOAD_LENGTH)?, text(head.headers, UPLOAD_DEFER_LENGTH)?.as_deref()) {
        (Some(length), None) => Ok(length),
        (None, Some("1")) => Ok(LENGTH_UNKNOWN),
        (None, None) => Err(Problem::header(UPLOAD_LENGTH, "the length must be given or deferred")),
        _ => Err(Problem::header(UPLOAD_DEFER_LENGTH, "the value must be 1, and no length may be given")),
    }
}

/// Stores the first part, if the body has one. An empty file is complete without a part.
async fn first_part(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    caller: &Caller,
    id: UploadId,
    checksum: Option<Checksum>,
    payload: Payload,
) -> Result<Progress, Problem> {
    let active_part = context.parts.begin(&caller.account, id).await?;
    let (upload, permit) = find(caller, id).await?;
    let media_type = text(head.headers, header::CONTENT_TYPE.as_str())?.unwrap_or_default();
    let has_part = media_type.eq_ignore_ascii_case(MEDIA_TYPE);
    if !has_part && upload.offset() < upload.length {
        return Ok(Progress { offset: 0, expires_ms: upload.expires_ms });
    }
    let length = if has_part { head.content_length()? } else { Some(0) };
    let sender = head.sender();
    let part = Part { context: Arc::clone(context), sender, permit, id, upload, length, checksum };
    part.check()?;
    part.take(payload, active_part).await
}

pub(super) async fn append(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    id: UploadId,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    check_media_type(head, MEDIA_TYPE)?;
    let offset = bytes(head, UPLOAD_OFFSET)?;
    let offset = offset.ok_or_else(|| Problem::header(UPLOAD_OFFSET, "the offset of the part is required"))?;
    let length = head.content_length()?;
    let checksum = Checksum::parse(head.headers)?;
    let active_part = context.parts.begin(&caller.account, id).await?;
    let (mut upload, permit) = find(&caller, id).await?;
    if upload.offset() != offset {
        return Err(Rejection::Uploads(UploadOffset { offset: upload.offset() }).into());
    }
    if let Some(whole) = bytes(head, UPLOAD_LENGTH)?.filter(|_| upload.length == LENGTH_UNKNOWN) {
        check_size(context, permit.state(), Some(whole))?;
        permit.set_upload_length(id, whole).await?;
        upload.length = whole;
    }
    let sender = head.sender();
    let part = Part { context: Arc::clone(context), sender, permit, id, upload, length, checksum };
    part.check()?;
    let progress = part.take(payload, active_part).await?;
    Ok(HttpResponse::NoContent()
        .insert_header((UPLOAD_OFFSET, progress.offset.to_string()))
        .insert_header((UPLOAD_EXPIRES, http_date(progress.expires_ms)))
        .finish())
}

/// Finishes a fully received upload before responding, because a client that sees the final offset assumes that the file is complete.
pub(super) async fn look(context: &Arc<Context>, head: RequestHead<'_>, id: UploadId) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    context.parts.end(&caller.account, id).await?;
    let (mut upload, permit) = find(&caller, id).await?;
    if upload.is_complete() && upload.transfer.is_none() {
        let of_task = Arc::clone(context);
        let sender = head.sender();
        let owner = caller.clone();
        let task = actix_web::rt::spawn(async move {
            let _slot = slot(&of_task, permit.state(), &owner.account)?;
            finish(&of_task, &sender, &owner, id).await
        });
        task.await.unwrap_or_else(|error| Err(Problem::new(&codes::INTERNAL, error)))?;
        (upload, _) = find(&caller, id).await?;
    }
    let mut response = HttpResponse::Ok();
    response
        .insert_header((UPLOAD_OFFSET, upload.offset().to_string()))
        .insert_header((UPLOAD_EXPIRES, http_date(upload.expires_ms)));
    describe(&upload, &mut response);
    if let Some(transfer) = upload.transfer {
        response.insert_header(("flotilla-transfer", transfer.to_string()));
        let notice = FileNotice::of(&context.state(), &caller.account, transfer, None);
        if let Some(notice) = notice.filter(|notice| notice.is_problem) {
            response.insert_header(("flotilla-notice", crate::request::path::encode(&notice.text).to_string()));
        }
    }
    Ok(response.finish())
}

pub(super) async fn cancel(context: &Context, head: RequestHead<'_>, id: UploadId) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    check_own_rights(&caller, &[id]).await?;
    commit(context, Command::Uploads(CancelUpload { account: caller.account, id }), Repeat::Never).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// An account's logins share its uploads, so a login may use up only those that its own rules would let it send.
async fn check_own_rights(caller: &Caller, ids: &[UploadId]) -> Result<(), Problem> {
    if caller.login == caller.account {
        return Ok(());
    }
    let state = caller.partners.latest_or_refuse().await?;
    let own = caller.login_in(&state)?.own_settings();
    let may_send = |id: UploadId, row: &PartialUpload| {
        let is_nameless = row.is_piece() && nameless(id).is_ok_and(|path| path == row.path);
        own.allows(Right::Write, row.path.as_str())
            || (is_nameless && own.rules().any(|rule| rule.rights.contains(&Right::Write)))
    };
    if ids.iter().all(|id| state.uploads.upload(&caller.account, *id).is_none_or(|row| may_send(*id, row))) {
        return Ok(());
    }
    Err(Problem::new(&codes::NO_RIGHT, "this login has no right to write the upload's file"))
}

/// Looks up the upload in the latest state, since a stale offset is useless to the client. Each request is authorised again, because
/// rights, locks and the quota may have changed.
pub(super) async fn find(caller: &Caller, id: UploadId) -> Result<(PartialUpload, Permit), Problem> {
    let state = caller.partners.latest_or_refuse().await?;
    let is_of_tus = |row: &&PartialUpload| !matches!(row.condition, PutCondition::Attempt(_) | PutCondition::Lapsed(_));
    let upload = state
        .uploads
        .upload(&caller.account, id)
        .filter(is_of_tus)
        .cloned()
        .ok_or(Rejection::Uploads(NoSuchUpload { id }))?;
    let path = upload.path.clone();
    let operation = match upload.transfer {
        Some(_) => Operation::Inspect(path.to_string()),
        None if upload.is_piece() => Operation::SendPiece { path, length: 0 },
        None => Operation::Write { path, length: 0 },
    };
    Ok((upload, caller.authorise(state, operation)?))
}
