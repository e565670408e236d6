//! The facts about a download, a failed upload or a received file, from its row in the activity log.

use flotilla_model::{Activity, ActivityKind, State};

use crate::reader::Reader;
use crate::records::Records;
use crate::statement::{Delivery, Facts, File, Gap, Outcome, Party, gaps, time};
use crate::transfer;

pub(crate) fn facts(Records { state, history }: Records<'_>, row: &Activity, reader: &Reader) -> Facts {
    let read = row.downloaded_file().or_else(|| row.received_file());
    let (source, coverage) = read.map(|file| history.transfer(state, file.transfer)).unwrap_or_default();
    let source = source.as_ref();
    let visible_source = source.filter(|source| reader.sees_transfer(state, source));
    let is_download = row.kind == ActivityKind::Download;
    let sender = if row.kind != ActivityKind::Upload {
        source.map(|_| visible_source.map_or(Party::Withheld, |source| transfer::sender(source, reader)))
    } else {
        Some(client(row))
    };
    Facts {
        kind: row.kind.name(),
        outcome: outcome(row),
        reason: row.failure.as_deref().filter(|_| reader.is_staff()).map(|text| reader.view(state).text(text)),
        undelivered: None,
        gaps: gaps(&[
            (Gap::SHA256, read.is_none()),
            (Gap::SENDER, sender.is_none()),
            (Gap::UNREADABLE, !coverage.gaps.is_empty()),
        ]),
        sender,
        file: File {
            account: row.account.to_string(),
            path: row.path.clone(),
            sent_as: None,
            size_bytes: read.map(|file| file.length),
            appended_bytes: None,
            sha256: read.map(|file| file.sha256.to_string()),
        },
        // The row of a failed upload has the time of the failure.
        started_at: is_download.then(|| time(row.at_ms)),
        stored_at: None,
        ended_at: (!is_download).then(|| time(row.at_ms)),
        source_transfer: visible_source.map(|source| source.id.0),
        steps: Vec::new(),
        deliveries: is_download.then(|| download(state, row, reader)).into_iter().collect(),
        as2: Vec::new(),
    }
}

pub(crate) fn outcome(row: &Activity) -> Outcome {
    match (&row.failure, row.fetched) {
        (Some(_), _) => Outcome::Failed,
        (None, Some(_)) => Outcome::Completed,
        (None, None) if row.kind == ActivityKind::Receive => Outcome::Completed,
        (None, None) => Outcome::Partial,
    }
}

/// The reader learns only the time and the outcome of another account's download.
pub(crate) fn download(state: &State, row: &Activity, reader: &Reader) -> Delivery {
    let visible = reader
        .sees_account(state, &row.account, row.at_ms)
        .then_some(row)
        .filter(|row| reader.sees_place(state, &row.path, row.login(), row.at_ms))
        .filter(|row| reader.is_staff() || !row.is_through_staff_link());
    Delivery {
        kind: "download",
        outcome: outcome(row),
        recipient: visible.map_or(Party::Withheld, client),
        path: visible.map(|row| row.path.clone()),
        at: Some(time(row.at_ms)),
        sent_bytes: visible.map(|row| row.bytes),
        sha256: visible.and_then(Activity::downloaded_file).map(|file| file.sha256.to_string()),
    }
}

fn client(row: &Activity) -> Party {
    if row.protocol == flotilla_model::Protocol::Link {
        return Party::guest(&row.account, &row.remote);
    }
    Party::Client {
        account: row.account.to_string(),
        login: row.login().map(ToString::to_string),
        protocol: row.protocol.name(),
        address: row.remote.clone(),
    }
}
