//! The cards above a folder's listing: what is due, what became of sent files, and what is new. The top folder has a card for each of
//! the partner's folders.
//!
//! The work is bounded: it reads the account's own rows through indexes, and a limited number of entries.

use actix_web::HttpResponse;
use actix_web::http::header;
use flotilla_file_space::{Problem, codes};
use flotilla_languages::Language;
use flotilla_model::{AccountName, PartnerFolder, State, partners};
use flotilla_receipts::Records;

use crate::access::Session;
use crate::page::browse::folder_address;
use crate::page::deadlines::{self, Due};
use crate::page::new_files::Offer;
use crate::page::refused_logins::{self, RefusedLogin};
use crate::page::status::{SentLine, sent_lines};

/// How long refusals are shown.
pub(super) const RECENT_MS: u64 = 7 * 86_400_000;
/// Further folders appear only in the listing.
const CARDS_MAX: usize = 20;
/// The number of entries that one page reads to find new files.
const ENTRIES_MAX: usize = 20_000;

/// Whether a path is the folder, or lies below it.
pub(super) fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[derive(Default)]
pub(super) struct Card {
    pub(super) title: String,
    pub(super) path: String,
    /// `None` for the folder that the page shows.
    pub(super) address: Option<String>,
    pub(super) is_declared: bool,
    /// Whether the card has a button for uploads.
    pub(super) can_send: bool,
    /// The patterns of the accepted names; empty if all are accepted.
    pub(super) names: String,
    pub(super) needs_key: bool,
    pub(super) deadlines: Vec<Due>,
    /// Set if the login collects files here.
    pub(super) offer: Option<Offer>,
}

#[derive(Default)]
pub(super) struct Overview {
    pub(super) refused_logins: Vec<RefusedLogin>,
    /// The cards before the list of sent files, and those after it.
    pub(super) sending: Vec<Card>,
    pub(super) collecting: Vec<Card>,
    pub(super) sent: Vec<SentLine>,
    /// Some records of sent files cannot be read.
    pub(super) lacks_records: bool,
    /// The patterns of the names that the page's own folder accepts.
    pub(super) names: String,
}

/// The reader of a page.
pub(super) struct Viewer {
    pub(super) login: AccountName,
    pub(super) language: Language,
    pub(super) address: String,
    pub(super) now_ms: u64,
}

impl Overview {
    pub(super) fn of(records: Records<'_>, viewer: &Viewer, path: &str) -> Self {
        let state = records.state;
        let Some(login) = state.login(&viewer.login) else { return Self::default() };
        let (account, Viewer { language, now_ms, .. }) = (&login.account.name, viewer);
        let folders = partners::folders_of(state, account, &|right, folder| login.allows(right, folder));
        let card_of = |folder: &PartnerFolder| Card::of(folder, !our_key(state, account, &folder.path).is_empty());
        let is_card = |folder: &&PartnerFolder| {
            path.is_empty() && !folder.path.is_empty() && (folder.can_send() || folder.can_collect())
        };
        let mut cards: Vec<_> = folders.iter().filter(is_card).take(CARDS_MAX).map(card_of).collect();
        let paths: Vec<_> = cards.iter().map(|card| card.path.clone()).collect();
        let nearest =
            folders.iter().filter(|folder| is_within(path, &folder.path)).max_by_key(|folder| folder.path.len());
        let mut here = Card { path: path.to_owned(), ..Card::default() };
        if let Some(folder) = nearest {
            let Card { names, needs_key, .. } = card_of(folder);
            (here.names, here.needs_key) = (names, needs_key);
            here.title = folder.title.clone().filter(|_| folder.path == path).unwrap_or_default();
        }
        for due in deadlines::of(state, login, &folders, *language, *now_ms) {
            let card =
                cards.iter_mut().filter(|card| is_within(&due.folder, &card.path)).max_by_key(|card| card.path.len());
            if let Some(card) = card.or(is_within(&due.folder, path).then_some(&mut here)) {
                card.deadlines.push(due);
            }
        }
        let mut entries_left = ENTRIES_MAX;
        for card in cards.iter_mut().filter(|card| card.offer.is_some()) {
            let offer = Offer::of(state, login, &card.path, &paths, &mut entries_left);
            card.offer = Some(offer).filter(|offer| !card.can_send || !offer.files.is_empty() || offer.is_cut);
        }
        let (mut sending, mut collecting): (Vec<_>, Vec<_>) = cards.into_iter().partition(|card| card.can_send);
        let mut refused_logins = Vec::new();
        if path.is_empty() {
            refused_logins = refused_logins::recent(records, &viewer.login, *language, &viewer.address, *now_ms);
            let offer = Some(Offer::of(state, login, "", &paths, &mut entries_left))
                .filter(|offer| offer.new > 0 || offer.is_cut);
            let title = language.text("overview.for-you").to_string();
            collecting.extend(offer.map(|offer| Card { title, offer: Some(offer), ..Card::default() }));
        }
        let names = here.names.clone();
        if !here.title.is_empty() || !here.names.is_empty() || here.needs_key || !here.deadlines.is_empty() {
            sending.insert(0, here);
        }
        let (sent, lacks_records) = sent_lines(records, &viewer.login, *language, path, *now_ms);
        Self { refused_logins, sending, collecting, sent, lacks_records, names }
    }

    /// Whether a card has a button for uploads.
    pub(super) fn has_buttons(&self) -> bool {
        self.sending.iter().any(|card| card.can_send)
    }

    /// Whether a declared folder with this path has a card.
    pub(super) fn shows(&self, path: &str) -> bool {
        self.sending.iter().chain(&self.collecting).any(|card| card.is_declared && card.path == path)
    }
}

impl Card {
    fn of(folder: &PartnerFolder, has_key: bool) -> Self {
        let is_encrypted =
            |name: &String| ["pgp", "gpg", "asc"].iter().any(|ending| name.to_lowercase().ends_with(ending));
        let can_send = folder.can_send();
        Self {
            title: folder.title.clone().unwrap_or_else(|| folder.path.clone()),
            path: folder.path.clone(),
            address: Some(folder_address(&folder.path)),
            is_declared: folder.is_declared,
            can_send,
            names: if can_send { folder.names.join(", ") } else { String::new() },
            needs_key: has_key && can_send && (folder.names.is_empty() || folder.names.iter().any(is_encrypted)),
            deadlines: Vec::new(),
            offer: folder.can_collect().then(Offer::default),
        }
    }
}

/// The public keys with which the account's routes decrypt the files of a folder; empty if there are none.
fn our_key(state: &State, account: &AccountName, folder: &str) -> String {
    let keys = flotilla_sheets::our_keys_in(state, account, folder).into_iter().filter(|key| key.is_for_encryption);
    keys.map(|key| key.armoured.trim_end().to_owned() + "\n").collect()
}

pub(super) fn send_our_key(session: &Session) -> Result<HttpResponse, Problem> {
    let key = Some(our_key(&session.state, &session.account, "")).filter(|key| !key.is_empty());
    let key = key.ok_or_else(|| Problem::new(&codes::NOT_FOUND, "the account's files are not decrypted"))?;
    let disposition = (header::CONTENT_DISPOSITION, "attachment; filename=\"public-key.asc\"");
    Ok(HttpResponse::Ok().content_type("application/pgp-keys").insert_header(disposition).body(key))
}
