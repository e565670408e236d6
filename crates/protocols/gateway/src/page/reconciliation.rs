//! The page with the reconciliation of the partner's own files.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use askama::Template;
use flotilla_file_space::{Problem, codes};
use flotilla_model::State;
use flotilla_reports::{ReconciliationHtml, ReconciliationReport, ReportPeriod};

use crate::access::Session;
use crate::context::Context;
use crate::page::frame::{Frame, html};
use crate::reconciliation::{reconcile, within_budget};
use crate::request::head::RequestHead;

#[derive(Template)]
#[template(path = "reconciliation.html")]
struct OwnReconciliationPage {
    frame: Frame,
    report: ShownReport,
}

struct ShownReport {
    period: ReportPeriod,
    download_query: String,
    body: String,
}

pub(super) async fn show(context: &Context, head: RequestHead<'_>, session: Session) -> Result<HttpResponse, Problem> {
    let frame = Frame::of(&session, head);
    let language = frame.language;
    let write = move |report: &ReconciliationReport, _: &State| {
        ReconciliationHtml::part(report, language, "/web/receipts/transfers/")
            .map(|body| ShownReport { period: report.period.clone(), download_query: report.query_string(), body })
            .map_err(|error| Problem::new(&codes::INTERNAL, error))
    };
    let (report, slot) = reconcile(context, head, &session.caller, write).await?;
    within_budget(html(StatusCode::OK, &OwnReconciliationPage { frame, report }), slot)
}
