//! The tab *Limits*: the settings of a partner that the tab *Set-up* does not have.

use actix_web::web;
use askama::Template;
use flotilla_api::{AccountChange, AccountView};
use flotilla_model::AccountName;
use serde::Deserialize;

use super::tabs::{PartnerTabs, find};
use super::{SentSettings, SettingInputs, keep_time_of_expiry, of_name, quota};
use crate::form::{Checks, new_password};
use crate::resources::accounts;
use crate::resources::configuration::set_up::permitted_groups;
use crate::server::{Body, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const ON_SET_UP: [&str; 8] = ["display_name", "contact", "notes", "groups", "folders", "site", "pgp_key", "variables"];
const OF_LOGINS: [&str; 7] = [
    "expires_at",
    "networks",
    "protocols",
    "is_keys_only",
    "requires_key_and_password",
    "is_logins_only",
    "code_protocols",
];
const OF_TRAFFIC: [&str; 2] = ["sessions_max", "bytes_per_second"];

#[derive(Template)]
#[template(path = "partner_limits.html")]
struct LimitsPage {
    frame: Frame,
    tabs: PartnerTabs,
    account: AccountView,
    may_edit: bool,
    logins: SettingInputs,
    traffic: SettingInputs,
    /// All other settings.
    files: SettingInputs,
}

impl LimitsPage {
    fn quota_megabytes(&self) -> String {
        self.account.quota_bytes.map_or_else(String::new, quota::megabytes)
    }

    fn shown(&self) -> String {
        [&self.logins, &self.traffic, &self.files]
            .into_iter()
            .flat_map(SettingInputs::names)
            .collect::<Vec<_>>()
            .join(" ")
    }
}

pub(super) async fn show(visitor: Visitor, name: web::Path<String>) -> Answer {
    let account = find(&visitor, &name).await?;
    let name = AccountName::parse(&account.name).ok();
    let inputs = |is_kept: &dyn Fn(&str) -> bool| SettingInputs::of(&account).only(is_kept);
    let is_of_files = |name: &str| ![&ON_SET_UP[..], &OF_LOGINS[..], &OF_TRAFFIC[..]].concat().contains(&name);
    // A delegate may set none of these.
    let is_offered = |name: &str| !visitor.is_delegate() || name == "rights";
    Ok(page(&LimitsPage {
        frame: visitor.frame(account.name.clone(), Section::Accounts),
        tabs: PartnerTabs::new(&visitor, &account.name, "/limits"),
        may_edit: visitor.administer_of().is_ok_and(|guard| permitted_groups(&guard, name.as_ref()).is_ok()),
        logins: inputs(&|name| OF_LOGINS.contains(&name)),
        traffic: inputs(&|name| OF_TRAFFIC.contains(&name)),
        files: inputs(&|name| is_of_files(name) && is_offered(name)).with_scanners(&visitor),
        account,
    }))
}

/// A change to an account. Settings that the form omits stay unchanged.
#[derive(Deserialize)]
pub(super) struct LimitsChange {
    version: u64,
    #[serde(default)]
    password: String,
    is_enabled: Option<bool>,
    quota_mb: Option<String>,
    quota_files: Option<String>,
    /// Whether the form has the fields of all settings, as on pages of the previous release.
    #[serde(default)]
    has_settings: bool,
    /// The settings whose fields the form has, separated by spaces.
    #[serde(default)]
    shown: String,
    #[serde(flatten)]
    settings: SentSettings,
}

pub(super) async fn change(Form { visitor, fields }: Form<LimitsChange>, name: web::Path<String>) -> Answer {
    let mut checks = Checks::default();
    let is_sent = |name: &str| fields.has_settings || fields.shown.split(' ').any(|shown| shown == name);
    let mut settings: AccountChange = fields.settings.read_some(&mut checks, &is_sent)?;
    if matches!(settings.expires_at, Some(Some(_))) {
        keep_time_of_expiry(&mut settings.expires_at, find(&visitor, &name).await?.expires_at);
    }
    let change = AccountChange {
        password: checks.take(new_password(fields.password)).filter(|password| !password.is_empty()),
        password_hash: None,
        is_enabled: fields.is_enabled,
        quota_bytes: fields.quota_mb.as_deref().and_then(|text| checks.take(quota::read_megabytes("quota_mb", text))),
        quota_files: fields.quota_files.as_deref().and_then(|text| checks.take(quota::read_count("quota_files", text))),
        ..settings
    };
    checks.end()?;
    let done = if change.password.is_some() { format!("account-saved:{name}") } else { "account-saved".to_owned() };
    let path = of_name(&name, if fields.shown.is_empty() { "" } else { "/limits" }, &done);
    let expected = Precondition(Some(fields.version));
    accounts::change(visitor.admin.clone(), visitor.administer_of()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}
