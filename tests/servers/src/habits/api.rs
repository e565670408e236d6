//! Handles the requests for an HTTP API, which takes files by PUT or POST and serves them by GET.

use super::http::{WebAnswer, WebRequest, decode_path, has_basic_login, with_faults};
use super::state::{Refusal, ServerState};
use super::{Habit, Operation};

pub(super) fn answer(state: &mut ServerState, request: &WebRequest) -> WebAnswer {
    if !state.log_in(has_basic_login(request)) {
        return WebAnswer::new(401, "");
    }
    let operation = match request.method.as_str() {
        "HEAD" => Operation::Stat,
        "GET" => Operation::Read,
        _ => Operation::Write,
    };
    let refused = |refusal| match refusal {
        Refusal::Missing => WebAnswer::new(404, ""),
        Refusal::Forbidden => WebAnswer::new(403, ""),
        Refusal::Exists => WebAnswer::new(412, ""),
    };
    let act = |state: &mut ServerState| carry_out(state, request, operation).unwrap_or_else(refused);
    with_faults(state, operation, act, |_, status, _, _| WebAnswer::new(status, ""))
}

fn carry_out(state: &mut ServerState, request: &WebRequest, operation: Operation) -> Result<WebAnswer, Refusal> {
    let path = &request.path;
    let key = request.header("idempotency-key");
    state.allow(operation, path)?;
    if operation != Operation::Write {
        let file = state.file(path)?;
        return Ok(WebAnswer::contents(request, &state.files[file].bytes));
    }
    if state.has(Habit::RemembersKeys) && state.idempotency_keys.contains(key) {
        return Ok(WebAnswer::new(200, ""));
    }
    if let Some((_, name)) = request.header("content-disposition").split_once("UTF-8''") {
        // Each POST is a message of its own, so the partner sees a repetition.
        state.ledger.collected.push(([path.clone(), decode_path(name)].join(&b'/'), request.body.clone()));
    } else if request.header("if-none-match") == "*" && state.entry(path).is_ok() {
        return Err(Refusal::Exists);
    } else {
        let file = state.create(path, request.body.clone());
        state.arrived(file);
    }
    state.idempotency_keys.insert(key.to_owned());
    Ok(WebAnswer::new(201, ""))
}
