//! *Expiry* and *Access review*: everything that expires, and everybody who can log in.

use actix_web::web;
use askama::Template;
use flotilla_api::{AccessQuery, ExpiryQuery, ExpiryView, LoginReview, LoginState, from_ms};
use flotilla_model::Integration;
use flotilla_model::reviews::UnusedRule;
use jiff::Timestamp;
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::reviews::expiry::ExpiryKind;
use crate::resources::reviews::{access, expiry};
use crate::server::now_ms;
use crate::{Answer, Frame, Section, Visitor, filters, page};

const EXPIRY_PATH: &str = "/console/expiry";
const ACCESS_PATH: &str = "/console/access";
const EXPIRY_COLUMNS: [&str; 9] =
    ["expires_at", "has_expired", "kind", "name", "detail", "fingerprint", "accounts", "owner_mail", "remedy"];
const ACCESS_COLUMNS: [&str; 15] = [
    "name",
    "kind",
    "account",
    "state",
    "credentials",
    "has_second_factor",
    "protocols",
    "networks",
    "rights",
    "created_at",
    "expires_at",
    "last_used_at",
    "last_use",
    "disables_at",
    "settings",
];

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/expiry").get(expiries)).service(web::resource("/access").get(logins));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    days: String,
    kind: String,
    account: String,
    group: String,
}

impl Filter {
    fn days(&self) -> Result<Option<u64>, ApiError> {
        let days = filled(&self.days).map(|text| text.parse::<u64>()).transpose();
        days.map_err(|_| ApiError::invalid("days", "give a whole number of days"))
    }
}

#[derive(Template)]
#[template(path = "expiry.html")]
struct ExpiryPage {
    frame: Frame,
    filter: Filter,
    days: u64,
    kinds: [ExpiryKind; ExpiryKind::ALL.len()],
    missing_mail: Option<&'static str>,
    items: Vec<ExpiryView>,
    pager: Pager,
}

pub(super) fn kind_title(item: &ExpiryView) -> &'static str {
    ExpiryKind::ALL.into_iter().find(|kind| kind.name() == item.kind).map_or("", ExpiryKind::title)
}

impl ExpiryPage {
    fn title(&self, item: &ExpiryView) -> &'static str {
        kind_title(item)
    }

    fn tone(&self, item: &ExpiryView) -> &'static str {
        if item.is_renewed && item.days_left > 0 { "ok" } else { super::certificates::tone_of(item.days_left as i64) }
    }

    /// The page on which the item is renewed, if the visitor may open it.
    fn link(&self, item: &ExpiryView) -> Option<String> {
        let path = match (item.integration.as_deref(), &item.administrator, item.accounts.first()) {
            (None, _, Some(account)) if *account == item.name => format!("accounts/{account}"),
            (None, _, Some(account)) => format!("accounts/{account}/logins/{}", item.name),
            _ if self.frame.is_delegate => return None,
            (Some(Integration::PGP_KEY), ..) => "keys".to_owned(),
            (Some(Integration::AS2_PARTNER | Integration::AS2_IDENTITY), ..) => "as2".to_owned(),
            (Some(Integration::SITE), ..) => "sites".to_owned(),
            (Some(_), ..) => "integrations".to_owned(),
            (None, Some(administrator), _) => format!("administrators/{administrator}"),
            (None, None, None) if item.name.starts_with("webhook ") => "routes".to_owned(),
            (None, None, None) => "certificates".to_owned(),
        };
        Some(format!("/console/{path}"))
    }
}

fn expiry_cells(item: ExpiryView) -> [String; 9] {
    [
        item.expires_at.to_string(),
        item.has_expired.to_string(),
        item.kind,
        item.name,
        item.detail,
        item.fingerprint.unwrap_or_default(),
        item.accounts.join(" "),
        item.owner_mail.join(" "),
        item.remedy,
    ]
}

async fn expiries(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let days = filter.days()?.unwrap_or(ExpiryQuery::DAYS_DEFAULT);
    let kind = filled(&filter.kind);
    let account = filled(&filter.account);
    let group = filled(&filter.group);
    let query = ExpiryQuery { within_days: Some(days), kind, account, group, ..ExpiryQuery::default() };
    let found = expiry::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        return table("expiry", EXPIRY_COLUMNS, found.items.into_iter().map(expiry_cells));
    }
    Ok(page(&ExpiryPage {
        frame: visitor.frame("Expiry", Section::Expiry),
        filter,
        days,
        kinds: ExpiryKind::ALL,
        missing_mail: expiry::missing_mail(&visitor.admin.view().state).filter(|_| !visitor.is_delegate()),
        pager: list.pager(EXPIRY_PATH, "time", found.total),
        items: found.items,
    }))
}

#[derive(Template)]
#[template(path = "access_review.html")]
struct AccessPage {
    frame: Frame,
    filter: Filter,
    recorded_since: Option<Timestamp>,
    partner_days: u64,
    administrator_days: u64,
    logins: Vec<LoginReview>,
    pager: Pager,
}

impl AccessPage {
    fn link(&self, row: &LoginReview) -> String {
        match &row.account {
            None => format!("/console/administrators/{}", row.name),
            Some(account) if row.kind == Integration::AS2_PARTNER => format!("/console/accounts/{account}"),
            Some(account) => format!("/console/accounts/{account}/logins/{}", row.name),
        }
    }

    fn is_enabled(&self, row: &LoginReview) -> bool {
        row.state == LoginState::Enabled
    }
}

fn access_cells(row: LoginReview) -> [String; 15] {
    let time = |at: Option<Timestamp>| at.map(|at| at.to_string()).unwrap_or_default();
    [
        row.name,
        row.kind,
        row.account.unwrap_or_default(),
        row.state.to_string(),
        row.credentials.join(", "),
        row.has_second_factor.to_string(),
        row.protocols.join(" "),
        row.networks.join(", "),
        row.rights.join(", "),
        time(row.created_at),
        time(row.expires_at),
        time(row.last_used_at),
        row.last_use,
        time(row.disables_at),
        row.settings.join(", "),
    ]
}

async fn logins(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let only = filled(&filter.kind);
    let account = filled(&filter.account);
    let group = filled(&filter.group);
    let query = AccessQuery { only, account, group, unused_days: filter.days()?, ..AccessQuery::default() };
    let found = access::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        return table("access-review", ACCESS_COLUMNS, found.items.into_iter().map(access_cells));
    }
    let state = visitor.admin.view().state;
    let rule = UnusedRule::of(&state);
    Ok(page(&AccessPage {
        frame: visitor.frame("Access review", Section::Access),
        filter,
        recorded_since: state.reviews.uses_recorded_since_ms(now_ms()).map(from_ms),
        partner_days: rule.partner_days,
        administrator_days: rule.administrator_days,
        pager: list.pager(ACCESS_PATH, "", found.total),
        logins: found.items,
    }))
}
