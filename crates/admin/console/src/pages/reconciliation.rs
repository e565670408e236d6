//! *Reconciliation*: the equation of a day, and the files that did not leave exactly once.

use actix_web::web;
use askama::Template;
use flotilla_api::{ReconciliationHtml, ReconciliationQuery};
use flotilla_languages::Language;
use flotilla_model::reconciliation::Addressee;
use flotilla_routes::plain_reason;
use jiff::Timestamp;

use super::routes::ZONES;
use crate::error::ApiError;
use crate::resources::reconciliation;
use crate::{Answer, Frame, Section, Visitor, page};

/// The destinations that the filter suggests.
const SUGGESTED_MAX: usize = 200;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/reconciliation").get(show))
        .service(web::resource("/reconciliation/export").get(export))
        .service(web::resource("/reconciliation/page").get(document))
        .service(web::resource("/reconciliation/signed").get(signed));
}

#[derive(Template)]
#[template(path = "reconciliation.html")]
struct ReconciliationPage {
    frame: Frame,
    query: ReconciliationQuery,
    first_day: String,
    last_day: String,
    time_zone: String,
    zones: &'static [&'static str],
    /// The filter's value for each destination, and its name on the page.
    destinations: Vec<(String, String)>,
    /// The query of the downloads.
    download_query: String,
    can_sign: bool,
    report: String,
}

async fn show(visitor: Visitor, query: web::Query<ReconciliationQuery>) -> Answer {
    let query = query.into_inner().without_blanks();
    let mut report =
        reconciliation::show(visitor.admin.clone(), visitor.read_of()?, web::Query(query.clone())).await?.into_inner();
    let frame = visitor.frame("Reconciliation", Section::Reconciliation);
    let zone = report.period.zone();
    for exception in &mut report.exceptions {
        exception.reason =
            exception.reason.as_deref().map(|reason| crate::prose::in_zone(&plain_reason(reason), &zone));
        exception.account = frame.partner_name_at(&exception.account, exception.received_at);
        exception.destination = exception.destination.as_deref().map(|name| in_words(&frame, name, exception.at));
    }
    let mut destinations = Vec::new();
    for row in &mut report.destinations {
        let shown = in_words(&frame, &row.destination, report.period.until);
        destinations.push((std::mem::replace(&mut row.destination, shown.clone()), shown));
    }
    destinations.truncate(SUGGESTED_MAX);
    let html = ReconciliationHtml::part(&report, Language::english(), "/console/files/");
    Ok(page(&ReconciliationPage {
        frame,
        query,
        first_day: report.period.first_day(),
        last_day: report.period.last_day(),
        time_zone: report.period.time_zone.clone(),
        zones: ZONES.as_slice(),
        destinations,
        download_query: report.query_string(),
        can_sign: visitor.admin.view().state.audit.key().is_some(),
        report: html.map_err(|error| ApiError::internal(error.to_string()))?,
    }))
}

fn in_words(frame: &Frame, destination: &str, at: Timestamp) -> String {
    match Addressee::parse(destination) {
        Addressee::Site(name) => name,
        // The account may belong to another unit.
        Addressee::Account(name) if frame.is_delegate => format!("Account of {name}"),
        Addressee::Account(name) => format!("Account of {}", frame.partner_name_at(name, at)),
        Addressee::Webhook(host) => format!("Webhook at {host}"),
        Addressee::Program(name) => format!("Program {name}"),
        Addressee::Links => "Recipients of links".to_owned(),
        Addressee::Mailbox => "Stays in its account".to_owned(),
        Addressee::Undecided => "No destination yet".to_owned(),
    }
}

async fn export(visitor: Visitor, query: web::Query<ReconciliationQuery>) -> Answer {
    Ok(reconciliation::export(visitor.admin.clone(), visitor.read_of()?, query).await?)
}

async fn document(visitor: Visitor, query: web::Query<ReconciliationQuery>) -> Answer {
    Ok(reconciliation::page(visitor.admin.clone(), visitor.read_of()?, query).await?)
}

async fn signed(visitor: Visitor, query: web::Query<ReconciliationQuery>) -> Answer {
    Ok(reconciliation::signed(visitor.admin.clone(), visitor.read_of()?, query).await?)
}
