//! *First steps* on the overview. No progress is stored: each step reads the cluster, and opens again if its result is lost.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{BackupStatus, ClusterStatus};
use flotilla_config::parameters::Parameters;
use flotilla_model::{ApprovalStatus, Integration, IntegrationName, State, approvals, grants};

use super::parameters::mail_lack;
use crate::Visitor;
use crate::error::ApiError;
use crate::resources::{administrators, cluster, settings_form};
use crate::server::now_ms;

/// Requests are tried on a copy of the state, so the overview examines only the newest small ones.
const REQUESTS_TRIED: usize = 10;
const REQUEST_CHANGES_MAX: u64 = 20;

enum FirstStepState {
    Done(String),
    Open(String),
}

impl FirstStepState {
    fn open(text: &str) -> Self {
        Self::Open(text.to_owned())
    }

    fn of(is_done: bool, text: &str) -> Self {
        if is_done { Self::Done(text.to_owned()) } else { Self::open(text) }
    }
}

pub(super) struct FirstStep {
    pub(super) is_done: bool,
    pub(super) text: &'static str,
    /// The step's result, or what it lacks.
    pub(super) why: String,
    pub(super) page: String,
    pub(super) button: &'static str,
}

impl FirstStep {
    fn new(text: &'static str, button: &'static str, page: &str, progress: FirstStepState) -> Self {
        let is_done = matches!(progress, FirstStepState::Done(_));
        let (FirstStepState::Done(why) | FirstStepState::Open(why)) = progress;
        Self { is_done, text, why, page: format!("/console/{page}"), button }
    }
}

/// Returns an empty list once all steps are done.
pub(super) async fn read(visitor: &Visitor) -> Result<Vec<FirstStep>, ApiError> {
    let cluster = cluster::status(&visitor.admin);
    let state: Arc<State> = visitor.admin.view().state;
    let lack = mail_lack(visitor, &state);
    let backup = cluster.backup;
    let has_file = has_partner_file(&state);
    let reading = web::block(move || {
        let steps_in = |other: &State| {
            // A request may replace the settings that were tested.
            let lack = lack.as_deref().filter(|_| mail_server_of(other) == mail_server_of(&state));
            main_steps(other, lack, backup)
        };
        let mut steps = steps_in(&state);
        note_requests(&mut steps, &state, steps_in);
        steps
    });
    let mut steps = reading.await.map_err(|error| ApiError::internal(error.to_string()))?;

    let name = web::Path::from(visitor.caller.name.clone());
    let own = administrators::show(visitor.admin.clone(), visitor.anybody()?, name).await.ok();
    steps.extend(later_steps(&cluster, has_file, own.is_none_or(|row| row.document.has_second_factor)));
    Ok(if steps.iter().all(|step| step.is_done) { Vec::new() } else { steps })
}

fn main_steps(state: &State, mail_lack: Option<&str>, backup_status: Option<BackupStatus>) -> Vec<FirstStep> {
    let address_page = "settings/company?first=on&show=Gateway.publicUrl";
    let mut steps = vec![
        FirstStep::new("Name your company", "Enter name", "settings/company?first=on", company(state)),
        FirstStep::new("Set the public address", "Enter address", address_page, public_address(state)),
        FirstStep::new("Connect a mail server", "Set up mail", "settings/mail?first=on", mail(state, mail_lack)),
        FirstStep::new(
            "Use your certificate",
            "Choose certificate",
            "settings/certificate?first=on",
            certificate(state),
        ),
    ];
    steps
        .extend(backup_status.map(|status| FirstStep::new("Make a backup", "Set up backup", "backup", backup(status))));
    steps.push(FirstStep::new("Add a partner", "Add partner", "new-partner", partner(state)));
    steps
}

/// Staff and their links test no partner's login. A cluster with many files needs no test.
fn has_partner_file(state: &State) -> bool {
    const FILES_READ_MAX: usize = 100;
    state.transfers.values().enumerate().any(|(index, row)| index >= FILES_READ_MAX || !row.protocol.is_of_visitor())
}

fn later_steps(cluster: &ClusterStatus, has_file: bool, has_second_factor: bool) -> [FirstStep; 3] {
    let file = FirstStepState::of(has_file, "Log in on the partner page, or use the addresses on the partner's sheet.");
    let nodes = FirstStepState::of(
        cluster.main_site_nodes() >= 3,
        "With three or more nodes, the cluster survives the loss of one.",
    );
    let factor = FirstStepState::of(has_second_factor, "A code from your phone in addition to the password.");
    [
        FirstStep::new("Send a test file", "Open partners", "accounts", file),
        FirstStep::new("Add nodes until there are three", "Add node", "cluster/add", nodes),
        FirstStep::new("Protect your login with a second factor", "Set up", "password", factor),
    ]
}

/// Points each open step to the waiting request that would complete it.
fn note_requests(steps: &mut [FirstStep], state: &State, steps_in: impl Fn(&State) -> Vec<FirstStep>) {
    if steps.iter().all(|step| step.is_done) {
        return;
    }
    let requests = state.approvals.requests().iter().rev();
    let waiting =
        requests.filter(|(_, row)| row.status == ApprovalStatus::Waiting && row.outline.changes <= REQUEST_CHANGES_MAX);
    for (id, _) in waiting.take(REQUESTS_TRIED) {
        let Ok(after) = approvals::state_after_request(state, *id) else { continue };
        for (step, approved) in steps.iter_mut().zip(steps_in(&after)) {
            if approved.is_done && !step.is_done {
                step.why = "The change waits for approval.".to_owned();
                step.page = format!("/console/approvals/{id}");
                step.button = "Open request";
            }
        }
    }
}

fn company(state: &State) -> FirstStepState {
    let value = |name: &str| state.parameters.effective(name, None).map(|row| row.value.clone());
    match Parameters(value).company_name() {
        Some(name) => FirstStepState::Done(format!("Partners see “{name}” on their page and in mails.")),
        None => FirstStepState::Open(format!("Partners still see the cluster's name, “{}”.", state.cluster().name)),
    }
}

fn public_address(state: &State) -> FirstStepState {
    match grants::public_url(state) {
        Some(url) => FirstStepState::Done(format!("Invitations and links lead to {url}.")),
        None => FirstStepState::open("Invitations and links need the address at which partners reach you."),
    }
}

fn mail_server_of(state: &State) -> Option<&Integration> {
    state.integrations.get(&IntegrationName::parse(grants::mail_server(state)?).ok()?)
}

fn mail(state: &State, lack: Option<&str>) -> FirstStepState {
    let operators = grants::operator_addresses(state);
    if grants::mail_server(state).is_none() {
        FirstStepState::open("No invitations or alerts can be sent yet.")
    } else if state.is_isolated() {
        FirstStepState::open("This cluster is an isolated copy, and sends no mail.")
    } else if let Some(lack) = lack {
        FirstStepState::open(lack)
    } else if operators.is_empty() {
        FirstStepState::open("Nobody gets alerts, because the operators' address is missing.")
    } else {
        FirstStepState::Done(format!("Alerts go to {}.", operators.join(", ")))
    }
}

fn certificate(state: &State) -> FirstStepState {
    match settings_form::public_certificate_lack(state, now_ms()) {
        Some(lack) => FirstStepState::Open(lack),
        None => FirstStepState::Done("The certificate for partners covers the public address.".to_owned()),
    }
}

fn backup(status: BackupStatus) -> FirstStepState {
    if status.taken_at.is_none() {
        return FirstStepState::open("This cluster has no verified backup.");
    }
    FirstStepState::of(!status.is_overdue(), &format!("The last verified backup is {}.", status.age()))
}

fn partner(state: &State) -> FirstStepState {
    match super::switch_on::partner_count(state) {
        0 if grants::check_available(state).is_ok() => FirstStepState::open("The partner gets an invitation by mail."),
        0 => FirstStepState::open("To invite the partner by mail, set the public address and the mail server first."),
        1 => FirstStepState::Done("There is one partner.".to_owned()),
        count => FirstStepState::Done(format!("There are {count} partners.")),
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::from_ms;

    use super::*;

    #[test]
    fn only_a_recent_backup_completes_its_step() {
        for (taken_ms, age_s, is_done) in [(None, 5, false), (Some(1), 3600, true), (Some(1), 3 * 86_400, false)] {
            let progress = backup(BackupStatus { taken_at: taken_ms.map(from_ms), age_s });
            assert_eq!(matches!(progress, FirstStepState::Done(_)), is_done, "{age_s}");
        }
    }
}
