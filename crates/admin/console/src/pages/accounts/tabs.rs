//! The tabs of a partner, and those that only show: *Files*, *Activity* and *Changes*.

use actix_web::web;
use askama::Template;
use flotilla_api::{
    AccountView, ActivityQuery, ActivityView, AuditView, FileView, PartnerSessionView, RoutesQuery, UploadView,
};
use flotilla_model::{AccountName, FilePath, Right, partners};
use serde::Deserialize;

use super::PATH;
use super::file_handling::joined;
use super::retention::Rule;
use crate::changes::ChangeList;
use crate::chart::{Chart, Period};
use crate::error::ApiError;
use crate::listing::Part;
use crate::pages::attention::{self, Cause, WaitingFiles};
use crate::pages::statistics::{GLANCED_MAX, of_files};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::{
    account_sessions as sessions, account_uploads as uploads, accounts, activity, audit, files, routes,
};
use crate::{Answer, Frame, Section, Visitor, audit_text, filters, page};

const CAUSES_SHOWN: usize = 10;
const FOLDERS_SHOWN: usize = 100;
const LOGINS_SHOWN: usize = 5;
/// The end of each tab's path, and its name.
const TABS: [(&str, &str); 5] =
    [("", "Set-up"), ("/files", "Files"), ("/activity", "Activity"), ("/limits", "Limits"), ("/changes", "Changes")];

type Name = web::Path<String>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/files").get(show_files))
        .service(web::resource("/accounts/{name}/activity").get(show_activity))
        .service(web::resource("/accounts/{name}/changes").get(show_changes));
}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<nav class="tabs" aria-label="Partner">{% for (address, label, is_current) in links %}<a href="{{ address }}"{% if is_current %} aria-current="page"{% endif %}>{{ label }}</a>{% endfor %}</nav>"#
)]
pub(super) struct PartnerTabs {
    links: Vec<(String, &'static str, bool)>,
}

impl PartnerTabs {
    pub(super) fn new(visitor: &Visitor, name: &str, current: &str) -> Self {
        // Delegates may not read the audit log.
        let offered = TABS.into_iter().filter(|(end, _)| *end != "/changes" || !visitor.is_delegate());
        Self { links: offered.map(|(end, label)| (format!("{PATH}/{name}{end}"), label, end == current)).collect() }
    }
}

/// Refuses accounts outside the visitor's scope.
pub(super) async fn find(visitor: &Visitor, name: &str) -> Result<AccountView, ApiError> {
    Ok(accounts::show(visitor.admin.clone(), visitor.read_of()?, Name::from(name.to_owned())).await?.document)
}

#[derive(Template)]
#[template(path = "partner_files.html")]
struct FilesTab {
    frame: Frame,
    tabs: PartnerTabs,
    account: AccountView,
    files: Vec<FileView>,
    pager: Pager,
    contains: String,
    retention: Vec<Rule>,
    folder: String,
    subfolders: Vec<String>,
    has_more_folders: bool,
}

impl FilesTab {
    fn below(&self, name: &str) -> String {
        joined(&[&self.folder, name])
    }

    fn is_readable(&self, path: &str) -> bool {
        AccountName::parse(&self.account.name).is_ok_and(|name| self.frame.state.allows(&name, Right::Read, path))
    }

    /// The partner's own folders from which it can download.
    fn readable_folders(&self) -> Vec<String> {
        let Ok(name) = AccountName::parse(&self.account.name) else { return Vec::new() };
        let state = &self.frame.state;
        let is_shared = |path: &str| state.settings_of(&name).shared_folders().any(|share| share.name.as_str() == path);
        let folders = partners::folders_of(state, &name, &|right, path| state.allows(&name, right, path));
        let own = folders.into_iter().filter(|folder| folder.can_collect() && !is_shared(&folder.path));
        own.map(|folder| folder.path).take(FOLDERS_SHOWN).collect()
    }

    /// The name and the path of each folder on the way to the shown one.
    fn trail(&self) -> Vec<(&str, String)> {
        let names: Vec<&str> = self.folder.split_terminator('/').collect();
        names.iter().enumerate().map(|(depth, name)| (*name, joined(&names[..=depth]))).collect()
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Which {
    folder: String,
    /// Only files whose path contains this text are shown.
    contains: String,
}

async fn show_files(visitor: Visitor, name: Name, list: ListRequest, web::Query(which): web::Query<Which>) -> Answer {
    let account = find(&visitor, &name).await?;
    let name = name.into_inner();
    let folder = which.folder.trim_matches('/').to_owned();
    if !folder.is_empty() {
        FilePath::parse(&folder).map_err(|error| ApiError::invalid("folder", error.to_string()))?;
    }
    let files =
        files::search_below(&visitor.admin, visitor.read_of()?, &name, &folder, &which.contains, list.part()).await?;
    if list.is_table() {
        let cells = |row: FileView| [row.path, row.size_bytes.to_string(), row.modified_at.to_string(), row.sha256];
        return table(&name, ["path", "bytes", "modified", "sha256"], files.items.into_iter().map(cells));
    }
    let query = RoutesQuery { account: Some(name.clone()), ..RoutesQuery::default() };
    let routes = routes::list(visitor.admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner();
    let subfolders =
        files::subfolders(&visitor.admin, visitor.read_of()?, &name, folder.clone(), FOLDERS_SHOWN + 1).await?;
    Ok(page(&FilesTab {
        has_more_folders: subfolders.len() > FOLDERS_SHOWN,
        subfolders: subfolders.into_iter().take(FOLDERS_SHOWN).collect(),
        folder,
        frame: visitor.frame(name.clone(), Section::Accounts),
        tabs: PartnerTabs::new(&visitor, &name, "/files"),
        pager: list.pager(&format!("{PATH}/{name}/files"), "name", files.total),
        contains: which.contains,
        files: files.items,
        retention: routes.items.iter().filter_map(Rule::of).collect(),
        account,
    }))
}

#[derive(Template)]
#[template(path = "partner_activity.html")]
struct ActivityTab {
    frame: Frame,
    tabs: PartnerTabs,
    account: AccountView,
    gaps: Vec<flotilla_api::RecordGap>,
    arrivals: Chart,
    volume: Chart,
    causes: Vec<Cause>,
    waiting: attention::WithPartners<WaitingFiles>,
    held: attention::WithPartners<flotilla_api::EventView>,
    logins: Vec<ActivityView>,
    sessions: Vec<PartnerSessionView>,
    uploads: Vec<UploadView>,
    /// Whether the visitor may end sessions. Delegates may do this, unlike most other actions.
    may_change: bool,
    /// Used by template parts that are shared with other pages.
    may_operate: bool,
    csrf: String,
}

async fn show_activity(visitor: Visitor, name: Name) -> Answer {
    let account = find(&visitor, &name).await?;
    let admin = visitor.admin.clone();
    let name = name.into_inner();
    let sessions = sessions::list(admin.clone(), visitor.read_of()?, Name::from(name.clone())).await?.into_inner();
    let uploads = uploads::list(admin.clone(), visitor.read_of()?, Name::from(name.clone())).await?.into_inner();
    let query = ActivityQuery {
        account: Some(name.clone()),
        kind: Some("login".to_owned()),
        limit: Some(LOGINS_SHOWN),
        ..ActivityQuery::default()
    };
    let logins = activity::list(admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner();
    let ([arrivals, volume], mut gaps) = of_files(&visitor, Some(&name), Period::MONTH_BY_DAY, GLANCED_MAX).await?;
    flotilla_api::RecordGap::gather(&mut gaps, logins.gaps);
    let frame = visitor.frame(name.clone(), Section::Accounts);
    Ok(page(&ActivityTab {
        tabs: PartnerTabs::new(&visitor, &name, "/activity"),
        gaps,
        arrivals,
        volume,
        causes: attention::read(&visitor, Some(&name), &Part::first(CAUSES_SHOWN)).await?.0.items,
        waiting: attention::waiting(&visitor, Some(&name), CAUSES_SHOWN).await?,
        held: attention::held(&visitor, Some(&name), CAUSES_SHOWN).await?,
        logins: logins.items,
        sessions: sessions.items,
        uploads: uploads.items.into_iter().filter(|upload| upload.transfer.is_none()).collect(),
        may_change: visitor.administer_of().is_ok(),
        may_operate: frame.may_operate,
        csrf: frame.csrf.clone(),
        frame,
        account,
    }))
}

#[derive(Template)]
#[template(path = "partner_changes.html")]
struct ChangesTab {
    frame: Frame,
    tabs: PartnerTabs,
    account: AccountView,
    rows: Vec<AuditView>,
    pager: Pager,
}

impl ChangesTab {
    fn deed(&self, row: &AuditView) -> String {
        audit_text::deed(row)
    }

    fn sentences(&self, row: &AuditView) -> String {
        ChangeList::of(&row.changes).to_string()
    }
}

async fn show_changes(visitor: Visitor, name: Name, list: ListRequest) -> Answer {
    let guard = visitor.read()?;
    let account = find(&visitor, &name).await?;
    let name = AccountName::parse(&account.name).map_err(|error| ApiError::invalid("name", error.to_string()))?;
    let found = audit::of_partner(&visitor.admin, guard, name, list.part()).await?;
    Ok(page(&ChangesTab {
        frame: visitor.frame(account.name.clone(), Section::Accounts),
        tabs: PartnerTabs::new(&visitor, &account.name, "/changes"),
        pager: list.pager(&format!("{PATH}/{}/changes", account.name), "", found.total),
        rows: found.items,
        account,
    }))
}
