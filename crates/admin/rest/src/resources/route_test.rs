//! `routes/ACCOUNT/operations/test`: runs the steps of a route on a private copy of a file. Nothing is delivered or changed.

use std::sync::Arc;

use actix_web::web;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_api::{RouteQuery, RouteTest, RouteTestRequest, StepChange, TestedStepOutcome};
use flotilla_model::approvals::EffectKind;
use flotilla_model::{
    AccountName, FilePath, KindPattern, Protocol, Rejection, Route, RouteInput, Sha256, State, Step, TooManySteps,
    partners, routes,
};
use flotilla_routes::{TestInput, TestOrder};
use ring::digest::{Context, SHA256, digest};

use super::routes::{check_order, kind_of};
use super::{name_in_path, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::server::{Body, Caller, OperateOf, StaffAction, StaffOperation, now_ms};

/// The limit that the state enforces when a route is saved.
const STEPS_MAX: usize = 32;
/// A request names this many of the files that a test may find.
const NAMED_FILES_MAX: usize = 20;

pub(super) fn add(routes: &mut Routes) {
    routes
        .post("/routes/{account}/operations/test", test_route)
        .named("testRoute", "Runs a route on a private copy of a file")
        .refuses(&[Code::WrongState])
        .explained("Steps that check and transform files really run. `send` and `fetch` only log in to their site. Nothing is delivered, \
            mailed, called or executed, and no folder changes. Only administrators may send `steps`. A failed step is part of the result.");
}

pub async fn test_route(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    account: web::Path<String>,
    Body(request): Body<RouteTestRequest>,
) -> Result<web::Json<RouteTest>, ApiError> {
    let account = name_in_path(&account)?;
    scope.require(&account)?;
    // Steps can use any key and log in to any site.
    if request.steps.is_some() {
        caller.require_administrator()?;
    }
    let state = admin.fresh_view().await?.state;
    if !state.partners.accounts().contains(&account) {
        return Err(ApiError::not_found(format!("there is no account {account}")));
    }
    let kind = request.kind.clone().map(|kind| kind_of(&RouteQuery { kind: Some(kind) })).transpose()?;
    let input = input_of(&state, &caller, &account, kind.as_ref(), &request)?;
    let subject = Subject { state: &state, account: &account, input: &input };
    let chosen = match request.steps {
        Some(given) => unsaved(&admin, &state, kind, given)?,
        None => subject.saved(kind.as_ref())?,
    };
    let remarks = subject.remarks(&chosen);
    let meets_conditions = subject.meets_conditions(&chosen.route);
    let details = subject.for_audit(&chosen);
    let Chosen { kind, route, is_shared, .. } = chosen;
    let order = TestOrder { state, account, route, input };
    let walking = web::block(move || (reachable_in_words(&order), order)).await;
    let (reachable, order) = walking.map_err(|error| ApiError::internal(error.to_string()))?;
    let values = [None, Some(format!("{details}{reachable}"))];
    let test =
        StaffOperation { name: "route.test", subject: order.account.to_string(), values, effects: order.effects() };
    let result = admin.authorise(&caller, StaffAction::Operation(test)).await?.test_route(order).await?;
    let mut result = RouteTest { kind, is_shared, ..result };
    result.remarks.extend(remarks);
    if let Some(when) = result.steps.first_mut().filter(|_| !meets_conditions) {
        when.outcome = TestedStepOutcome::NotRun;
        when.detail = "the file does not meet the conditions".to_owned();
    }
    Ok(web::Json(scope.shown(&admin.view().state, result)))
}

/// Binds an approval to the files that the test may find. The test runs in the same state, so no other file can come between.
fn reachable_in_words(order: &TestOrder) -> String {
    let files = order.state.approvals.policy().map(|_| order.reachable_files()).unwrap_or_default();
    if files.is_empty() {
        return String::new();
    }
    let lines = || files.iter().map(|(path, sha256)| format!("{path:?}, SHA-256 {sha256}"));
    let mut context = Context::new(&SHA256);
    lines().for_each(|line| context.update(line.as_bytes()));
    let mut of_list = Sha256([0; 32]);
    of_list.0.copy_from_slice(context.finish().as_ref());
    let named = lines().take(NAMED_FILES_MAX).collect::<Vec<_>>().join("; ");
    format!("; files within reach: {}, in a list with SHA-256 {of_list} that begins with {named}", files.len())
}

fn input_of(
    state: &State,
    caller: &Caller,
    account: &AccountName,
    kind: Option<&KindPattern>,
    request: &RouteTestRequest,
) -> Result<TestInput, ApiError> {
    if let Some(kind) = kind.filter(|kind| !kind.is_of_files()) {
        if kind.schedule_name().is_none() {
            return Err(ApiError::invalid("kind", "only routes for files and schedules can be tested")
                .remedy("use a dry run for the events of applications"));
        }
        if request.path.is_some() || request.sample_base64.is_some() {
            return Err(ApiError::invalid("path", "a schedule selects its own files, so its test takes no file"));
        }
        return Ok(TestInput::Schedule(kind.clone()));
    }
    let path = request.path.as_deref().ok_or_else(|| ApiError::invalid("path", "the test needs the path of a file"))?;
    let path = FilePath::parse(path).map_err(|error| ApiError::invalid("path", error.to_string()))?;
    caller.check_effects(state, &[EffectKind::ReadNames.at(state, account, path.as_str())])?;
    if let Some(sample) = &request.sample_base64 {
        return Ok(TestInput::Sample { path, contents: decoded(sample)? });
    }
    let row = state.file(account, &path).ok_or_else(|| {
        ApiError::not_found(format!("the account {account} has no file {path}"))
            .at("path")
            .remedy("choose a file of the account, or send a sample; files in the quarantine cannot be tested")
    })?;
    if state.contents.is_held(row.blob) {
        return Err(ApiError::new(Code::WrongState, format!("the virus scanner has not released {path}")).at("path"));
    }
    Ok(TestInput::File(row.subject(path)))
}

fn decoded(sample: &str) -> Result<Vec<u8>, ApiError> {
    let invalid = |detail: String| ApiError::invalid("sample_base64", detail);
    let contents = STANDARD.decode(sample).map_err(|error| invalid(format!("the sample is not Base64: {error}")))?;
    let bytes = contents.len();
    let bytes_max = RouteTestRequest::SAMPLE_BYTES_MAX;
    if bytes > bytes_max {
        return Err(invalid(format!("the sample has {bytes} bytes, but the limit is {bytes_max}"))
            .remedy("use a smaller sample, or a file of the account"));
    }
    Ok(contents)
}

/// The route under test.
struct Chosen {
    kind: String,
    route: Arc<Route>,
    is_saved: bool,
    is_shared: bool,
}

/// The steps must pass the same checks as when they are saved.
fn unsaved(
    admin: &Admin,
    state: &State,
    kind: Option<KindPattern>,
    mut given: Vec<StepChange>,
) -> Result<Chosen, ApiError> {
    if given.is_empty() {
        return Err(ApiError::invalid("steps", "a route needs at least one step"));
    }
    if given.len() > STEPS_MAX {
        return Err(Rejection::Routes(TooManySteps { limit: STEPS_MAX as u64 }).into());
    }
    for step in &mut given {
        // No webhook is called, so its key is not needed.
        if let StepChange::Webhook(webhook) = step {
            webhook.keep_key = false;
        }
    }
    let kind = kind.map_or_else(|| kind_of(&RouteQuery { kind: None }), Ok)?;
    let steps = steps::read_all(given, &[], &admin.parts().secrets)?;
    check_order(&kind, &steps)?;
    super::route_hazards::check_unsaved(state, &steps)?;
    let route = Arc::new(Route { steps, ..Route::default() });
    Ok(Chosen { kind: kind.as_str().to_owned(), route, is_saved: false, is_shared: false })
}

struct Subject<'a> {
    state: &'a State,
    account: &'a AccountName,
    input: &'a TestInput,
}

impl Subject<'_> {
    /// A sample is assumed to arrive over HTTPS.
    fn arrival(&self) -> Option<RouteInput<'_>> {
        let (path, length, transfer) = match self.input {
            TestInput::File(file) => (&file.path, file.length, self.state.transfers.get(&file.transfer)),
            TestInput::Sample { path, contents } => (path, contents.len() as u64, None),
            TestInput::Schedule(_) => return None,
        };
        let (protocol, remote, at_ms) =
            transfer.map_or((Protocol::Https, "", now_ms()), |row| (row.protocol, row.remote.as_str(), row.stored_ms));
        let properties = self.state.file(self.account, path).map_or(&None, |file| &file.properties);
        Some(RouteInput { path, length, protocol, remote, properties, at_ms })
    }

    fn saved(&self, kind: Option<&KindPattern>) -> Result<Chosen, ApiError> {
        let state = self.state;
        let account = self.account;
        let found = match (kind, self.arrival()) {
            (Some(kind), None) => {
                state.schedule(&(account.clone(), kind.clone())).map(|(_, route)| (kind.as_str(), route))
            }
            (Some(kind), Some(_)) => {
                routes::file_and_answer_routes(state, account).find(|(own, _)| *own == kind.as_str())
            }
            (None, arrival) => arrival.and_then(|arrival| routes::matching_route(state, account, &arrival)),
        };
        let (kind, route) = found.ok_or_else(|| {
            let wanted = kind.map_or("this file", KindPattern::as_str);
            ApiError::not_found(format!("the account {account} has no route for {wanted}"))
                .remedy("name one of the account's routes, or send the steps with the request")
        })?;
        let is_shared = state.routes.shared_routes().values().any(|row| Arc::ptr_eq(&row.route, route));
        Ok(Chosen { kind: kind.to_owned(), route: Arc::clone(route), is_saved: true, is_shared })
    }

    fn meets_conditions(&self, route: &Route) -> bool {
        match (route.steps.first(), self.arrival()) {
            (Some(Step::When { selector, .. }), Some(arrival)) => selector.matches(&arrival),
            _ => true,
        }
    }

    fn remarks(&self, chosen: &Chosen) -> Vec<String> {
        let state = self.state;
        let account = self.account;
        let Some(arrival) = self.arrival() else { return Vec::new() };
        let mut remarks = Vec::new();
        let taken =
            routes::matching_route(state, account, &arrival).filter(|(_, route)| !Arc::ptr_eq(route, &chosen.route));
        if !self.meets_conditions(&chosen.route) {
            remarks.push("This file would not take the route. The test ran the steps anyway.".to_owned());
        } else if let Some((kind, _)) = taken.filter(|(kind, _)| chosen.is_saved || *kind != chosen.kind) {
            let name = kind.strip_prefix(KindPattern::NAMED_ROUTE).unwrap_or("without a name");
            remarks.push(if chosen.is_saved {
                format!("This file would take the route {name}, which comes first.")
            } else {
                format!("Among the saved routes, this file takes the route {name}.")
            });
        }
        if let TestInput::Sample { path, .. } = self.input {
            let replaced =
                state.file(account, path).map(|_| format!("The sample took the place of {path} in the copy."));
            remarks.extend(replaced);
            remarks.extend(
                partners::scanner_of(state, account).map(|scanner| {
                    format!("A real upload is first scanned by {scanner}. The test left out that scan.")
                }),
            );
        }
        remarks
    }

    /// An approval is bound to this text.
    fn for_audit(&self, chosen: &Chosen) -> String {
        let kinds = chosen.route.steps.iter().map(Step::kind).collect::<Vec<_>>().join(", ");
        let route = if chosen.is_saved { chosen.kind.clone() } else { format!("unsaved steps ({kinds})") };
        let test = match self.input {
            TestInput::File(file) => format!("{route} with the file {}, SHA-256 {}", file.path, file.sha256),
            TestInput::Sample { path, contents } => {
                let mut sha256 = Sha256([0; 32]);
                sha256.0.copy_from_slice(digest(&SHA256, contents).as_ref());
                format!("{route} with a sample of {} bytes as {path}, SHA-256 {sha256}", contents.len())
            }
            TestInput::Schedule(_) => route,
        };
        // Webhooks and programs may have secrets in their settings, and never run in a test.
        let steps = chosen.route.steps.iter().map(|step| match step {
            Step::Action { settings, .. } | Step::When { settings, .. } => format!("{} {settings}", step.kind()),
            Step::Scan { scanner } => format!("scan {scanner}"),
            _ => step.kind().to_owned(),
        });
        format!("{test}; steps: {}", steps.collect::<Vec<_>>().join(", "))
    }
}
