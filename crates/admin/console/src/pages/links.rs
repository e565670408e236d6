//! *Links*: links to files and file requests, and the form for a new one.

use actix_web::web;
use askama::Template;
use flotilla_api::{FileView, LinkQuery, LinkRenewal, LinkRequest, LinkView};
use flotilla_languages::Language;
use flotilla_model::links::{Link, LinkRefusal, LinkTerms};
use flotilla_model::{AccountName, grants, links, partners};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use super::switch_on::{FeatureOffer, OUTBOX, OptionalFeature, is_outbox_private};
use crate::error::ApiError;
use crate::form::{filled, seconds};
use crate::listing::Part;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::{files, links as resource};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const PATH: &str = "/console/links";
const COLUMNS: [&str; 9] = ["id", "account", "to", "made_by", "subject", "status", "uses", "files", "expires_at"];

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/links").get(list))
        .service(web::resource("/links/new").get(form).post(create))
        .service(web::resource("/links/{id}/renew").post(renew))
        .service(web::resource("/links/{id}/revoke").post(revoke));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    account: String,
    to: String,
    open: String,
    /// For a new link: part of the paths to choose from.
    contains: String,
    /// For a new link: the path of a file that is already chosen.
    file: String,
}

#[derive(Template)]
#[template(path = "links.html")]
struct LinksPage {
    frame: Frame,
    filter: Filter,
    is_off: bool,
    links: Vec<LinkView>,
    pager: Pager,
}

fn cells(row: LinkView) -> [String; 9] {
    let subject = row.subject();
    let result = row.result();
    let expires = row.expires_at.to_string();
    [row.id.to_string(), row.account, row.to, row.made_by, subject, row.status, row.uses.to_string(), result, expires]
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let account = filled(&filter.account);
    let to = filled(&filter.to);
    let open = !filter.open.is_empty();
    let query = LinkQuery { account, to, open, ..LinkQuery::default() };
    let found = resource::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        return table("links", COLUMNS, found.items.into_iter().map(cells));
    }
    let state = visitor.admin.view().state;
    let is_off = !links::is_enabled(&state) || grants::check_available(&state).is_err();
    let frame = visitor.frame("Links", Section::Links);
    let pager = list.pager(PATH, "-id", found.total);
    Ok(page(&LinksPage { frame, filter, is_off, links: found.items, pager }))
}

#[derive(Template)]
#[template(path = "link_new.html")]
struct NewLinkPage {
    frame: Frame,
    filter: Filter,
    /// Why the chosen account can have no link.
    obstacle: Option<String>,
    files: Vec<FileView>,
    total_files: usize,
    /// Empty if the account has no scanner.
    folders: Vec<String>,
    usual_days: u64,
    languages: Vec<Language>,
}

impl NewLinkPage {
    fn address(&self) -> String {
        let account = utf8_percent_encode(&self.filter.account, NON_ALPHANUMERIC);
        format!("{PATH}/new?account={account}&file={}", utf8_percent_encode(&self.filter.file, NON_ALPHANUMERIC))
    }

    fn offer(&self) -> FeatureOffer<'_> {
        FeatureOffer::new(&self.frame, OptionalFeature::Links, &self.filter.account, self.address())
    }

    fn is_private(&self) -> bool {
        self.filter.account == OUTBOX && is_outbox_private(&self.frame.state)
    }
}

async fn form(visitor: Visitor, filter: web::Query<Filter>) -> Answer {
    visitor.administer()?;
    let state = visitor.admin.view().state;
    let frame = visitor.frame("New link", Section::Links);
    let mut form = NewLinkPage {
        frame,
        filter: filter.into_inner(),
        obstacle: None,
        files: Vec::new(),
        total_files: 0,
        folders: Vec::new(),
        usual_days: (LinkTerms::usual_lifetime_ms(&state) / 86_400_000).max(1),
        languages: Language::all().collect(),
    };
    if form.filter.account.trim().is_empty() {
        form.filter.account = if is_outbox_private(&state) { OUTBOX.to_owned() } else { String::new() };
    }
    let Some(name) = filled(&form.filter.account) else { return Ok(page(&form)) };
    let Some(row) = AccountName::parse(&name).ok().and_then(|name| state.partners.account_named(&name)) else {
        form.obstacle = (form.filter.account != OUTBOX).then(|| format!("there is no account {name}"));
        return Ok(page(&form));
    };
    let refusal = links::check_open(&state, &row.name, &links::LinkMaker::Host, crate::server::now_ms()).err();
    let is_offered = |why: &LinkRefusal| matches!(why, LinkRefusal::Off | LinkRefusal::NotAllowed { .. });
    form.obstacle = refusal.filter(|why| !is_offered(why)).map(|why| why.to_string());
    form.filter.account = row.name.to_string();
    let part = Part { sort: "-time".to_owned(), ..Part::first(Link::FILES_MAX as usize) };
    let contains = if form.filter.file.is_empty() { &form.filter.contains } else { &form.filter.file };
    let found = files::search(&visitor.admin, visitor.read_of()?, row.name.as_str(), contains.as_str(), part).await?;
    (form.files, form.total_files) = (found.items, found.total);
    if partners::scanner_of(&state, &row.name).is_some() {
        let named = partners::folders_of(&state, &row.name, &|_, _| true).into_iter().map(|folder| folder.path);
        form.folders = named.filter(|path| !path.is_empty()).chain([String::new()]).collect();
    }
    Ok(page(&form))
}

async fn create(Form { visitor, fields }: Form<Vec<(String, String)>>) -> Answer {
    let values = |wanted: &'static str| fields.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value);
    let value = |wanted: &'static str| values(wanted).next().and_then(|text| filled(text));
    let uses = value("uses_max").map(|text| text.parse::<u32>()).transpose();
    let request = LinkRequest {
        account: value("account").unwrap_or_default(),
        to: value("to").unwrap_or_default(),
        files: values("files").cloned().collect(),
        request_into: value("request_into"),
        lifetime_s: value("lifetime_s").map(|text| seconds("lifetime_s", &text, 86_400)).transpose()?,
        uses_max: uses.map_err(|_| ApiError::invalid("uses_max", "give a whole number"))?,
        note: value("note").unwrap_or_default(),
        language: value("language"),
        ..LinkRequest::default()
    };
    resource::create(visitor.admin.clone(), visitor.administer()?, Body(request)).await?;
    Ok(see_other("/console/links?done=link-made"))
}

#[derive(Deserialize)]
struct Nothing {}

async fn renew(Form { visitor, fields: Nothing {} }: Form<Nothing>, id: web::Path<u64>) -> Answer {
    let request = LinkRenewal { ids: vec![*id], all: false };
    resource::renew(visitor.admin.clone(), visitor.administer()?, Body(request)).await?;
    Ok(see_other("/console/links?done=link-made"))
}

async fn revoke(Form { visitor, fields: Nothing {} }: Form<Nothing>, id: web::Path<u64>) -> Answer {
    resource::revoke(visitor.admin.clone(), visitor.operate_of()?, id).await?;
    Ok(see_other("/console/links?done=link-revoked"))
}
