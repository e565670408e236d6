//! The page for one account: its files, keys, routes, failures and logins, and the connection details for the partner.

use actix_web::web;
use askama::Template;
use flotilla_api::{
    AccountChange, AccountView, ActivityQuery, ActivityView, FileName, FileView, PartnerSessionView, RouteView,
    RoutesQuery, SshKeyView, SshKeysRequest, UploadView,
};
use serde::Deserialize;

use super::access::read_words;
use super::retention::Rule;
use super::{PATH, SentSettings, SettingInputs, of_name, quota};
use crate::chart::{Chart, Period};
use crate::form::{Checks, filled, new_password};
use crate::listing::Part;
use crate::pages::attention::{self, Cause, WaitingFiles};
use crate::pages::statistics::of_files;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::{
    account_sessions as sessions, account_uploads as uploads, accounts, activity, cluster, files, routes, ssh_keys,
};
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}").get(show).post(change))
        .service(web::resource("/accounts/{name}/access").post(super::access::change))
        .service(web::resource("/accounts/{name}/remove").post(remove))
        .service(web::resource("/accounts/{name}/files/delete").post(delete_file))
        .service(web::resource("/accounts/{name}/keys").post(add_keys))
        .service(web::resource("/accounts/{name}/keys/remove").post(remove_key))
        .service(web::resource("/accounts/{name}/sessions/end").post(end_session))
        .service(web::resource("/accounts/{name}/uploads/cancel").post(cancel_upload));
}

const CAUSES_SHOWN: usize = 10;
const LOGINS_SHOWN: usize = 5;

type Name = web::Path<String>;

/// The addresses at which partners reach the cluster.
pub(super) struct Addresses {
    /// The HTTPS URL of each node that serves partners, without duplicates.
    pub(super) urls: Vec<String>,
    pub(super) hosts: Vec<String>,
    pub(super) sftp_port: Option<u16>,
    pub(super) ftps_port: Option<u16>,
    /// Fingerprints that SFTP clients show at the first connection.
    pub(super) host_keys: Vec<String>,
}

impl Addresses {
    pub(super) fn of(visitor: &Visitor) -> Self {
        let mut urls: Vec<String> = Vec::new();
        for node in cluster::status(&visitor.admin).nodes {
            if !node.transfer_url.is_empty() && !urls.contains(&node.transfer_url) {
                urls.push(node.transfer_url);
            }
        }
        let mut hosts: Vec<String> = Vec::new();
        for url in &urls {
            let host = url.split("://").last().unwrap_or_default().split('/').next().unwrap_or_default();
            let host = host.rsplit_once(':').map_or(host, |(host, _)| host).to_owned();
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        let parts = visitor.admin.parts();
        let host_keys =
            visitor.admin.view().state.trust.ssh_host_keys().values().map(|key| key.fingerprint.clone()).collect();
        Self { urls, hosts, sftp_port: parts.sftp_port, ftps_port: parts.ftps_port, host_keys }
    }
}

#[derive(Template)]
#[template(path = "account.html")]
struct AccountPage {
    frame: Frame,
    account: AccountView,
    addresses: Addresses,
    arrivals: Chart,
    volume: Chart,
    causes: Vec<Cause>,
    waiting: crate::listing::Found<WaitingFiles>,
    held: crate::listing::Found<flotilla_api::EventView>,
    files: Vec<FileView>,
    pager: Pager,
    contains: String,
    routes: Vec<RouteView>,
    shared: Vec<flotilla_api::SharedRouteView>,
    retention: Vec<Rule>,
    logins: Vec<ActivityView>,
    last_login: Option<ActivityView>,
    keys: Vec<SshKeyView>,
    sessions: Vec<PartnerSessionView>,
    uploads: Vec<UploadView>,
    /// Whether the visitor may end sessions and set the password. Delegates may do this, unlike most other actions.
    may_change: bool,
    /// Used by template parts that are shared with other pages.
    may_operate: bool,
    csrf: String,
}

impl AccountPage {
    fn quota_megabytes(&self) -> String {
        self.account.quota_bytes.map_or_else(String::new, quota::megabytes)
    }

    fn settings(&self) -> SettingInputs {
        SettingInputs::of(&self.account)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Which {
    /// Only files whose path contains this text are shown.
    contains: String,
}

async fn show(visitor: Visitor, name: Name, list: ListRequest, which: web::Query<Which>) -> Answer {
    let admin = visitor.admin.clone();
    let name = name.into_inner();
    let of = || Name::from(name.clone());
    // This call already refuses accounts outside the visitor's scope.
    let account = accounts::show(admin.clone(), visitor.read_of()?, of()).await?.document;
    let keys = ssh_keys::list(admin.clone(), visitor.read_of()?, of()).await?.into_inner();
    let sessions = sessions::list(admin.clone(), visitor.read_of()?, of()).await?.into_inner();
    let uploads = uploads::list(admin.clone(), visitor.read_of()?, of()).await?.into_inner();
    let files = files::search(&admin, visitor.read_of()?, (&name, &which.contains), list.part()).await?;
    if list.is_table() {
        let cells = |row: FileView| [row.path, row.size_bytes.to_string(), row.modified_at.to_string(), row.sha256];
        return table(&name, ["path", "bytes", "modified", "sha256"], files.items.into_iter().map(cells));
    }
    let query = RoutesQuery { account: Some(name.clone()), ..RoutesQuery::default() };
    let routes = routes::list(admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner();
    let query =
        ActivityQuery { account: Some(name.clone()), kind: Some("login".to_owned()), ..ActivityQuery::default() };
    let succeeded = ActivityQuery { succeeded: Some(true), ..query.clone() };
    let last_login = activity::search(&admin, visitor.read_of()?, succeeded, Part::first(1)).await?.items.pop();
    let logins = activity::search(&admin, visitor.read_of()?, query, Part::first(LOGINS_SHOWN)).await?;
    let [arrivals, volume] = of_files(&visitor, Some(&name), Period::MONTH_BY_DAY).await?;
    let frame = visitor.frame(account.name.clone(), Section::Accounts);
    Ok(page(&AccountPage {
        addresses: Addresses::of(&visitor),
        arrivals,
        volume,
        causes: attention::read(&visitor, Some(&name), &Part::first(CAUSES_SHOWN)).await?.0.items,
        waiting: attention::waiting(&visitor, Some(&name), CAUSES_SHOWN).await?,
        held: attention::held(&visitor, Some(&name), CAUSES_SHOWN).await?,
        pager: list.pager(&format!("{PATH}/{name}"), "name", files.total),
        contains: which.into_inner().contains,
        files: files.items,
        retention: routes.items.iter().filter_map(Rule::of).collect(),
        routes: routes.items,
        shared: crate::pages::routes::shared(&visitor, Some(name.clone())).await?,
        logins: logins.items,
        last_login,
        keys: keys.items,
        sessions: sessions.items,
        uploads: uploads.items,
        may_change: visitor.administer_of().is_ok(),
        may_operate: frame.may_operate,
        csrf: frame.csrf.clone(),
        frame,
        account,
    }))
}

/// A change to an account. Settings that the form omits stay unchanged.
#[derive(Deserialize)]
struct Change {
    version: u64,
    #[serde(default)]
    password: String,
    is_enabled: Option<bool>,
    quota_mb: Option<String>,
    quota_files: Option<String>,
    /// Whether the form has the fields of `settings`. The form for delegates does not.
    #[serde(default)]
    has_settings: bool,
    #[serde(flatten)]
    settings: SentSettings,
}

async fn change(Form { visitor, fields }: Form<Change>, name: Name) -> Answer {
    let mut checks = Checks::default();
    let settings = if fields.has_settings { fields.settings.read(&mut checks)? } else { AccountChange::default() };
    let change = AccountChange {
        password: checks.take(new_password(fields.password)).filter(|password| !password.is_empty()),
        password_hash: None,
        is_enabled: fields.is_enabled,
        quota_bytes: fields.quota_mb.as_deref().and_then(|text| checks.take(quota::read_megabytes("quota_mb", text))),
        quota_files: fields.quota_files.as_deref().and_then(|text| checks.take(quota::read_count("quota_files", text))),
        ..settings
    };
    checks.end()?;
    let (path, expected) = (of_name(&name, "account-saved"), Precondition(Some(fields.version)));
    accounts::change(visitor.admin.clone(), visitor.administer_of()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct Nothing {}

async fn remove(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: Name) -> Answer {
    accounts::remove(visitor.admin.clone(), visitor.administer()?, name, IfMatch(None)).await?;
    Ok(see_other(&format!("{PATH}?done=account-removed")))
}

#[derive(Deserialize)]
struct OneFile {
    path: String,
    /// The hash of the contents that the page showed.
    sha256: String,
}

async fn delete_file(Form { visitor, fields }: Form<OneFile>, name: Name) -> Answer {
    let path = of_name(&name, "file-deleted");
    let which = FileName { account: name.into_inner(), path: fields.path, sha256: Some(fields.sha256) };
    files::remove(visitor.admin.clone(), visitor.operate_of()?, web::Query(which)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct One {
    id: String,
}

#[derive(Deserialize)]
struct NewKeys {
    public_keys: String,
    label: String,
    networks: String,
}

async fn add_keys(Form { visitor, fields }: Form<NewKeys>, name: Name) -> Answer {
    let path = of_name(&name, "key-added");
    let request = SshKeysRequest {
        public_keys: fields.public_keys,
        label: filled(&fields.label),
        expires_at: None,
        networks: read_words("networks", &fields.networks)?,
    };
    ssh_keys::put(visitor.admin.clone(), visitor.administer_of()?, name, Body(request)).await?;
    Ok(see_other(&path))
}

async fn remove_key(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "key-removed");
    let place = web::Path::from((name.into_inner(), fields.id));
    ssh_keys::remove(visitor.admin.clone(), visitor.administer_of()?, place).await?;
    Ok(see_other(&path))
}

async fn end_session(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "session-ended");
    let place = web::Path::from((name.into_inner(), fields.id));
    sessions::end(visitor.admin.clone(), visitor.administer_of()?, place).await?;
    Ok(see_other(&path))
}

async fn cancel_upload(Form { visitor, fields }: Form<One>, name: Name) -> Answer {
    let path = of_name(&name, "upload-cancelled");
    let place = web::Path::from((name.into_inner(), fields.id));
    uploads::cancel(visitor.admin.clone(), visitor.operate_of()?, place).await?;
    Ok(see_other(&path))
}
