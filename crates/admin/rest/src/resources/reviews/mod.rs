//! `reviews`: everything that expires, and everybody who can log in. Both walk all accounts, so they run on the blocking pool and describe
//! only the rows of one page.

pub mod access;
pub mod expiry;
pub(crate) mod paged_expiries;
mod ways_in;

use actix_web::web;
use flotilla_api::{AccessQuery, ExpiryQuery, ExpiryView, KeyedPage, LoginReview};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::ReadOf;

const DAY_MS: u64 = 86_400_000;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/reviews/expiry", expiries)
        .named("listExpiries", "Everything that expires within a number of days, the earliest first")
        .refuses(&[Code::NotFound]);
    routes
        .get("/reviews/access", logins)
        .named("reviewAccess", "Who can log in, how, with which rights, and when last")
        .explained("A user of a directory is listed from their first login on.")
        .refuses(&[Code::NotFound]);
}

async fn expiries(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ExpiryQuery>,
) -> Result<web::Json<KeyedPage<ExpiryView>>, ApiError> {
    let page = web::block(move || expiry::page(&admin, &scope, &query)).await;
    page.map_err(|error| ApiError::internal(error.to_string()))?.map(web::Json)
}

async fn logins(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<AccessQuery>,
) -> Result<web::Json<KeyedPage<LoginReview>>, ApiError> {
    let state = admin.view().state;
    let page = web::block(move || access::page(&state, &scope, &query)).await;
    page.map_err(|error| ApiError::internal(error.to_string()))?.map(web::Json)
}
