//! `guards`: how much the `guard` steps remember, and their sequences and usual sizes.

use actix_web::web;
use flotilla_api::{
    Done, GuardMemoryView, GuardSeriesChange, GuardSeriesQuery, GuardSeriesView, GuardsQuery, KeyedPage, from_ms,
};
use flotilla_model::{
    AccountName, Command, GuardBudget, GuardMemory, GuardSeries, GuardedFile, MemoryUsage, NumberRange, SeriesKey,
    SetGuardSeries, State, recovery,
};

use super::done;
use super::key_cursor::KeyCursor;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Operate, Read, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes.get("/guards", list).named("listGuardMemories", "How many files the guards remember, for each memory");
    routes
        .get("/guards/series", series)
        .named("listGuardSeries", "The sequences and usual sizes of one memory")
        .refuses(&[Code::NotFound]);
    routes
        .post("/guards/series/operations/set", set)
        .named("setGuardSeries", "Sets the next number or the usual size of a series")
        .explained("No remembered file is forgotten, and held files stay held.")
        .refuses(&[Code::NotFound]);
    routes
        .post("/guards/operations/trust", trust)
        .named("trustGuards", "Stops holding guarded files for the period that the guards lack after a recovery")
        .explained("A repetition of a file from that period then passes. Held files stay held.")
        .refuses(&[Code::NotFound, Code::VersionConflict]);
}

fn memory_of(account: Option<&str>, memory: Option<&str>) -> Result<GuardMemory, ApiError> {
    let name =
        |field: &str, text: &str| AccountName::parse(text).map_err(|error| ApiError::invalid(field, error.to_string()));
    match (account, memory) {
        (Some(account), None) => Ok(GuardMemory::Account(name("account", account)?)),
        (None, Some(memory)) => Ok(GuardMemory::Shared(name("memory", memory)?.to_string())),
        _ => Err(ApiError::invalid("account", "name either an account or a shared memory")),
    }
}

/// Each memory in order, with its usage and its account's entries. An account that uses only shared memories still has a budget.
fn memories(state: &State) -> impl Iterator<Item = (GuardMemory, MemoryUsage, u64)> {
    let mut used = state.guards.memories().peekable();
    let budgets = state.guards.entries_of_accounts();
    let mut budgets = budgets.map(|(account, entries)| (GuardMemory::Account(account.clone()), entries)).peekable();
    std::iter::from_fn(move || {
        let heads = [used.peek().map(|(memory, _)| *memory), budgets.peek().map(|(memory, _)| memory)];
        let memory = heads.into_iter().flatten().min()?.clone();
        let usage = used.next_if(|(other, _)| **other == memory).map(|(_, usage)| usage);
        let entries = budgets.next_if(|(other, _)| *other == memory).map_or(0, |(_, entries)| entries);
        Some((memory, usage.unwrap_or_default(), entries))
    })
}

async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<GuardsQuery>,
) -> Result<web::Json<KeyedPage<GuardMemoryView>>, ApiError> {
    let state = admin.view().state;
    let cursor = KeyCursor::<GuardMemory>::new(&state, query.cursor, query.after.as_deref(), query.limit)?;
    let entries_max = GuardBudget::of(&state.parameters).account;
    let view_of = |(memory, usage, entries): (GuardMemory, MemoryUsage, u64)| GuardMemoryView {
        account: memory.account().map(ToString::to_string),
        files: usage.files,
        series: usage.series,
        entries: memory.account().map(|_| entries),
        entries_max: memory.account().map(|_| entries_max),
        memory: if let GuardMemory::Shared(name) = memory { Some(name) } else { None },
    };
    Ok(web::Json(cursor.page(memories(&state), |(memory, ..)| memory.clone(), view_of)))
}

fn describe((key, row): (&SeriesKey, &GuardSeries)) -> GuardSeriesView {
    GuardSeriesView {
        series: key.name.clone(),
        next_number: row.next_number(),
        missing_numbers: row.gaps_in_words(),
        usual_size_bytes: row.usual_size(),
        changed: from_ms(row.changed_ms),
        expires: from_ms(row.until_ms),
    }
}

async fn series(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<GuardSeriesQuery>,
) -> Result<web::Json<KeyedPage<GuardSeriesView>>, ApiError> {
    let state = admin.view().state;
    let cursor = KeyCursor::<String>::new(&state, query.cursor, query.after.as_deref(), query.limit)?;
    let memory = memory_of(query.account.as_deref(), query.memory.as_deref())?;
    if !state.guards.memories().any(|(known, _)| *known == memory) {
        return Err(ApiError::not_found(format!("the guards remember nothing for the {memory}")));
    }
    let rows = state.guards.series().range(SeriesKey { memory: memory.clone(), name: String::new() }..);
    let rows = rows.take_while(|(key, _)| key.memory == memory);
    Ok(web::Json(cursor.page(rows, |(key, _)| key.name.clone(), describe)))
}

async fn trust(admin: web::Data<Admin>, Administer(caller): Administer) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let Some(command) = recovery::trust_guards(&state, &caller.name, now_ms()) else {
        return Err(ApiError::not_found("the guards are already trusted".to_owned()));
    };
    Ok(done(&admin.change(&caller, command).await?))
}

async fn set(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    Body(change): Body<GuardSeriesChange>,
) -> Result<web::Json<Done>, ApiError> {
    let GuardSeriesChange { account, memory, series, next_number, usual_size_bytes: usual_size, creates } = change;
    let key = SeriesKey { memory: memory_of(account.as_deref(), memory.as_deref())?, name: series.trim().to_owned() };
    let is_no_name = key.name.len() > GuardedFile::TEXT_BYTES_MAX || key.name.contains(char::is_control);
    for (is_wrong, field, message) in [
        (is_no_name, "series", "a series has at most 200 bytes, and no control character"),
        (next_number.or(usual_size).is_none(), "next_number", "give the next number, the usual size, or both"),
        (next_number > Some(NumberRange::NUMBER_MAX), "next_number", "a number has at most 18 digits"),
        (usual_size == Some(0), "usual_size_bytes", "the usual size must be at least 1 byte"),
    ] {
        if is_wrong {
            return Err(ApiError::invalid(field, message));
        }
    }
    if !creates && !admin.fresh_view().await?.state.guards.series().contains(&key) {
        let remedy = "see 'flotilla guard show'; for a series that has had no file yet, add --create (`creates`)";
        return Err(ApiError::not_found(format!("the guards have no sequence or size for the {key}")).remedy(remedy));
    }
    let command = Command::Guards(SetGuardSeries { key, next_number, usual_size, now_ms: now_ms() });
    Ok(done(&admin.change(&caller, command).await?))
}
