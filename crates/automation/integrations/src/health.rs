//! Tracks whether this node can reach each service. Health is recorded at each use, probed in the background, and tested on request. A
//! site's state is cluster-wide.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Display;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_integration_core::{Check, Health};
use flotilla_model::{FailureText, Integration, IntegrationName};
use flotilla_settings::Service;
use futures::future::join_all;

use crate::site_logins::trouble;
use crate::{Services, detail, edges_of};

const PROBE_EVERY: Duration = Duration::from_secs(60);
/// Keys are checked rarely, because reading a key verifies its signatures and there may be thousands of keys.
const KEYS_EVERY: Duration = Duration::from_secs(3600);
/// How long a node remembers the failure of a site or an AS2 partner. They are never probed, because partners block repeated attempts.
const SITE_FAILURE_LIFE: Duration = Duration::from_secs(15 * 60);
/// The number of probes per round. The rest follow in the next round.
const PROBES_MAX: usize = 32;

type TestResult = Result<String, Box<dyn Error + Send + Sync>>;

impl Services {
    /// Records whether an integration responded.
    pub fn note<T, E: Display>(&self, name: &str, result: &Result<T, E>) {
        let Ok(name) = IntegrationName::parse(name) else { return };
        if let Some(row) = self.log.view().state.integrations.get(&name) {
            self.used.lock().insert(name.clone(), (row.version, Instant::now()));
            self.health.note(&name, result);
        }
    }

    /// The health of the integrations that have been used with their current settings.
    pub fn health(&self) -> BTreeMap<IntegrationName, Health> {
        let state = self.log.view().state;
        let mut used = self.used.lock();
        used.retain(|name, (version, at)| {
            let is_probed =
                |row: &Integration| ![Integration::SITE, Integration::AS2_PARTNER].contains(&row.kind.as_str());
            let is_recent = |row: &Integration| is_probed(row) || at.elapsed() < SITE_FAILURE_LIFE;
            state.integrations.get(name).is_some_and(|row| row.version == *version && is_recent(row))
        });
        self.health.keep(|name| used.contains_key(name));
        let mut all = self.health.all();
        let is_site =
            |name: &IntegrationName| state.integrations.get(name).is_some_and(|row| row.kind == Integration::SITE);
        all.iter_mut().filter(|(name, _)| is_site(name)).for_each(|(_, health)| health.failure = None);
        for (name, row) in state.integrations.site_states().iter().filter(|(name, _)| is_site(name)) {
            all.entry(name.clone()).or_default().failure = trouble(name, row);
        }
        all
    }

    /// Probes the services that have not been used for a while.
    pub async fn probe(&self) {
        self.drop_removed();
        let state = self.log.view().state;
        let is_due = |(name, row): &(&IntegrationName, &Integration)| {
            let every = if row.kind == Integration::PGP_KEY { KEYS_EVERY } else { PROBE_EVERY };
            self.used.lock().get(name).is_none_or(|(version, at)| *version != row.version || at.elapsed() >= every)
        };
        let kinds =
            [Integration::SCANNER, Integration::MAIL, Integration::TRACKING, Integration::STORE, Integration::PGP_KEY];
        let due: Vec<_> = kinds
            .into_iter()
            .flat_map(|kind| state.integrations.of_kind(kind))
            .filter(is_due)
            .take(PROBES_MAX)
            .map(|(name, row)| self.probe_one(name, row))
            .collect();
        join_all(due).await;
    }

    async fn probe_one(&self, name: &IntegrationName, row: &Integration) {
        match self.scanner(name.as_str()) {
            Ok(scanner) => self.note(name.as_str(), &scanner.probe().await),
            Err(_) => drop(self.test(name, row).await),
        }
    }

    /// Tests each server of an integration with a real operation.
    pub async fn test(&self, name: &IntegrationName, row: &Integration) -> Vec<Check> {
        let servers = if row.urls.is_empty() { vec![String::new()] } else { row.urls.clone() };
        let check = |server: String| async move {
            let started = Instant::now();
            let result = self.test_server(name, row, &server).await.map_err(FailureText::of);
            Check { server, result, took_ms: started.elapsed().as_millis() as u64 }
        };
        let checks = join_all(servers.into_iter().map(check)).await;
        if let Some(best) = checks.iter().min_by_key(|check| check.result.is_err()) {
            self.note(name.as_str(), &best.result);
        }
        checks
    }

    /// Repeats the successful `checks` through each Edge alone. They have used only the first Edge that works, and a partner that does not
    /// admit the others would otherwise be noticed only during an outage.
    pub async fn test_each_edge(&self, name: &IntegrationName, row: &Integration, checks: &[Check]) -> Vec<Check> {
        let name = name.as_str();
        let edges = edges_of(row);
        let mut further = Vec::new();
        if edges.len() < 2 {
            return further;
        }
        for Check { server, result, .. } in checks {
            if result.is_err() || server.is_empty() {
                continue;
            }
            for edge in &edges {
                let started = Instant::now();
                let tested = if row.kind == Integration::SITE {
                    self.test_site_through(name, server, edge).await.map_err(|error| error.to_string())
                } else {
                    let only = std::slice::from_ref(edge);
                    self.test_as2_partner(name, server, only).await.map_err(|error| error.to_string())
                };
                let through = |text: String| format!("through {edge}: {text}");
                let result = tested.map(through).map_err(|text| through(text).into());
                let took_ms = started.elapsed().as_millis() as u64;
                further.push(Check { server: server.clone(), result, took_ms });
            }
        }
        further
    }

    async fn test_server(&self, key: &IntegrationName, row: &Integration, url: &str) -> TestResult {
        let name = key.as_str();
        match Service::of(row).ok_or("its settings cannot be read")? {
            Service::Site(_) => return Ok(self.test_site(name, url).await?),
            Service::Scanner(_) => return Ok(self.scanner(name)?.test(url).await?),
            Service::Mail(_) => return Ok(self.mailer(name)?.test(url).await?),
            Service::Tracking(_) => return Ok(self.tracker(name)?.test(url).await?),
            Service::Store(store) => {
                let (_, site) = self.row(Integration::SITE, &store.site)?;
                self.site(&store.site)?.test(site.urls.first().map_or("", String::as_str)).await?;
            }
            Service::PgpKey(_) => self.check_key(key, row)?,
            Service::Calendar(_) => {}
            Service::As2Partner(partner) => return self.test_as2_partner(name, url, &partner.edges).await,
            Service::As2Identity(_) => drop(self.as2_identity(name)?),
        }
        Ok(detail(&self.log.view().state, key, row).unwrap_or_default())
    }

    fn check_key(&self, name: &IntegrationName, row: &Integration) -> Result<(), Box<dyn Error + Send + Sync>> {
        let key = self.public_key(name.as_str())?;
        let near = self.expiries_of(name, row).into_iter().find(|one| one.is_near(now_ms()));
        match near.and_then(|one| one.problem(now_ms())) {
            _ if key.is_revoked() => Err("the key is revoked".into()),
            Some(warning) => Err(warning.problem.into()),
            None => Ok(key.check_usable(now_ms())?),
        }
    }
}
