//! Problem details documents (RFC 9457).

use actix_web::HttpResponse;
use actix_web::http::header;
use flotilla_file_space::Problem;
use serde::Serialize;

#[derive(Serialize)]
struct Document<'a> {
    r#type: String,
    title: &'a str,
    status: u16,
    code: &'a str,
    detail: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<&'a str>,
    #[serde(rename = "mend")]
    remedy: &'a str,
}

/// The short form of an error, used within a list of results.
#[derive(Serialize)]
struct ProblemSummary<'a> {
    error: ShortError<'a>,
}

#[derive(Serialize)]
struct ShortError<'a> {
    code: &'a str,
    detail: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_s: Option<u64>,
}

/// Writes `{"error":{...}}` on one line, as one result among others.
pub(crate) fn write_short(problem: &Problem, out: &mut Vec<u8>) {
    let error = ShortError {
        code: problem.code().code,
        detail: problem.detail(),
        field: problem.field_name(),
        retry_after_s: problem.seconds_to_retry(),
    };
    // Strings and numbers always serialise, and writing to a vector cannot fail.
    let _ = serde_json::to_writer(out, &ProblemSummary { error });
}

pub(crate) fn response(problem: &Problem) -> HttpResponse {
    let code = problem.code();
    let document = Document {
        r#type: format!("urn:flotilla:error:{}", code.code),
        title: code.title,
        status: code.status.as_u16(),
        code: code.code,
        detail: problem.detail(),
        field: problem.field_name(),
        remedy: code.remedy,
    };
    let mut response = HttpResponse::build(code.status);
    if let Some(seconds) = problem.seconds_to_retry() {
        response.insert_header((header::RETRY_AFTER, seconds.to_string()));
    }
    for header in problem.own_headers() {
        response.insert_header(header.clone());
    }
    match serde_json::to_vec(&document) {
        Ok(body) => response.content_type("application/problem+json").body(body),
        Err(_) => response.finish(),
    }
}
