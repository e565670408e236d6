//! The values that a command asks for, where the state afterwards does not show them.

use super::Fields;
use super::rows::{self, Row};
use crate::command::Command;
use crate::encryption::ErasureChange;
use crate::text::in_utc;
use crate::{
    ChangeErasure, ChangeEvents, CreateApiToken, CreateJoinToken, DistrustAuthority, EventAction, FinishRotation,
    PutAccount, RecordOperation, ResolveAnswer, RestoreLateFiles,
};

/// The details are equal in each repetition of a request.
pub(crate) fn details_of(command: &Command) -> Fields {
    use Command as C;
    let row = Row::default();
    let row = match command {
        C::Audit(RecordOperation { before, after, .. }) => row.with("replaces", before).with("details", after),
        C::Recovery(crate::SetCounter(correction)) => row
            .with("pattern", &correction.pattern)
            .with("next number", correction.next)
            .with("allows replacing", correction.allows_replacing.then_some(true)),
        C::Partners(PutAccount(put)) => row.with("is_same_password", put.is_same_password.then_some(true)),
        C::Queue(ChangeEvents { action, .. }) => event_action_details(action),
        C::Queue(crate::ResubmitTransfer { archived, .. }) => {
            row.with("archived files", super::in_ranges(archived.iter().copied()))
        }
        C::Files(crate::RemoveArchivedFiles {
            files: crate::ArchiveSelection::WithDeliveries { site, before_ms, .. },
        }) => row.with("archived before", in_utc(*before_ms)).with("also sent to the site", site.clone()),
        C::Files(crate::RemoveArchivedFiles { files: crate::ArchiveSelection::OfAccount { before_ms, .. } }) => {
            let before = i64::try_from(*before_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
            row.with("archived before", before.unwrap_or(jiff::Timestamp::MAX).to_string())
        }
        C::Administrators(CreateApiToken(token)) => {
            let lifetime_s = token.expires_ms.map(|end_ms| end_ms.saturating_sub(token.now_ms) / 1000);
            row.with("lifetime", lifetime_s.map_or_else(|| "unlimited".to_owned(), |seconds| format!("{seconds} s")))
        }
        // In minutes, because the expiry also contains the difference between the log's time and the node's.
        C::Members(CreateJoinToken { expires_ms, now_ms, host, .. }) => {
            let row = row.with("lifetime", format!("{} min", expires_ms.saturating_sub(*now_ms) / 60_000));
            host.iter().fold(row, |row, host| row.with("only for the host", host))
        }
        C::Migration(crate::BeginImport { sources, site, lists, .. }) => {
            let add = |row: Row, (account, folder): &(crate::AccountName, String)| {
                let changes = lists.get(account).into_iter().flat_map(|list| list.in_words());
                (1_u32..).zip(changes).fold(row.with(&format!("into {account}"), folder), |row, (number, change)| {
                    row.with(&format!("into {account}, change {number:05}"), change)
                })
            };
            sources.iter().fold(row.with("from site", site), add)
        }
        C::Migration(crate::EndImport { files, bytes, missing, .. }) => {
            row.with("files", files).with("bytes", bytes).with("left for a person", missing)
        }
        C::Grants(crate::Invite { lifetime_ms, .. }) => row.with("lifetime", format!("{} s", lifetime_ms / 1000)),
        C::Grants(crate::AddLink(new)) => super::grants::link_details(new),
        C::Trust(DistrustAuthority { force, .. } | FinishRotation { force, .. }) => row.with("force", force),
        C::Encryption(ChangeErasure { change: ErasureChange::Request { is_urgent }, .. }) => {
            row.with("is_urgent", is_urgent)
        }
        C::Encryption(ChangeErasure { change: ErasureChange::DropHistory { until }, .. }) => {
            row.with("history up to event", until)
        }
        C::Recovery(RestoreLateFiles { changes, .. }) => {
            let files = changes.file_changes().map(|(verb, account, path)| format!("{verb} {path} of {account}"));
            row.with("files", files.collect::<Vec<_>>())
        }
        _ => row,
    };
    row.0
}

fn event_action_details(action: &EventAction) -> Row {
    let row = Row::default();
    match action {
        EventAction::Retry { steps: Some(steps) } => row.with("steps to run", rows::steps(steps)),
        EventAction::RetryWithCurrentRoute => row.with("route", "the current one"),
        EventAction::Resolve(ResolveAnswer::Happened) => row.with("answer", "the step took effect"),
        EventAction::ResolveAttempts { answer, .. } => event_action_details(&EventAction::Resolve(*answer)),
        EventAction::Resolve(_) => row.with("answer", "repeat the step"),
        EventAction::Release(request) | EventAction::Reject(request) => {
            let row = row.with("comment", &request.comment);
            if request.withdraws_earlier { row.with("earlier file", "is withdrawn") } else { row }
        }
        _ => row,
    }
}
