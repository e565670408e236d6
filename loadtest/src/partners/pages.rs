//! Measures the console's pages that grow with the number of partners, as a logged-in administrator.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{BASE_PATH, CurrentSession};
use flotilla_local_cluster::wait_until;
use serde_json::json;

use super::deadlines::EXPECTATION;
use super::setup::{SHARED_ROUTE, SHARED_SCHEDULE};
use super::{GROUP, PartnersArguments, account};
use crate::collector::Collector;
use crate::statistics::Figure;
use crate::testbed::{PASSWORD, Testbed};

const ADMINISTRATOR: &str = "reader";
/// In a form, this stands for the value that the page has in its field `base`.
const BASE: &str = "BASE";
const PATIENCE: Duration = Duration::from_secs(60);

/// A page, and a text that it has only if it shows the partners' data.
struct ConsolePage {
    name: &'static str,
    path: String,
    /// The fields to post, for a page that answers a form.
    form: Option<String>,
    shows: String,
}

fn pages() -> Vec<ConsolePage> {
    let first = account(0);
    let page = |name: &'static str, path: &str, shows: &str| ConsolePage {
        name,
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
        page("report for the group", &format!("report?group={GROUP}"), &first),
    ]
}

struct ConsoleSession {
    client: reqwest::Client,
    url: String,
    cookie: String,
    csrf: String,
}

impl ConsoleSession {
    async fn open(testbed: &Testbed) -> Result<Self> {
        let add = ["admin", "add", ADMINISTRATOR, "--role", "administrator", "--password-stdin"];
        testbed.cluster.command_with_input(0, &add, &format!("{PASSWORD}\n")).await?;
        let (client, url) = (testbed.client()?, testbed.node(0).admin_url());
        let login = json!({ "name": ADMINISTRATOR, "password": PASSWORD });
        let answer = wait_until("the administrator is logged in", PATIENCE, async || {
            Ok(Some(client.post(format!("{url}{BASE_PATH}/sessions")).json(&login).send().await?.error_for_status()?))
        })
        .await?;
        let header = answer.headers().get("set-cookie").context("the login set no cookie")?.to_str()?;
        let cookie = header.split(';').next().unwrap_or_default().to_owned();
        let csrf = answer.json::<CurrentSession>().await?.csrf_token;
        Ok(Self { client, url, cookie, csrf })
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
        let (status, text) = (answer.status(), answer.text().await?);
        let took_ms = begun.elapsed().as_secs_f64() * 1000.0;
        ensure!(
            status.is_success() && text.contains(&page.shows),
            "the page {} ({status}) lacks {}",
            page.path,
            page.shows
        );
        Ok((took_ms, text.len()))
    }
}

/// The first request counts too, because an operator often opens a page only once.
pub(super) async fn measure(testbed: &Testbed, arguments: &PartnersArguments, collector: &mut Collector) -> Result<()> {
    let session = ConsoleSession::open(testbed).await?;
    for page in pages() {
        let mut loads = Vec::new();
        for _ in 0..arguments.runs {
            loads.push(session.load(&page).await?);
        }
        collector.add_of(format!("page: {}", page.name), "ms", &loads, |(took_ms, _)| *took_ms);
        let largest = loads.iter().map(|(_, bytes)| *bytes).max().unwrap_or_default();
        collector.add(Figure::of("  … size", "kB", vec![largest as f64 / 1000.0]));
    }
    Ok(())
}
