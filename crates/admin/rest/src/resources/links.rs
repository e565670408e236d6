//! `links`: links to files, and file requests. A link gives out a partner's contents, so only administrators make one.

use actix_web::web;
use flotilla_api::{
    Done, FileRequestView, LinkQuery, LinkRenewal, LinkRequest, LinkView, LinkedFileView, Page, RenewedLinks, from_ms,
};
use flotilla_languages::Language;
use flotilla_model::grants::{Grant, GrantCommand, GrantEnd, GrantId, GrantStatus, RENEWED_MAX};
use flotilla_model::links::{self, FileRequest, Link, LinkMaker, LinkRefusal, LinkTerms, NewLink, NewLinkSubject};
use flotilla_model::{AccountName, Command, FilePath, NoSuchAccount, Outcome, Rejection, State};

use super::{done, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Administer, Body, Caller, Credential, OperateOf, ReadOf, Scope, now_ms};

const REFUSALS_MAX: usize = 10;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/links", list).named("listLinks", "Links to files and file requests, newest first");
    routes
        .post("/links", create)
        .named("createLink", "Mails somebody a link to files of an account, or a request for files")
        .explained("Only the recipient learns the link's address. The link stops when its maker loses the role `administrator`.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/links/operations/renew", renew)
        .named("renewLinks", "Mails new links in place of those that a recovery has suspended")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes.get("/links/{id}", show).named("getLink", "One link or file request");
    routes.delete("/links/{id}", revoke).named("revokeLink", "Revokes a link or a file request");
}

type Listed<'a> = (GrantId, &'a Grant, &'a Link);

/// The matching links, newest first.
fn matching<'a>(state: &'a State, scope: &'a Scope, query: &'a LinkQuery) -> impl Iterator<Item = Listed<'a>> {
    let part = query.to.as_deref().unwrap_or_default().to_lowercase();
    let now_ms = now_ms();
    let rows = state.grants.range(..GrantId(query.cursor.unwrap_or(u64::MAX))).rev();
    rows.filter_map(|(id, grant)| Some((*id, grant, grant.link()?))).filter(move |(_, grant, _)| {
        scope.covers(&grant.account)
            && query.account.as_deref().is_none_or(|name| grant.account.as_str().eq_ignore_ascii_case(name))
            && (!query.open || grant.status(now_ms) == GrantStatus::Open)
            && (!query.suspended || grant.is_suspended())
            && (part.is_empty() || grant.recipient.to_lowercase().contains(&part))
    })
}

async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<LinkQuery>,
) -> Result<web::Json<Page<LinkView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let state = admin.view().state;
    let query = query.into_inner();
    let found = move || {
        let mut rows = matching(&state, &scope, &query);
        let items: Vec<_> = rows.by_ref().take(limit).map(|row| describe(&state, &scope, row)).collect();
        let next_cursor = rows.next().and(items.last()).map(|row| row.id);
        Page { items, next_cursor }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// Returns a page of matching links and their number, for the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: LinkQuery,
    part: Part,
) -> Result<Found<LinkView>, ApiError> {
    let state = admin.view().state;
    let found = move || {
        let found = select(matching(&state, &scope, &query), &part, |(id, grant, _), column| match column {
            "account" => SortKey::Text(grant.account.as_str()),
            "to" => SortKey::Text(&grant.recipient),
            "expires" => SortKey::Number(grant.expires_ms),
            _ => SortKey::Number(id.0),
        });
        found.map(|row| describe(&state, &scope, row))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

fn find<'a>(state: &'a State, id: u64, scope: &Scope) -> Result<Listed<'a>, ApiError> {
    let grant = state.grants.get(&GrantId(id)).filter(|grant| scope.covers(&grant.account));
    let found = grant.and_then(|grant| Some((GrantId(id), grant, grant.link()?)));
    found.ok_or_else(|| ApiError::not_found(format!("there is no link {id}")))
}

async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<LinkView>, ApiError> {
    let state = admin.view().state;
    Ok(web::Json(describe(&state, &scope, find(&state, *id, &scope)?)))
}

pub async fn revoke(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    id: web::Path<u64>,
) -> Result<web::Json<Done>, ApiError> {
    let id = find(&admin.latest_view().await.state, *id, &scope)?.0;
    Ok(done(&admin.change(&caller, Command::Grants(GrantCommand::RevokeGrant { id })).await?))
}

pub async fn create(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<LinkRequest>,
) -> Result<web::Json<LinkView>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let account =
        AccountName::parse(&request.account).map_err(|error| ApiError::invalid("account", error.to_string()))?;
    let row = state.partners.accounts().get(&account);
    let incarnation = row.ok_or_else(|| Rejection::from(NoSuchAccount { name: account.clone() }))?.incarnation();
    let usual_ms = LinkTerms::usual_lifetime_ms(&state);
    let new = NewLink {
        maker: maker_of(&state, &caller)?,
        recipient: request.to.trim().to_owned(),
        subject: subject_of(&state, &account, &request)?,
        terms: LinkTerms {
            lifetime_ms: request.lifetime_s.map_or(usual_ms, |seconds| seconds.saturating_mul(1000)),
            uses_max: request.uses_max.unwrap_or(LinkTerms::USUAL_USES),
            language: language_tag(request.language.as_deref())?,
            note: request.note.replace("\r\n", "\n"),
        },
        account,
        incarnation,
        now_ms: now_ms(),
    };
    let committed = admin.change(&caller, Command::Grants(GrantCommand::AddLink(Box::new(new)))).await?;
    let Outcome::Version(id) = committed.outcome else { return Err(ApiError::internal("the link has no number")) };
    let state = admin.latest_view().await.state;
    Ok(web::Json(describe(&state, &Scope::All, find(&state, id, &Scope::All)?)))
}

pub async fn renew(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<LinkRenewal>,
) -> Result<web::Json<RenewedLinks>, ApiError> {
    if request.all != request.ids.is_empty() || request.ids.len() > RENEWED_MAX {
        return Err(ApiError::invalid("ids", format!("give either 1 to {RENEWED_MAX} ids, or all")));
    }
    let state = admin.fresh_view().await?.state;
    let (ids, mut result) = if request.all {
        web::block(move || renewable(&state)).await.map_err(|error| ApiError::internal(error.to_string()))?
    } else {
        (request.ids.into_iter().map(GrantId).collect(), RenewedLinks::default())
    };
    if !ids.is_empty() {
        admin.change(&caller, renewal(ids.clone())).await?;
    }
    let state = admin.latest_view().await.state;
    for id in ids {
        if let Some((GrantEnd::Renewed(new), _)) = state.grants.get(&id).and_then(|grant| grant.end) {
            result.renewed.push(describe(&state, &Scope::All, find(&state, new.0, &Scope::All)?));
        }
    }
    Ok(web::Json(result))
}

fn renewal(ids: Vec<GrantId>) -> Command {
    Command::Grants(GrantCommand::RenewLinks { ids, now_ms: now_ms() })
}

/// The waiting links that can be renewed together, so that one closed account or one mail limit does not stop the others.
fn renewable(state: &State) -> (Vec<GrantId>, RenewedLinks) {
    let mut trial = state.clone();
    let mut ids = Vec::new();
    let mut result = RenewedLinks::default();
    for (id, _) in state.grants.suspended() {
        if ids.len() == RENEWED_MAX {
            result.remaining += 1;
        } else if let Err(rejection) = trial.apply(&renewal(vec![id])) {
            result.remaining += 1;
            result.refusals.push(format!("link {id}: {rejection}"));
        } else {
            ids.push(id);
        }
    }
    result.refusals.truncate(REFUSALS_MAX);
    (ids, result)
}

/// Empty for the cluster's language.
pub(super) fn language_tag(given: Option<&str>) -> Result<String, ApiError> {
    let Some(given) = given else { return Ok(String::new()) };
    Language::find(given).map(|language| language.tag().to_owned()).ok_or_else(|| {
        let known: Vec<_> = Language::all().map(Language::tag).collect();
        ApiError::invalid("language", format!("{given:?} is not a known language"))
            .remedy(format!("use one of {}", known.join(", ")))
    })
}

/// The link of a token or a certificate belongs to its owner.
fn maker_of(state: &State, caller: &Caller) -> Result<LinkMaker, ApiError> {
    if matches!(caller.credential, Credential::LocalToken(_)) {
        return Ok(LinkMaker::Host);
    }
    let name = AccountName::parse(&caller.name).ok();
    let row = name.and_then(|name| state.administrators.get(&name)).ok_or(Rejection::Link(LinkRefusal::MakerGone))?;
    Ok(LinkMaker::Administrator { name: row.name.clone(), created_ms: row.created_ms })
}

fn subject_of(state: &State, account: &AccountName, request: &LinkRequest) -> Result<NewLinkSubject, ApiError> {
    if let Some(folder) = &request.request_into {
        if !request.files.is_empty() {
            return Err(ApiError::invalid("files", "a link either gives files or asks for them"));
        }
        return Ok(NewLinkSubject::Request {
            folder: folder.trim_matches('/').to_owned(),
            files_max: request.files_max.unwrap_or(FileRequest::USUAL_FILES),
            bytes_max: request.size_bytes_max.unwrap_or_else(|| links::upload_bytes_max(state)),
        });
    }
    if request.files_max.is_some() || request.size_bytes_max.is_some() {
        return Err(ApiError::invalid("request_into", "only a file request has limits on files and their size"));
    }
    if request.files.len() > Link::FILES_MAX as usize {
        return Err(Rejection::Link(LinkRefusal::Files).into());
    }
    let version = |text: &String| {
        let path = FilePath::parse(text.trim_start_matches('/'));
        let path = path.map_err(|error| ApiError::invalid("files", format!("{text:?}: {error}")))?;
        let missing = || ApiError::not_found(format!("{account} has no file /{path}")).at("files");
        state.file(account, &path).map(|file| file.subject(path.clone())).ok_or_else(missing)
    };
    request.files.iter().map(version).collect::<Result<_, _>>().map(NewLinkSubject::Files)
}

fn describe(state: &State, scope: &Scope, listed: Listed<'_>) -> LinkView {
    let (id, grant, link) = listed;
    let status = grant.status(now_ms());
    let obstacle = matches!(status, GrantStatus::Open | GrantStatus::Suspended)
        .then(|| links::obstacle(state, &grant.account, link, now_ms()).or_else(|| grant.check_recipient(state).err()));
    let file = |one: &links::LinkedFile| LinkedFileView {
        path: one.file.path.to_string(),
        size_bytes: one.file.length,
        sha256: one.file.sha256.to_string(),
        transfer: one.file.transfer.recorded().0,
        downloads: one.downloads,
    };
    LinkView {
        id: id.0,
        account: grant.account.to_string(),
        to: grant.recipient.clone(),
        made_by: scope.shown_grant_maker(state, grant),
        status: status.name().to_owned(),
        can_be_revoked: grant.is_running(now_ms()) || grant.is_suspended(),
        obstacle: obstacle.flatten().map(|refusal| refusal.to_string()),
        created_at: from_ms(grant.created_ms),
        mailed_at: grant.mailed_ms.map(from_ms),
        failed_mail_event: grant.failed_mail(state).filter(|_| status == GrantStatus::Open).map(|event| event.0),
        expires_at: from_ms(grant.expires_ms),
        uses: grant.uses,
        uses_max: grant.uses_max.unwrap_or(0),
        note: link.note.clone(),
        files: link.files().iter().map(file).collect(),
        request: link.request().map(|request| FileRequestView {
            folder: request.folder.to_string(),
            files: request.files,
            files_rejected: links::rejected_files(state, grant) as u32,
            files_max: request.files_max,
            size_bytes: request.bytes,
            size_bytes_max: request.bytes_max,
        }),
    }
}
