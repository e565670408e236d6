//! Chooses the recipients for each expiry, and writes the mails. A recipient gets one mail for all of its news.

use std::collections::BTreeMap;

use flotilla_config::parameters::Parameters;
use flotilla_languages::Language;
use flotilla_model::reviews::{REMINDERS_MAX, Reminder};
use flotilla_model::{AccountName, Command, Login, LoginKind, SendReminders, State, grants};
use ring::digest::{SHA256, digest};

use super::{Expiry, ExpiryHolder, ExpiryKind};

/// The items that one mail names. It counts the others.
pub(super) const LINES_MAX: usize = 100;

/// The parameters for reminders.
pub struct ExpiryMail<'a> {
    state: &'a State,
    /// The addresses that hear of everything.
    pub operators: Vec<String>,
    tells_owners: bool,
    administrators: Vec<(String, String)>,
    language: Language,
    company: String,
    contact: Option<String>,
}

/// Partners get a text in their language, which names nothing of the cluster's inside.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Audience {
    Staff,
    Partner,
}

impl<'a> ExpiryMail<'a> {
    /// `None` if the cluster has no mail server for its own mail.
    pub fn of(state: &'a State) -> Option<Self> {
        let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
        grants::mail_server(state).map(|_| Self {
            state,
            operators: grants::expiry_addresses(state).into_iter().map(str::to_owned).collect(),
            tells_owners: parameters.expiry_mails_owners(),
            administrators: parameters.administrator_mail(),
            language: Language::find(&parameters.partner_language()).unwrap_or_else(Language::english),
            company: parameters.company_name().unwrap_or_else(|| state.cluster().name.clone()),
            contact: parameters.partner_contact(),
        })
    }

    /// The addresses of the item's owner.
    pub fn owners(&self, item: &Expiry) -> Vec<&str> {
        let mut addresses = self.stored_addresses(item);
        if addresses.is_empty() && self.tells_owners && item.kind == ExpiryKind::SignOn {
            addresses.extend(self.name_as_address(&item.holder));
        }
        addresses
    }

    /// A provider sets no contact, but its names are often addresses.
    fn name_as_address(&self, holder: &ExpiryHolder) -> Option<&'a str> {
        let name = match holder {
            ExpiryHolder::Administrator(name) => self.state.administrators.get(name)?.name.as_str(),
            ExpiryHolder::Login(name) => self.state.login(name)?.name().as_str(),
            _ => return None,
        };
        name.split_once('@').is_some_and(|(_, host)| host.contains('.') && !host.contains('@')).then_some(name)
    }

    fn stored_addresses(&self, item: &Expiry) -> Vec<&str> {
        match (&item.holder, item.accounts.as_slice()) {
            _ if !self.tells_owners => Vec::new(),
            (ExpiryHolder::Administrator(owner), _) => {
                let own = self.administrators.iter().filter(|(name, _)| name == owner.as_str());
                own.map(|(_, address)| address.as_str()).collect()
            }
            (ExpiryHolder::Login(login), [account]) => self.addresses_of(login, account),
            // A key that several partners use belongs to none of them.
            (_, [account]) => self.addresses_of(account, account),
            _ => Vec::new(),
        }
    }

    /// The login's address, or else the account's, or else those of the account's people.
    fn addresses_of(&self, login: &AccountName, account: &AccountName) -> Vec<&'a str> {
        let state = self.state;
        let reachable = |name: &AccountName| state.login(name).filter(|login| login.account.enabled)?.mail();
        if let Some(address) = reachable(login).or_else(|| reachable(account)) {
            return vec![address];
        }
        let is_present = |login: &Login<'_>| {
            login.is_enabled() && login.own_settings().expires_ms().is_none_or(|end_ms| state.clock_ms() < end_ms)
        };
        let people = state.logins_of(account).filter(|login| login.kind() == Some(LoginKind::Person));
        people.filter(is_present).filter_map(Login::mail).collect()
    }

    fn for_staff(&self, items: &[&Expiry], now_ms: u64) -> [String; 2] {
        let english = Language::english();
        let cluster = &self.state.cluster().name;
        let verb = |item: &Expiry| if item.expires_ms <= now_ms { "expired" } else { "expires" };
        let words = |item: &Expiry| {
            format!("{} {} {} on {}", item.kind.title(), item.name, verb(item), english.time(item.expires_ms))
        };
        let subject = match items {
            [item] => format!("{cluster}: {}", words(item)),
            _ => format!("{cluster}: {} items expire soon or have expired", items.len()),
        };
        let line = |item: &&Expiry| {
            let details: Vec<_> =
                [item.detail.as_str(), item.fingerprint.as_str()].into_iter().filter(|text| !text.is_empty()).collect();
            let details =
                if details.is_empty() { String::new() } else { format!("\n  {}", one_line(&details.join(", "))) };
            format!("- {}{details}\n  What to do: {}.\n", words(item), item.kind.remedy())
        };
        let mut body: String = items.iter().take(LINES_MAX).map(line).collect();
        if items.len() > LINES_MAX {
            body += &format!("- and {} more\n", items.len() - LINES_MAX);
        }
        [subject, body + &pointer_to_list(self.state)]
    }

    fn for_partner(&self, items: &[&Expiry], now_ms: u64) -> [String; 2] {
        let language = self.language;
        let line = |item: &&Expiry| {
            let name = if matches!(item.holder, ExpiryHolder::Login(_)) { item.name.as_str() } else { "" };
            let what = language.text(&format!("expiry.{}", item.kind.name()));
            let what = what.with("name", name).with("fingerprint", &item.fingerprint);
            let line =
                if item.expires_ms <= now_ms { language.text("expiry.ended") } else { language.text("expiry.ends") };
            format!("- {}\n", line.with("what", what).with("time", language.time(item.expires_ms)))
        };
        let mut parts = vec![language.text("expiry.opening").with("company", &self.company).to_string() + "\n"];
        parts.push(items.iter().map(line).collect());
        if let Some(url) = grants::public_url(self.state) {
            parts.push(language.text("expiry.page").with("url", format!("{url}/web/")).to_string() + "\n");
        }
        parts.push(language.text("expiry.closing").to_string() + "\n");
        parts.extend(self.contact.iter().map(|contact| format!("{} {contact}\n", language.text("frame.questions"))));
        [language.text("expiry.subject").with("company", &self.company).to_string(), parts.join("\n")]
    }
}

/// The last lines of a mail to staff. The link leads to a node that is running.
pub(super) fn pointer_to_list(state: &State) -> String {
    let running = state.members.values().find(|member| member.is_up() && !member.is_reserve() && !member.is_witness());
    let link = running.and_then(|member| grants::console_link(state, member.id, "/console/expiry")).unwrap_or_default();
    format!("\nThe whole list is in the console under Expiry:\n{link}\n")
}

/// A key's label or a certificate's subject must not look like a line of the mail.
fn one_line(text: &str) -> String {
    text.chars().map(|character| if character.is_control() { ' ' } else { character }).take(200).collect()
}

fn reminder(item: &Expiry, to: &str, within_days: u64) -> Reminder {
    let is_staff = matches!(item.holder, ExpiryHolder::Administrator(_));
    let text = format!("{to}\n{}\n{is_staff}\n{}\n{}", item.kind.name(), item.name, item.fingerprint);
    let id = digest(&SHA256, text.as_bytes()).as_ref().iter().take(8).fold(0, |id, byte| (id << 8) | u64::from(*byte));
    Reminder { expires_ms: item.expires_ms, id, within_days }
}

/// The mails that are due, the operators' first.
pub fn reminder_commands(state: &State, items: &[Expiry], now_ms: u64) -> Vec<Command> {
    let Some(mail) = ExpiryMail::of(state) else { return Vec::new() };
    let mut news = BTreeMap::<(Audience, &str), Vec<(&Expiry, Reminder)>>::new();
    for (item, days) in items.iter().filter_map(|item| Some((item, item.threshold(now_ms)?))) {
        let of_owner = if item.accounts.is_empty() { Audience::Staff } else { Audience::Partner };
        let mut recipients: BTreeMap<_, _> = mail.owners(item).into_iter().map(|to| (to, of_owner)).collect();
        recipients.extend(mail.operators.iter().map(|to| (to.as_str(), Audience::Staff)));
        for (to, audience) in recipients {
            let reminder = reminder(item, to, days);
            if !state.reviews.has_sent(reminder) {
                news.entry((audience, to)).or_default().push((item, reminder));
            }
        }
    }
    let mut commands = Vec::new();
    for ((audience, to), news) in news {
        // A partner has no list in which to look up the rest.
        for part in news.chunks(if audience == Audience::Staff { REMINDERS_MAX } else { LINES_MAX }) {
            let (items, reminders): (Vec<&Expiry>, Vec<Reminder>) = part.iter().copied().unzip();
            let [subject, body] = if audience == Audience::Staff {
                mail.for_staff(&items, now_ms)
            } else {
                mail.for_partner(&items, now_ms)
            };
            commands.push(Command::Reviews(SendReminders { reminders, to: to.to_owned(), subject, body, now_ms }));
        }
    }
    commands
}
