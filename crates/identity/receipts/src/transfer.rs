//! The facts about an uploaded or fetched file: its row in the transfer log, and its downloads in the activity log.

use std::collections::BTreeSet;

use flotilla_model::administrators::UnitView;
use flotilla_model::transfers::DeliveryStatus;
use flotilla_model::{
    EventState, FileFault, KnownName, NameScope, Protocol, RESTORE_KIND, Receiver, State, StepReport, StepResult,
    Transfer, TransferState, UndeliveredKind, history, runs, transfers,
};

use crate::activity;
use crate::as2::{ARRIVAL_NAME, exchanges_of};
use crate::history::{has_only_unconfirmed_deliveries, has_unnamed_deliveries, was_sent_unchanged};
use crate::reader::Reader;
use crate::records::Records;
use crate::statement::{Delivery, Facts, File, Gap, Outcome, Party, Step, gaps, time};

/// The number of downloads that a receipt lists, oldest first.
const DOWNLOADS_MAX: usize = 1000;
const PARTLY_DELIVERED: &str = "The file, or a part of it, has been delivered. Please do not send it again.";

pub(crate) fn facts(records: Records<'_>, row: &Transfer, reader: &Reader) -> Facts {
    let state = records.state;
    let whole = records.whole(row);
    let shown = reader.view(state).transfer(row);
    let row = &*shown;
    let (outcome, reason) = outcome(state, &whole, reader);
    let sends: Vec<_> = row.names().iter().filter_map(|name| send(state, row, name, reader)).collect();
    let (downloads, has_more, coverage) = records.downloads_of(row, DOWNLOADS_MAX);
    let downloads: Vec<_> = downloads.iter().map(|done| activity::download(state, done, reader)).collect();
    let (as2, of_as2) = exchanges_of(records, row, reader);
    let sha256 = reader.sees_sha256(state, row).then(|| row.sha256.to_string());
    let gaps = gaps(&[
        (Gap::STEPS, row.steps.len() >= Transfer::STEPS_MAX),
        (Gap::NAMES, row.may_lack_names() || row.may_lack_receivers()),
        (Gap::RESTORED, row.steps.iter().any(|report| report.kind == RESTORE_KIND)),
        (Gap::UNNAMED, has_unnamed_deliveries(row)),
        (Gap::DOWNLOADS, has_more || !coverage.is_complete() || history::may_lack_erased_downloads(state, row)),
        (Gap::LOST, !of_as2.losses.is_empty()),
        (Gap::RESTORE_GAP, transfers::restore_gaps_ms(state).iter().any(|(_, end_ms)| *end_ms > row.stored_ms)),
        (Gap::UNREADABLE, !coverage.gaps.is_empty() || !of_as2.gaps.is_empty() || whole.continued_by().is_some()),
        (Gap::BACKLOG, transfers::has_waiting_notes(state) || state.history.is_amended(row.id)),
        (Gap::UNCONFIRMED, sends.iter().any(|send| send.outcome != Outcome::Completed)),
        (Gap::SENT_CONTENTS, sends.iter().any(|send| send.sent_bytes.is_none())),
        (Gap::SHA256_WITHHELD, sha256.is_none()),
        (Gap::AS2, row.protocol == Protocol::As2 && !as2.iter().any(|one| one.name == ARRIVAL_NAME)),
    ]);
    let has_ended =
        matches!(outcome, Outcome::Completed | Outcome::Failed | Outcome::Undelivered | Outcome::Unconfirmed);
    Facts {
        kind: kind(row),
        outcome,
        reason,
        undelivered: state.undelivered(row).map(|why| why.kind.name()),
        sender: Some(sender(row, reader)),
        file: File {
            account: row.account.to_string(),
            path: reader.path_of(state, row).to_owned(),
            sent_as: (*row.sent_as() != row.path).then(|| row.sent_as().to_string()),
            size_bytes: Some(row.length),
            appended_bytes: Some(row.brought_bytes()).filter(|bytes| *bytes < row.length),
            sha256,
        },
        started_at: Some(time(row.started_ms)),
        stored_at: Some(time(row.stored_ms)),
        ended_at: row.standing().ended_ms.filter(|_| has_ended).map(time),
        source_transfer: row.source().map(|sender| sender.0),
        steps: row.steps.iter().map(|report| step(report, reader)).collect(),
        deliveries: [placements(state, row, reader), sends, downloads].concat(),
        as2,
        gaps,
    }
}

pub(crate) fn kind(row: &Transfer) -> &'static str {
    if matches!(row.protocol, Protocol::Fetch | Protocol::Publish) || row.is_for_partner() {
        row.protocol.name()
    } else {
        "upload"
    }
}

/// Like [`Records::whole`], within the state.
pub(crate) fn whole<'a>(state: &'a State, row: &'a Transfer) -> &'a Transfer {
    let later = |row: &&Transfer| state.transfer(row.continued_by().filter(|next| *next > row.id)?);
    std::iter::successors(Some(row), later).last().unwrap_or(row)
}

/// The fault of a failed file, also after its run was discarded. `None` if the failure is ours.
pub(crate) fn known_fault(state: &State, row: &Transfer) -> Option<FileFault> {
    let discarded = row.last_fault().filter(|_| row.event.is_none_or(|event| !state.queue.events().contains(&event)));
    let rejection = has_current_rejection(row).then_some(FileFault::Refused);
    discarded.or_else(|| runs::file_fault(state, row.event?)).or(rejection)
}

/// A resubmission overrules the rejections before it.
fn has_current_rejection(row: &Transfer) -> bool {
    row.is_rejected() && row.holds().last().is_some_and(|hold| Some(hold.event) >= row.event)
}

/// Whether a site, a shared folder or another account has a file whose work has a problem. A fault that a step has found takes precedence: such a file
/// may only have been put aside, and its sender has to correct it.
pub(crate) fn is_partly_delivered(state: &State, row: &Transfer) -> bool {
    let is_at_site = row.names().iter().any(|name| matches!(name.place, NameScope::Site { sent_ms: Some(_), .. }));
    // A rejection with a fault may have stopped the payment that the folder's owner was going to make.
    let is_shared = row.last_fault().is_none() && flotilla_model::gate::was_readable_in_share(state, row.id);
    let has_left = is_at_site || transfers::has_reached_account(state, row) || is_shared;
    has_left && (has_current_rejection(row) || known_fault(state, row).is_none())
}

/// The transfer's standing, and the reason as far as the reader may know it. The log also calls a file processed while work on it has not
/// begun, has had no problem yet, or is never going to begin.
pub(crate) fn outcome(state: &State, row: &Transfer, reader: &Reader) -> (Outcome, Option<String>) {
    let shown = reader.view(state).transfer(whole(state, row));
    let row = &*shown;
    let standing = row.standing();
    let undelivered = state.undelivered(row);
    let failure = standing.failure.filter(|_| reader.is_staff()).map(str::to_owned);
    let is_being_sent = |name: &KnownName| match &name.place {
        NameScope::Site { delivery, sent_ms: None, .. } => state
            .queue
            .events()
            .get(&delivery.event())
            .is_some_and(|event| !flotilla_model::runs::is_side_delivery(state, event)),
        _ => false,
    };
    let because = |outcome, reason: &str| (outcome, Some(reason.to_owned()));
    match (standing.state, undelivered) {
        (TransferState::Paused, _) => (Outcome::InDoubt, failure),
        (TransferState::Held, _) => {
            (Outcome::Held, failure.or_else(|| Some(flotilla_model::Hold::FOR_PARTNER.to_owned())))
        }
        (TransferState::InProgress, _) => (Outcome::Unfinished, failure),
        (TransferState::Failed | TransferState::FailedSubtransmission, undelivered) => {
            let own = undelivered.map(|why| why.reason).filter(|reason| standing.failure == Some(reason.as_str()));
            let sentence = known_fault(state, row).map_or(FileFault::OURS, FileFault::sentence);
            let sentence = if is_partly_delivered(state, row) { PARTLY_DELIVERED } else { sentence };
            (Outcome::Failed, failure.or(own).or_else(|| Some(sentence.to_owned())))
        }
        (TransferState::Processed, Some(why)) if why.kind == UndeliveredKind::TemporaryName => {
            (Outcome::Unfinished, Some(why.reason))
        }
        (TransferState::Processed, Some(why)) => (Outcome::Undelivered, Some(why.reason)),
        (TransferState::Processed, None) if state.contents.is_held(row.blob) => {
            because(Outcome::Unfinished, "the file has not been scanned")
        }
        (TransferState::Processed, None) if row.names().iter().any(is_being_sent) => {
            because(Outcome::Unfinished, "the file is being sent to a site")
        }
        (TransferState::Processed, None) if has_only_unconfirmed_deliveries(row) && row.awaited_run().is_none() => {
            because(Outcome::Unconfirmed, "a delivery was begun, but none is confirmed")
        }
        (TransferState::Processed, None) => transfers::awaited_run(state, row)
            .map_or((Outcome::Completed, None), |reason| because(Outcome::Unfinished, reason)),
    }
}

pub(crate) fn sender(row: &Transfer, reader: &Reader) -> Party {
    if matches!(row.protocol, Protocol::Fetch | Protocol::PassOn) {
        return site(&row.remote, reader);
    }
    if row.protocol == Protocol::Link {
        return Party::guest(&row.account, &row.remote);
    }
    if matches!(row.protocol, Protocol::Publish | Protocol::Admin) {
        return Party::Withheld;
    }
    Party::Client {
        account: row.account.to_string(),
        login: row.login().map(ToString::to_string),
        protocol: row.protocol.name(),
        address: row.remote.clone(),
    }
}

/// Sites are often named after other partners.
fn site(name: &str, reader: &Reader) -> Party {
    if reader.is_staff() && name != UnitView::NAME { Party::Site { site: name.to_owned() } } else { Party::Withheld }
}

fn step(report: &StepReport, reader: &Reader) -> Step {
    let (succeeded, detail) = match &report.result {
        StepResult::Succeeded { detail } => (true, detail),
        StepResult::Failed { message } => (false, message),
    };
    Step {
        number: report.step.saturating_add(1),
        kind: report.kind.clone(),
        attempt: report.attempt,
        started_at: time(report.started_ms),
        duration_us: report.duration_us,
        succeeded,
        detail: reader.is_staff().then(|| detail.clone()),
    }
}

fn send(state: &State, row: &Transfer, name: &KnownName, reader: &Reader) -> Option<Delivery> {
    let NameScope::Site { site: site_name, delivery, sent_ms } = &name.place else { return None };
    let outcome = match (sent_ms, state.queue.events().get(&delivery.event()).map(|event| &event.state)) {
        (Some(_), _) => Outcome::Completed,
        // The run has stopped, and the row does not record whether this file had left by then.
        (None, None | Some(EventState::Dead { .. } | EventState::OutcomeUnknown { .. })) => Outcome::Unconfirmed,
        (None, Some(_)) => Outcome::Unfinished,
    };
    let is_unchanged = sent_ms.is_some() && was_sent_unchanged(state, row, *delivery);
    Some(Delivery {
        kind: "send",
        outcome,
        recipient: site(site_name, reader),
        path: (reader.is_staff() && site_name != UnitView::NAME).then(|| name.path.to_string()),
        at: sent_ms.map(time),
        sent_bytes: is_unchanged.then_some(row.length),
        sha256: (is_unchanged && reader.sees_sha256(state, row)).then(|| row.sha256.to_string()),
    })
}

/// The file's first name in each other account. Rows from before release 0.10 have only the names, without time and contents.
fn placements(state: &State, row: &Transfer, reader: &Reader) -> Vec<Delivery> {
    let mut seen: BTreeSet<_> =
        row.receivers().iter().map(|receiver| &receiver.account).chain([&row.account]).collect();
    let mut placements: Vec<_> =
        row.receivers().iter().map(|receiver| placement(state, row, receiver, reader)).collect();
    for name in row.names() {
        let NameScope::Account(account) = &name.place else { continue };
        if !seen.insert(account) {
            continue;
        }
        let is_visible = reader.sees_account(state, account, row.stored_ms);
        placements.push(Delivery {
            kind: "placement",
            outcome: Outcome::Completed,
            recipient: if is_visible { Party::Account { account: account.to_string() } } else { Party::Withheld },
            path: is_visible.then(|| name.path.to_string()),
            at: None,
            sent_bytes: None,
            sha256: None,
        });
    }
    placements
}

fn placement(state: &State, row: &Transfer, receiver: &Receiver, reader: &Reader) -> Delivery {
    let visible = reader.sees_account(state, &receiver.account, receiver.at_ms).then_some(receiver);
    let outcome = match transfers::status_of_placement(state, row, receiver) {
        DeliveryStatus::Delivered => Outcome::Completed,
        DeliveryStatus::InProgress => Outcome::Unfinished,
        DeliveryStatus::OutcomeUnknown => Outcome::InDoubt,
        DeliveryStatus::Failed | DeliveryStatus::GivenUp => Outcome::Failed,
    };
    Delivery {
        kind: "placement",
        outcome,
        recipient: visible.map_or(Party::Withheld, |one| Party::Account { account: one.account.to_string() }),
        path: visible.map(|one| one.path.to_string()),
        at: Some(time(receiver.at_ms)),
        sent_bytes: visible.map(|one| one.length),
        sha256: visible.map(|one| one.sha256.to_string()),
    }
}
