//! Decides which refusals get their own row. The rest are counted, and the counts become rows at a limited rate.
//!
//! No refusal is dropped. As space runs out, counts lose detail: first either the address or the unknown name, then both.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use flotilla_model::Activity;

use super::entry::{Name, RefusalKey};

/// The limits on individual rows reset after this time.
const WINDOW: Duration = Duration::from_secs(600);
/// The limit on individual rows per window for the same name, address and reason. A client with an outdated password retries indefinitely.
const ROWS_OF_EQUAL_MAX: usize = 10;
/// The limit on individual rows per window for one address, so that one attacker leaves most of the space to other clients.
const ROWS_OF_ADDRESS_MAX: usize = 250;
const ROWS_MAX: usize = 1000;
/// The maximum number of simultaneous counts at each [`Detail`] level.
const COUNTS_MAX: usize = 25;
/// Counts are written after this time, or after one second for each pending count if that adds up to more.
const COUNTED_FOR: Duration = Duration::from_secs(5);
/// How many rows may queue up while the cluster accepts no changes. Further refusals are only counted.
const WAITING_MAX: usize = 2000;
/// The maximum number of rows per proposal. A row is smaller than 4 KiB.
const PROPOSED_MAX: usize = 50;

/// The details that a count preserves. Each level has its own limit, so unknown names cannot crowd out existing ones.
#[derive(Clone, Copy)]
enum Detail {
    AllOfKnownName,
    KnownName,
    AllOfUnknownName,
    Address,
    /// This level needs no limit, because there is only one count per kind and protocol.
    Nothing,
}

pub(super) struct RefusalCounts {
    window: Window,
    counts: HashMap<RefusalKey, Count>,
    counts_by_detail: [usize; Detail::Nothing as usize + 1],
    counted_since: Instant,
    waiting: VecDeque<Activity>,
}

struct Count {
    attempts: u64,
    last_ms: u64,
}

struct Window {
    began: Instant,
    rows: usize,
    of_equal: HashMap<RefusalKey, usize>,
    of_address: HashMap<Option<IpAddr>, usize>,
}

impl Window {
    fn new(began: Instant) -> Self {
        Self { began, rows: 0, of_equal: HashMap::new(), of_address: HashMap::new() }
    }

    /// Claims a slot for an individual row, if one is available.
    fn admit(&mut self, entry: &RefusalKey, now: Instant) -> bool {
        if now.duration_since(self.began) >= WINDOW {
            *self = Self::new(now);
        }
        let network = entry.address.map(network);
        let has_room = self.rows < ROWS_MAX
            && self.of_equal.get(entry).is_none_or(|rows| *rows < ROWS_OF_EQUAL_MAX)
            && self.of_address.get(&network).is_none_or(|rows| *rows < ROWS_OF_ADDRESS_MAX);
        if has_room {
            self.rows += 1;
            *self.of_equal.entry(entry.clone()).or_default() += 1;
            *self.of_address.entry(network).or_default() += 1;
        }
        has_room
    }
}

/// An IPv6 client owns a whole /64.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(v6) => IpAddr::V6((u128::from(v6) & !u128::from(u64::MAX)).into()),
        v4 => v4,
    }
}

impl RefusalCounts {
    pub(super) fn new(now: Instant) -> Self {
        let counts = HashMap::new();
        let waiting = VecDeque::new();
        Self { window: Window::new(now), counts, counts_by_detail: Default::default(), counted_since: now, waiting }
    }

    pub(super) fn add(&mut self, entry: RefusalKey, now: Instant, now_ms: u64) {
        if self.waiting.len() < WAITING_MAX && self.window.admit(&entry, now) {
            return self.waiting.push_back(entry.row(1, now_ms));
        }
        if self.counts.is_empty() {
            self.counted_since = now;
        }
        let (detail, entry) = self.most_detailed(entry);
        let count = self.counts.entry(entry).or_insert_with(|| {
            self.counts_by_detail[detail as usize] += 1;
            Count { attempts: 0, last_ms: now_ms }
        });
        *count = Count { attempts: count.attempts + 1, last_ms: now_ms };
    }

    /// The most detailed count that already exists or that there is room for.
    fn most_detailed(&self, entry: RefusalKey) -> (Detail, RefusalKey) {
        let fits = |detail: Detail, entry: &RefusalKey| {
            self.counts_by_detail[detail as usize] < COUNTS_MAX || self.counts.contains_key(entry)
        };
        let is_known = matches!(entry.name, Name::Known(..));
        let all = if is_known { Detail::AllOfKnownName } else { Detail::AllOfUnknownName };
        if fits(all, &entry) {
            return (all, entry);
        }
        let vague = |name, address, reason: &str| RefusalKey {
            name,
            address,
            reason: reason.to_owned(),
            detail: None,
            kind: entry.kind,
            protocol: entry.protocol,
        };
        let of_name = is_known.then(|| (Detail::KnownName, vague(entry.name.clone(), None, &entry.reason)));
        let of_address = (Detail::Address, vague(Name::Several, entry.address, &entry.reason));
        let found = of_name.into_iter().chain([of_address]).find(|(detail, entry)| fits(*detail, entry));
        found.unwrap_or_else(|| (Detail::Nothing, vague(Name::Several, None, "several reasons")))
    }

    pub(super) fn sum_up_if_due(&mut self, now: Instant) {
        let period = COUNTED_FOR.max(Duration::from_secs(self.counts.len() as u64));
        if self.waiting.len() < WAITING_MAX && now.duration_since(self.counted_since) >= period {
            self.sum_up();
        }
    }

    /// Turns the counts into rows.
    pub(super) fn sum_up(&mut self) {
        let mut rows: Vec<_> =
            self.counts.drain().map(|(entry, count)| entry.row(count.attempts, count.last_ms)).collect();
        rows.sort_by_key(|row| row.at_ms);
        self.waiting.extend(rows);
        self.counts_by_detail = Default::default();
    }

    /// The oldest rows that fit into one proposal.
    pub(super) fn take(&mut self) -> Vec<Activity> {
        self.waiting.drain(..self.waiting.len().min(PROPOSED_MAX)).collect()
    }

    pub(super) fn put_back(&mut self, rows: Vec<Activity>) {
        rows.into_iter().rev().for_each(|row| self.waiting.push_front(row));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.counts.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, Command, Protocol, RecordActivity};

    use super::*;
    use crate::RefusalKind;

    fn entry(name: Name, address: u32) -> RefusalKey {
        let kind = RefusalKind::PartnerLogin;
        let address = Some(IpAddr::from(address.to_be_bytes()));
        RefusalKey { kind, name, address, protocol: Protocol::Sftp, reason: "wrong password".to_owned(), detail: None }
    }

    fn known(name: &str) -> Name {
        let name = AccountName::parse(name).unwrap();
        Name::Known(name.clone(), name)
    }

    fn guess(number: u32) -> Name {
        Name::Unknown(format!("guess{number}"))
    }

    /// Simulates twenty refusals per second for twenty minutes. Returns the rows and the peak queue length.
    fn flood(is_writing: bool, next: fn(u32) -> RefusalKey) -> (Vec<Activity>, usize) {
        let start = Instant::now();
        let mut tally = RefusalCounts::new(start);
        let mut rows = Vec::new();
        let mut waiting_max = 0;
        for second in 0..1200 {
            let now = start + Duration::from_secs(second.into());
            (0..20).for_each(|number| tally.add(next(second * 20 + number), now, second.into()));
            tally.sum_up_if_due(now);
            waiting_max = waiting_max.max(tally.waiting.len() + tally.counts.len());
            while is_writing && !tally.waiting.is_empty() {
                rows.extend(tally.take());
            }
        }
        tally.sum_up();
        rows.extend(tally.waiting);
        (rows, waiting_max)
    }

    #[test]
    fn every_flood_is_counted_exactly_in_a_bounded_number_of_rows() {
        let check = |next: fn(u32) -> RefusalKey, rows_max: usize| {
            for is_writing in [true, false] {
                let (rows, waiting_max) = flood(is_writing, next);
                assert_eq!(rows.iter().map(Activity::attempts).sum::<u64>(), 24_000);
                assert!(rows.len() <= rows_max, "{} rows", rows.len());
                assert!(waiting_max <= WAITING_MAX + 8 * COUNTS_MAX + 2, "{waiting_max} wait");
            }
        };
        check(|_| entry(known("ann"), 1), 2 * ROWS_OF_EQUAL_MAX + 240);
        check(|number| entry(guess(number), 1), 2 * ROWS_OF_ADDRESS_MAX + 1300);
        check(|number| entry(guess(number), number), 2 * ROWS_MAX + 1300);
        check(|number| entry(known(&format!("partner{number}")), number), 2 * ROWS_MAX + 1300);
    }

    #[test]
    fn a_flood_of_unknown_names_does_not_hide_other_refusals() {
        let now = Instant::now();
        let mut tally = RefusalCounts::new(now);
        (0..5000).for_each(|number| tally.add(entry(guess(number), 1), now, 0));
        tally.add(entry(Name::Unknown("typo".to_owned()), 2), now, 0);
        assert_eq!(tally.waiting.back().unwrap().who(), "typo", "another address gets a single row");
        (0..2).for_each(|_| tally.add(entry(known("ann"), 1), now, 7));
        tally.sum_up();
        let row = tally.waiting.back().unwrap();
        let expected = ("ann", "0.0.0.1", Some("2 attempts: wrong password"));
        assert_eq!((row.who(), row.remote.as_str(), row.failure.as_deref()), expected);
    }

    #[test]
    fn the_longest_rows_fit_into_a_command() {
        let now = Instant::now();
        let long = "x".repeat(4000);
        let mut tally = RefusalCounts::new(now);
        for number in 0..200 {
            let entry = entry(Name::Unknown(long.clone()), number);
            tally.add(RefusalKey { reason: long.clone(), detail: Some(long.clone()), ..entry }, now, 0);
        }
        assert!(
            Command::Tracking(RecordActivity { rows: tally.take(), now_ms: 0 }).encoded_bytes() <= Command::BYTES_MAX
        );
    }
}
