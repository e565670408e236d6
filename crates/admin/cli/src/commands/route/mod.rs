//! `flotilla route`
//!
//! | file | subject |
//! |---|---|
//! | `counter` | `route set-counter` |
//! | `arguments`, `steps` | the arguments, and steps as users type them |
//! | `shared`, `shared_runs` | shared routes; the runs of a shared schedule |
//! | `versions` | the saved versions of routes |
//! | `on_copy` | `route test` |
//! | `exchange`, `protected`, `emergencies` | `route export` and `route import` |

pub(crate) mod arguments;
mod counter;
mod emergencies;
mod exchange;
mod on_copy;
mod protected;
pub(crate) mod shared;
mod shared_runs;
mod steps;
pub(crate) mod versions;

use anyhow::{Result, ensure};
use flotilla_api::{
    Deletions, DryRun, DryRunRequest, RouteChange, RouteVersionsQuery, RouteView, SharedRouteView, StepChange,
    StepView, WebhookStep,
};
use flotilla_client::Client;
use flotilla_model::{EventId, KindPattern, TransferId};
use serde::Serialize;

use super::added::Saving;
use super::dropped::{self, Dropped};
use super::{call, settings};
use crate::commands::route::arguments::{RouteArguments, RouteCommand, RouteName};
use crate::connection::connect;
use crate::output::{Format, Table, answer, remark, table};
pub(super) use steps::read_steps;

pub(super) async fn run(command: RouteCommand, format: Format) -> Result<()> {
    match command {
        RouteCommand::List { connection, account, shared: true, list } => {
            shared::list(&connect(&connection)?, KindPattern::NAMED_ROUTE, account.as_deref(), &list, format).await
        }
        RouteCommand::List { connection, account, list, .. } => {
            let client = connect(&connection)?;
            let mut rows: Vec<_> =
                call(client.routes(account.as_deref()).await)?.into_iter().map(AnyRoute::Own).collect();
            if format == Format::Text {
                rows.extend(call(client.shared_routes(account.as_deref()).await)?.into_iter().map(AnyRoute::Shared));
            }
            list.print(format, rows, table_of)
        }
        RouteCommand::Show { connection, owned, shared, kind } => {
            let client = connect(&connection)?;
            let Some(account) = owned.account else {
                return shared::show(&client, &named(String::new(), shared), format).await;
            };
            if kind.is_none() && owned.name.is_none() {
                return show_all(&client, &account, format).await;
            }
            let kind = named(kind.unwrap_or_default(), owned.name);
            answer(format, &call(client.route(&account, Some(&kind)).await)?, text)
        }
        RouteCommand::Add(arguments) => save(*arguments, Saving::Add, format).await,
        RouteCommand::Set(arguments) => save(*arguments, Saving::Set, format).await,
        RouteCommand::SetCounter(arguments) => counter::set(arguments, format).await,
        RouteCommand::History(command) => versions::run(command, format).await,
        RouteCommand::DryRun { connection, account, transfer, event, file, size, steps } => {
            let steps = read_steps(&steps)?;
            let steps = Some(steps).filter(|steps| !steps.is_empty());
            let request = DryRunRequest {
                transfer: transfer.map(TransferId),
                event: event.map(EventId),
                path: file,
                size_bytes: size,
                schedule: None,
                steps,
            };
            let found = call(connect(&connection)?.dry_run_route(&account, &request).await)?;
            answer(format, &found, rehearsal)
        }
        RouteCommand::Test(arguments) => on_copy::run(arguments, format).await,
        RouteCommand::Steps { kind } => settings::explain(&StepChange::kinds(), kind.as_deref(), format),
        RouteCommand::Export { connection } => {
            let client = connect(&connection)?;
            for route in call(client.shared_routes(None).await)? {
                remark(&format!("the {} is not exported", shared::in_words(&route.kind)));
            }
            exchange::export(&client, format).await
        }
        RouteCommand::Import(arguments) => exchange::import(&arguments, format).await,
        RouteCommand::Remove(which) => {
            let client = connect(&which.connection)?;
            let kind = which.full_kind();
            let Some(account) = which.owned.account else { return shared::remove(&client, &kind, format).await };
            let done = call(client.delete_route(&account, Some(&kind)).await)?;
            super::queue::remark_on_work_of_removed_route(&client, Some(&account)).await;
            answer(format, &done, |_| format!("{account} no longer has a route for {kind}"))
        }
    }
}

/// A row of `route list`.
#[derive(Serialize)]
#[serde(untagged)]
enum AnyRoute {
    Own(RouteView),
    Shared(SharedRouteView),
}

fn table_of(rows: &[AnyRoute]) -> Table {
    let in_words = |row: &AnyRoute| match row {
        AnyRoute::Own(route) => text(route),
        AnyRoute::Shared(route) => shared::text(route),
    };
    Table::of_text(rows.iter().map(in_words).collect::<Vec<_>>().join("\n\n"))
}

async fn show_all(client: &Client, account: &str, format: Format) -> Result<()> {
    let routes = call(client.routes(Some(account)).await)?;
    let shared = call(client.shared_routes(Some(account)).await)?;
    ensure!(!routes.is_empty() || !shared.is_empty(), "the account {account} has no routes");
    answer(format, &routes, |routes| texts(routes, &shared))
}

async fn save(arguments: RouteArguments, saving: Saving, format: Format) -> Result<()> {
    let RouteArguments { which, partners, lane, priority, steps } = arguments;
    let change = RouteChange { steps: read_steps(&steps)?, lane, priority };
    let client = connect(&which.connection)?;
    let kind = which.full_kind();
    let Some(account) = which.owned.account else {
        return shared::set(&client, &kind, partners, change, saving, format).await;
    };
    let first = change.steps.first().cloned();
    let stored: Vec<_> = change.steps.iter().filter_map(|step| flotilla_routes::step_of(step).ok()).collect();
    let (done, deletes) = set(&client, &account, &kind, change, saving).await?;
    shared::warn_of_hidden(&client, &account, &kind, first.as_ref()).await;
    // The route is already saved, so an error here only costs the warning.
    if stored.iter().any(|step| matches!(step.kind(), "share" | "publish" | "guard" | "convert"))
        && let Ok(RouteView { warning: Some(text), .. }) = client.route(&account, Some(kind.as_str())).await
    {
        remark(&format!("warning: {text}"));
    }
    for text in [
        flotilla_routes::receiver_warnings(&stored),
        flotilla_routes::condition_warnings(&stored),
        flotilla_routes::setting_warnings(&stored),
    ]
    .concat()
    {
        remark(&format!("warning: {text}"));
    }
    answer(format, &done, |_| format!("{} is set{}", in_words(&account, &kind), deletions_line(deletes)))
}

fn in_words(account: &str, kind: &str) -> String {
    match (kind.strip_prefix(KindPattern::NAMED_ROUTE), kind.strip_prefix(KindPattern::SCHEDULE)) {
        (Some(name), _) => format!("the route {name} of {account}"),
        (_, Some(name)) => format!("the schedule {name} of {account}"),
        _ => format!("the route of {account} for {kind}"),
    }
}

/// The command that replaces a route of this kind.
fn set_command(kind: &str) -> &'static str {
    if kind.starts_with(KindPattern::SCHEDULE) { "schedule set" } else { "route set" }
}

impl RouteName {
    fn full_kind(&self) -> String {
        named(self.kind.clone(), self.shared.clone().or_else(|| self.owned.name.clone()))
    }
}

impl versions::NamesRoute for RouteName {
    fn client(&self) -> Result<Client> {
        connect(&self.connection)
    }

    fn route(&self) -> RouteVersionsQuery {
        RouteVersionsQuery { account: self.owned.account.clone(), kind: Some(self.full_kind()) }
    }
}

fn named(kind: String, name: Option<String>) -> String {
    name.map_or(kind, |name| format!("{}{name}", KindPattern::NAMED_ROUTE))
}

/// The files that a schedule with these steps would delete now; nothing for other routes.
pub(super) async fn deletions(
    client: &Client,
    account: &str,
    kind: &str,
    steps: &[StepChange],
) -> Result<Option<Deletions>> {
    let Some(name) = kind.strip_prefix(KindPattern::SCHEDULE) else { return Ok(None) };
    let request = DryRunRequest { schedule: Some(name.to_owned()), steps: Some(steps.to_vec()), ..Default::default() };
    Ok(call(client.dry_run_route(account, &request).await)?.deletes)
}

/// Asks a person at a terminal before a schedule deletes existing files. Scripts are not asked.
pub(super) fn confirm_deletions(deletes: Option<Deletions>) -> Result<()> {
    match deletes.filter(|deletes| deletes.files > 0 && dropped::may_ask()) {
        Some(deletes) => crate::standard_input::confirm(&format!("{deletes} Continue?")),
        None => Ok(()),
    }
}

/// An extra output line, or an empty string.
pub(super) fn deletions_line(deletes: Option<Deletions>) -> String {
    deletes.map(|deletes| format!("\n{deletes}")).unwrap_or_default()
}

/// Sets a route, and reports what it loses. A schedule's deletions are counted first, because it may run immediately.
pub(super) async fn set(
    client: &Client,
    account: &str,
    kind: &str,
    change: RouteChange,
    saving: Saving,
) -> Result<(flotilla_api::Done, Option<Deletions>)> {
    let RouteChange { mut steps, lane, priority } = change;
    let former = former_route(client, account, kind, saving).await?;
    keep_known_keys(&webhooks_of(&former), &mut steps);
    let deletes = deletions(client, account, kind, &steps).await?;
    if !matches!(steps.first(), Some(StepChange::Schedule(times)) if times.paused) {
        confirm_deletions(deletes)?;
    }
    let change = RouteChange { steps, lane, priority };
    let loss = Dropped::ask(&in_words(account, kind), lost_parts(&former, &change), dropped::ALL_SETTINGS)?;
    let result = client.put_route(account, Some(kind), &change, saving.precondition()).await;
    let done = loss.report(saving.answer(&in_words(account, kind), set_command(kind), result))?;
    super::added::remark_on_kept(&done);
    Ok((done, deletes))
}

/// The steps, settings, signing keys and CAs that the change removes.
fn lost_parts(former: &RouteChange, change: &RouteChange) -> Vec<String> {
    let mut parts = dropped::of_route(former, change);
    let former = webhooks_of(former);
    for url in no_longer_signed(&former, &change.steps) {
        parts.push(format!("the key that signs webhooks to {url} (--webhook-keep-key or --webhook-key-stdin)"));
    }
    for url in no_longer_trusted(&former, &change.steps) {
        parts.push(format!("the CA for {url} (--webhook-ca)"));
    }
    parts
}

fn webhooks(steps: &[StepChange]) -> impl Iterator<Item = &WebhookStep> {
    steps.iter().filter_map(StepChange::webhook)
}

/// In a stored route, the webhooks that have a key have `keep_key` set.
fn webhooks_of(route: &RouteChange) -> Vec<WebhookStep> {
    webhooks(&route.steps).cloned().collect()
}

/// The route that would be replaced, or an empty one.
async fn former_route(client: &Client, account: &str, kind: &str, saving: Saving) -> Result<RouteChange> {
    if saving == Saving::Set
        && let Some(route) = dropped::stored(client.route(account, Some(kind)).await)?
    {
        let steps = route.steps.into_iter().map(Into::into).collect();
        return Ok(RouteChange { steps, lane: route.lane, priority: route.priority });
    }
    Ok(RouteChange::default())
}

/// A webhook that is added next to signed ones has no key to keep. If a key would be lost, the steps are left unchanged and the server
/// refuses them.
fn keep_known_keys(former: &[WebhookStep], steps: &mut [StepChange]) {
    let had_key = |url: &str| former.iter().any(|old| old.keep_key && old.url == url);
    let keeps_one = webhooks(steps).any(|new| new.keep_key && had_key(&new.url));
    if !keeps_one || !no_longer_signed(former, steps).is_empty() {
        return;
    }
    for step in steps {
        if let StepChange::Webhook(new) = step {
            new.keep_key &= had_key(&new.url);
        }
    }
}

/// The URLs of the webhooks that lose their signing key in this change.
fn no_longer_signed(former: &[WebhookStep], steps: &[StepChange]) -> Vec<String> {
    let is_signed = |url: &str| webhooks(steps).any(|new| new.url == url && (new.key.is_some() || new.keep_key));
    former.iter().filter(|old| old.keep_key && !is_signed(&old.url)).map(|old| old.url.clone()).collect()
}

/// The URLs of the webhooks that lose their trusted CAs in this change.
fn no_longer_trusted(former: &[WebhookStep], steps: &[StepChange]) -> Vec<String> {
    let lacks_ca = |url: &str| webhooks(steps).any(|new| new.url == url && new.ca_pem.is_none());
    former.iter().filter(|old| old.ca_pem.is_some() && lacks_ca(&old.url)).map(|old| old.url.clone()).collect()
}

pub(super) fn rehearsal(found: &DryRun) -> String {
    let subject = found.path.as_deref().unwrap_or(&found.kind);
    let mut text = format!("{subject} of {}, {} bytes, in lane {}", found.account, found.size_bytes, found.lane);
    if let Some(name) = found.kind.strip_prefix(KindPattern::NAMED_ROUTE) {
        text += &format!(", by the {}route {name}", if found.is_shared { "shared " } else { "" });
    }
    if let Some(name) = found.kind.strip_prefix(KindPattern::SCHEDULE) {
        text = format!("schedule {name} of {}, if it started now", found.account);
    }
    for step in &found.steps {
        text += &format!("\n{}. {}: {}", step.step + 1, step.kind, step.does);
        if let Some(sends) = &step.sends {
            text += &if step.kind == "webhook" {
                format!("\n   sends {sends}")
            } else {
                format!("\n   {}", sends.replace('\n', "\n   "))
            };
        }
        if let Some(problem) = &step.problem {
            text += &format!("\n   would fail: {problem}");
        }
    }
    text + &deletions_line(found.deletes) + "\nNothing was run."
}

fn texts(routes: &[RouteView], shared: &[SharedRouteView]) -> String {
    routes.iter().map(text).chain(shared.iter().map(shared::text)).collect::<Vec<_>>().join("\n\n")
}

fn text(route: &RouteView) -> String {
    let lane = route.lane.as_deref().unwrap_or(&route.account);
    let priority = route.priority.map_or_else(|| "as usual".to_owned(), |priority| priority.to_string());
    format!("{} of {}, lane {lane}, priority {priority}\n{}", route.kind, route.account, steps_table(&route.steps))
}

pub(super) fn steps_table(steps: &[StepView]) -> String {
    let line = |(index, step): (usize, &StepView)| {
        [(index + 1).to_string(), step.as_change().kind().to_owned(), step.in_words()]
    };
    table(["step", "kind", "detail"], steps.iter().enumerate().map(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhook(url: &str, keep_key: bool) -> StepChange {
        StepChange::Webhook(WebhookStep { keep_key, ..WebhookStep::new(url) })
    }

    #[test]
    fn a_dropped_signing_key_is_reported() {
        let [signed, unsigned, new] = ["https://a.example/", "https://b.example/", "https://new.example/"];
        let former = [
            WebhookStep { keep_key: true, ca_pem: Some("PEM".to_owned()), ..WebhookStep::new(signed) },
            WebhookStep::new(unsigned),
        ];
        assert!(no_longer_signed(&former, &[webhook(signed, true)]).is_empty());
        assert_eq!(no_longer_trusted(&former, &[webhook(signed, false)]), [signed]);
        assert_eq!(no_longer_signed(&former, &[webhook(signed, false)]), [signed]);
        let mut with_new = [webhook(signed, true), webhook(new, true)];
        keep_known_keys(&former, &mut with_new);
        assert_eq!(with_new, [webhook(signed, true), webhook(new, false)]);
        let mut moved = [webhook(new, true)];
        keep_known_keys(&former, &mut moved);
        assert_eq!(moved, [webhook(new, true)], "the server reports that there is no key to keep");
    }
}
