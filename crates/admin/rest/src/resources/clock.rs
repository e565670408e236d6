//! `cluster/clock`: compares the cluster's time with the nodes' clocks, and sets it to theirs.

use std::time::Duration;

use actix_web::web;
use flotilla_api::{ClockConfirmation, ClockView, from_ms, to_ms};
use flotilla_model::Command;

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Read};

/// Leaves a person the time to check the clocks and answer a question.
const CONFIRMED_WITHIN_MS: u64 = 600_000;
/// The nodes compare their clocks only from time to time, and somebody may just have corrected them.
const FRESH_READINGS_AFTER: Duration = Duration::from_millis(1500);

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/clock", show).named("getClock", "The cluster's time, compared with the nodes' clocks");
    routes
        .post("/cluster/clock/confirm", confirm)
        .named("confirmClock", "Confirms that the nodes' clocks are right, and sets the cluster's time to theirs")
        .refuses(&[Code::WrongState]);
}

fn current(admin: &Admin) -> Result<ClockView, ApiError> {
    admin.parts().facts.status().clock.ok_or_else(|| ApiError::internal("the node reports no time"))
}

async fn show(admin: web::Data<Admin>, _: Read) -> Result<web::Json<ClockView>, ApiError> {
    current(&admin).map(web::Json)
}

async fn confirm(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<ClockConfirmation>,
) -> Result<web::Json<ClockView>, ApiError> {
    admin.fresh_view().await?;
    if current(&admin)?.correction().is_some() {
        tokio::time::sleep(FRESH_READINGS_AFTER).await;
    }
    let view = current(&admin)?;
    let clocks = view.time_of_clocks().ok_or_else(|| {
        ApiError::new(Code::WrongState, "no majority of the nodes' clocks agrees on the time")
            .remedy("correct the clocks first; 'flotilla doctor' shows them")
    })?;
    let now_ms = to_ms(view.time);
    let clocks_ms = to_ms(clocks);
    if to_ms(request.time).abs_diff(clocks_ms) > CONFIRMED_WITHIN_MS {
        let detail = format!("the nodes' clocks show {clocks:.0}, not {:.0}", request.time);
        return Err(ApiError::new(Code::WrongState, detail).remedy("correct the clocks, or confirm their time"));
    }
    if view.correction().is_none() {
        return Ok(web::Json(view));
    }
    let change = match now_ms.checked_sub(clocks_ms) {
        Some(by_ms) => Command::SetClockBack { now_ms, by_ms },
        None => Command::Tick { now_ms: clocks_ms },
    };
    admin.change(&caller, change).await?;
    tracing::warn!(from = %view.time, to = %clocks, "an administrator has set the cluster's time to the nodes' clocks");
    Ok(web::Json(ClockView {
        time: from_ms(clocks_ms),
        clocks_ahead_ms: Some(0),
        is_ignoring_clocks: false,
        holds_deliveries: false,
    }))
}
