//! *Needs attention*: events that have failed or have an unknown outcome, held files, and files that nothing delivers, grouped by partner and cause.

use actix_web::web;
use askama::Template;
use flotilla_api::{CauseView, EventQuery, EventView, to_ms};

pub(super) use super::bulk::digest;
use crate::error::ApiError;
use crate::frame::partner_name_at;
use crate::listing::{Found, Part, SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::causes;
pub(super) use crate::resources::transfers::WaitingFiles;
use crate::{Answer, Frame, Section, Visitor, filters, page};

/// The list of files shows the partners beyond this number.
const WAITING_SHOWN: usize = 50;

/// Rows, each with the display name of its partner.
pub(super) type WithPartners<T> = Found<(String, T)>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/attention").get(show)).service(web::resource("/attention/live").get(live));
}

#[derive(Template)]
#[template(path = "attention.html")]
struct AttentionPage {
    frame: Frame,
    live: Live,
}

#[derive(Template)]
#[template(path = "attention_live.html")]
struct Live {
    causes: Vec<Cause>,
    waiting: WithPartners<WaitingFiles>,
    held: WithPartners<EventView>,
    pager: Pager,
    may_operate: bool,
    csrf: String,
}

/// A group of events. A form refers to them by a digest of their ids.
pub(super) struct Cause {
    pub(super) view: CauseView,
    pub(super) partner: String,
    pub(super) counted: String,
    pub(super) site: Option<String>,
    pub(super) file: Option<causes::CauseFile>,
}

impl Cause {
    fn of(group: causes::Group, state: &flotilla_model::State) -> Self {
        let partner = partner_name_at(state, &group.view.account, group.view.since);
        Self { partner, counted: digest(&group.ids), view: group.view, site: group.site, file: group.file }
    }

    /// The page on which a person decides about the latest event.
    pub(super) fn page(&self) -> String {
        match self.file.as_ref().filter(|file| file.is_own_run) {
            Some(file) => format!("/console/files/{}", file.transfer),
            None => format!("/console/queue/events/{}", self.view.example),
        }
    }
}

/// Returns the causes, largest group first, and the total number of events. Covers one account, or all accounts that the visitor may see.
pub(super) async fn read(
    visitor: &Visitor,
    account: Option<&str>,
    part: &Part,
) -> Result<(Found<Cause>, u64), ApiError> {
    let mut groups = causes::all(&visitor.admin, visitor.read_of()?).await?;
    groups.retain(|group| account.is_none_or(|account| group.view.account == account));
    let events = groups.iter().map(|group| group.view.count).sum();
    let found = select(groups.into_iter(), part, |group, column| match column {
        "account" => SortKey::Text(&group.view.account),
        "time" => SortKey::Number(to_ms(group.view.since)),
        _ => SortKey::Number(group.view.count),
    });
    let state = visitor.admin.view().state;
    Ok((found.map(|group| Cause::of(group, &state)), events))
}

/// Returns up to `count` groups of files that wait for a route or a name, of one account or of all that the visitor may see.
pub(super) async fn waiting(
    visitor: &Visitor,
    account: Option<&str>,
    count: usize,
) -> Result<WithPartners<WaitingFiles>, ApiError> {
    let account = account.map(str::to_owned);
    let found =
        crate::resources::transfers::waiting(&visitor.admin, visitor.read_of()?, account, Part::first(count)).await?;
    let state = visitor.admin.view().state;
    Ok(found.map(|group| (partner_name_at(&state, &group.oldest.account, group.oldest.stored_at), group)))
}

/// Returns the first `count` held events, oldest hold first. Covers one account, or all that the visitor may see.
pub(super) async fn held(
    visitor: &Visitor,
    account: Option<&str>,
    count: usize,
) -> Result<WithPartners<EventView>, ApiError> {
    let state = Some(flotilla_model::EventState::HELD.to_owned());
    let account = account.map(str::to_owned);
    let query = EventQuery { state, account, ..EventQuery::default() };
    let part = Part { sort: "since".to_owned(), ..Part::first(count) };
    let found = crate::resources::events::search(&visitor.admin, visitor.read_of()?, query, None, part).await?;
    let state = visitor.admin.view().state;
    Ok(found.map(|event| (partner_name_at(&state, &event.account, event.created_at), event)))
}

async fn read_live(visitor: &Visitor, frame: &Frame, list: &ListRequest) -> Result<Live, ApiError> {
    let (found, _) = read(visitor, None, &list.part()).await?;
    let pager = list.pager("/console/attention", "-events", found.total);
    let waiting = waiting(visitor, None, WAITING_SHOWN).await?;
    let held = held(visitor, None, WAITING_SHOWN).await?;
    Ok(Live { causes: found.items, waiting, held, pager, may_operate: frame.may_operate, csrf: frame.csrf.clone() })
}

async fn show(visitor: Visitor, list: ListRequest) -> Answer {
    let frame = visitor.frame("Needs attention", Section::Attention);
    let live = read_live(&visitor, &frame, &list).await?;
    if list.is_table() {
        let cells = |Cause { view, .. }| {
            let step = view.step.unwrap_or_default();
            [view.account, view.state, view.count.to_string(), view.since.to_string(), step, view.reason]
        };
        let names = ["account", "state", "events", "since", "step", "reason"];
        return table("causes", names, live.causes.into_iter().map(cells));
    }
    Ok(page(&AttentionPage { frame, live }))
}

async fn live(visitor: Visitor, list: ListRequest) -> Answer {
    let frame = visitor.frame("Needs attention", Section::Attention);
    Ok(page(&read_live(&visitor, &frame, &list).await?))
}
