//! Measures the console's pages that grow with the number of partners, as a logged-in administrator.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{BASE_PATH, CurrentSession};
use flotilla_local_cluster::wait_until;
use serde_json::json;

use super::deadlines::EXPECTATION;
use super::setup::{SHARED_ROUTE, SHARED_SCHEDULE};
use super::{GROUP, account};
use crate::collector::{Collector, progress};
use crate::statistics::Figure;
use crate::testbed::{PASSWORD, Testbed};

const ADMINISTRATOR: &str = "reader";
/// In a form, this stands for the value that the page has in its field `base`.
const BASE: &str = "BASE";
const PATIENCE: Duration = Duration::from_secs(60);
const GOAL_BYTES: usize = 300_000;
const GOAL_MS: f64 = 1000.0;

/// A page, and a text that it has only if it shows the partners' data.
pub(super) struct ConsolePage {
    name: String,
    path: String,
    /// The fields to post, for a page that answers a form.
    form: Option<String>,
    shows: String,
}

impl ConsolePage {
    /// A page without a known text.
    pub(super) fn at(name: String, path: String) -> Self {
        Self { name, path, form: None, shows: String::new() }
    }
}

fn pages() -> Vec<ConsolePage> {
    let first = account(0);
    let page = |name: &'static str, path: &str, shows: &str| ConsolePage {
        name: name.to_owned(),
        path: path.to_owned(),
        form: None,
        shows: shows.to_owned(),
    };
    let expectation = format!("group={GROUP}&name=new&kind=arrive&by=06:00&days=mon&do=review");
    let route = format!(
        "shared=true&kind=file.received&name=new&groups={GROUP}&kind.0=rename&name.0=%7Bpartner.number%7D-%7Bname%7D&do=review"
    );
    let common = format!("base={BASE}&name=new&group.0={GROUP}&own.way=password&variables=number%3Dx&do=review");
    let copy = format!("{common}&like={first}");
    let partner = format!(
        "{common}&folder.0.row=on&folder.0.path=in&folder.0.direction=send&folder.0.route=forward&folder.0.to=%7Bpartner.site%7D\
        &folder.0.by=06:00&site.url=127.0.0.1&site.user=us&site.password=theirs"
    );
    vec![
        page("overview", "overview", "expected-files?state=met"),
        page("partners", "accounts", &first),
        page("partners, by last file", "accounts?sort=-last", "/console/files/"),
        page("search for a partner", &format!("accounts?name={first}"), &format!("accounts/{first}")),
        page("set-up of a partner", &format!("accounts/{first}"), SHARED_ROUTE),
        page("files of a partner", &format!("accounts/{first}/files"), ".csv"),
        page("activity of a partner", &format!("accounts/{first}/activity"), "Recent logins"),
        page("limits of a partner", &format!("accounts/{first}/limits"), "quota_mb"),
        page("changes of a partner", &format!("accounts/{first}/changes"), &format!("the partner {first}")),
        page("new partner", "new-partner", &format!("site-of-{first}")),
        ConsolePage { form: Some(partner), ..page("review of a new partner", "new-partner", "new-site") },
        ConsolePage { form: Some(copy), ..page("review of a copy", &format!("new-partner?like={first}"), EXPECTATION) },
        page("groups", "groups", &format!("groups/{GROUP}")),
        page("group", &format!("groups/{GROUP}"), &first),
        page("routes", "routes", SHARED_ROUTE),
        page("schedules", "schedules", SHARED_SCHEDULE),
        page("editor of an own route", &format!("routes/edit?account={first}"), &first),
        page("editor of the shared route", &format!("routes/edit?name={SHARED_ROUTE}"), "{partner.number}"),
        ConsolePage { form: Some(route), ..page("review of a shared route", "routes/edit", "Review, not saved") },
        page("expected files", "expected-files", EXPECTATION),
        page("expectations", "expectations", &first),
        page("owner of a new expectation", "expectations/new", &first),
        page("form of an expectation", &format!("expectations/edit?group={GROUP}"), "value=\"/in\""),
        ConsolePage { form: Some(expectation), ..page("review of an expectation", "expectations", "Next deadlines") },
        page("sites", "sites", &format!("site-of-{first}")),
        page("integrations", "integrations", &format!("site-of-{first}")),
        page("statistics", "statistics?sort=account", &first),
        page("search", "search?q=partner", &first),
        page("report for the group", &format!("report?group={GROUP}"), &first),
    ]
}

pub(super) struct ConsoleSession {
    client: reqwest::Client,
    url: String,
    cookie: String,
    csrf: String,
    runs: u64,
    /// The names of the pages that have missed the goals.
    too_large: Vec<String>,
    too_slow: Vec<String>,
}

impl ConsoleSession {
    pub(super) async fn open(testbed: &Testbed, runs: u64) -> Result<Self> {
        let add = ["admin", "add", ADMINISTRATOR, "--role", "administrator", "--password-stdin"];
        testbed.cluster.command_with_input(0, &add, &format!("{PASSWORD}\n")).await?;
        let client = testbed.client()?;
        let url = testbed.node(0).admin_url();
        let login = json!({ "name": ADMINISTRATOR, "password": PASSWORD });
        let answer = wait_until("the administrator is logged in", PATIENCE, async || {
            Ok(Some(client.post(format!("{url}{BASE_PATH}/sessions")).json(&login).send().await?.error_for_status()?))
        })
        .await?;
        let header = answer.headers().get("set-cookie").context("the login set no cookie")?.to_str()?;
        let cookie = header.split(';').next().unwrap_or_default().to_owned();
        let csrf = answer.json::<CurrentSession>().await?.csrf_token;
        Ok(Self { client, url, cookie, csrf, runs, too_large: Vec::new(), too_slow: Vec::new() })
    }

    /// Returns the milliseconds until the last byte, and the size.
    async fn load(&self, page: &ConsolePage) -> Result<(f64, usize)> {
        let url = format!("{}/console/{}", self.url, page.path);
        let request = match &page.form {
            None => self.client.get(url),
            Some(fields) => {
                let mut encoder = reqwest::Url::parse(&self.url)?;
                encoder.query_pairs_mut().append_pair("csrf", &self.csrf);
                let mut fields = fields.clone();
                if fields.contains(BASE) {
                    let form = self.client.get(&url).header("cookie", &self.cookie).send().await?.text().await?;
                    let base = form.split("name=\"base\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
                    fields = fields.replace(BASE, base.context("the page has no draft")?);
                }
                let body = format!("{}&{fields}", encoder.query().unwrap_or_default());
                self.client.post(url).header("content-type", "application/x-www-form-urlencoded").body(body)
            }
        };
        let begun = Instant::now();
        let answer = request.header("cookie", &self.cookie).timeout(PATIENCE).send().await?;
        let status = answer.status();
        let text = answer.text().await?;
        let took_ms = begun.elapsed().as_secs_f64() * 1000.0;
        ensure!(
            status.is_success() && text.contains(&page.shows),
            "the page {} ({status}) lacks {}",
            page.path,
            page.shows
        );
        Ok((took_ms, text.len()))
    }

    /// The HTML behind a link. `None` for a download, and for a page that this cluster's state does not allow.
    pub(super) async fn read(&self, path: &str) -> Result<Option<String>> {
        let request = self.client.get(format!("{}/console/{path}", self.url)).header("cookie", &self.cookie);
        let answer = request.timeout(PATIENCE).send().await?;
        let status = answer.status();
        ensure!(!status.is_server_error(), "the page {path} has failed with {status}");
        if !status.is_success() {
            progress(format!("not measured: {path} ({status})"));
            return Ok(None);
        }
        let headers = answer.headers();
        let is_html = headers.get("content-type").is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
        let is_page = is_html && !headers.contains_key("content-disposition");
        Ok(if is_page { Some(answer.text().await?) } else { None })
    }

    /// The first request counts too, because an operator often opens a page only once.
    pub(super) async fn measure(&mut self, page: &ConsolePage, collector: &mut Collector) -> Result<()> {
        let mut loads = Vec::new();
        for _ in 0..self.runs {
            loads.push(self.load(page).await?);
        }
        collector.add_of(format!("page: {}", page.name), "ms", &loads, |(took_ms, _)| *took_ms);
        let largest = loads.iter().map(|(_, bytes)| *bytes).max().unwrap_or_default();
        collector.add(Figure::of("  … size", "kB", vec![largest as f64 / 1000.0]));
        if largest > GOAL_BYTES {
            self.too_large.push(page.name.clone());
        }
        if loads.iter().any(|(took_ms, _)| *took_ms > GOAL_MS) {
            self.too_slow.push(page.name.clone());
        }
        Ok(())
    }

    /// Times depend on the machine, so only a size fails the benchmark.
    pub(super) fn check_goals(&self, collector: &mut Collector) -> Result<()> {
        collector.add(Figure::of("pages above one second", "", vec![self.too_slow.len() as f64]));
        for name in &self.too_slow {
            progress(format!("above one second: {name}"));
        }
        ensure!(self.too_large.is_empty(), "these pages exceed {GOAL_BYTES} bytes: {}", self.too_large.join(", "));
        Ok(())
    }
}

pub(super) async fn measure(session: &mut ConsoleSession, collector: &mut Collector) -> Result<()> {
    for page in pages() {
        session.measure(&page, collector).await?;
    }
    Ok(())
}
