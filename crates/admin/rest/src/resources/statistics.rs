//! `statistics`: hourly and daily counts of the files and events that accounts have sent, with their outcomes.

use actix_web::web;
use flotilla_api::{RecordGap, Statistics, StatisticsQuery, TransferStatistics, from_ms, to_ms};

use super::name_in_path;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::server::{ReadOf, now_ms};
use crate::statistics::{self, CountedAccounts, ExcessRows, Per, StatisticsSelection, TooManyRows, count};

const PERIOD_DEFAULT_MS: u64 = 7 * 86_400_000;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/statistics", show)
        .named("getStatistics", "Hourly or daily counts of the files and events that accounts have sent, with their outcomes")
        .explained(
            "The figures are computed on request from the history of transfers and the journal of application events. The count is limited in \
            rows and time; `gaps` names what it has left out. A file counts at the time it was stored, and \
            an event at the time it was published, both in their current state. An event that follows from a file counts under its transfer.",
        );
}

async fn show(
    admin: web::Data<Admin>,
    scope: ReadOf,
    query: web::Query<StatisticsQuery>,
) -> Result<web::Json<Statistics>, ApiError> {
    read(&admin, scope, &query, ExcessRows::Refuse).await.map(web::Json)
}

pub async fn read(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: &StatisticsQuery,
    excess: ExcessRows,
) -> Result<Statistics, ApiError> {
    let account = query.account.as_deref().map(name_in_path).transpose()?;
    if let Some(account) = &account {
        scope.require(account)?;
    }
    let wanted = wanted(query, excess)?;
    let counted = admin.read_records(admin.view().state, move |records| {
        count(records, &wanted, CountedAccounts { scope: &scope, only: account.as_ref() })
    });
    let mut counted = counted.await?.map_err(|TooManyRows { limit }| {
        ApiError::invalid("since", format!("there are more than {limit} rows"))
            .remedy("request a shorter period or a single account, or use per=day or per=period")
    })?;
    counted.gaps.extend(admin.gap_of_newest());
    Ok(counted)
}

/// Counts the newest `most` files received in each time step since a given time, for one account or for all.
pub async fn arrivals(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: Option<&str>,
    since_ms: u64,
    step_ms: u64,
    most: usize,
) -> Result<(Vec<(u64, TransferStatistics)>, Vec<RecordGap>), ApiError> {
    let account = account.map(name_in_path).transpose()?;
    let found = admin.read_records(admin.view().state, move |records| {
        statistics::arrivals(
            records,
            since_ms,
            step_ms,
            most,
            CountedAccounts { scope: &scope, only: account.as_ref() },
        )
    });
    found.await
}

fn wanted(query: &StatisticsQuery, excess: ExcessRows) -> Result<StatisticsSelection, ApiError> {
    let until = query.until.unwrap_or_else(|| from_ms(now_ms() + 1));
    let until_ms = to_ms(until);
    let since_ms = query.since.map_or(until_ms.saturating_sub(PERIOD_DEFAULT_MS), to_ms);
    if since_ms >= until_ms {
        return Err(ApiError::invalid("until", "the period ends before it begins"));
    }
    let per = match query.per.as_deref() {
        None => Per::Day,
        Some(text) => Per::ALL.into_iter().find(|per| per.name() == text).ok_or_else(|| {
            let names = Per::ALL.map(Per::name).join(", ");
            ApiError::invalid("per", "unknown interval").remedy(format!("use one of {names}"))
        })?,
    };
    Ok(StatisticsSelection { since_ms, until_ms, per, excess })
}
