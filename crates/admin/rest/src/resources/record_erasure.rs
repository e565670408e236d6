//! `logs/erasures` and `logs/segments`: the two ways to delete records of the history before their time.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use actix_web::web;
use flotilla_api::{
    Done, Page, RecordErasureQuery, RecordErasureRequest, RecordErasureView, SegmentRemovalQuery, from_ms, to_ms,
};
use flotilla_history::segment::{SegmentError, SegmentReader};
use flotilla_history::{Coverage, Hint, Query};
use flotilla_model::{
    AccountName, BlobId, CLOCK_TOLERANCE_MS, Command, DiscardSegment, EraseRecords, ErasureStage, RecordErasure, State,
    Stream, history,
};

use super::{done, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::records::Records;
use crate::server::{Administer, Body, Read, now_ms};

/// The damaged segments that one erasure names.
const NAMED_MAX: usize = 10;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/logs/erasures", list).named("listRecordErasures", "The erasures of accounts' records, newest first");
    routes
        .post("/logs/erasures", erase)
        .named("eraseRecords", "Erases an account's records of transfers, logins and downloads")
        .explained("The records are removed in the background. The audit log, the archive and backups keep their own.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .delete("/logs/segments/{id}", discard)
        .named("discardSegment", "Gives up a damaged segment of the history")
        .explained("Answers then name its records as lost. A segment that can be read is refused.")
        .refuses(&[Code::WrongState]);
}

fn account_of(name: &str) -> Result<AccountName, ApiError> {
    AccountName::parse(name).map_err(|error| ApiError::invalid("account", error.to_string()))
}

async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<RecordErasureQuery>,
) -> Result<web::Json<Page<RecordErasureView>>, ApiError> {
    let state = admin.view().state;
    let limit = page_size(query.limit)?;
    let wanted = query.account.as_deref().map(account_of).transpose()?;
    let is_listed = |(account, row): &(&AccountName, &RecordErasure)| {
        wanted.as_ref().is_none_or(|name| name == *account) && query.cursor.is_none_or(|before| row.number < before)
    };
    let mut rows: Vec<_> = state.history.erasures().iter().filter(is_listed).collect();
    rows.sort_unstable_by_key(|(_, row)| Reverse(row.number));
    let next_cursor = rows.get(limit).map(|_| rows[limit - 1].1.number);
    let items = rows.into_iter().take(limit).map(|(account, row)| describe(&state, account, row)).collect();
    Ok(web::Json(Page { items, next_cursor }))
}

/// Whether any record may have this name, from this time on.
fn may_have_records(Records { state, history }: Records<'_>, account: &AccountName, since_ms: Option<u64>) -> bool {
    let query = Query { hint: Hint::Account(account.to_string()), since_ms, ..Query::default() };
    let mut is_found = false;
    let mut look_at = |owner: Option<&AccountName>| {
        is_found |= owner == Some(account);
        if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let transfers = history.transfers(state, &query, |row| look_at(Some(&row.account)));
    let activity = history.activity(state, &query, |_, row| look_at(row.owner()));
    let is_unsure = |coverage: &Coverage| !coverage.gaps.is_empty() || coverage.resume_after.is_some();
    is_found || is_unsure(&transfers) || is_unsure(&activity)
}

/// Refuses an erasure that would do less than the caller expects.
pub(super) fn check_erasure(records: Records<'_>, account: &AccountName, until_ms: u64) -> Result<(), ApiError> {
    let state = records.state;
    let is_known = state.partners.accounts().contains(account) || state.history.erasures().contains(account);
    if !is_known && !may_have_records(records, account, None) {
        let error = ApiError::not_found(format!("there is no account {account}, and no record under that name"));
        return Err(
            error.remedy("check the name, including its capital letters; a login's records belong to its account")
        );
    }
    // Segments keep their dates when the time is set back, and an erasure cannot reach beyond the present.
    let future_ms = state.clock_ms() + CLOCK_TOLERANCE_MS;
    let segments = [Stream::Transfers, Stream::Activity].into_iter().flat_map(|one| state.history.segments(one));
    let last_ms = segments.map(|one| one.newest_ms).max().filter(|last_ms| *last_ms.min(&until_ms) > future_ms);
    if let Some(last) = last_ms.filter(|_| may_have_records(records, account, Some(future_ms))).map(from_ms) {
        let detail = format!("a wrong clock has dated records up to {last:.0}, and those of {account} would stay");
        let remedy = "erase the records until now with --until, and repeat the erasure after that date";
        return Err(ApiError::new(Code::WrongState, detail).remedy(remedy));
    }
    Ok(())
}

async fn erase(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<RecordErasureRequest>,
) -> Result<web::Json<RecordErasureView>, ApiError> {
    let account = account_of(&request.account)?;
    let state = admin.fresh_view().await?.state;
    // A request that waits for its approval must not cover the records that are made meanwhile.
    let until_ms = request.until.map_or(u64::MAX, to_ms);
    let before_ms = until_ms.min(now_ms().max(state.clock_ms()) + 1);
    let name = account.clone();
    admin.read_records(state, move |records| check_erasure(records, &name, until_ms)).await??;
    let command = EraseRecords { account: account.clone(), before_ms: Some(before_ms), now_ms: now_ms() };
    admin.change(&caller, Command::History(command)).await?;
    let state = admin.fresh_view().await?.state;
    let row = state.history.erasures().get(&account).ok_or_else(|| ApiError::internal("the erasure has no row"))?;
    Ok(web::Json(describe(&state, &account, row)))
}

fn describe(state: &State, account: &AccountName, row: &RecordErasure) -> RecordErasureView {
    let of_stream = |stream| state.history.segments_to_erase(stream).take_while(|one| one.erasure < row.number);
    let left = || Stream::ALL.into_iter().flat_map(of_stream);
    let (stage, obstacles) = match row.stage {
        _ if history::is_erasure_finished(state, row) => (RecordErasureView::FINISHED, Vec::new()),
        ErasureStage::Disks(number) => ("disks", obstacles_of_disks(state, number)),
        ErasureStage::Segments => {
            let damaged = left().filter(|one| one.damage.is_some()).take(NAMED_MAX).map(|one| {
                format!(
                    "segment {0} is damaged: repair it, or give it up with 'flotilla record discard {0}'",
                    one.contents
                )
            });
            ("segments", damaged.chain(state.history.failure().map(str::to_owned)).collect())
        }
        ErasureStage::Transfers(_)
        | ErasureStage::Waiting(_)
        | ErasureStage::Activity(_)
        | ErasureStage::JudgedNames(_)
        | ErasureStage::ImportedNames(_) => ("memory", Vec::new()),
    };
    RecordErasureView {
        account: account.to_string(),
        until: from_ms(row.until_ms + 1),
        requested_at: from_ms(row.requested_ms),
        stage: stage.to_owned(),
        segments_left: left().count() as u64,
        kept_transfers: row.kept,
        obstacles,
    }
}

fn obstacles_of_disks(state: &State, number: u64) -> Vec<String> {
    let erasure = state.encryption.erasure();
    let down = state.members.values().filter(|member| !member.is_up() && erasure.finished_by(member.id) < number);
    down.map(|member| format!("node {} ({}) is down, and erases when it returns", member.id, member.name)).collect()
}

async fn discard(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<String>,
    query: web::Query<SegmentRemovalQuery>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let store = admin.parts().history.segment_store();
    let segment = id.parse::<BlobId>().ok().and_then(|contents| state.history.segment(contents)).cloned();
    let (segment, store) =
        segment.zip(store).ok_or_else(|| ApiError::not_found(format!("the history has no segment {id}")))?;
    let contents = segment.contents;
    // Nodes never read from a reserve, so its copy is not tried.
    let reserve = state.members.values().find(|member| member.is_reserve()).map(|member| member.name.clone());
    let read = web::block(move || {
        SegmentReader::open(&*store, &state, &segment)?
            .into_records(&*store, &state)
            .try_for_each(|record| record.map(drop))
    });
    match read.await.map_err(|error| ApiError::internal(error.to_string()))? {
        Ok(()) => {
            Err(ApiError::new(Code::WrongState, format!("segment {contents} is intact, so it was not discarded")))
        }
        Err(error @ (SegmentError::Unreachable(_) | SegmentError::Version(_))) if !query.force => {
            let remedy =
                "start the nodes and the object store that have it, or force the removal if they are lost for good";
            Err(ApiError::new(Code::WrongState, error.to_string()).remedy(remedy))
        }
        Err(_) => {
            if let Some(reserve) = reserve.filter(|_| !query.force) {
                let detail = format!(
                    "the reserve {reserve} may have an intact copy of segment {contents}, and would lose it too"
                );
                let remedy = "export the segment's period on the reserve, and then force the removal";
                return Err(ApiError::new(Code::WrongState, detail).remedy(remedy));
            }
            Ok(done(&admin.change(&caller, Command::History(DiscardSegment { contents })).await?))
        }
    }
}
