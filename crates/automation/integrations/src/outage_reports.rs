//! The events `site.down` and `site.up`: one of each for an outage, however many files it concerns.

use flotilla_clock::from_ms;
use flotilla_model::{
    AccountName, Command, EventKey, IntegrationName, KindName, NewEvent, NodeId, OutageNews, Payload, PublishEvents,
    SiteOutage, State,
};
use serde_json::json;

use crate::SiteAvailability;
use crate::availability::time_in_words;
use crate::site_lines::outage_command;

pub const SITE_DOWN: &str = "site.down";
pub const SITE_UP: &str = "site.up";

/// A shorter outage, such as a restart of the server, is not reported, unless `retry_for` is shorter too.
const REPORTED_AFTER_MS: u64 = 60_000;
/// A site may accept a login and then fail again. So an outage is over only when its line is empty, or after this time.
const CLOSED_AFTER_MS: u64 = 60_000;

/// The commands that publish the beginning or the end of an outage, and record that. They belong in one log entry.
#[derive(Debug)]
pub struct OutageReport {
    pub site: IntegrationName,
    /// `None` for the end of an outage that was too short to be reported.
    pub text: Option<String>,
    pub commands: Vec<Command>,
}

pub fn outage_reports(state: &State, node: NodeId, now_ms: u64) -> impl Iterator<Item = OutageReport> {
    state.integrations.site_states().iter().filter_map(move |(name, row)| {
        let outage = row.outage.as_ref().filter(|outage| !outage.is_closed)?;
        let site = || SiteAvailability::of(state, name, now_ms);
        let (news, notice) = match outage.ended_ms {
            None if outage.refusal.is_some() && !outage.is_refusal_reported => {
                (OutageNews::RefusalReported { number: outage.number }, Some(refusal(&site(), outage)))
            }
            None if !outage.is_reported && has_lasted(outage, site) => {
                (OutageNews::Reported { number: outage.number }, Some(beginning(&site(), outage)))
            }
            Some(ended_ms) if !state.queue.has_line(name) || ended_ms + CLOSED_AFTER_MS <= now_ms => {
                let notice = outage.is_reported.then(|| end(&site(), outage, ended_ms));
                (OutageNews::Closed { number: outage.number }, notice)
            }
            _ => return None,
        };
        let published = notice.as_ref().map(|notice| notice.events(state, &site(), outage, node, now_ms));
        let mut commands = published.unwrap_or_default();
        commands.push(outage_command(state, name, node, news, now_ms));
        Some(OutageReport { site: name.clone(), text: notice.map(|notice| notice.text), commands })
    })
}

fn has_lasted<'a>(outage: &SiteOutage, site: impl Fn() -> SiteAvailability<'a>) -> bool {
    let length_ms = outage.failed_ms.saturating_sub(outage.since_ms);
    length_ms >= REPORTED_AFTER_MS || (length_ms > 0 && site().is_time_up(0))
}

struct Notice {
    kind: &'static str,
    /// Tells the notices of one outage apart.
    occasion: &'static str,
    title: String,
    text: String,
}

fn beginning(site: &SiteAvailability<'_>, outage: &SiteOutage) -> Notice {
    let (name, since) = (site.name, time_in_words(outage.since_ms));
    let effect = match &site.settings.retry_for {
        Some(time) => {
            let line = site.line_length().in_words().map(|line| format!(" Now {line}.")).unwrap_or_default();
            format!("Each file waits for up to {time}, and is sent when the site answers again.{line}")
        }
        None => {
            "The site is not set to wait for the end of an outage, so its files fail when their retries are used up."
                .to_owned()
        }
    };
    let text = format!("{name} has been down since {since}: {}. {effect}", outage.reason);
    Notice { kind: SITE_DOWN, occasion: "down", title: format!("{name} is down"), text }
}

fn refusal(site: &SiteAvailability<'_>, outage: &SiteOutage) -> Notice {
    let (name, since) = (site.name, time_in_words(outage.since_ms));
    let line = site.line_length().in_words().map(|line| format!(" Now {line}.")).unwrap_or_default();
    let text = format!(
        "{name} has been down since {since}, and waiting will probably not help: {}. \
         Confirm the change with the partner, and correct the site.{line}",
        outage.refusal.as_deref().unwrap_or_default()
    );
    Notice { kind: SITE_DOWN, occasion: "refused", title: format!("{name} is down, and needs an operator"), text }
}

fn end(site: &SiteAvailability<'_>, outage: &SiteOutage, ended_ms: u64) -> Notice {
    let (name, since, until) = (site.name, time_in_words(outage.since_ms), time_in_words(ended_ms));
    let line = site.line_length().in_words().map(|line| format!(" Now {line}.")).unwrap_or_default();
    let text = format!(
        "{name} answers again. It was down from {since} until {until}.{line} \
         Files that have failed meanwhile need a retry: 'flotilla queue causes' lists them."
    );
    Notice { kind: SITE_UP, occasion: "up", title: format!("{name} answers again"), text }
}

impl Notice {
    /// One event for each account that has a route for the kind.
    fn events(
        &self,
        state: &State,
        site: &SiteAvailability<'_>,
        outage: &SiteOutage,
        node: NodeId,
        now_ms: u64,
    ) -> Vec<Command> {
        let Ok(kind) = KindName::parse(self.kind) else { return Vec::new() };
        let data = json!({
            "site": site.name,
            "down_since": from_ms(outage.since_ms).to_string(),
            "down_until": outage.ended_ms.map(|ended_ms| from_ms(ended_ms).to_string()),
            "reason": outage.reason,
            "waiting_files": site.line_length().files,
            "title": self.title,
            "text": self.text,
        });
        // The key keeps a second primary from publishing the event again.
        let idempotency_key =
            EventKey::parse(&format!("site {} {} {}", self.occasion, site.name, outage.since_ms)).ok();
        let event = NewEvent { idempotency_key, ..NewEvent::new(kind, Payload::new(data.to_string().as_bytes())) };
        let routes = state.routes.kind_routes().iter().filter(|((_, kind), _)| kind.as_str() == self.kind);
        let publish = |account: &AccountName| {
            Command::Queue(PublishEvents { account: account.clone(), node, events: vec![event.clone()], now_ms })
        };
        routes.map(|((account, _), _)| publish(account)).collect()
    }
}
