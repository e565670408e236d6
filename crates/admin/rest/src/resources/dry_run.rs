//! `routes/ACCOUNT/operations/dry-run`: predicts from the state alone what a route would do with a transfer or an event. Nothing is
//! executed, so problems outside the state, such as a missing program or a server that rejects requests, are not detected.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{DryRun, DryRunRequest, DryStep, StepChange};
use flotilla_model::{
    AccountName, BlobId, EventId, EventKind, FilePath, FileSubject, KindPattern, LaneName, Protocol, Route, RouteInput,
    Sha256, State, Step, TransferId, partners, routes,
};
use flotilla_routes::{Forecast, Plan, StepKind, deletions};

use super::{name_in_path, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::server::{Body, EventDataKeys, PartnerData, Read, now_ms};

const SIZE_MADE_UP_BYTES: u64 = 1000;

pub async fn dry_run(
    admin: web::Data<Admin>,
    Read(caller): Read,
    account: web::Path<String>,
    Body(request): Body<DryRunRequest>,
) -> Result<web::Json<DryRun>, ApiError> {
    let account = name_in_path(&account)?;
    let state = admin.view().state;
    let row = match request.transfer {
        Some(id) => {
            admin.read_records(Arc::clone(&state), move |records| records.history.transfer(records.state, id).0).await?
        }
        None => None,
    };
    let subject = Subject::find(&state, &account, &request, row.as_ref(), &admin.parts().data_keys)?;
    match (request.event, request.transfer) {
        (Some(event), _) => admin.record_read(&caller, PartnerData::Event, Some(event.0), &account).await,
        (_, Some(transfer)) => admin.record_read(&caller, PartnerData::Transfer, Some(transfer.0), &account).await,
        _ if request.schedule.is_some() => admin.record_read(&caller, PartnerData::Files, None, &account).await,
        _ => {}
    }
    let (kind, route) = subject.route(&state);
    let shared = KindPattern::parse(&kind).ok().and_then(|kind| state.routes.shared_routes().get(&kind));
    let is_shared = shared.zip(route.as_ref()).is_some_and(|(shared, route)| shared.route.version == route.version);
    let former = route.as_ref().map_or(&[][..], |route| &route.steps);
    let own = request.steps.map(|given| steps::read_all(given, former, &admin.parts().secrets)).transpose()?;
    let steps = match (own, &route) {
        (Some(steps), _) => steps,
        (None, Some(route)) => route.steps.clone(),
        (None, None) => {
            return Err(ApiError::not_found(format!("the account {account} has no route for {kind}"))
                .remedy("create a route, or send the steps with the request"));
        }
    };
    let (path, size_bytes) = (subject.file.as_ref().map(|file| file.path.to_string()), subject.length());
    let (lane, name) = (lane(route.as_deref(), &account), account.to_string());
    // A `select` may walk through all files of the account.
    let rehearse = move || {
        let deletes = request.schedule.and_then(|_| deletions(&state, &account, &steps, now_ms()));
        (rehearse_all(&state, &account, &subject, &steps), deletes)
    };
    let (steps, deletes) = web::block(rehearse).await.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(web::Json(DryRun { account: name, path, size_bytes, lane, steps, kind, is_shared, deletes }))
}

fn rehearse_all(state: &State, account: &AccountName, subject: &Subject, steps: &[Step]) -> Vec<DryStep> {
    let mut plan = Plan::new(state, account, subject.file.clone(), subject.event, subject.received_ms).of_route(steps);
    plan.data = subject.data.as_deref();
    let mut of_folders =
        flotilla_routes::check_folders_for_partner(state, account, steps).err().map(|error| error.message);
    let rehearse = |(step, index): (&Step, u32)| {
        let Forecast { does, sends, problem } = match StepChange::of(step) {
            Some(change) => {
                let own = super::route_reach::partner_step(state, account, &change);
                let forecast = plan.advance(own.as_ref().unwrap_or(&change));
                let missing = own.err().map(|error| error.message).or(of_folders.take_if(|_| step.kind() == "select"));
                Forecast { problem: missing.or(forecast.problem).or_else(|| subject.mismatch(state, step)), ..forecast }
            }
            None => {
                let problem = Some("this node cannot read its settings".to_owned());
                Forecast { does: step.kind().to_owned(), sends: None, problem }
            }
        };
        let is_repeatable = step.is_idempotent() && !StepKind::of(step).can_end_in_doubt;
        DryStep { step: index, kind: step.kind().to_owned(), does, sends, is_repeatable, problem }
    };
    steps.iter().zip(0..).map(rehearse).collect()
}

fn lane(route: Option<&Route>, account: &AccountName) -> String {
    route.and_then(|route| route.lane.clone()).unwrap_or_else(|| LaneName::of(account)).to_string()
}

/// The file or event that the dry run is performed on.
struct Subject {
    account: AccountName,
    kind: String,
    /// 0 if the event gets its id only when it runs.
    event: u64,
    received_ms: u64,
    file: Option<FileSubject>,
    data: Option<web::Bytes>,
}

impl Subject {
    fn find(
        state: &State,
        account: &AccountName,
        request: &DryRunRequest,
        row: Option<&flotilla_model::Transfer>,
        keys: &EventDataKeys,
    ) -> Result<Self, ApiError> {
        match (request.transfer, request.event, &request.path, &request.schedule) {
            (Some(transfer), None, None, None) => Self::of_transfer(row, account, transfer),
            (None, Some(event), None, None) => Self::of_event(state, account, event, keys),
            (None, None, Some(path), None) => {
                Self::made_up(account, path, request.size_bytes.unwrap_or(SIZE_MADE_UP_BYTES))
            }
            (None, None, None, Some(name)) => {
                let kind = format!("{}{name}", KindPattern::SCHEDULE);
                Ok(Self { account: account.clone(), kind, event: 0, received_ms: now_ms(), file: None, data: None })
            }
            _ => Err(ApiError::invalid("transfer", "give exactly one of a transfer, an event, a file or a schedule")),
        }
    }

    /// A hypothetical file is assumed to arrive over HTTPS.
    fn arrival<'a>(&'a self, state: &'a State) -> Option<RouteInput<'a>> {
        let FileSubject { path, length, transfer, .. } = self.file.as_ref()?;
        let (protocol, remote) =
            state.transfers.get(transfer).map_or((Protocol::Https, ""), |row| (row.protocol, &row.remote));
        let properties = state.file(&self.account, path).map_or(&None, |file| &file.properties);
        Some(RouteInput { path, length: *length, protocol, remote, properties, at_ms: self.received_ms })
    }

    /// The route that the subject takes, and its kind.
    fn route(&self, state: &State) -> (String, Option<Arc<Route>>) {
        let Some(arrival) = self.arrival(state) else {
            // A catch-all route does not count as a schedule.
            let route = match KindPattern::parse(&self.kind).ok().filter(|kind| kind.schedule_name().is_some()) {
                Some(kind) => state.schedule(&(self.account.clone(), kind)).map(|(_, route)| route),
                None => state.routes.kind_route(&self.account, &self.kind),
            };
            return (self.kind.clone(), route.cloned());
        };
        let kind = routes::matching_route(state, &self.account, &arrival).map_or(self.kind.as_str(), |(kind, _)| kind);
        (kind.to_owned(), state.route_for(&self.account, &arrival, partners::scanner_of(state, &self.account)))
    }

    fn mismatch(&self, state: &State, step: &Step) -> Option<String> {
        let Step::When { selector, .. } = step else { return None };
        (!selector.matches(&self.arrival(state)?)).then(|| "this file would not take the route".to_owned())
    }

    /// A hypothetical file, which has not actually been uploaded.
    fn made_up(account: &AccountName, path: &str, length: u64) -> Result<Self, ApiError> {
        let path = FilePath::parse(path).map_err(|error| ApiError::invalid("path", error.to_string()))?;
        let file = FileSubject { path, blob: BlobId(0), length, sha256: Sha256([0; 32]), transfer: Plan::MADE_UP };
        Ok(Self {
            account: account.clone(),
            kind: EventKind::FILE_RECEIVED.to_owned(),
            event: 0,
            received_ms: now_ms(),
            file: Some(file),
            data: None,
        })
    }

    fn of_transfer(
        row: Option<&flotilla_model::Transfer>,
        account: &AccountName,
        id: TransferId,
    ) -> Result<Self, ApiError> {
        let row = row.filter(|row| row.account == *account && !row.is_run());
        let row = row.ok_or_else(|| ApiError::not_found(format!("the account {account} has no transfer {id}")))?;
        let file = FileSubject {
            path: row.path.clone(),
            blob: row.blob,
            length: row.length,
            sha256: row.sha256,
            transfer: id,
        };
        Ok(Self {
            account: account.clone(),
            kind: EventKind::FILE_RECEIVED.to_owned(),
            event: row.event.map_or(0, |event| event.0),
            received_ms: row.stored_ms,
            file: Some(file),
            data: None,
        })
    }

    fn of_event(state: &State, account: &AccountName, id: EventId, keys: &EventDataKeys) -> Result<Self, ApiError> {
        let row = state.queue.events().get(&id).filter(|row| row.account == *account);
        let row = row.ok_or_else(|| ApiError::not_found(format!("the account {account} has no event {id}")))?;
        let unreadable = |error| ApiError::internal(format!("the data of event {id} cannot be read: {error}"));
        Ok(Self {
            account: account.clone(),
            kind: row.kind.name().to_owned(),
            event: id.0,
            received_ms: row.created_ms,
            file: row.file().cloned(),
            data: row.data().map(|data| keys.open(data)).transpose().map_err(unreadable)?,
        })
    }

    fn length(&self) -> u64 {
        let of_data = self.data.as_ref().map_or(0, |data| data.len() as u64);
        self.file.as_ref().map_or(of_data, |file| file.length)
    }
}
