//! The tour's web server, with the controls and the mailbox.
//!
//! Every address begins with a secret key. Other web pages and other users of the machine lack it, so they can neither read the
//! passwords nor press a button.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::middleware::DefaultHeaders;
use actix_web::web::{self, Data, Path, ServiceConfig};
use actix_web::{HttpResponse, guard};
use anyhow::{Context, Result, anyhow};
use askama::Template;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::identity::is_same_secret;
use super::journal::Receiver;
use super::mail::ReceivedMail;
use super::tour_page::TourPage;
use super::{Bank, NodeOrder, ProcessAction, ports, receiver, traffic};

const STYLE: &str = include_str!("../../../assets/tour.css");
const SCRIPT: &str = include_str!("../../../assets/tour.js");
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The effects of the visitor's buttons in this run.
#[derive(Clone, Default)]
pub(super) struct TourProgress {
    pub(super) killed_primary: Option<u16>,
    last_kill: Option<Instant>,
    pub(super) is_warehouse_up: bool,
    pub(super) balance: Option<DayBalance>,
}

#[derive(Clone)]
pub(super) struct DayBalance {
    pub(super) time: String,
    pub(super) verdict: String,
    pub(super) files: u64,
}

pub(super) fn serve(bank: &Arc<Bank>) -> Result<()> {
    let key = bank.identity.tour_key.clone();
    ports::serve_https(bank, bank.ports.tour, move |config| routes(config, key.clone()))
}

fn routes(config: &mut ServiceConfig, key: String) {
    let has_key = guard::fn_guard(move |request| {
        request.head().uri.path().split('/').nth(1).is_some_and(|segment| is_same_secret(segment, &key))
    });
    let headers = DefaultHeaders::new()
        .add(("content-security-policy", POLICY))
        .add(("referrer-policy", "no-referrer"))
        .add(("x-content-type-options", "nosniff"))
        .add(("cache-control", "no-store"));
    let scope = web::scope("/{key}")
        .guard(has_key)
        .route("", web::get().to(|bank: Data<Bank>| async move { after_button(&bank, Ok(())) }))
        .route("/", web::get().to(show_tour))
        .route("/mailbox", web::get().to(show_mailbox))
        .route("/counts", web::get().to(show_counts))
        .route("/tour.css", web::get().to(|| asset("text/css", STYLE)))
        .route("/tour.js", web::get().to(|| asset("text/javascript", SCRIPT)))
        .route("/{button}", web::post().to(press));
    config.service(scope.wrap(headers)).default_service(web::to(show_hint));
}

async fn asset(content_type: &'static str, text: &'static str) -> HttpResponse {
    HttpResponse::Ok().content_type(content_type).body(text)
}

async fn show_hint() -> HttpResponse {
    HttpResponse::NotFound()
        .content_type("text/plain")
        .body("Open the tour's full address, which the demo has printed.")
}

fn html(status: StatusCode, page: &impl Template) -> HttpResponse {
    match page.render() {
        Ok(text) => HttpResponse::build(status).content_type("text/html; charset=utf-8").body(text),
        Err(error) => HttpResponse::InternalServerError().body(error.to_string()),
    }
}

async fn show_tour(bank: Data<Bank>) -> HttpResponse {
    *bank.traffic.watched_at.lock() = Some(Instant::now());
    html(StatusCode::OK, &TourPage::read(&bank).await)
}

async fn show_counts(bank: Data<Bank>) -> HttpResponse {
    let journal = bank.journal.lock();
    HttpResponse::Ok().json(json!({
        "acknowledged": journal.acknowledged(),
        "host": journal.counts(Receiver::Host),
        "warehouse": journal.counts(Receiver::Warehouse),
    }))
}

#[derive(Template)]
#[template(path = "demo/mailbox.html")]
struct MailboxPage {
    mails: Vec<ShownMail>,
}

struct ShownMail {
    mail: Arc<ReceivedMail>,
    words: Vec<MailWord>,
}

/// A word with the white space that follows it.
struct MailWord {
    text: String,
    link: Option<String>,
}

async fn show_mailbox(bank: Data<Bank>) -> HttpResponse {
    let mut mails = Vec::new();
    for mail in bank.mailbox.newest_first() {
        let words = mail.text.replace('\r', "").split_inclusive([' ', '\n']).map(|text| word(&bank, text)).collect();
        mails.push(ShownMail { mail, words });
    }
    html(StatusCode::OK, &MailboxPage { mails })
}

/// Only addresses of the demo become links. A link to one node's console leads to the common address, because that node may be down.
fn word(bank: &Bank, text: &str) -> MailWord {
    let address = text.strip_prefix('<').and_then(|rest| rest.split('>').next()).unwrap_or(text).trim_end();
    let path = bank.nodes.all.iter().find_map(|node| address.strip_prefix(node.admin_url.as_str())?.strip_prefix('/'));
    let link = match path {
        Some(path) => Some(format!("https://{}/{path}", bank.ports.console)),
        None => address.starts_with(&format!("https://{}/", bank.ports.partners)).then(|| address.to_owned()),
    };
    MailWord { text: text.to_owned(), link }
}

#[derive(Template)]
#[template(path = "demo/failure.html")]
struct ButtonFailure {
    reason: String,
}

async fn press(bank: Data<Bank>, path: Path<(String, String)>) -> HttpResponse {
    let bank = bank.into_inner();
    let (_, button) = path.into_inner();
    let result = match button.split_once('-') {
        Some(("kill", "primary") | ("start", "warehouse") | ("close", "day")) if !bank.nodes.has_majority() => {
            Err(anyhow!("too few nodes are running; start the others under Nodes"))
        }
        Some(("kill", "primary")) => kill_primary(&bank).await,
        Some(("start", "warehouse")) => start_warehouse(&bank).await,
        Some(("close", "day")) => close_day(&bank).await,
        Some(("kill", number)) => order(&bank, ProcessAction::Kill, number).await,
        Some(("start", number)) => order(&bank, ProcessAction::Start, number).await,
        _ => return show_hint().await,
    };
    after_button(&bank, result)
}

fn after_button(bank: &Bank, result: Result<()>) -> HttpResponse {
    match result {
        Ok(()) => {
            HttpResponse::SeeOther().insert_header(("location", format!("/{}/", bank.identity.tour_key))).finish()
        }
        Err(error) => html(StatusCode::CONFLICT, &ButtonFailure { reason: format!("{error:#}") }),
    }
}

async fn order(bank: &Bank, action: fn(usize) -> ProcessAction, number: &str) -> Result<()> {
    let wanted = number.parse::<u16>().ok();
    let index = bank.nodes.all.iter().position(|node| Some(node.number) == wanted);
    let action = action(index.with_context(|| format!("the demo has no node {number}"))?);
    let (done, result) = oneshot::channel();
    bank.orders.send(NodeOrder { action, done }).await.ok().context("the demo is shutting down")?;
    result.await.context("the demo is shutting down")?
}

async fn kill_primary(bank: &Bank) -> Result<()> {
    const DOUBLE_CLICK: Duration = Duration::from_secs(2);
    let is_double_click = || bank.tour.lock().last_kill.is_some_and(|at| at.elapsed() < DOUBLE_CLICK);
    if is_double_click() {
        return Ok(());
    }

    let status = bank.nodes.status().await?;
    let primary = status.nodes.iter().find(|node| Some(node.node) == status.primary);
    let primary = primary.and_then(|primary| bank.nodes.all.iter().find(|node| node.admin_url == primary.admin_url));
    let number = primary.context("the cluster has no primary; start the nodes that are down")?.number;
    if is_double_click() {
        return Ok(());
    }

    // A second click cancels this request, so the progress is noted first.
    let earlier = bank.tour.lock().killed_primary.replace(number);
    bank.tour.lock().last_kill = Some(Instant::now());
    let result = order(bank, ProcessAction::Kill, &number.to_string()).await;
    result.inspect_err(|_| bank.tour.lock().killed_primary = earlier)
}

async fn start_warehouse(bank: &Arc<Bank>) -> Result<()> {
    if !bank.tour.lock().is_warehouse_up {
        receiver::serve(bank, Receiver::Warehouse)?;
        bank.tour.lock().is_warehouse_up = true;
    }
    // The end of a pause brings the next attempt forward. The cluster would otherwise need up to a minute to notice the site.
    let reason = json!({ "reason": "the demo is starting the warehouse" });
    // A pause that reports a failure may still have taken effect.
    let _ = bank.nodes.send_to_any(Method::POST, "integrations/warehouse/pause", |request| request.json(&reason)).await;
    let resume = bank.nodes.send_to_any(Method::POST, "integrations/warehouse/resume", |request| request);
    resume.await.context("the warehouse is running, but may be paused; check its page under Sites")?;
    Ok(())
}

async fn close_day(bank: &Bank) -> Result<()> {
    let report: Value = bank.nodes.get("reports/reconciliation?day=today").await?;
    let balance = DayBalance {
        time: traffic::now().strftime("%H:%M:%S UTC").to_string(),
        verdict: report["verdict"].as_str().context("the reconciliation has no verdict")?.to_owned(),
        files: report["files"]["count"].as_u64().context("the reconciliation has no count")?,
    };
    bank.tour.lock().balance = Some(balance);
    Ok(())
}
