//! `routes/ACCOUNT/operations/dry-run`: predicts from the state alone what a route would do with a transfer or an event. Nothing is
//! executed, so problems outside the state, such as a missing program or a server that rejects requests, are not detected.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{DryRun, DryRunRequest, DryStep};
use flotilla_model::{
    AccountName, BlobId, DataKeySource, EventId, EventKind, FilePath, FileSubject, KindPattern, LaneName, Protocol,
    Route, RouteInput, Sha256, State, Step, TransferId, Webhook,
};
use flotilla_routes::{Plan, action_of, deletions, webhook_notice};

use super::{name_in_path, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::server::{Body, PartnerData, Read, now_ms};

/// The maximum amount of data that a dry run shows.
const SHOWN_BYTES_MAX: usize = 16 * 1024;
/// Real transfer ids start at 1.
const MADE_UP: TransferId = TransferId(0);
const SIZE_MADE_UP_BYTES: u64 = 1000;

pub async fn dry_run(
    admin: web::Data<Admin>,
    Read(caller): Read,
    account: web::Path<String>,
    Body(request): Body<DryRunRequest>,
) -> Result<web::Json<DryRun>, ApiError> {
    let account = name_in_path(&account)?;
    let state = admin.view().state;
    let subject = Subject::find(&state, &account, &request, admin.parts().data_keys.as_ref())?;
    match (request.event, request.transfer) {
        (Some(event), _) => admin.record_read(&caller, PartnerData::Event, Some(event.0), &account).await,
        (_, Some(transfer)) => admin.record_read(&caller, PartnerData::Transfer, Some(transfer.0), &account).await,
        _ if request.schedule.is_some() => admin.record_read(&caller, PartnerData::Files, None, &account).await,
        _ => {}
    }
    let (kind, route) = subject.route(&state);
    let shared = KindPattern::parse(&kind).ok().and_then(|kind| state.shared_routes.get(&kind));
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
        (rehearse_all(&state, &account, subject, &steps), deletes)
    };
    let (steps, deletes) = web::block(rehearse).await.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(web::Json(DryRun { account: name, path, size_bytes, lane, steps, kind, is_shared, deletes }))
}

fn rehearse_all(state: &State, account: &AccountName, mut subject: Subject, steps: &[Step]) -> Vec<DryStep> {
    let mut plan =
        Plan::new(state, account, subject.file.clone(), (subject.event, subject.received_ms)).of_route(steps);
    let mut of_folders = flotilla_routes::check_folders_for_partner(state, account, steps).err().map(|(_, text)| text);
    let rehearse = |(step, index): (&Step, u32)| {
        subject.file = plan.files.first().map(|one| one.file.clone());
        let (does, sends, problem) = match action_of(step) {
            Some(action) => {
                let own = super::route_reach::partner_step(state, account, &action);
                let (does, files, problem) = plan.advance(own.as_ref().unwrap_or(&action));
                let missing = own.err().or(of_folders.take_if(|_| step.kind() == "select"));
                (does, files, missing.or(problem).or_else(|| subject.mismatch(state, step)))
            }
            None => subject.rehearse(state, step),
        };
        let is_repeatable = step.is_idempotent() && step.kind() != "send";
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
        keys: &dyn DataKeySource,
    ) -> Result<Self, ApiError> {
        match (request.transfer, request.event, &request.path, &request.schedule) {
            (Some(transfer), None, None, None) => Self::of_transfer(state, account, transfer),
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
                None => state.kind_route(&self.account, &self.kind),
            };
            return (self.kind.clone(), route.cloned());
        };
        let kind = state.matching_route(&self.account, &arrival).map_or(self.kind.as_str(), |(kind, _)| kind);
        (kind.to_owned(), state.route_for(&self.account, &arrival, state.scanner_of(&self.account)))
    }

    fn mismatch(&self, state: &State, step: &Step) -> Option<String> {
        let Step::When { selector, .. } = step else { return None };
        (!selector.matches(&self.arrival(state)?)).then(|| "this file would not take the route".to_owned())
    }

    /// A hypothetical file, which has not actually been uploaded.
    fn made_up(account: &AccountName, path: &str, length: u64) -> Result<Self, ApiError> {
        let path = FilePath::parse(path).map_err(|error| ApiError::invalid("path", error.to_string()))?;
        let file = FileSubject { path, blob: BlobId(0), length, sha256: Sha256([0; 32]), transfer: MADE_UP };
        Ok(Self {
            account: account.clone(),
            kind: EventKind::FILE_RECEIVED.to_owned(),
            event: 0,
            received_ms: now_ms(),
            file: Some(file),
            data: None,
        })
    }

    fn of_transfer(state: &State, account: &AccountName, id: TransferId) -> Result<Self, ApiError> {
        let row = state.transfers.get(&id).filter(|row| row.account == *account && !row.is_run());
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

    fn of_event(state: &State, account: &AccountName, id: EventId, keys: &dyn DataKeySource) -> Result<Self, ApiError> {
        let row = state.events.get(&id).filter(|row| row.account == *account);
        let row = row.ok_or_else(|| ApiError::not_found(format!("the account {account} has no event {id}")))?;
        let unreadable = |error| ApiError::internal(format!("the data of event {id} cannot be read: {error}"));
        Ok(Self {
            account: account.clone(),
            kind: row.kind.name().to_owned(),
            event: id.0,
            received_ms: row.created_ms,
            file: row.file().cloned(),
            data: row.data().map(|data| data.open(keys)).transpose().map_err(unreadable)?,
        })
    }

    fn length(&self) -> u64 {
        let of_data = self.data.as_ref().map_or(0, |data| data.len() as u64);
        self.file.as_ref().map_or(of_data, |file| file.length)
    }

    fn rehearse(&self, state: &State, step: &Step) -> Rehearsed {
        match step {
            Step::Checksum { reads_file: false } => self.known_checksum(),
            Step::Checksum { reads_file: true } => self.checksum_of_file(state),
            Step::Publish { account, folder, .. } => self.publish(state, account, folder),
            Step::Webhook(Webhook { url, key, timeout_ms, .. }) => {
                let signed = if key.is_some() { "signed" } else { "not signed" };
                (format!("POST {url}, {signed}, with a timeout of {timeout_ms} ms"), self.body(), None)
            }
            Step::Command { program, arguments, timeout_ms, .. } => {
                let words = arguments.iter().fold(program.clone(), |words, argument| format!("{words} {argument:?}"));
                let what = if self.file.is_some() { "the file" } else { "the event's data" };
                let does = format!(
                    "runs {words} with {what}, {} bytes, as its standard input, for at most {timeout_ms} ms",
                    self.length()
                );
                (does, None, self.missing_contents(state))
            }
            Step::Log { message } => (format!("writes {message:?} to the log of the node that runs it"), None, None),
            _ => (step.kind().to_owned(), None, Some("this node cannot read its settings".to_owned())),
        }
    }

    fn known_checksum(&self) -> Rehearsed {
        let Some(file) = &self.file else { return without_file("reports the SHA-256 of a file") };
        (format!("reports the SHA-256 of the upload, {}", file.sha256), None, None)
    }

    fn checksum_of_file(&self, state: &State) -> Rehearsed {
        let Some(file) = &self.file else { return without_file("compares a file with its SHA-256") };
        let does = format!("reads {} bytes and compares their SHA-256 with {}", file.length, file.sha256);
        (does, None, self.missing_contents(state))
    }

    fn publish(&self, state: &State, target: &AccountName, folder: &str) -> Rehearsed {
        let Some(file) = &self.file else { return without_file("gives a file to another account") };
        let path: FilePath = match file.path.inside(folder) {
            Ok(path) => path,
            Err(error) => return (format!("gives the file to {target}"), None, Some(error.to_string())),
        };
        let does = format!("gives the file to {target} as {path}");
        match state.check_target(target, &path, file.length) {
            Ok(Some(_)) => (format!("{does}, replacing the existing file of that name"), None, None),
            Ok(None) => (does, None, self.missing_contents(state)),
            Err(rejection) => (does, None, Some(rejection.to_string())),
        }
    }

    fn missing_contents(&self, state: &State) -> Option<String> {
        let file = self.file.as_ref().filter(|file| file.transfer != MADE_UP)?;
        (!state.blobs.has_contents(file.blob))
            .then(|| "the contents are gone: the file was removed or replaced".to_owned())
    }

    /// The body that a receiver gets: a notice about the file, or the data as it was published.
    fn body(&self) -> Option<String> {
        let bytes = match (&self.file, &self.data) {
            (Some(file), _) => webhook_notice(self.event, &self.account, file, self.received_ms).ok()?,
            (None, Some(data)) if data.len() <= SHOWN_BYTES_MAX => data.to_vec(),
            _ => return None,
        };
        String::from_utf8(bytes).ok()
    }
}

/// The step's effect, the request that it would send, and the reason why it would fail.
type Rehearsed = (String, Option<String>, Option<String>);

fn without_file(does: &str) -> Rehearsed {
    (does.to_owned(), None, Some("the event has no file".to_owned()))
}
