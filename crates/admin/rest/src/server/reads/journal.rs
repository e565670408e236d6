//! Decides which reads become a row of the audit log, and when. A repeated read adds no row, and the reads of a busy reader are collected
//! into ever rarer rows, so nobody can fill the log or keep the cluster writing.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use flotilla_model::{AccountName, in_ranges};

use super::PartnerData;

/// The same read with the same login is recorded again after this time.
const REPEATED_AFTER: Duration = Duration::from_secs(3600);
const POLLED_AFTER: Duration = Duration::from_secs(12 * 3600);
/// The rows that one person gets immediately. The pause before each further row doubles, from a second up to `RECOVERY`.
const BURST_ROWS: u32 = 20;
/// The time after which one row no longer counts against the burst.
const RECOVERY: Duration = Duration::from_secs(600);
/// At this count the pause has reached `RECOVERY`.
const COUNTED_ROWS_MAX: u32 = BURST_ROWS + 10;
/// The remembered reads of one person. Beyond this they are forgotten, which only records some of them twice.
const REMEMBERED_MAX: usize = 20_000;
/// The logins of one person that wait for a row. The reads of further ones share a row.
const LOGINS_MAX: usize = 8;
/// The numbers of one kind that a row lists. Beyond this it gives the range in which the others lie.
const IDS_MAX: usize = 2000;
const ACCOUNTS_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Login {
    pub(super) who: String,
    pub(super) remote: String,
    pub(super) credential: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct DataRead {
    pub(super) data: PartnerData,
    pub(super) id: Option<u64>,
    pub(super) account: Option<AccountName>,
}

/// The reads of one kind that wait for a row.
#[derive(Clone, Debug, Default)]
struct Items {
    ids: BTreeSet<u64>,
    /// The count, the lowest and the highest of the numbers beyond `IDS_MAX`.
    further: Option<(u64, u64, u64)>,
    accounts: BTreeSet<AccountName>,
    has_other_accounts: bool,
    /// A list was read without naming an account.
    is_of_all: bool,
}

/// The reads that become one row.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) login: Login,
    items: BTreeMap<PartnerData, Items>,
    /// The times of the first and the last read.
    pub(super) times: [Instant; 2],
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Noted {
    Repeated,
    /// The row can be written immediately.
    Due,
    Collected,
}

struct Reader {
    remembered: HashMap<(Login, DataRead), Instant>,
    waiting: Vec<Row>,
    /// The number of recent rows at the time of the last one.
    counted_rows: u32,
    last_row: Instant,
}

#[derive(Default)]
pub(super) struct Journal {
    readers: BTreeMap<String, Reader>,
}

impl DataRead {
    pub(super) fn in_words(&self) -> String {
        let mut items = Items::default();
        items.add(self);
        items.in_words(self.data)
    }

    fn is_recent(&self, at: Instant, now: Instant) -> bool {
        now.duration_since(at) < if self.data.is_polled() { POLLED_AFTER } else { REPEATED_AFTER }
    }
}

impl Items {
    fn add(&mut self, read: &DataRead) {
        match read.id {
            Some(id) if self.ids.len() < IDS_MAX => _ = self.ids.insert(id),
            Some(id) => {
                let (count, lowest, highest) = self.further.unwrap_or((0, id, id));
                self.further = Some((count + 1, lowest.min(id), highest.max(id)));
            }
            None => self.is_of_all |= read.account.is_none(),
        }
        match &read.account {
            Some(name) if self.accounts.len() < ACCOUNTS_MAX => _ = self.accounts.insert(name.clone()),
            Some(name) => self.has_other_accounts |= !self.accounts.contains(name),
            None => {}
        }
    }

    fn in_words(&self, data: PartnerData) -> String {
        let mut text = format!("{} {}", data.in_words(), in_ranges(self.ids.iter().copied())).trim_end().to_owned();
        if let Some((count, lowest, highest)) = self.further {
            text += &format!(", and {count} more between {lowest} and {highest}");
        }
        if !self.accounts.is_empty() && !self.is_of_all {
            let names: Vec<&str> = self.accounts.iter().map(AccountName::as_str).collect();
            text += &format!(" of {}{}", names.join(", "), if self.has_other_accounts { " and others" } else { "" });
        }
        text
    }
}

impl Row {
    pub(super) fn subject(&self) -> String {
        self.items.iter().map(|(data, items)| items.in_words(*data)).collect::<Vec<_>>().join("; ")
    }
}

impl Reader {
    fn recent_rows(&self, now: Instant) -> u32 {
        let recovered = now.duration_since(self.last_row).as_secs() / RECOVERY.as_secs();
        self.counted_rows.saturating_sub(u32::try_from(recovered).unwrap_or(u32::MAX))
    }

    fn is_due(&self, now: Instant) -> bool {
        let pause =
            self.counted_rows.checked_sub(BURST_ROWS).map(|beyond| Duration::from_secs(1 << beyond).min(RECOVERY));
        pause.is_none_or(|pause| now.duration_since(self.last_row) >= pause)
    }

    fn row_of(&mut self, login: Login, now: Instant) -> &mut Row {
        let is_listed = self.waiting.len() < LOGINS_MAX || self.waiting.iter().any(|row| row.login == login);
        let login = if is_listed {
            login
        } else {
            Login { remote: String::new(), credential: "several logins".to_owned(), ..login }
        };
        let at = self.waiting.iter().position(|row| row.login == login).unwrap_or(self.waiting.len());
        if at == self.waiting.len() {
            self.waiting.push(Row { login, items: BTreeMap::new(), times: [now; 2] });
        }
        self.waiting[at].times[1] = now;
        &mut self.waiting[at]
    }
}

impl Journal {
    pub(super) fn note(&mut self, login: Login, read: &DataRead, now: Instant) -> Noted {
        if !self.readers.contains_key(&login.who) {
            self.readers
                .retain(|_, reader| !reader.waiting.is_empty() || now.duration_since(reader.last_row) < POLLED_AFTER);
        }
        let new = || Reader { remembered: HashMap::new(), waiting: Vec::new(), counted_rows: 0, last_row: now };
        let reader = self.readers.entry(login.who.clone()).or_insert_with(new);
        let key = (login.clone(), read.clone());
        if reader.remembered.get(&key).is_some_and(|at| read.is_recent(*at, now)) {
            return Noted::Repeated;
        }
        if reader.remembered.len() >= REMEMBERED_MAX {
            reader.remembered.clear();
        }
        reader.remembered.insert(key, now);
        reader.row_of(login, now).items.entry(read.data).or_default().add(read);
        if reader.is_due(now) { Noted::Due } else { Noted::Collected }
    }

    /// The rows of the readers whose pause is over. When the node stops, `are_all_due` also takes the others.
    pub(super) fn take_due(&mut self, now: Instant, are_all_due: bool) -> Vec<Row> {
        let mut rows = Vec::new();
        for reader in self.readers.values_mut() {
            while !reader.waiting.is_empty() && (are_all_due || reader.is_due(now)) {
                rows.push(reader.waiting.remove(0));
                reader.counted_rows = (reader.recent_rows(now) + 1).min(COUNTED_ROWS_MAX);
                reader.last_row = now;
            }
        }
        rows
    }

    pub(super) fn has_waiting_rows(&self) -> bool {
        self.readers.values().any(|reader| !reader.waiting.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(who: &str, credential: &str) -> Login {
        Login { who: who.to_owned(), remote: "192.0.2.7".to_owned(), credential: credential.to_owned() }
    }

    fn event(id: u64) -> DataRead {
        DataRead { data: PartnerData::Event, id: Some(id), account: AccountName::parse("shop").ok() }
    }

    #[test]
    fn a_repeated_read_is_recorded_once_an_hour_for_each_login() {
        let mut journal = Journal::default();
        let start = Instant::now();
        let mut note = |credential, after_s| {
            journal.note(login("ada", credential), &event(7), start + Duration::from_secs(after_s))
        };
        let noted = [note("password", 0), note("password", 3599), note("token ci", 3599), note("password", 3600)];
        assert_eq!(noted, [Noted::Due, Noted::Repeated, Noted::Due, Noted::Due]);
    }

    #[test]
    fn a_reader_who_never_stops_gets_few_rows_that_name_every_read_and_delays_nobody_else() {
        let mut journal = Journal::default();
        let start = Instant::now();
        let mut subjects = Vec::new();
        let day = 86_400;
        for second in 0..day {
            let now = start + Duration::from_secs(second);
            journal.note(login("eve", "password"), &event(second), now);
            subjects.extend(journal.take_due(now, false).iter().map(Row::subject));
        }
        let end = start + Duration::from_secs(day);
        assert_eq!(journal.note(login("ada", "password"), &event(1), end), Noted::Due);
        subjects.extend(journal.take_due(end, true).iter().skip(1).map(Row::subject));
        assert!(subjects.len() < 180, "{} rows", subjects.len());
        let mut next = 0;
        for subject in &subjects {
            let range = subject.strip_prefix("the data of event ").unwrap().strip_suffix(" of shop").unwrap();
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            assert_eq!(first, next.to_string());
            next = last.parse::<u64>().unwrap() + 1;
        }
        assert_eq!(next, day);
    }

    #[test]
    fn the_waiting_reads_are_bounded_and_the_row_says_so() {
        let mut journal = Journal::default();
        let now = Instant::now();
        for id in 0..5000 {
            journal.note(login("eve", "password"), &event(id), now);
            journal.note(login("eve", &format!("token {id}")), &event(1), now);
        }
        let rows = journal.take_due(now, true);
        assert_eq!((rows.len(), rows[LOGINS_MAX].login.credential.as_str()), (LOGINS_MAX + 1, "several logins"));
        assert_eq!(rows[0].subject(), "the data of event 0-1999, and 3000 more between 2000 and 4999 of shop");
    }
}
