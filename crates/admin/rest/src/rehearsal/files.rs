//! Judges a recorded transfer, download, deletion or rename by two configurations.

use flotilla_api::FindingKind;
use flotilla_model::{
    AccountName, Activity, ActivityKind, FailureText, Protocol, Right, Route, State, Transfer, files, routes,
};

use super::Difference;

/// Whether a partner's client has made the request, so that the login's rights apply.
fn is_of_partner(protocol: Protocol) -> bool {
    !protocol.is_of_visitor() && !matches!(protocol, Protocol::Fetch | Protocol::Publish)
}

/// Whether the row is that of a file under its final name, and not of a scheduled run or of a part.
pub(super) fn is_arrival(state: &State, row: &Transfer) -> bool {
    !row.is_run() && row.continued_by().is_none() && !files::temporary_names(state).contain(row.path.file_name())
}

fn allows(state: &State, login: &AccountName, right: Right, path: &str) -> bool {
    state.login(login).is_some_and(|login| login.allows(right, path))
}

/// The outer `None` is for other kinds of activity. A removed login is reported once, as locked out.
pub(super) fn of_action(sides: [&State; 2], row: &Activity) -> Option<Option<Difference>> {
    let (right, verb) = match row.kind {
        _ if !is_of_partner(row.protocol) => return None,
        ActivityKind::Download => (Right::Read, "download"),
        ActivityKind::Delete => (Right::Delete, "delete"),
        ActivityKind::Rename => (Right::Rename, "rename"),
        _ => return None,
    };
    let login = row.login().unwrap_or(&row.account);
    let is_lost =
        sides.map(|state| allows(state, login, right, &row.path)) == [true, false] && sides[1].login(login).is_some();
    Some(is_lost.then(|| (FindingKind::Refused, format!("could no longer {verb}: the right is missing"))))
}

/// The route that the file would take, or why it would not be stored.
fn fate<'a>(state: &'a State, row: &'a Transfer) -> Result<Option<(&'a str, &'a Route)>, FailureText> {
    let account = &row.account;
    let path = row.sent_as();
    match state.partners.accounts().get(account) {
        None => return Err("the account is removed".into()),
        Some(found) if !found.enabled => return Err("the account is disabled".into()),
        Some(_) => {}
    }
    if is_of_partner(row.protocol) {
        if !allows(state, row.login().unwrap_or(account), Right::Write, path.as_str()) {
            return Err("the right to write there is missing".into());
        }
        files::check_name(state, account, path).map_err(|_| "the folder does not accept the name")?;
    }
    let route = routes::matching_route(state, account, &row.route_input());
    if route.is_none() && is_of_partner(row.protocol) {
        routes::check_routable(state, account, path, row.length).map_err(|_| "no route takes it")?;
    }
    Ok(route.map(|(kind, route)| (kind, &**route)))
}

fn title(kind: &str) -> String {
    kind.strip_prefix("file.received.")
        .map_or_else(|| "the default route".to_owned(), |name| format!("the route {name}"))
}

pub(super) fn of_transfer([before, after]: [&State; 2], row: &Transfer) -> Option<Difference> {
    let old = fate(before, row).ok()?;
    Some(match (old, fate(after, row)) {
        (_, Err(reason)) => (FindingKind::Refused, format!("could no longer upload: {reason}")),
        (None, Ok(None)) => return None,
        (Some((old, _)), Ok(None)) => (FindingKind::NoRoute, format!("would take no route instead of {}", title(old))),
        (None, Ok(Some((new, _)))) => (FindingKind::OtherRoute, format!("would take {} instead of none", title(new))),
        (Some((old, _)), Ok(Some((new, _)))) if old != new => {
            (FindingKind::OtherRoute, format!("would take {} instead of {}", title(new), title(old)))
        }
        (Some((_, old)), Ok(Some((_, new)))) if old.version == new.version || work_of(old) == work_of(new) => {
            return None;
        }
        (Some(_), Ok(Some((kind, _)))) => {
            (FindingKind::OtherSteps, format!("would take {} with other steps", title(kind)))
        }
    })
}

/// The steps after the condition.
fn work_of(route: &Route) -> &[flotilla_model::Step] {
    &route.steps[usize::from(route.selector().is_some())..]
}
