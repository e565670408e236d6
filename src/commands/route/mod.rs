//! `flotilla route`

pub(crate) mod arguments;
mod exchange;
mod protected;

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use flotilla_api::{Action, Deletions, DryRun, DryRunRequest, RouteChange, RouteView, StepChange, StepView};
use flotilla_client::Client;
use flotilla_model::{EventId, KindPattern, TransferId};
use flotilla_pki::ReceiverAuthorities;

use super::certificate::read_file;
use super::{call, settings};
use crate::commands::route::arguments::{RouteCommand, StepArguments};
use crate::connection::connect;
use crate::output::{Format, answer, remark, table};
use crate::standard_input::read_line;

pub(super) async fn run(command: RouteCommand, format: Format) -> Result<()> {
    match command {
        RouteCommand::List { connection } => {
            let routes = call(connect(&connection)?.routes(None).await)?;
            answer(format, &routes, |routes| texts(routes))
        }
        RouteCommand::Show { connection, account, kind: None } => {
            let routes = call(connect(&connection)?.routes(Some(&account)).await)?;
            ensure!(!routes.is_empty(), "the account {account} has no routes");
            answer(format, &routes, |routes| texts(routes))
        }
        RouteCommand::Show { connection, account, kind } => {
            let route = call(connect(&connection)?.route(&account, kind.as_deref()).await)?;
            answer(format, &route, text)
        }
        RouteCommand::Set { connection, account, kind, name, lane, priority, steps } => {
            let kind = named(kind, name);
            let change = RouteChange { steps: read_steps(&steps)?, lane, priority };
            let (done, deletes) = set(&connect(&connection)?, &account, &kind, change).await?;
            answer(format, &done, |_| format!("the route of {account} for {kind} is set{}", deletions_line(deletes)))
        }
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
        RouteCommand::Steps { kind } => settings::explain(Action::KINDS, kind.as_deref(), format),
        RouteCommand::Export { connection } => exchange::export(&connect(&connection)?, format).await,
        RouteCommand::Import(arguments) => exchange::import(&arguments, format).await,
        RouteCommand::Remove { connection, account, kind, name } => {
            let kind = named(kind, name);
            let done = call(connect(&connection)?.delete_route(&account, Some(&kind)).await)?;
            answer(format, &done, |_| format!("{account} no longer has a route for {kind}"))
        }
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

/// An extra output line, or an empty string.
pub(super) fn deletions_line(deletes: Option<Deletions>) -> String {
    deletes.map(|deletes| format!("\n{deletes}")).unwrap_or_default()
}

/// Sets a route, and reports the keys and CAs that its webhooks lose. A schedule's deletions are counted first, because it may run immediately.
pub(super) async fn set(
    client: &Client,
    account: &str,
    kind: &str,
    change: RouteChange,
) -> Result<(flotilla_api::Done, Option<Deletions>)> {
    let RouteChange { mut steps, lane, priority } = change;
    let former = former_steps(client, account, kind, &steps).await?;
    keep_known_keys(&former, &mut steps);
    let forgotten = no_longer_signed(&former, &steps);
    let distrusted = no_longer_trusted(&former, &steps);
    let deletes = deletions(client, account, kind, &steps).await?;
    let change = RouteChange { steps, lane, priority };
    let done = call(client.put_route(account, Some(kind), &change, None).await)?;
    for url in forgotten {
        remark(&format!(
            "the key that signed webhooks to {url} was removed: it was neither given again (--webhook-key-stdin) nor kept (--webhook-keep-key)"
        ));
    }
    for url in distrusted {
        remark(&format!("the CA for {url} was removed from the route: provide it again with --webhook-ca"));
    }
    Ok((done, deletes))
}

/// Fetches the route's current steps if the new webhooks could lose a key or CA that the current ones have.
async fn former_steps(client: &Client, account: &str, kind: &str, steps: &[StepChange]) -> Result<Vec<StepView>> {
    let lacks = |step: &StepChange| matches!(step, StepChange::Webhook { key, ca_pem, .. } if key.is_none() || ca_pem.is_none());
    if !steps.iter().any(lacks) {
        return Ok(Vec::new());
    }
    match client.route(account, Some(kind)).await {
        Err(error) if error.problem().is_some_and(|problem| problem.status == 404) => Ok(Vec::new()),
        found => Ok(call(found)?.steps),
    }
}

/// A webhook that is added next to signed ones has no key to keep. If a key would be lost, the steps are left unchanged and the server
/// refuses them.
fn keep_known_keys(former: &[StepView], steps: &mut [StepChange]) {
    let had_key = |wanted: &str| {
        former.iter().any(|step| matches!(step, StepView::Webhook { url, has_key: true, .. } if url == wanted))
    };
    let is_kept = |step: &StepChange| matches!(step, StepChange::Webhook { url, keep_key: true, .. } if had_key(url));
    if !steps.iter().any(is_kept) || !no_longer_signed(former, steps).is_empty() {
        return;
    }
    for step in steps {
        if let StepChange::Webhook { url, keep_key, .. } = step {
            *keep_key &= had_key(url);
        }
    }
}

/// The URLs of the webhooks that lose their signing key in this change.
fn no_longer_signed(former: &[StepView], steps: &[StepChange]) -> Vec<String> {
    let is_signed = |wanted: &str| {
        let signs = |step: &StepChange| match step {
            StepChange::Webhook { url, key, keep_key, .. } => url == wanted && (key.is_some() || *keep_key),
            _ => false,
        };
        steps.iter().any(signs)
    };
    let had_key = |step: &StepView| match step {
        StepView::Webhook { url, has_key: true, .. } if !is_signed(url) => Some(url.clone()),
        _ => None,
    };
    former.iter().filter_map(had_key).collect()
}

/// The URLs of the webhooks that lose their trusted CAs in this change.
fn no_longer_trusted(former: &[StepView], steps: &[StepChange]) -> Vec<String> {
    let lacks = |wanted: &str| {
        steps.iter().any(|step| matches!(step, StepChange::Webhook { url, ca_pem: None, .. } if url == wanted))
    };
    let had_authorities = |step: &StepView| match step {
        StepView::Webhook { url, ca_pem: Some(_), .. } if lacks(url) => Some(url.clone()),
        _ => None,
    };
    former.iter().filter_map(had_authorities).collect()
}

/// Parses the steps from the command line, and reads the webhook key from standard input.
pub(super) fn read_steps(arguments: &StepArguments) -> Result<Vec<StepChange>> {
    let webhook_key = if arguments.webhook_key_stdin { Some(read_line("the webhook key")?) } else { None };
    let webhook_ca = arguments.webhook_ca.as_deref().map(read_authorities).transpose()?;
    let options = Options { webhook_key, webhook_ca, arguments };
    let steps: Vec<_> = arguments.steps.iter().map(|step| parse(step, &options)).collect::<Result<_>>()?;
    let is_used = steps.iter().any(|step| matches!(step, StepChange::Webhook { ca_pem: Some(_), .. }));
    ensure!(is_used || options.webhook_ca.is_none(), "--webhook-ca requires a webhook with an https URL");
    Ok(steps)
}

/// Reads the certificates in a file as PEM. Nothing else in the file leaves this host.
fn read_authorities(file: &Path) -> Result<String> {
    let bytes = read_file(file)?;
    let authorities = ReceiverAuthorities::parse(bytes.bytes());
    Ok(authorities.with_context(|| format!("--webhook-ca {}", file.display()))?.to_pem())
}

/// Step settings that come from options other than `--step`.
struct Options<'a> {
    webhook_key: Option<String>,
    webhook_ca: Option<String>,
    arguments: &'a StepArguments,
}

/// `checksum`, `publish=ACCOUNT:FOLDER`, `webhook=URL`, `command=PROGRAM` or `log=TEXT`.
fn parse(step: &str, options: &Options<'_>) -> Result<StepChange> {
    if let Some(kind) = step.split_whitespace().next().filter(|kind| Action::KINDS.contains(kind)) {
        let words = shlex::split(step).with_context(|| format!("--step {step:?}: a quotation mark is not closed"))?;
        let action = settings::pairs(kind, &words[1..]).and_then(|pairs| Ok(Action::from_pairs(kind, &pairs)?));
        return Ok(StepChange::Action(Box::new(action.with_context(|| format!("--step {kind}"))?)));
    }
    let (kind, rest) = step.split_once('=').unwrap_or((step, ""));
    match (kind, rest) {
        ("checksum", "") => Ok(StepChange::Checksum { reads_file: options.arguments.checksum_reads_file }),
        ("publish", target) if !target.is_empty() => {
            let (account, folder) = target.split_once(':').unwrap_or((target, ""));
            Ok(StepChange::Publish {
                account: account.to_owned(),
                folder: folder.to_owned(),
                replaces: options.arguments.publish_replaces,
            })
        }
        ("webhook", url) if !url.is_empty() => Ok(StepChange::Webhook {
            url: url.to_owned(),
            key: options.webhook_key.clone(),
            keep_key: options.arguments.webhook_keep_key,
            timeout_ms: options.arguments.webhook_timeout,
            idempotent: options.arguments.webhook_idempotent,
            ca_pem: options.webhook_ca.clone().filter(|_| is_https(url)),
        }),
        ("command", program) if !program.is_empty() => Ok(StepChange::Command {
            program: program.to_owned(),
            arguments: options.arguments.command.command_arguments.clone(),
            timeout_ms: options.arguments.command.command_timeout,
            idempotent: options.arguments.command.command_idempotent,
            returns_files: options.arguments.command.command_returns_files,
        }),
        ("log", message) if !message.is_empty() => Ok(StepChange::Log { message: message.to_owned() }),
        _ => bail!(
            "cannot parse --step {step:?}: write checksum, publish=ACCOUNT:FOLDER, webhook=URL, command=PROGRAM or log=TEXT, or a kind with settings such as 'send site=bank' (see 'flotilla route steps')"
        ),
    }
}

fn is_https(url: &str) -> bool {
    url.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"))
}

pub(super) fn rehearsal(found: &DryRun) -> String {
    let subject = found.path.as_deref().unwrap_or(&found.kind);
    let mut text = format!("{subject} of {}, {} bytes, in lane {}", found.account, found.size_bytes, found.lane);
    if let Some(name) = found.kind.strip_prefix(KindPattern::NAMED_ROUTE) {
        text += &format!(", by the route {name}");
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

fn texts(routes: &[RouteView]) -> String {
    routes.iter().map(text).collect::<Vec<_>>().join("\n\n")
}

fn repeat(idempotent: bool) -> &'static str {
    if idempotent { "idempotent" } else { "not idempotent" }
}

fn text(route: &RouteView) -> String {
    let lane = route.lane.as_deref().unwrap_or(&route.account);
    let priority = route.priority.map_or_else(|| "as usual".to_owned(), |priority| priority.to_string());
    format!("{} of {}, lane {lane}, priority {priority}\n{}", route.kind, route.account, steps_table(&route.steps))
}

pub(super) fn steps_table(steps: &[StepView]) -> String {
    let line = |(index, step): (usize, &StepView)| {
        let (kind, detail) = match step {
            StepView::Checksum { reads_file } => {
                ("checksum", if *reads_file { "of the stored file" } else { "of the upload" }.to_owned())
            }
            StepView::Publish { account, folder, replaces } => {
                let fate = if *replaces { ", replacing files of the same name" } else { "" };
                ("publish", format!("to {account}, folder {folder:?}{fate}"))
            }
            StepView::Webhook { url, has_key, timeout_ms, idempotent, ca_pem } => {
                let signed = if *has_key { "signed" } else { "not signed" };
                let trust = if ca_pem.is_some() { ", with its own CA" } else { "" };
                ("webhook", format!("{url}, {signed}, {timeout_ms} ms, {}{trust}", repeat(*idempotent)))
            }
            StepView::Command { program, arguments, timeout_ms, idempotent, returns_files } => {
                let results = if *returns_files { ", returns files" } else { "" };
                let words = arguments.iter().fold(program.clone(), |words, argument| format!("{words} {argument:?}"));
                ("command", format!("{words}, {timeout_ms} ms, {}{results}", repeat(*idempotent)))
            }
            StepView::Log { message } => ("log", message.clone()),
            StepView::Action(_) => step.summary(),
        };
        [(index + 1).to_string(), kind.to_owned(), detail]
    };
    table(["step", "kind", "detail"], steps.iter().enumerate().map(line))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        steps: StepArguments,
    }

    #[test]
    fn steps_are_parsed() {
        let line = ["route", "--step=command=scan.sh", "--command-argument=--deep", "--command-timeout=2"];
        let Line { steps } = Line::parse_from(line.into_iter().chain(["--command-idempotent"]));
        let options = Options { webhook_key: None, webhook_ca: None, arguments: &steps };
        let parse = |step| parse(step, &options);
        assert_eq!(parse("checksum").unwrap(), StepChange::Checksum { reads_file: false });
        let publish = StepChange::Publish { account: "bob".to_owned(), folder: "in/a".to_owned(), replaces: false };
        assert_eq!(parse("publish=bob:in/a").unwrap(), publish);
        let (program, arguments) = ("scan.sh".to_owned(), vec!["--deep".to_owned()]);
        let command = StepChange::Command { program, arguments, timeout_ms: 2, idempotent: true, returns_files: false };
        assert_eq!(parse("command=scan.sh").unwrap(), command);
        assert_eq!(parse("log=a=b").unwrap(), StepChange::Log { message: "a=b".to_owned() });
        for wrong in ["", "publish", "publish=", "webhook", "checksum=1", "copy=x", "command=", "log="] {
            assert!(parse(wrong).is_err(), "{wrong:?} was taken");
        }
    }

    fn webhook(options: &[&str]) -> StepChange {
        let line = ["route", "--step=webhook=https://a.example/"].iter().chain(options);
        let mut steps = read_steps(&Line::try_parse_from(line).unwrap().steps).unwrap();
        steps.remove(0)
    }

    fn signed_at(url: &str) -> StepChange {
        StepChange::Webhook {
            url: url.to_owned(),
            key: None,
            keep_key: true,
            timeout_ms: 10_000,
            idempotent: false,
            ca_pem: None,
        }
    }

    #[test]
    fn a_dropped_signing_key_is_reported() {
        let former = |url: &str, has_key| StepView::Webhook {
            url: url.to_owned(),
            has_key,
            timeout_ms: 10_000,
            idempotent: false,
            ca_pem: Some("PEM".to_owned()).filter(|_| has_key),
        };
        let former = [
            former("https://a.example/", true),
            former("https://b.example/", false),
            StepView::Checksum { reads_file: false },
        ];
        let (kept, forgotten) = (webhook(&["--webhook-keep-key"]), webhook(&["--webhook-idempotent"]));
        assert!(matches!(kept, StepChange::Webhook { keep_key: true, key: None, .. }), "{kept:?}");
        assert!(no_longer_signed(&former, &[kept]).is_empty());
        assert_eq!(no_longer_trusted(&former, std::slice::from_ref(&forgotten)), ["https://a.example/"]);
        assert_eq!(no_longer_signed(&former, &[forgotten]), ["https://a.example/"]);
        let mut with_new = [webhook(&["--webhook-keep-key"]), signed_at("https://new.example/")];
        keep_known_keys(&former, &mut with_new);
        assert!(matches!(&with_new[0], StepChange::Webhook { keep_key: true, .. }));
        assert!(matches!(&with_new[1], StepChange::Webhook { keep_key: false, .. }));
        let mut moved = [signed_at("https://new.example/")];
        keep_known_keys(&former, &mut moved);
        assert!(matches!(&moved[0], StepChange::Webhook { keep_key: true, .. }), "the server says that there is none");
        let both = ["route", "--step=webhook=https://a.example/", "--webhook-keep-key", "--webhook-key-stdin"];
        assert!(Line::try_parse_from(both).is_err());
    }
}
