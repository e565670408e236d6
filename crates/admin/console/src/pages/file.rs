//! The page for one file: the question that it raises, its copies and its history.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::web;
use askama::Template;
use flotilla_api::{DestinationView, EventView, ResubmissionQuery, TransferView, to_ms};
use serde::Deserialize;

use super::case::{CaseQuestion, CaseReader, CopyTable, PendingDecisions, StoryLine, decisions_about, story_of};
use super::resubmission::obstacles;
use crate::error::ApiError;
use crate::frame::partner_name_at;
use crate::resources::{cluster, event_operations, events, transfers};
use crate::{Answer, Form, Frame, Section, Tone, Visitor, filters, page, see_other};

/// Each check applies a resend to a copy of the state, and the page refreshes itself. Further destinations are checked after the click.
const CHECKED_RESENDS_MAX: usize = 20;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/files/{id}").get(show))
        .service(web::resource("/files/{id}/live").get(live))
        .service(web::resource("/files/{id}/retry").post(retry));
}

#[derive(Template)]
#[template(path = "file.html")]
struct FilePage {
    frame: Frame,
    live: FileCase,
}

#[derive(Template)]
#[template(path = "file_live.html")]
pub(super) struct FileCase {
    transfer: TransferView,
    partner: String,
    /// The unfinished events of the file and of its deliveries.
    events: Vec<EventView>,
    questions: Vec<CaseQuestion>,
    pending: PendingDecisions,
    copies: CopyTable,
    story: Vec<StoryLine>,
    /// Node ids and names.
    names: Vec<(u64, String)>,
    may_operate: bool,
    is_delegate: bool,
    /// False until a new cluster has created its key for receipts.
    can_sign: bool,
    /// The archive has files of the transfer.
    is_archived: bool,
    /// The sites and accounts to which the visitor can send archived files again.
    resendable: BTreeSet<String>,
    /// The reason why the route cannot run again.
    rerun_obstacle: Option<String>,
    csrf: String,
}

impl FileCase {
    const UNFOLDED_NAMES_MAX: usize = 10;

    /// A resubmission repeats a destination, whose note would read the same.
    fn distinct_destinations(&self) -> Vec<&DestinationView> {
        let mut seen = BTreeSet::new();
        let all = self.transfer.destinations.iter();
        all.filter(|one| seen.insert((one.title(), &one.state, &one.paths, &one.reason, one.attempts))).collect()
    }

    /// An incomplete record would give a wrong number of names.
    fn shows_paths(&self, destination: &DestinationView) -> bool {
        !destination.paths.is_empty() && !self.copies.may_lack_names
    }

    /// The same case without its buttons, for the page of a request.
    pub(super) async fn for_approver(visitor: &Visitor, frame: &Frame, id: u64) -> Result<Self, ApiError> {
        let case = read(visitor, frame, id).await?;
        let state = visitor.admin.view().state;
        let question = |event: &EventView| CaseQuestion::about(visitor, &state, event, frame, CaseReader::Approver);
        let questions = case.events.iter().filter_map(question).map(|one| one.with_copies(&case.copies)).collect();
        Ok(Self { questions, pending: PendingDecisions::default(), may_operate: false, ..case })
    }

    pub(super) fn shows_event(&self, id: flotilla_model::EventId) -> bool {
        self.events.iter().any(|event| event.id == id)
    }

    /// The values that identify a payment, under the names that the manual's routes give them.
    fn key_values(&self) -> Vec<String> {
        let values = &self.transfer.values;
        let currency = values.get("currency").map(|code| format!(" {code}")).unwrap_or_default();
        let count = values.get("count").map(|count| format!("{count} {}", if count == "1" { "item" } else { "items" }));
        let sum = values.get("sum").map(|sum| format!("sum {}{currency}", grouped_amount(sum)));
        let id = values.get("id").map(|id| format!("id {id}"));
        [count, sum, id].into_iter().flatten().collect()
    }

    fn labelled_values(&self) -> Vec<(String, String)> {
        self.transfer.values.iter().map(|(name, text)| labelled_value(name, text)).collect()
    }

    fn node(&self, id: &flotilla_model::NodeId) -> String {
        let found = self.names.iter().find(|(known, _)| *known == id.0);
        found.map_or_else(|| format!("node {id}"), |(_, name)| name.clone())
    }

    fn saved_on(&self) -> String {
        let names: Vec<_> = self.transfer.replicas.iter().map(|node| self.node(node)).collect();
        names.join(" and ")
    }

    /// The event that determines the file's state.
    fn main_event(&self) -> Option<&EventView> {
        self.events.iter().find(|event| Some(event.id.0) == self.transfer.event)
    }

    /// The kind and target of each remaining step. Failure steps are left out: they may never run, or have sent the mail about a hold.
    fn ahead(&self) -> Vec<(&'static str, String)> {
        let Some(event) = self.main_event() else { return Vec::new() };
        let tried = event.runs.iter().map(|run| run.step + 1).max().unwrap_or(0).max(event.next_step);
        let steps = event.steps.iter().map(flotilla_api::StepView::summary);
        steps.take_while(|(kind, _)| *kind != "on-failure").skip(tried as usize).collect()
    }

    /// The time since the file was stored.
    fn after_ms(&self, at: &jiff::Timestamp) -> u64 {
        to_ms(*at).saturating_sub(to_ms(self.transfer.stored_at))
    }

    /// Whether the state comes from a scheduled run, which the account's upload route cannot repeat.
    fn is_of_schedule(&self) -> bool {
        self.transfer.is_run() || self.main_event().is_some_and(|event| event.transfer.is_none())
    }

    fn can_resend(&self, to: &flotilla_api::DestinationView) -> bool {
        self.may_operate && to.state == "delivered" && !to.is_resend && self.resendable.contains(&to.name)
    }
}

/// A value as people read it. Routes choose the names, so only those of the route templates have words of their own.
fn labelled_value(name: &str, text: &str) -> (String, String) {
    let declared = name.strip_prefix("declared_").or_else(|| name.strip_prefix("expected_"));
    let (total, is_amount) = match declared.unwrap_or(name) {
        "sum" => (Some("Total amount"), true),
        "debits" => (Some("Total debits"), true),
        "credits" => (Some("Total credits"), true),
        "count" => (Some("Number of items"), false),
        _ => (None, false),
    };
    let label = match total {
        Some(total) if declared.is_some() => format!("{total}, as declared"),
        Some(total) => total.to_owned(),
        None => {
            let words = name.split(['_', '-']).map(|word| if word == "id" { "ID" } else { word });
            let words = words.collect::<Vec<_>>().join(" ");
            let mut letters = words.chars();
            letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
        }
    };
    (label, if is_amount { grouped_amount(text) } else { text.to_owned() })
}

/// Turns `5000.00` into `5,000.00`. Any other text stays as it is.
fn grouped_amount(text: &str) -> String {
    let (whole, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    whole.parse::<u64>().map_or_else(|_| text.to_owned(), |whole| filters::grouped(whole) + fraction)
}

/// A delivery to a side destination can need a decision although the file is processed.
async fn open_events(visitor: &Visitor, transfer: &TransferView) -> Result<Vec<EventView>, ApiError> {
    let held = transfer.holds.iter().filter(|hold| hold.decision.is_none()).map(|hold| hold.event);
    let delivering = transfer.destinations.iter().filter(|one| one.state != "delivered").filter_map(|one| one.event);
    let ids: BTreeSet<_> = transfer.event.into_iter().chain(held).chain(delivering).collect();
    let mut open = Vec::new();
    for id in ids {
        // The event may have finished since the transfer was read.
        if let Ok(event) = events::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(id)).await {
            open.push(event.into_inner());
        }
    }
    Ok(open)
}

async fn without_refused_resends(visitor: &Visitor, file: &TransferView, names: BTreeSet<String>) -> BTreeSet<String> {
    let resend = |name: &String| (file.id, ResubmissionQuery { to: Some(name.clone()), archived: None });
    let mut found = obstacles(visitor, names.iter().take(CHECKED_RESENDS_MAX).map(resend).collect()).await.into_iter();
    names.into_iter().filter(|_| found.next().flatten().is_none()).collect()
}

async fn read(visitor: &Visitor, frame: &Frame, id: u64) -> Result<FileCase, ApiError> {
    let admin = &visitor.admin;
    let transfer = transfers::show(admin.clone(), visitor.read_of()?, web::Path::from(id)).await?.into_inner();
    let events = open_events(visitor, &transfer).await?;
    let cluster = cluster::status(admin);
    let state = admin.view().state;
    let copies = CopyTable::read(visitor, &state, &transfer).await?;
    let pending = PendingDecisions::read(visitor, &state, Some(transfer.id), &events).await?;
    let question = |event: &EventView| CaseQuestion::about(visitor, &state, event, frame, pending.reader_of(event));
    let questions = events.iter().filter_map(question).map(|one| one.with_copies(&copies)).collect();
    let archived = || state.archive.of_transfer(flotilla_model::TransferId(id));
    let sent = archived().filter_map(|(_, row)| row.delivery()).filter(|_| frame.may_operate && !frame.is_delegate);
    let latest: BTreeMap<_, _> = sent.map(|delivery| (&delivery.destination.name, delivery)).collect();
    let names =
        latest.into_iter().filter(|(_, last)| !last.has_started_route()).map(|(name, _)| name.clone()).collect();
    let resendable = without_refused_resends(visitor, &transfer, names).await;
    let rerun = transfer.ended_at.map(|_| (transfer.id, ResubmissionQuery::default()));
    let rerun_obstacle = obstacles(visitor, Vec::from_iter(rerun)).await.pop().flatten();
    let is_archived = archived().next().is_some();
    Ok(FileCase {
        partner: partner_name_at(&state, &transfer.account, transfer.stored_at),
        story: story_of(&transfer, decisions_about(&state, &transfer, frame.is_delegate)),
        transfer,
        events,
        questions,
        pending,
        copies,
        names: cluster.nodes.iter().map(|node| (node.node.0, cluster.label(node.node))).collect(),
        may_operate: frame.may_operate,
        is_delegate: frame.is_delegate,
        can_sign: admin.view().state.audit.key().is_some(),
        is_archived,
        resendable,
        rerun_obstacle,
        csrf: frame.csrf.clone(),
    })
}

async fn show(visitor: Visitor, id: web::Path<u64>) -> Answer {
    let frame = visitor.frame(format!("File {id}"), Section::Files);
    let live = read(&visitor, &frame, *id).await?;
    Ok(page(&FilePage { frame, live }))
}

async fn live(visitor: Visitor, id: web::Path<u64>) -> Answer {
    let frame = visitor.frame(format!("File {id}"), Section::Files);
    Ok(page(&read(&visitor, &frame, *id).await?))
}

#[derive(Deserialize)]
struct Nothing {}

/// Retries, starting at the failed step.
async fn retry(Form { visitor, fields: Nothing {} }: Form<Nothing>, id: web::Path<u64>) -> Answer {
    let found = transfers::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(*id)).await?.into_inner();
    let event = found.event.ok_or_else(|| ApiError::not_found("No step of this file has failed"))?;
    event_operations::retry(visitor.admin.clone(), visitor.operate_of()?, web::Path::from(event)).await?;
    Ok(see_other(&format!("/console/files/{id}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_labels_and_only_amounts_are_grouped() {
        for (name, text, expected) in [
            ("sum", "5000.00", ("Total amount", "5,000.00")),
            ("expected_sum", "5000,00", ("Total amount, as declared", "5000,00")),
            ("declared_count", "1200", ("Number of items, as declared", "1200")),
            ("message_id", "0012345", ("Message ID", "0012345")),
            ("declared_currency", "EUR", ("Declared currency", "EUR")),
        ] {
            let (label, shown) = labelled_value(name, text);
            assert_eq!((label.as_str(), shown.as_str()), expected);
        }
    }
}
