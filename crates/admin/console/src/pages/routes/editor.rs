//! The editor's requests. Each button submits the whole draft and gets an updated page back, so the editor needs no script.

use actix_web::http::header::CONTENT_TYPE;
use actix_web::{guard, web};
use flotilla_api::RouteQuery;
use flotilla_model::EventKind;
use serde::Deserialize;

use super::choices::Choices;
use super::draft::{Draft, SCHEDULED};
use super::editing::Editing;
use super::starters::{Starter, WORKING_DAYS};
use super::step::SCHEDULE;
use super::trial::Trial;
use super::view::{Shown, show};
use super::{menu, review};
use crate::error::ApiError;
use crate::form::{Upload, filled};
use crate::resources::{route_drafts, routes, shared_routes};
use crate::server::IfMatch;
use crate::{Answer, Form, Visitor, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    let has_file = guard::fn_guard(|request| {
        request.head().headers().get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"multipart/"))
    });
    let with_sample = web::post().guard(has_file).to(submit_with_sample);
    config.service(web::resource("/routes/edit").get(open).route(with_sample).post(submit));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Which {
    /// Empty for a shared route.
    account: String,
    kind: String,
    /// The name of an additional file route or of a schedule.
    name: String,
    /// The template for a new route. Any other value starts a new route without steps.
    template: String,
    /// An earlier version to bring back.
    restore: Option<u64>,
    /// The initial value of the test's file.
    subject: String,
}

async fn open(visitor: Visitor, which: web::Query<Which>) -> Answer {
    let Which { account, kind, name, template, restore, subject } = which.into_inner();
    let account = account.trim();
    let starter = Starter::named(&template);
    let kind = filled(&kind).unwrap_or_else(|| EventKind::FILE_RECEIVED.to_owned());
    let mut draft = Draft::new(account, starter.map_or(kind.as_str(), |starter| starter.trigger));
    if let Some(name) = filled(&name).filter(|_| draft.has_names()) {
        draft.name = name;
    }
    let mut editing = Editing::new(visitor, draft)?;
    let kind = editing.draft.kind();
    let version_in_use = editing.version_in_use();
    let is_new = !template.is_empty() && editing.draft.has_names();
    let state = editing.visitor.admin.view().state;
    let guard = editing.visitor.read_of()?;
    if restore.is_some() || (editing.in_use.is_some() && !is_new) {
        let saved = route_drafts::find(&state, &guard, editing.draft.owner(), kind.as_str(), restore)?;
        let saved = saved.ok_or_else(|| ApiError::not_found("this version is no longer kept"))?;
        editing.draft = Draft { version: version_in_use, ..Draft::of_view(account, &kind, &saved.view) };
        editing.origin = Some(saved);
    } else {
        let choices = Choices::of(&editing.visitor);
        editing.draft.has_work_area = true;
        match starter {
            Some(starter) => starter.apply(&mut editing.draft, &choices),
            None if editing.draft.is_schedule() => editing.draft.steps[0] = choices.new_step(SCHEDULE, WORKING_DAYS),
            None => {}
        }
        let needs_name = editing.draft.is_shared || editing.draft.is_schedule() || editing.in_use.is_some();
        if editing.draft.name.is_empty() && editing.draft.has_names() && needs_name {
            let stem = starter.map_or(editing.draft.noun(), |starter| starter.name);
            choose_free_name(&mut editing, stem)?;
        }
    }
    let trial = Trial::of_fields(&[("subject".to_owned(), subject)]);
    show(editing, Shown { trial, is_fresh: true, ..Shown::default() }).await
}

/// Names a new route `stem`, or `stem-2` if that name is taken.
fn choose_free_name(editing: &mut Editing, stem: &str) -> Result<(), ApiError> {
    const TRIES_MAX: usize = 100;
    let state = editing.visitor.admin.view().state;
    let guard = editing.visitor.read_of()?;
    for number in 1..=TRIES_MAX {
        editing.draft.name = if number == 1 { stem.to_owned() } else { format!("{stem}-{number}") };
        let kind = editing.draft.kind();
        if !matches!(route_drafts::find(&state, &guard, editing.draft.owner(), kind.as_str(), None), Ok(Some(_))) {
            break;
        }
    }
    editing.in_use = None;
    Ok(())
}

async fn submit(Form { visitor, fields }: Form<Vec<(String, String)>>) -> Answer {
    let trial = Trial::of_fields(&fields);
    act(visitor, fields, trial).await
}

async fn submit_with_sample(Upload { visitor, fields, file }: Upload<Vec<(String, String)>>) -> Answer {
    let trial = Trial::with_sample(&fields, file);
    act(visitor, fields, trial).await
}

async fn act(visitor: Visitor, fields: Vec<(String, String)>, trial: Trial) -> Answer {
    let mut editing = Editing::new(visitor, Draft::of_fields(&fields))?;
    // Use the last value; the first is only the default for the Enter key.
    let last = |name: &str| fields.iter().rev().find(|(field, _)| field == name).map(|(_, value)| value.as_str());
    let deed = last("do").unwrap_or_default();
    let confirmed = last("deletes");
    let mut shown = Shown { trial, ..Shown::default() };
    if let Some(version) = deed.strip_prefix("replace ").and_then(|version| version.parse::<u64>().ok()) {
        editing.draft.version = version;
    }
    let outcome = match if confirmed.is_some() { "set" } else { deed.split(' ').next().unwrap_or_default() } {
        "review" | "replace" => review::review(&editing, &fields).await.map(Some),
        "set" => review::save(&editing, &fields, confirmed.and_then(|count| count.parse().ok())).await.map(Some),
        "remove" => return remove(&editing).await,
        "try" => shown.trial.dry_run(&editing).await.map(|()| None),
        "test" => shown.trial.test(&editing).await.map(|()| None),
        _ => {
            shown.focus = rearrange(&mut editing, deed)?;
            Ok(None)
        }
    };
    match outcome {
        Ok(Some(response)) => return Ok(response),
        Ok(None) => {}
        Err(errors) => shown.errors = errors,
    }
    show(editing, shown).await
}

/// Applies a button that changes only the draft. Returns the place of a step whose first field gets the focus.
fn rearrange(editing: &mut Editing, deed: &str) -> Result<Option<usize>, ApiError> {
    let words: Vec<_> = deed.split(' ').collect();
    let place = words.iter().find_map(|word| word.parse::<usize>().ok());
    let draft = &mut editing.draft;
    match (words.as_slice(), place) {
        (["add", kind, _], Some(place)) if menu::is_offered(kind) => {
            draft.insert(place, Choices::of(&editing.visitor).new_step(kind, &[]));
            return Ok(Some(place));
        }
        (["up", _], Some(place)) => draft.move_step(place, place.saturating_sub(1)),
        (["down", _], Some(place)) => draft.move_step(place, place.saturating_add(1)),
        (["drop", _], Some(place)) => draft.remove_step(place),
        (["insert", _, setting, placeholder], Some(place)) => {
            if let Some(step) = draft.steps.get_mut(place) {
                let comma = if *setting == "to" && !step.get(setting).is_empty() { "," } else { "" };
                let text = format!("{}{comma}{placeholder}", step.get(setting));
                step.set(setting, &text);
                step.is_open = true;
            }
        }
        (["template", name], _) => {
            if let Some(starter) = Starter::named(name).filter(|starter| starter.trigger == draft.trigger) {
                starter.apply(draft, &Choices::of(&editing.visitor));
            }
        }
        (["duplicate"], _) => {
            draft.version = 0;
            let stem = if draft.name.is_empty() { "copy".to_owned() } else { format!("{}-copy", draft.name) };
            choose_free_name(editing, &stem)?;
        }
        (["share"], _) if draft.version == 0 && draft.has_names() => {
            draft.accounts.extend(filled(&std::mem::take(&mut draft.account)));
            draft.is_shared = true;
            let stem = filled(&draft.name).unwrap_or_else(|| draft.noun().to_owned());
            choose_free_name(editing, &stem)?;
        }
        _ => {}
    }
    Ok(None)
}

pub(super) fn list_of(trigger: &str) -> &'static str {
    if trigger == SCHEDULED { "/console/schedules" } else { "/console/routes" }
}

async fn remove(Editing { visitor, draft, .. }: &Editing) -> Answer {
    let admin = visitor.admin.clone();
    let guard = visitor.administer()?;
    let version = IfMatch(Some(draft.version));
    if draft.is_shared {
        shared_routes::remove(admin, guard, web::Path::from(draft.kind()), version).await?;
    } else {
        let query = web::Query(RouteQuery { kind: Some(draft.kind()) });
        routes::remove(admin, guard, web::Path::from(draft.account.clone()), query, version).await?;
    }
    Ok(see_other(&format!("{}?done=route-removed", list_of(&draft.trigger))))
}
