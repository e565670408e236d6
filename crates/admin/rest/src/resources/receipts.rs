//! Signed receipts of transfers and downloads, their certificate, and the AS2 receipts that are kept with transfers.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpResponse, web};
use flotilla_api::As2MessageView;
use flotilla_history::Coverage;
use flotilla_model::Stream;
use flotilla_receipts::{
    AS2_RECEIPT_MEDIA_TYPE, As2Exchange, CERTIFICATE_FILE_NAME, CERTIFICATE_MEDIA_TYPE, RECEIPT_MEDIA_TYPE, Reader,
    Record, SigningError, Statement, as2_exchanges,
};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::records::{Records, missing};
use crate::server::{ReadOf, Scope, now_ms};

const SIGNED_JSON: &str = "JSON in a CMS signature, in DER";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/logs/transfers/{id}/receipt", of_transfer)
        .named("getTransferReceipt", "The signed receipt of an uploaded or fetched file")
        .answers_as(StatusCode::OK, RECEIPT_MEDIA_TYPE, SIGNED_JSON)
        .refuses(&[Code::HistoryUnreadable, Code::WrongState]);
    routes
        .get("/logs/transfers/{id}/as2Receipts/{name}", of_as2_message)
        .named("getAs2Receipt", "The receipt (MDN) of an AS2 message of the transfer")
        .answers_as(StatusCode::OK, AS2_RECEIPT_MEDIA_TYPE, "The receipt's headers and body")
        .refuses(&[Code::HistoryUnreadable]);
    routes
        .get("/logs/activity/{id}/receipt", of_activity)
        .named("getActivityReceipt", "The signed receipt of a download or a failed upload")
        .answers_as(StatusCode::OK, RECEIPT_MEDIA_TYPE, SIGNED_JSON)
        .refuses(&[Code::HistoryUnreadable, Code::WrongState]);
    routes
        .get("/logs/receiptCertificate", certificate)
        .named("getReceiptCertificate", "The certificate that verifies signed receipts")
        .answers_as(StatusCode::OK, CERTIFICATE_MEDIA_TYPE, "The certificate in PEM")
        .refuses(&[Code::WrongState]);
}

pub async fn of_transfer(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<HttpResponse, ApiError> {
    signed(&admin, scope, Record::Transfer(*id)).await
}

pub async fn of_activity(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<HttpResponse, ApiError> {
    signed(&admin, scope, Record::Activity(*id)).await
}

pub async fn of_as2_message(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    path: web::Path<(u64, String)>,
) -> Result<HttpResponse, ApiError> {
    let (id, name) = path.into_inner();
    let find = move |records: Records<'_>| {
        let (exchanges, coverage) = as2_exchanges(records, id, &reader(&scope));
        let has_messages = !exchanges.is_empty();
        let found = exchanges.into_iter().find(|one| one.name == name);
        found.and_then(|one| Some((one.file_name(id), one.receipt?))).ok_or_else(|| {
            if has_messages && coverage.gaps.is_empty() {
                let error = ApiError::not_found(format!("transfer {id} has no AS2 receipt {name:.64?}"));
                return error.remedy("the transfer lists its messages");
            }
            missing(
                records,
                Stream::Transfers,
                id,
                &scope,
                &coverage,
                &format!("AS2 receipt {name:.64?} of transfer {id}"),
            )
        })
    };
    let (file_name, receipt) = admin.read_records(admin.fresh_view().await?.state, find).await??;
    Ok(attachment(&file_name, AS2_RECEIPT_MEDIA_TYPE, receipt))
}

pub async fn certificate(admin: web::Data<Admin>, _: ReadOf) -> Result<HttpResponse, ApiError> {
    let state = admin.fresh_view().await?.state;
    let signer = admin.parts().secrets.current().receipt_signer(&state).map_err(refusal)?;
    Ok(attachment(CERTIFICATE_FILE_NAME, CERTIFICATE_MEDIA_TYPE, signer.certificate_pem().into_bytes()))
}

pub(super) fn as2_messages(records: Records<'_>, transfer: u64, scope: &Scope) -> (Vec<As2MessageView>, Coverage) {
    let describe = |one: As2Exchange| As2MessageView {
        has_receipt: one.receipt.is_some(),
        name: one.name,
        partner: one.partner.unwrap_or_default(),
        message_id: one.message_id,
    };
    let (exchanges, coverage) = as2_exchanges(records, transfer, &reader(scope));
    (exchanges.into_iter().map(describe).collect(), coverage)
}

/// Reads the latest state, because a node that is cut off must not sign an outdated record.
async fn signed(admin: &Admin, scope: Scope, record: Record) -> Result<HttpResponse, ApiError> {
    let state = admin.fresh_view().await?.state;
    let secrets = admin.parts().secrets.current();
    let (stream, id, what) = match record {
        Record::Transfer(id) => (Stream::Transfers, id, format!("transfer {id} with a file")),
        Record::Activity(id) => (Stream::Activity, id, format!("download or failed upload {id}")),
    };
    let sign = move |records: Records<'_>| {
        let statement = Statement::of(records, record, &reader(&scope), now_ms());
        let statement = statement.map_err(|coverage| missing(records, stream, id, &scope, &coverage, &what))?;
        secrets.receipt_signer(records.state).and_then(|signer| signer.sign(&statement)).map_err(refusal)
    };
    Ok(attachment(&record.file_name(), RECEIPT_MEDIA_TYPE, admin.read_records(state, sign).await??))
}

pub(super) fn reader(scope: &Scope) -> Reader {
    match scope {
        Scope::All => Reader::Administrator,
        Scope::Accounts(accounts) => Reader::Delegate(accounts.iter().cloned().collect()),
    }
}

pub(super) fn refusal(error: SigningError) -> ApiError {
    match error {
        SigningError::NoKey => ApiError::new(Code::WrongState, error.to_string())
            .remedy("wait a few seconds: a new cluster creates the key by itself"),
        _ => ApiError::internal(error.to_string()),
    }
}

pub(super) fn attachment(name: &str, media_type: &'static str, contents: Vec<u8>) -> HttpResponse {
    HttpResponse::Ok()
        .content_type(media_type)
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")))
        .body(contents)
}
