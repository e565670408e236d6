//! `flotilla route export` and `import`: routes, schedules and the integrations they use, as one file that keeps two clusters in sync.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use flotilla_api::{IntegrationRequest, IntegrationView, RouteChange, Service};
use flotilla_client::Client;
use flotilla_model::KindPattern;
use flotilla_settings::without_defaults;
use serde::{Deserialize, Serialize};

use super::emergencies::{PlannedItems, is_old_node};
use super::protected;
use crate::cli::ConnectionArguments;
use crate::commands::call;
use crate::commands::configuration::{UndoArguments, send};
use crate::commands::differences::{in_words, of_integration, of_route, with_heading};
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
    /// Only show the differences, with old and new values.
    #[arg(long)]
    dry_run: bool,
    /// Remove the routes, schedules, sites, calendars and public keys that are not in the file.
    #[arg(long)]
    prune: bool,
    /// Let the file change the addresses, user, host keys, certificates and proxy of this existing site, or replace this OpenPGP key;
    /// may be repeated. Otherwise the cluster keeps its own.
    #[arg(long, value_name = "NAME")]
    overwrite: Vec<String>,
    /// Like --overwrite, for all sites and keys.
    #[arg(long, conflicts_with = "overwrite")]
    overwrite_all: bool,
    #[command(flatten)]
    undo: UndoArguments,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RoutesFile {
    version: u32,
    #[serde(default)]
    integrations: BTreeMap<String, IntegrationRequest>,
    /// Keyed by account and kind.
    #[serde(default)]
    routes: BTreeMap<String, BTreeMap<String, RouteChange>>,
    /// The versions of a cluster's integrations when they were read.
    #[serde(skip)]
    versions: BTreeMap<String, u64>,
    /// Those of its routes, by account and kind.
    #[serde(skip)]
    route_versions: BTreeMap<(String, String), u64>,
}

/// Refuses a new line that is ambiguous.
fn check_cron_line(route: &RouteChange, former: Option<&RouteChange>) -> Result<()> {
    let first_step = |route: &RouteChange| flotilla_routes::step_of(route.steps.first()?).ok();
    let (new, former) = (first_step(route), former.and_then(first_step));
    Ok(flotilla_routes::check_new_cron_line(new.as_slice(), former.as_slice(), flotilla_clock::now_ms())?)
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
        // A store's bucket holds this cluster's files, so an import must never redirect it.
        let is_bucket = |name: &str| {
            all.iter().any(|view| matches!(&view.service, Some(Service::Store(store)) if store.site == name))
        };
        for view in all.iter().filter(|view| is_exchanged(view) && !is_bucket(&view.name)).cloned() {
            file.versions.insert(view.name.clone(), view.version);
            file.integrations.insert(view.name.clone(), view.into());
        }
        for route in call(client.routes(None).await)? {
            file.route_versions.insert((route.account.clone(), route.kind.clone()), route.version);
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
        ensure!(
            file.version == VERSION,
            "the file has version {}, but this program reads version {VERSION}",
            file.version
        );
        Ok(file)
    }

    fn all_routes(&self) -> impl Iterator<Item = (&String, &String, &RouteChange)> {
        self.routes.iter().flat_map(|(account, routes)| routes.iter().map(move |(kind, route)| (account, kind, route)))
    }

    fn route(&self, account: &str, kind: &str) -> Option<&RouteChange> {
        self.routes.get(account)?.get(kind)
    }

    /// Keeps the cluster's protected values, and returns a note for each integration whose values differ.
    fn keep_protected(&mut self, present: &Self, arguments: &ImportArguments) -> Result<Vec<String>> {
        for name in &arguments.overwrite {
            ensure!(self.integrations.contains_key(name), "--overwrite: the file has no integration {name}");
        }
        let mut notes = Vec::new();
        for (name, wanted) in &mut self.integrations {
            let is_protected = !arguments.overwrite_all && !arguments.overwrite.contains(name);
            let Some(present) = present.integrations.get(name).filter(|_| is_protected) else { continue };
            let had_secret = wanted.password.is_some() || !wanted.secrets.is_empty();
            let mut lines: Vec<_> = protected::keep(present, wanted)?.iter().map(in_words).collect();
            if !lines.is_empty() {
                lines.extend(had_secret.then(|| "secret: a new value".to_owned()));
                notes.push(with_heading(format!("left out for {name}, unless you add --overwrite {name}:"), &lines));
            }
        }
        Ok(notes)
    }

    /// Finds common mistakes before anything is changed.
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
            let [old, new] = [present.integrations.get(name), Some(request)]
                .map(|request| request.and_then(|request| request.service.as_ref()).map(Service::kind));
            ensure!(old.is_none() || old == new, "{name} is a {} in this cluster", old.unwrap_or_default());
        }
        for (account, kind, route) in self.all_routes() {
            ensure!(has_account(account), "there is no account {account}: add it first");
            check_cron_line(route, present.route(account, kind)).with_context(|| format!("{kind} of {account}"))?;
            KindPattern::parse(kind).with_context(|| format!("{kind:?} of {account}"))?;
            for step in &route.steps {
                flotilla_routes::step_of(step).with_context(|| format!("{kind} of {account}, step {}", step.kind()))?;
                for flotilla_routes::Reference { name, kind: wanted, .. } in flotilla_routes::references(step) {
                    let is_there = if wanted.is_some() {
                        exists(&name) || self.integrations.contains_key(&name)
                    } else {
                        has_account(&name)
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
        let verb = |is_set: bool| if is_set { "set" } else { "remove" };
        match self {
            Self::Integration(name, request) => format!("{} the integration {name}", verb(request.is_some())),
            Self::Route(account, kind, route) => format!("{} {kind} of {account}", verb(route.is_some())),
        }
    }

    fn with_values(&self, present: &RoutesFile) -> String {
        let lines = match *self {
            Self::Integration(name, request) => of_integration(present.integrations.get(name), request),
            Self::Route(account, kind, route) => of_route(present.route(account, kind), route),
        };
        with_heading(self.in_words(), &lines)
    }

    async fn apply(&self, client: &Client, present: &RoutesFile) -> Result<()> {
        let done = match *self {
            Self::Integration(name, Some(request)) => match present.versions.get(name) {
                Some(version) => client.replace_integration(name, request, *version).await,
                None => client.put_integration(name, request).await,
            },
            Self::Integration(name, None) => client.delete_integration(name).await,
            Self::Route(account, kind, Some(route)) => {
                // The version keeps a pause that is made while the import runs.
                let version = present.route_versions.get(&(account.to_owned(), kind.to_owned()));
                client.put_route(account, Some(kind), route, version.copied()).await
            }
            Self::Route(account, kind, None) => client.delete_route(account, Some(kind)).await,
        };
        call(done).map(drop).with_context(|| format!("cannot {}", self.in_words()))
    }
}

/// Returns the differences, ordered so that no route ever refers to a missing integration.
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

fn planned(differences: &[Difference<'_>]) -> Result<PlannedItems> {
    let mut items = PlannedItems::default();
    for difference in differences {
        match *difference {
            Difference::Integration(name, Some(request)) => items.add_integration(name, request)?,
            Difference::Route(account, kind, Some(route)) => items.add_route(account, kind, route)?,
            Difference::Route(account, kind, None) => items.remove_route(account, kind),
            Difference::Integration(name, None) => items.remove_integration(name),
        }
    }
    Ok(items)
}

/// Saves the private keys, which no batch can contain, and then the rest. After a failure, names the changes that stay.
async fn save(
    client: &Client,
    present: &RoutesFile,
    differences: &[Difference<'_>],
    items: &PlannedItems,
    allow_undo: &[String],
) -> Result<()> {
    let (keys, rest): (Vec<&Difference<'_>>, Vec<&Difference<'_>>) = differences.iter().partition(
        |one| matches!(one, Difference::Integration(name, _) if items.left_out.iter().any(|key| key == name)),
    );
    let mut done = Vec::<&Difference<'_>>::new();
    let mut may_be_in_use = false;
    let saving = async {
        for key in keys {
            key.apply(client, present).await?;
            done.push(key);
        }
        if !done.is_empty() {
            items.check(client, allow_undo, true).await?;
        }
        may_be_in_use = true;
        if items.is_for_old_node {
            for difference in rest {
                difference.apply(client, present).await?;
                done.push(difference);
            }
        } else if let Some(request) = items.request(allow_undo) {
            send(client, &request).await?;
        }
        anyhow::Ok(())
    };
    let Err(error) = saving.await else { return Ok(()) };
    let mut kept = 0;
    for difference in done {
        if let Difference::Integration(name, _) = *difference
            && !may_be_in_use
            && !present.integrations.contains_key(name)
            && client.delete_integration(name).await.is_ok()
        {
            continue;
        }
        remark(&format!("done: {}", difference.with_values(present)));
        kept += 1;
    }
    Err(if kept == 0 { error } else { error.context(format!("stopped after {kept} of {} changes", differences.len())) })
}

pub(super) async fn import(arguments: &ImportArguments, format: Format) -> Result<()> {
    let text = read_text(&arguments.file, FILE_BYTES_MAX)?;
    let mut wanted = RoutesFile::parse(&text).with_context(|| arguments.file.display().to_string())?;
    let client = connect(&arguments.connection)?;
    let present = RoutesFile::of(&client).await?;
    wanted.check(&client, &present).await.context("nothing was imported")?;
    let left_out = wanted.keep_protected(&present, arguments).context("nothing was imported")?;
    let differences = differences(&present, &wanted, arguments.prune);
    let mut items = planned(&differences).context("nothing was imported")?;
    items.is_for_old_node = !differences.is_empty() && is_old_node(&client).await;
    match items.check(&client, &arguments.undo.allow_undo, false).await {
        // Roles that cannot import can still see the differences.
        Err(error) if arguments.dry_run => remark(&format!("the import would change nothing: {error}")),
        checked => checked.context("nothing was imported")?,
    }
    let changes: Vec<_> = differences.iter().map(|difference| difference.with_values(&present)).collect();
    if !arguments.dry_run {
        save(&client, &present, &differences, &items, &arguments.undo.allow_undo).await?;
    } else if items.has_dependent_routes() {
        remark("only the import itself can check the removals, and the routes that need a new private key");
    }
    for (name, request) in wanted.integrations.iter().filter(|(name, _)| !present.integrations.contains_key(*name)) {
        let Some(Service::Site(site)) = &request.service else { continue };
        if request.password.is_none() && request.secrets.is_empty() && site.user.is_some() {
            remark(&format!("{name} needs its secret: flotilla site set {name} --secret-stdin"));
        }
        if request.secrets.is_empty() && site.proxy_user.is_some() {
            remark(&format!(
                "{name} needs a password for its proxy: flotilla site set {name} --secret-part proxy_password=-"
            ));
        }
    }
    if format == Format::Json {
        left_out.iter().for_each(|note| remark(note));
    }
    let end = match (changes.is_empty(), left_out.is_empty()) {
        (true, true) => "the cluster already has everything in the file",
        (false, true) if !arguments.dry_run => "Done.",
        (false, false) if !arguments.dry_run => "Done, except for the values that were left out.",
        _ => "Nothing was changed.",
    };
    answer(format, &changes, |changes| [changes.as_slice(), &left_out, &[end.to_owned()]].concat().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_1_file_round_trips_in_both_formats() {
        let file = RoutesFile::parse(include_str!("../../../../../../docs/examples/routes.toml")).unwrap();
        assert_eq!((file.integrations.len(), file.all_routes().count()), (2, 2));
        let value = without_defaults(&file);
        assert_eq!(RoutesFile::parse(&value.to_string()).unwrap(), file);
        assert_eq!(RoutesFile::parse(&toml::to_string_pretty(&value).unwrap()).unwrap(), file);
        assert!(RoutesFile::parse("").is_err(), "with --prune, an empty file would remove everything");
    }
}
