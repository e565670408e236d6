//! Pausing and resuming a site or an AS2 partner, and the view of its availability.

use actix_web::web;
use flotilla_api::{Done, SiteAvailabilityView, SitePauseRequest, from_ms};
use flotilla_integrations::{SiteAvailability, current_wait};
use flotilla_model::{Command, EventId, IntegrationName, PauseSite, State};

use super::integrations::find;
use super::{done, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::server::{Body, Caller, Operate, now_ms};

const REASON_BYTES_MAX: usize = 500;

pub(super) fn add(routes: &mut Routes) {
    routes
        .post("/integrations/{name}/pause", pause)
        .named("pauseSite", "Makes the steps that use a site or an AS2 partner wait")
        .refuses(&[Code::WrongState])
        .explained("Transfers in progress continue. Changes of the settings keep the pause. Pausing again replaces the reason.");
    routes
        .post("/integrations/{name}/resume", resume)
        .named("resumeSite", "Ends the pause of a site or an AS2 partner")
        .refuses(&[Code::WrongState])
        .explained("Waiting files leave in their order, unless the site is down or in maintenance.");
}

pub async fn pause(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    name: web::Path<String>,
    Body(request): Body<SitePauseRequest>,
) -> Result<web::Json<Done>, ApiError> {
    let reason = request.reason.trim();
    if reason.is_empty() || reason.len() > REASON_BYTES_MAX || reason.contains(char::is_control) {
        return Err(ApiError::invalid(
            "reason",
            format!("give a reason in one line of at most {REASON_BYTES_MAX} bytes"),
        ));
    }
    change(&admin, &caller, &name, Some(reason.to_owned())).await
}

pub async fn resume(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    change(&admin, &caller, &name, None).await
}

async fn change(
    admin: &Admin,
    caller: &Caller,
    name: &str,
    reason: Option<String>,
) -> Result<web::Json<Done>, ApiError> {
    let name: IntegrationName = typed_name(name)?;
    let state = admin.fresh_view().await?.state;
    if !find(&state, &name)?.is_site_or_as2_partner() {
        return Err(ApiError::new(Code::WrongState, format!("{name} is neither a site nor an AS2 partner")));
    }
    let command = Command::Integrations(PauseSite { name, reason, by: caller.name.clone(), now_ms: now_ms() });
    Ok(done(&admin.change(caller, command).await?))
}

pub(super) fn availability_of(state: &State, name: &IntegrationName) -> Option<SiteAvailabilityView> {
    let site = Some(SiteAvailability::of(state, name, now_ms())).filter(SiteAvailability::is_notable)?;
    let pause = site.pause();
    let line = site.line_length();
    Some(SiteAvailabilityView {
        summary: site.summary(),
        paused_since: pause.map(|pause| from_ms(pause.since_ms)),
        paused_by: pause.map(|pause| pause.by.clone()),
        pause_reason: pause.map(|pause| pause.reason.clone()),
        maintenance_until: site.maintenance_until_ms.map(from_ms),
        down_since: site.outage().map(|outage| from_ms(outage.since_ms)),
        waiting_files: line.files,
        waiting_events: line.events,
    })
}

/// The current reason of an event that waits for a site.
pub(super) fn wait_of_event(state: &State, event: Option<EventId>) -> Option<String> {
    current_wait(state, state.queue.events().get(&event?)?, now_ms())
}
