//! Crosses every way in which a file arrives or gets its name with everything that reacts. The test is in this crate because it is the
//! lowest one that has the searches and the receipts.
//!
//! | file | subject |
//! |---|---|
//! | `scene`, `ways` | the state, and the table of the ways in |
//! | `undelivered`, `history`, `export` | files that nothing delivers, old records, and exports |
//! | `rehearsal` | the past, replayed against a change |

mod export;
mod history;
mod rehearsal;
mod scene;
mod undelivered;
mod ways;

use std::sync::LazyLock;

use flotilla_api::{ActivityQuery, TransferQuery, TransferView};
use flotilla_model::transfers;
use flotilla_model::*;
use flotilla_receipts::{FileNotice, ListedState, Listing, ListingQuery, Reader, Record, Records, Statement};
use serde_json::{Value, json};

use super::{TransferFilter, page};
use crate::resources::activity::ActivityFilter;
use crate::server::Scope;
use scene::{HOUR_MS, REMOTE, Scene, name};
use ways::Row;

fn delegate(account: &str) -> Scope {
    Scope::Accounts([name(account)].into())
}

/// The state, without segments.
fn records(state: &State) -> Records<'_> {
    static NONE: LazyLock<flotilla_history::History> = LazyLock::new(Default::default);
    Records { state, history: &NONE }
}

fn search(state: &State, scope: Scope, query: Value) -> Vec<TransferView> {
    let filter = TransferFilter::new(serde_json::from_value::<TransferQuery>(query).unwrap(), scope).unwrap();
    page(records(state), &filter, flotilla_history::Order::NewestFirst, 1000).items
}

fn receipt(state: &State, record: Record, reader: &Reader) -> Value {
    json!(Statement::of(records(state), record, reader, state.clock_ms()).ok())
}

/// The types of the feed's events for a transfer, and the data of the last one.
fn feed(state: &State, id: TransferId) -> (Vec<&'static str>, Value) {
    let mut types = Vec::new();
    let mut last = Value::Null;
    for (position, entry) in state.tracking.feed().iter() {
        if let FeedFact::Transfer { change, row } = &entry.fact
            && row.id == id
        {
            types.push(change.name());
            last = flotilla_tracking::cloud_event("test", *position, entry)["data"].take();
        }
    }
    (types, last)
}

struct Cell<'a> {
    row: &'a Row,
    state: &'a State,
    id: TransferId,
}

impl Cell<'_> {
    fn found(&self, scope: Scope, query: Value) -> Option<TransferView> {
        search(self.state, scope, query).into_iter().find(|view| view.id == self.id)
    }

    fn undelivered(&self) -> Option<&'static str> {
        self.row.undelivered.map(UndeliveredKind::name)
    }

    fn check_route(&self) {
        let view = self.found(Scope::All, json!({})).unwrap();
        let runs = view.steps.iter().filter(|step| step.kind == "when").count();
        assert_eq!(
            (runs, view.undelivered.as_deref()),
            (usize::from(self.row.undelivered.is_none()), self.undelivered())
        );
        assert_eq!(view.shown_state(), self.row.undelivered.map_or("Processed", UndeliveredKind::title));
        assert_eq!(self.found(Scope::All, json!({"state": "undelivered"})).is_some(), self.row.undelivered.is_some());
        assert_eq!(
            transfers::waiting_files(self.state).any(|(row, _)| row.id == self.id),
            self.row.undelivered.is_some()
        );
    }

    fn check_search_by_sender(&self) {
        for scope in [Scope::All, delegate("ann")] {
            let view = self.found(scope, json!({"account": "ann", "direction": "sent", "contains": "pay."})).unwrap();
            assert_eq!((view.path.as_str(), view.appended_bytes.unwrap_or(10)), (self.row.path, self.row.bytes));
            assert_eq!(view.sent_as.is_some(), self.row.path.contains("(2)"));
        }
        let own = self.found(delegate("ann"), json!({})).unwrap();
        assert!(!json!(own).to_string().contains("bob"), "{own:?}");
        assert_eq!(self.found(delegate("ann"), json!({"account": "bob"})), None);
    }

    fn check_search_by_receiver(&self) {
        let query = json!({"account": "bob", "direction": "received"});
        let expected = self.row.received_as;
        let whole = self.found(Scope::All, query.clone());
        assert_eq!(whole.as_ref().map(|view| view.receivers[0].path.as_str()), expected);
        let own = self.found(delegate("bob"), query);
        assert_eq!(own.as_ref().map(|view| view.path.as_str()), expected);
        let filter = ActivityQuery { account: Some("bob".to_owned()), ..ActivityQuery::default() };
        let filter = ActivityFilter::new(filter, delegate("bob")).unwrap();
        let is_of_file = |row: &Activity| {
            filter.fits(self.state, row) && row.received_file().is_some_and(|file| file.transfer == self.id)
        };
        let rows: Vec<_> = self.state.tracking.activity().iter().filter(|(_, row)| is_of_file(row)).collect();
        assert_eq!(rows.iter().map(|(_, row)| row.path.as_str()).collect::<Vec<_>>(), Vec::from_iter(expected));
        let of_bob = |id: &u64| receipt(self.state, Record::Activity(*id), &Reader::Partner(name("bob")));
        let receipts: Vec<_> = rows.iter().map(|(id, _)| of_bob(id)).collect();
        assert!(receipts.iter().all(|found| found["outcome"] == "completed"), "{receipts:?}");
        let shown = json!([own, receipts]).to_string();
        assert!(!shown.contains("\"ann\"") && !shown.contains(REMOTE), "{shown}");
        for guess in [json!({"account": "ann"}), json!({"remote": REMOTE}), json!({"contains": "shared/"})] {
            assert_eq!(self.found(delegate("bob"), guess), None);
        }
    }

    fn check_receipt(&self) {
        let outcome = match self.row.undelivered {
            None => "completed",
            Some(UndeliveredKind::TemporaryName) => "unfinished",
            Some(_) => "undelivered",
        };
        for reader in [Reader::Administrator, Reader::Partner(name("ann"))] {
            let found = receipt(self.state, Record::Transfer(self.id.0), &reader);
            assert_eq!((found["outcome"].as_str(), found["undelivered"].as_str()), (Some(outcome), self.undelivered()));
            assert_eq!(found["reason"].is_string(), self.row.undelivered.is_some(), "{found}");
            assert_eq!(found["file"]["path"], self.row.path);
            let is_for_partner = self.state.transfer(self.id).is_some_and(Transfer::is_for_partner);
            assert!(
                !is_for_partner || (found["kind"] != "upload" && found["sender"].get("account").is_none()),
                "{found}"
            );
            assert_eq!(found["file"]["appended_bytes"].as_u64().unwrap_or(10), self.row.bytes);
            let deliveries = found["deliveries"].as_array().unwrap();
            let paths: Vec<_> = deliveries.iter().map(|one| one["path"].as_str()).collect();
            let expected = self.row.received_as.map(|path| (reader == Reader::Administrator).then_some(path));
            assert_eq!(paths, Vec::from_iter(expected), "{found}");
            let time = |value: &Value| value.as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
            assert!(
                deliveries
                    .iter()
                    .all(|one| (time(&found["stored_at"])..=time(&found["issued_at"])).contains(&time(&one["at"])))
            );
        }
        let query = ListingQuery { state: ListedState::Undelivered, ..ListingQuery::default() };
        let listed = Listing::of_transfers(records(self.state), &Reader::Partner(name("ann")), &query).receipts;
        assert_eq!(listed.iter().any(|row| row.id == self.id.0), self.row.undelivered.is_some());
        let notice = FileNotice::of(self.state, &name("ann"), self.id, None);
        assert_eq!(notice.map(|notice| notice.is_problem), self.row.undelivered.map(|_| true));
        let status = listed.iter().find(|row| row.id == self.id.0).and_then(|row| row.status.as_ref());
        let is_unrouted = matches!(status, Some(flotilla_receipts::FileStatus::NoRoute(Some(_))));
        assert_eq!(is_unrouted, self.row.undelivered == Some(UndeliveredKind::NoRoute), "{status:?}");
    }

    fn check_report(&self) {
        let month = Month::containing(self.state.clock_ms());
        let [ann, bob] = ["ann", "bob"].map(|account| self.state.transfers.monthly_figures(&name(account), month));
        assert_eq!((ann.received.files, ann.received.bytes, bob.provided.files), self.row.report);
        let count = |kind| u64::from(self.row.undelivered == Some(kind));
        let waiting = (count(UndeliveredKind::NoRoute), count(UndeliveredKind::TemporaryName));
        assert_eq!((ann.delivered, ann.failed.files), (bob.provided, 0));
        assert_eq!((ann.undelivered.files, ann.unnamed.files), waiting);
    }

    fn check_feed(&self) {
        let (types, last) = feed(self.state, self.id);
        assert_eq!(types.iter().filter(|name| **name == "received").count(), 1, "{types:?}");
        let end = if self.row.undelivered == Some(UndeliveredKind::TemporaryName) { "received" } else { "processed" };
        assert_eq!(types.iter().rfind(|name| **name != "step.ended"), Some(&end), "{types:?}");
        let is_unrouted = self.row.undelivered == Some(UndeliveredKind::NoRoute);
        assert_eq!(types.ends_with(&["undelivered", "processed"]), is_unrouted, "{types:?}");
        assert_eq!((last["path"].as_str(), last["undelivered"].as_str()), (Some(self.row.path), self.undelivered()));
        let is_received = |entry: &FeedEntry| matches!(&entry.fact, FeedFact::Activity { row, .. } if row.kind == ActivityKind::Receive);
        assert_eq!(self.state.tracking.feed().values().any(is_received), self.row.received_as.is_some());
    }
}

fn check(row: &Row, is_redated: bool) {
    let mut scene = Scene::new(row.steps.clone());
    if is_redated {
        scene.pass(40 * 24 * HOUR_MS);
    }
    let id = (row.play)(&mut scene);
    scene.settle();
    if is_redated {
        // A correction of the time starts all deadlines again.
        scene.apply(Command::SetClockBack { now_ms: scene.now_ms(), by_ms: 39 * 24 * HOUR_MS });
    } else {
        let counted = ["ann", "bob"].map(|account| scene.expected(account).contains(&id));
        assert_eq!(counted, [row.is_expected, row.received_as.is_some()]);
    }
    let mut snapshot = Vec::new();
    scene.state.encode_snapshot(&mut snapshot).unwrap();
    let cell = Cell { row, state: &State::decode_snapshot(&mut snapshot.as_slice()).unwrap(), id };
    cell.check_route();
    cell.check_search_by_sender();
    cell.check_search_by_receiver();
    cell.check_receipt();
    cell.check_report();
    cell.check_feed();
}

#[test]
fn everything_reacts_to_all_arrivals() {
    let mut failed = Vec::new();
    for way in WayIn::ALL {
        let rows = ways::rows(*way);
        assert!(!rows.is_empty(), "{way:?} has no row");
        for (row, is_redated) in rows.iter().flat_map(|row| [(row, false), (row, true)]) {
            if std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| check(row, is_redated))).is_err() {
                failed.push(format!("{way:?}: {}{}", row.title, if is_redated { ", redated" } else { "" }));
            }
        }
    }
    assert!(failed.is_empty(), "these rows have failed, in the order of the messages above: {failed:#?}");
}
