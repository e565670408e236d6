//! Makes links. No command contains a link's secret: the worker that mails the link draws it.

use serde::{Deserialize, Serialize};

use super::access::{check_open, check_owner, check_scanner, check_version};
use super::link::{FileRequest, Link, LinkMaker, LinkSubject, LinkedFile};
use super::refusal::LinkRefusal;
use crate::grants::{self, Grant, GrantPurpose};
use crate::ids::GrantId;
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, FileSubject};
use crate::state::State;
use crate::{contents, files, parameter_names, partners};

/// The settings that every link has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkTerms {
    /// Counted from the moment at which the link is made, which may be its approval.
    pub lifetime_ms: u64,
    /// How often the recipient may enter with a code.
    pub uses_max: u32,
    /// The language of the mails.
    pub language: String,
    pub note: String,
}

/// A link that a person asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewLink {
    pub account: AccountName,
    /// See [`Account::incarnation`](crate::Account::incarnation).
    pub incarnation: u64,
    pub maker: LinkMaker,
    pub recipient: String,
    pub terms: LinkTerms,
    pub subject: NewLinkSubject,
    pub now_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewLinkSubject {
    Files(Vec<FileSubject>),
    /// The request gets a new subfolder of `folder`, which is empty for the top folder.
    Request {
        folder: String,
        files_max: u32,
        bytes_max: u64,
    },
}

pub fn lifetime_max_ms(state: &State) -> u64 {
    state.parameters.number(parameter_names::LINK_LIFETIME, 30 * 86_400).saturating_mul(1000)
}

/// The most that one file request may accept.
pub fn upload_bytes_max(state: &State) -> u64 {
    state.parameters.number(parameter_names::LINK_UPLOAD_SIZE, 1 << 30)
}

impl LinkTerms {
    pub const USUAL_USES: u32 = 3;

    /// Seven days, unless the cluster allows less.
    pub fn usual_lifetime_ms(state: &State) -> u64 {
        lifetime_max_ms(state).min(7 * 86_400_000)
    }

    fn check(&self, state: &State) -> Result<(), LinkRefusal> {
        let is_text = |character: char| !character.is_control() || matches!(character, '\n' | '\t');
        if !(1..=lifetime_max_ms(state)).contains(&self.lifetime_ms) {
            Err(LinkRefusal::Lifetime { limit_s: lifetime_max_ms(state) / 1000 })
        } else if !(1..=Link::USES_MAX).contains(&self.uses_max) {
            Err(LinkRefusal::Uses)
        } else if self.note.len() > Link::NOTE_BYTES_MAX || !self.note.chars().all(is_text) {
            Err(LinkRefusal::Note)
        } else {
            Ok(())
        }
    }
}

fn check_count(files: usize) -> Result<(), LinkRefusal> {
    if (1..=Link::FILES_MAX as usize).contains(&files) { Ok(()) } else { Err(LinkRefusal::Files) }
}

fn subfolder(folder: &str, number: u64) -> Result<FilePath, LinkRefusal> {
    FilePath::parse(&format!("request-{number}")).and_then(|name| name.inside(folder)).map_err(|_| LinkRefusal::Folder)
}

impl NewLink {
    /// The link as it would be, except for the number in the name of a request's subfolder.
    pub fn link(&self, state: &State) -> Result<Link, LinkRefusal> {
        let subject = match &self.subject {
            NewLinkSubject::Files(files) => {
                check_count(files.len())?;
                files.iter().try_for_each(|file| check_version(state, &self.account, &self.maker, file))?;
                let linked = |file: &FileSubject| LinkedFile { file: file.clone(), downloads: 0, sent: Vec::new() };
                LinkSubject::Files(files.iter().map(linked).collect())
            }
            NewLinkSubject::Request { folder, files_max, bytes_max } => {
                check_count(*files_max as usize)?;
                if !(1..=upload_bytes_max(state)).contains(bytes_max) {
                    return Err(LinkRefusal::Size { limit: upload_bytes_max(state) });
                }
                check_scanner(state, &self.account)?;
                if let Ok(path) = FilePath::parse(folder) {
                    check_owner(state, &self.account, &self.maker, &path)?;
                }
                if !folder.is_empty() && !state.folder_exists(&self.account, folder) {
                    return Err(LinkRefusal::Folder);
                }
                let folder = subfolder(folder, u64::MAX)?;
                let files_max = *files_max;
                let bytes_max = *bytes_max;
                LinkSubject::Request(FileRequest {
                    folder,
                    files_max,
                    bytes_max,
                    files: 0,
                    bytes: 0,
                    rejected: Vec::new(),
                })
            }
        };
        Ok(Link { maker: self.maker.clone(), note: self.terms.note.clone(), subject })
    }

    fn maker_in_words(&self) -> String {
        match &self.maker {
            LinkMaker::Login { name, .. } => format!("partner {name}"),
            LinkMaker::Administrator { name, .. } => name.to_string(),
            LinkMaker::Host => "local".to_owned(),
            LinkMaker::Run(_) => format!("route of {}", self.account),
        }
    }
}

pub(crate) fn add_link(state: &mut State, new: &NewLink) -> Result<Outcome, Rejection> {
    let NewLink { account, terms, .. } = new;
    let now_ms = new.now_ms.max(state.header.clock_ms);
    if state.partners.accounts().get(account).is_none_or(|row| row.incarnation() != new.incarnation) {
        return Err(crate::NoSuchAccount { name: account.clone() }.into());
    }
    check_open(state, account, &new.maker, now_ms)?;
    terms.check(state)?;
    let link = new.link(state)?;
    let kept: Vec<_> = link.kept_contents().collect();
    let maker = new.maker_in_words();
    let recipient = new.recipient.clone();
    let language = terms.language.clone();
    let expires_ms = now_ms.saturating_add(terms.lifetime_ms);
    let mut grant = Grant::new(GrantPurpose::Link(link), account.clone(), maker, recipient, language, expires_ms);
    grant.uses_max = Some(terms.uses_max);
    grants::check_new(state, &grant)?;
    state.advance_clock(now_ms);
    let id = grants::add(state, grant);
    kept.into_iter().for_each(|blob| state.contents.refer_to(blob));
    grants::supersede_suspended(state, id);
    if let NewLinkSubject::Request { folder, .. } = &new.subject {
        name_subfolder(state, id, account, folder);
    }
    Ok(Outcome::Version(id.0))
}

/// Names the subfolder after its grant. The name gets a number if the partner has used it already.
fn name_subfolder(state: &mut State, id: GrantId, account: &AccountName, folder: &str) {
    let Ok(wanted) = subfolder(folder, id.0) else { return };
    let unused = files::free_name(state, account, &wanted).unwrap_or(wanted);
    state.grants.update(id, |grant| {
        if let Some(LinkSubject::Request(request)) = grant.link_subject_mut() {
            request.folder = unused;
        }
    });
}

/// The `share` step. The command that makes the links also ends the step, so a repetition mails nothing again. The caller undoes the
/// earlier links if a later one is refused.
pub(crate) fn share_files(
    state: &mut State,
    event: &EventRecord,
    recipients: &[String],
    terms: &LinkTerms,
) -> Result<(), Rejection> {
    partners::check_same_account(state, &event.account, event.created_ms)?;
    let files = state.runs.work_files(event).into_iter().map(|one| one.file).collect();
    let mut new = NewLink {
        account: event.account.clone(),
        incarnation: state.partners.accounts().get(&event.account).map_or(0, |row| row.incarnation()),
        maker: LinkMaker::Run(event.id),
        recipient: String::new(),
        terms: terms.clone(),
        subject: NewLinkSubject::Files(files),
        now_ms: state.header.clock_ms,
    };
    let mut links = Vec::new();
    for recipient in recipients {
        new.recipient.clone_from(recipient);
        if let Outcome::Version(id) = add_link(state, &new)? {
            links.push(GrantId(id));
        }
    }
    crate::outcomes::note_links(state, event, &links);
    Ok(())
}

/// Releases the contents of a link whose grant has ended.
pub(crate) fn release_holdings(state: &mut State, link: &Link) {
    contents::release_contents(state, link.kept_contents().collect());
}
