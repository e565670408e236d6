//! The links and file requests that a partner has made. The page does not exist unless the account's logins may make links.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use askama::Template;
use flotilla_file_space::commit::{CommitError, Repeat, commit};
use flotilla_file_space::{Operation, Problem, codes};
use flotilla_languages::{Language, Text};
use flotilla_model::grants::{Grant, GrantCommand, GrantId, GrantRejection, GrantStatus};
use flotilla_model::links::{self, FileRequest, Link, LinkMaker, LinkRefusal, LinkTerms, NewLink, NewLinkSubject};
use flotilla_model::{Command, EncodedCommand, FilePath, Origin, Rejection, Right, State, partners};

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::page::form::{bad, read_signed};
use crate::page::frame::{Frame, html, see_other};
use crate::page::members::below;
use crate::request::head::RequestHead;

const LINKS: &str = "/web/links";
const SHOWN_MAX: usize = 200;
const DAY_MS: u64 = 86_400_000;

/// The fields of the form for a new link, as they were typed.
#[derive(Default)]
struct LinkDraft {
    /// The files to give. Without any, the link asks for files.
    paths: Vec<String>,
    folder: String,
    to: String,
    days: String,
    uses: String,
    language: String,
    note: String,
}

struct LinkLine {
    id: u64,
    to: String,
    /// The names of the files, or the request's folder.
    subject: String,
    result: Text,
    rejected: Option<Text>,
    status: Text,
    /// The recipient can open the link, or is still inside.
    is_running: bool,
    is_open: bool,
    expires_ms: u64,
}

#[derive(Template)]
#[template(path = "links.html")]
struct LinksPage {
    frame: Frame,
    notice: Option<Text>,
    error: Option<String>,
    draft: LinkDraft,
    days_max: u64,
    /// The folders into which a request can lead. Empty if the account has no scanner.
    folders: Vec<String>,
    lines: Vec<LinkLine>,
    has_more: bool,
}

fn check_allowed(session: &Session) -> Result<(), Problem> {
    let missing = || Problem::new(&codes::NOT_FOUND, "there is no such page");
    links::may_make(&session.state, &session.account).then_some(()).ok_or_else(missing)
}

/// A login sees its own links, and the account's first login those of all its logins. Nobody sees those of administrators and routes.
fn visible<'a>(session: &Session, grant: &'a Grant) -> Option<&'a Link> {
    let link = grant.link().filter(|_| grant.account == session.account)?;
    let LinkMaker::Login { name, .. } = &link.maker else { return None };
    let own = session.state.login(&session.login).filter(|login| login.account.created_ms <= grant.created_ms)?;
    (own.is_first() || (*name == session.login && own.row.created_ms <= grant.created_ms)).then_some(link)
}

fn line(state: &State, language: Language, id: GrantId, grant: &Grant, link: &Link) -> LinkLine {
    let (status, is_running) = (grant.status(now_ms()), grant.is_running(now_ms()));
    let is_blocked = status == GrantStatus::Open && links::obstacle(state, &grant.account, link, now_ms()).is_some();
    let is_unmailed = status == GrantStatus::Open && grant.mailed_ms.is_none() && grant.uses == 0;
    let status_name = match (is_blocked, is_unmailed) {
        (true, _) => "blocked",
        (_, true) if grant.failed_mail(state).is_some() => "undelivered",
        (_, true) => "unmailed",
        _ => status.name(),
    };
    let names: Vec<_> = link.files().iter().map(|one| one.file.path.file_name()).collect();
    let downloaded = link.files().iter().filter(|one| one.downloads > 0).count();
    let (subject, result) = match link.request() {
        Some(request) => (format!("/{}", request.folder), language.text("links.received").count(request.files)),
        None => (names.join(", "), language.text("links.downloaded").with("some", downloaded).with("all", names.len())),
    };
    let rejected = links::rejected_files(state, grant);
    LinkLine {
        id: id.0,
        to: grant.recipient.clone(),
        subject,
        result,
        rejected: (rejected > 0).then(|| language.text("links.rejected").count(rejected)),
        status: language.text(&format!("links.status-{status_name}")),
        is_running,
        is_open: status_name == GrantStatus::Open.name(),
        expires_ms: grant.expires_ms,
    }
}

fn page(head: RequestHead<'_>, session: &Session, mut draft: LinkDraft, problem: Option<Problem>) -> HttpResponse {
    let (frame, state) = (Frame::of(session, head), &*session.state);
    let own = state.grants.of_account(&session.account);
    let mut own: Vec<_> = own.filter_map(|(id, grant)| Some((id, grant, visible(session, grant)?))).collect();
    own.sort_by_key(|(id, grant, _)| std::cmp::Reverse((grant.is_running(now_ms()), id.0)));
    let allows = |right: Right, path: &str| session.caller.allows(state, right, path);
    let has_scanner = partners::scanner_of(state, &session.account).is_some();
    let folders = partners::folders_of(state, &session.account, &allows).into_iter();
    let folders =
        folders.filter(|folder| folder.can_collect() || links::is_routed(state, &session.account, &folder.path));
    let fill = |field: &mut String, usual: String| *field = if field.is_empty() { usual } else { field.clone() };
    fill(&mut draft.days, (LinkTerms::usual_lifetime_ms(state) / DAY_MS).max(1).to_string());
    fill(&mut draft.uses, LinkTerms::USUAL_USES.to_string());
    fill(&mut draft.language, frame.language.tag().to_owned());
    let page = LinksPage {
        notice: frame.notice(head),
        error: problem.as_ref().map(|problem| frame.explain(problem)),
        draft,
        days_max: (links::lifetime_max_ms(state) / DAY_MS).max(1),
        folders: folders.filter(|folder| has_scanner && folder.can_send()).map(|folder| folder.path).collect(),
        has_more: own.len() > SHOWN_MAX,
        lines: own
            .into_iter()
            .take(SHOWN_MAX)
            .map(|(id, grant, link)| line(state, frame.language, id, grant, link))
            .collect(),
        frame,
    };
    html(problem.map_or(StatusCode::OK, |problem| problem.code().status), &page)
}

pub(super) fn show(head: RequestHead<'_>, session: &Session) -> Result<HttpResponse, Problem> {
    check_allowed(session)?;
    Ok(page(head, session, LinkDraft::default(), None))
}

/// Revokes a link, makes one, or shows the form for the files that are ticked in a listing.
pub(super) async fn change(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    check_allowed(&session)?;
    let fields: Vec<(String, String)> = read_signed(context, head, &session, payload).await?;
    let values = |wanted: &'static str| fields.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value);
    let value = |wanted: &'static str| values(wanted).next().map_or("", |value| value.trim()).to_owned();
    let language = Frame::of(&session, head).language;
    if let Ok(id) = value("revoke").parse().map(GrantId) {
        let state = context.latest_or_refuse().await?;
        let own = state.grants.get(&id).and_then(|grant| visible(&session, grant));
        own.ok_or_else(|| Problem::new(&codes::NOT_FOUND, "there is no such link"))?;
        propose(context, head, &session, language, GrantCommand::RevokeGrant { id }).await?;
        return Ok(see_other(&format!("{LINKS}?notice=link-revoked")));
    }
    let folder = values("folder").next().cloned().unwrap_or_default();
    let ticked = values("name").map(|name| below(&folder, name));
    let draft = LinkDraft {
        paths: values("path").cloned().chain(ticked).take(Link::FILES_MAX as usize + 1).collect(),
        to: value("to"),
        days: value("days"),
        uses: value("uses"),
        language: value("language"),
        note: value("note").replace("\r\n", "\n"),
        folder,
    };
    let result = match values("to").next() {
        Some(_) => make(context, head, &session, language, &draft).await.map(|()| true),
        None => subject_of_files(&session, language, &draft.paths).await.map(|_| false),
    };
    Ok(match result {
        Ok(true) => see_other(&format!("{LINKS}?notice=link-made")),
        Ok(false) => page(head, &session, draft, None),
        Err(problem) => page(head, &session, draft, Some(problem)),
    })
}

/// The present versions of files that the login could download.
async fn subject_of_files(session: &Session, language: Language, paths: &[String]) -> Result<NewLinkSubject, Problem> {
    let wrong = || refusal(language, LinkRefusal::Files.into());
    if paths.is_empty() || paths.len() > Link::FILES_MAX as usize {
        return Err(wrong());
    }
    let mut files = Vec::new();
    for path in paths {
        let permit = session.caller.permit(Operation::Read(path.clone())).await?;
        let record = permit.entry()?.file().ok_or_else(wrong)?;
        files.push(record.subject(FilePath::parse(permit.path()).map_err(bad)?));
    }
    Ok(NewLinkSubject::Files(files))
}

async fn make(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    language: Language,
    draft: &LinkDraft,
) -> Result<(), Problem> {
    let state = &*session.state;
    let subject = if draft.paths.is_empty() {
        let (files_max, bytes_max) = (FileRequest::USUAL_FILES, links::upload_bytes_max(state));
        NewLinkSubject::Request { folder: draft.folder.clone(), files_max, bytes_max }
    } else {
        subject_of_files(session, language, &draft.paths).await?
    };
    let login = session.caller.login_in(state)?;
    // A cluster that allows less than a day offers one day.
    let lifetime_ms = match draft.days.parse::<u64>().unwrap_or(0) {
        1 => DAY_MS.min(links::lifetime_max_ms(state)),
        days => days.saturating_mul(DAY_MS),
    };
    let new = NewLink {
        account: session.account.clone(),
        incarnation: login.account.incarnation(),
        maker: LinkMaker::Login { name: session.login.clone(), incarnation: login.row.incarnation() },
        recipient: draft.to.clone(),
        terms: LinkTerms {
            lifetime_ms,
            uses_max: draft.uses.parse().unwrap_or(0),
            language: Language::find(&draft.language).unwrap_or(language).tag().to_owned(),
            note: draft.note.clone(),
        },
        subject,
        now_ms: now_ms(),
    };
    // Checked first, so that no refusal reveals a folder on which the login has no right.
    if draft.paths.is_empty() && !login.allows(Right::Write, &draft.folder) {
        return Err(Problem::new(&codes::NO_RIGHT, "this login has no right to write in this folder"));
    }
    // Nobody would get the files.
    if draft.paths.is_empty()
        && !login.allows(Right::Read, &draft.folder)
        && !links::is_routed(state, &session.account, &draft.folder)
    {
        return Err(refusal(language, LinkRefusal::Folder.into()));
    }
    propose(context, head, session, language, GrantCommand::AddLink(Box::new(new))).await
}

/// The audit log records the change under the login's name.
async fn propose(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    language: Language,
    command: GrantCommand,
) -> Result<(), Problem> {
    let remote = head.peer.map(|peer| peer.to_string()).unwrap_or_default();
    let command = Command::Attributed {
        origin: Origin { who: format!("partner {}", session.login), remote },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&Command::Grants(command)),
        now_ms: now_ms(),
    };
    commit(context, command, Repeat::Never).await.map(drop).map_err(|error| match error {
        CommitError::Rejected { rejection, .. } => refusal(language, rejection),
        error => error.into(),
    })
}

fn refusal(language: Language, rejection: Rejection) -> Problem {
    let text = match &rejection {
        Rejection::Link(LinkRefusal::Files) => language.text("links.wrong-files").with("most", Link::FILES_MAX),
        Rejection::Link(LinkRefusal::Lifetime { .. } | LinkRefusal::Uses) => language.text("links.wrong-terms"),
        Rejection::Link(LinkRefusal::Note) => language.text("links.wrong-note"),
        Rejection::Grants(GrantRejection::NotMailAddress { .. }) => language.text("links.wrong-address"),
        Rejection::Grants(GrantRejection::TooManyMails { .. } | GrantRejection::TooManyGrants { .. }) => {
            language.text("links.too-many")
        }
        Rejection::Link(_) | Rejection::Grants(_) => language.text("links.refused"),
        _ => return rejection.into(),
    };
    bad("the link was refused").explained(text)
}
