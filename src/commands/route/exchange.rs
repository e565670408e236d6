//! `flotilla route export` and `import`: routes, schedules and what they name as one file, so that two clusters stay equal.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use flotilla_client::Client;
use flotilla_client::api::{IntegrationRequest, IntegrationView, RouteChange, Service, StepChange};
use flotilla_client::settings::without_defaults;
use flotilla_model::KindPattern;
use serde::{Deserialize, Serialize};

use crate::cli::ConnectionArguments;
use crate::commands::call;
use crate::connection::connect;
use crate::output::{Format, answer, print, remark};
use crate::saved_text::read_text;

const VERSION: u32 = 1;
const FILE_BYTES_MAX: u64 = 64 << 20;

#[derive(Debug, Args)]
pub(crate) struct ImportArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// TOML or JSON.
    file: PathBuf,
    /// Only show the differences.
    #[arg(long)]
    dry_run: bool,
    /// Remove the routes, schedules, sites, calendars and public keys that the file does not have.
    #[arg(long)]
    prune: bool,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RoutesFile {
    version: u32,
    #[serde(default)]
    integrations: BTreeMap<String, IntegrationRequest>,
    /// By account and kind.
    #[serde(default)]
    routes: BTreeMap<String, BTreeMap<String, RouteChange>>,
}

/// Scanners, mail servers and private keys belong to one cluster; routes only name them.
fn is_exchanged(view: &IntegrationView) -> bool {
    match view.service {
        Some(Service::Site(_) | Service::Calendar(_)) => true,
        Some(Service::PgpKey(_)) => !view.has_secret,
        _ => false,
    }
}

impl RoutesFile {
    async fn of(client: &Client) -> Result<Self> {
        let mut file = Self { version: VERSION, ..Self::default() };
        let all = call(client.integrations().await)?;
        // The bucket of a store has this cluster's files: an import must never point it elsewhere.
        let is_bucket = |name: &str| {
            all.iter().any(|view| matches!(&view.service, Some(Service::Store(store)) if store.site == name))
        };
        for view in all.iter().filter(|view| is_exchanged(view) && !is_bucket(&view.name)).cloned() {
            let IntegrationView { name, urls, authorities_pem, service, .. } = view;
            file.integrations.insert(name, IntegrationRequest { urls, authorities_pem, service, ..Default::default() });
        }
        for route in call(client.routes(None).await)? {
            let steps = route.steps.into_iter().map(Into::into).collect();
            file.routes
                .entry(route.account)
                .or_default()
                .insert(route.kind, RouteChange { steps, lane: route.lane, priority: route.priority });
        }
        Ok(file)
    }

    fn parse(text: &str) -> Result<Self> {
        let file: Self = if text.trim_start().starts_with('{') {
            serde_json::from_str(text)?
        } else {
            flotilla_config::parse_toml(text).map_err(|problem| anyhow!("{problem}"))?.try_into()?
        };
        ensure!(file.version == VERSION, "the file has version {}, and this program reads {VERSION}", file.version);
        Ok(file)
    }

    fn all_routes(&self) -> impl Iterator<Item = (&String, &String, &RouteChange)> {
        self.routes.iter().flat_map(|(account, routes)| routes.iter().map(move |(kind, route)| (account, kind, route)))
    }

    fn route(&self, account: &str, kind: &str) -> Option<&RouteChange> {
        self.routes.get(account)?.get(kind)
    }

    /// Finds the usual mistakes before anything is changed.
    async fn check(&self, client: &Client, present: &Self) -> Result<()> {
        let (accounts, integrations) = (call(client.accounts().await)?, call(client.integrations().await)?);
        let has_account = |name: &str| accounts.iter().any(|row| row.name == name);
        let exists = |name: &str| integrations.iter().any(|row| row.name == name);
        for (name, request) in &self.integrations {
            ensure!(request.service.is_some(), "the integration {name} has no service");
            ensure!(
                !exists(name) || present.integrations.contains_key(name),
                "{name} belongs to this cluster and cannot be imported"
            );
        }
        for (account, kind, route) in self.all_routes() {
            ensure!(has_account(account), "there is no account {account}: add it first");
            KindPattern::parse(kind).with_context(|| format!("{kind:?} of {account}"))?;
            for step in &route.steps {
                let StepChange::Action(action) = step else { continue };
                flotilla_routes::step_of(action)
                    .with_context(|| format!("{kind} of {account}, step {}", action.kind()))?;
                for flotilla_routes::Reference { name, kind: wanted, .. } in flotilla_routes::references(action) {
                    let is_there = if wanted.is_some() {
                        exists(name) || self.integrations.contains_key(name)
                    } else {
                        has_account(name)
                    };
                    ensure!(
                        is_there,
                        "{kind} of {account} needs the {} {name}: add it first",
                        wanted.unwrap_or("account")
                    );
                }
            }
            if present.route(account, kind) != Some(route)
                && let Some(deletions) = super::deletions(client, account, kind, &route.steps).await?
            {
                remark(&format!("{kind} of {account}: {deletions}"));
            }
        }
        Ok(())
    }
}

pub(super) async fn export(client: &Client, format: Format) -> Result<()> {
    let file = without_defaults(&RoutesFile::of(client).await?);
    print(&match format {
        Format::Json => serde_json::to_string_pretty(&file)?,
        _ => toml::to_string_pretty(&file)?,
    })
}

enum Difference<'a> {
    Integration(&'a str, Option<&'a IntegrationRequest>),
    Route(&'a str, &'a str, Option<&'a RouteChange>),
}

impl Difference<'_> {
    fn in_words(&self) -> String {
        let verb = |stays: bool| if stays { "set" } else { "remove" };
        match self {
            Self::Integration(name, request) => format!("{} the integration {name}", verb(request.is_some())),
            Self::Route(account, kind, route) => format!("{} {kind} of {account}", verb(route.is_some())),
        }
    }

    async fn apply(&self, client: &Client) -> Result<()> {
        let done = match *self {
            Self::Integration(name, Some(request)) => client.put_integration(name, request).await,
            Self::Integration(name, None) => client.delete_integration(name).await,
            Self::Route(account, kind, Some(route)) => client.put_route(account, Some(kind), route, None).await,
            Self::Route(account, kind, None) => client.delete_route(account, Some(kind)).await,
        };
        call(done).map(drop)
    }
}

/// In an order in which no route names a missing integration.
fn differences<'a>(present: &'a RoutesFile, wanted: &'a RoutesFile, prunes: bool) -> Vec<Difference<'a>> {
    let integrations =
        wanted.integrations.iter().filter(|(name, request)| present.integrations.get(*name) != Some(request));
    let mut all: Vec<_> = integrations.map(|(name, request)| Difference::Integration(name, Some(request))).collect();
    let routes = wanted.all_routes().filter(|(account, kind, route)| present.route(account, kind) != Some(route));
    all.extend(routes.map(|(account, kind, route)| Difference::Route(account, kind, Some(route))));
    if prunes {
        let routes = present.all_routes().filter(|(account, kind, _)| wanted.route(account, kind).is_none());
        all.extend(routes.map(|(account, kind, _)| Difference::Route(account, kind, None)));
        let names = present.integrations.keys().filter(|name| !wanted.integrations.contains_key(*name));
        all.extend(names.map(|name| Difference::Integration(name, None)));
    }
    all
}

pub(super) async fn import(arguments: &ImportArguments, format: Format) -> Result<()> {
    let text = read_text(&arguments.file, FILE_BYTES_MAX)?;
    let wanted = RoutesFile::parse(&text).with_context(|| arguments.file.display().to_string())?;
    let client = connect(&arguments.connection)?;
    let present = RoutesFile::of(&client).await?;
    wanted.check(&client, &present).await.context("nothing was imported")?;
    let differences = differences(&present, &wanted, arguments.prune);
    for (done, difference) in differences.iter().enumerate().filter(|_| !arguments.dry_run) {
        let stopped =
            || format!("stopped after {done} of {} changes; cannot {}", differences.len(), difference.in_words());
        difference.apply(&client).await.with_context(stopped)?;
    }
    for (name, request) in wanted.integrations.iter().filter(|(name, _)| !present.integrations.contains_key(*name)) {
        if request.password.is_none() && matches!(&request.service, Some(Service::Site(site)) if site.user.is_some()) {
            remark(&format!("{name} needs its secret: flotilla integration set-secret {name} --secret-stdin"));
        }
    }
    let changes: Vec<_> = differences.iter().map(Difference::in_words).collect();
    answer(format, &changes, |changes| match (changes.is_empty(), arguments.dry_run) {
        (true, _) => "the cluster has everything that the file has".to_owned(),
        (false, true) => format!("{}\nNothing was changed.", changes.join("\n")),
        (false, false) => format!("{}\nDone.", changes.join("\n")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read_and_survives_both_forms() {
        let file = RoutesFile::parse(include_str!("../../../docs/examples/routes.toml")).unwrap();
        assert_eq!((file.integrations.len(), file.all_routes().count()), (2, 2));
        let value = without_defaults(&file);
        assert_eq!(RoutesFile::parse(&value.to_string()).unwrap(), file);
        assert_eq!(RoutesFile::parse(&toml::to_string_pretty(&value).unwrap()).unwrap(), file);
        assert!(RoutesFile::parse("").is_err(), "with --prune, an empty file would remove everything");
    }
}
