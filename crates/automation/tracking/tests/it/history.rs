//! Readers that are behind the entries in the state, and catch up from the history's segments.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_history::segment::{Job, MemoryStore};
use flotilla_model::{
    AccountName, Activity, ActivityKind, BlobId, Command, FeedEntry, HistoryCommand, NodeId, ParameterChange, Password,
    Protocol, PutAccount, RecordActivity, Segment, Sha256, State, Stream,
};
use flotilla_tracking::{Feed, FeedError, FeedItem, FeedView, GapReason};

use crate::feed::TestFeed;

struct Scene {
    state: State,
    store: Arc<MemoryStore>,
    /// Every entry, as a reader without a lag has seen it.
    seen: BTreeMap<u64, Arc<FeedEntry>>,
}

impl Scene {
    /// Three segments of about 300 entries, in which every hundredth is a login of `bob`, and a few entries that only the state has.
    fn new() -> Self {
        let mut scene = Self { state: TestFeed::with_files(0).state, store: Arc::default(), seen: BTreeMap::new() };
        let now_ms = scene.state.clock_ms();
        scene.apply(&Command::History(HistoryCommand::BeginHistory { now_ms }));
        let password = Some(Password::Hash("$argon2id$".into()));
        let bob = PutAccount { password, ..PutAccount::new(AccountName::parse("bob").unwrap(), now_ms) };
        scene.apply(&Command::Partners(PutAccount(bob)));
        scene.set("Tracking.keptEntries", "1");
        for blob in 1..=3 {
            (0..300).for_each(|number| scene.log_in(if number % 100 == 50 { "bob" } else { "acme" }));
            scene.run(&Job::Write(Stream::Feed), BlobId(blob));
        }
        (0..70).for_each(|_| scene.log_in("acme"));
        assert!(scene.view().before_state() > 900);
        scene
    }

    fn apply(&mut self, command: &Command) {
        self.state.apply(command).unwrap();
        let feed = self.state.tracking.feed();
        let new =
            feed.range(self.seen.len() as u64 + 1..).map(|(position, entry)| (*position, Arc::new(entry.clone())));
        self.seen.extend(new);
    }

    fn set(&mut self, name: &str, value: &str) {
        let change =
            ParameterChange { name: name.into(), node: None, value: Some(value.into()), expected_version: None };
        self.apply(&Command::set_parameter(change, "test".into(), self.state.clock_ms()));
    }

    fn log_in(&mut self, account: &str) {
        let now_ms = self.state.clock_ms();
        let row = Activity {
            account: AccountName::parse(account).unwrap(),
            kind: ActivityKind::Login,
            protocol: Protocol::Sftp,
            remote: "192.0.2.8".into(),
            path: String::new(),
            target: None,
            bytes: 0,
            fetched: None,
            failure: None,
            at_ms: now_ms,
            login: None,
            client: None,
            file: None,
        };
        self.apply(&Command::Tracking(RecordActivity { rows: vec![row], now_ms }));
    }

    fn run(&mut self, job: &Job, blob: BlobId) {
        let draft = job.build(&*self.store, &self.state).unwrap();
        self.store.insert(blob, draft.bytes().to_vec());
        self.apply(&draft.command(blob, Sha256([1; 32]), vec![NodeId(1)], self.state.clock_ms()));
    }

    fn segment(&self, index: usize) -> Segment {
        self.state.history.segments(Stream::Feed).nth(index).unwrap().clone()
    }

    fn view(&self) -> FeedView {
        FeedView::new(Arc::new(self.state.clone()), Some(self.store.clone()))
    }

    /// Reads to the end. Checks that each position comes once, in order and unchanged, and returns the gaps.
    async fn read(&self, mut position: u64, limit: usize) -> Result<Vec<(u64, u64, GapReason)>, (u64, FeedError)> {
        let view = self.view();
        let mut gaps = Vec::new();
        while position < view.last_position() {
            let batch = view.after(position, limit).await.map_err(|error| (position, error))?;
            assert!(batch.end() > position);
            for item in batch.items() {
                match item {
                    FeedItem::Entry(at, entry) => assert_eq!((*at, entry), (position + 1, &self.seen[at])),
                    FeedItem::Gap(lost, reason) => gaps.push((position + 1, *lost.end(), *reason)),
                }
                position = item.position();
            }
        }
        Ok(gaps)
    }
}

#[tokio::test]
async fn a_reader_catches_up_from_any_position_also_after_a_merge() {
    let mut scene = Scene::new();
    for (position, limit) in [(0, 500), (0, 128), (127, 50), (scene.segment(1).last, 7), (890, 1)] {
        assert_eq!(scene.read(position, limit).await.unwrap(), [], "after {position}, {limit} at a time");
    }
    scene.run(&Job::Rewrite(vec![scene.segment(0), scene.segment(1)]), BlobId(4));
    assert_eq!(scene.read(0, 500).await.unwrap(), []);
    assert!(scene.view().after(u64::MAX, 5).await.unwrap().items().is_empty());
}

#[tokio::test]
async fn erased_entries_are_gaps_from_the_request_on() {
    let mut scene = Scene::new();
    let account = AccountName::parse("bob").unwrap();
    let now_ms = scene.state.clock_ms();
    scene.apply(&Command::History(HistoryCommand::EraseRecords { account, before_ms: None, now_ms }));
    let gaps = scene.read(0, 500).await.unwrap();
    assert!(gaps.len() == 9 && gaps.iter().all(|(first, last, reason)| first == last && *reason == GapReason::Erased));
    scene.run(&Job::rewrite(&scene.segment(1)), BlobId(4));
    assert_eq!(scene.segment(1).records, 297);
    assert_eq!(scene.read(0, 40).await.unwrap(), gaps);
}

#[tokio::test]
async fn a_reader_waits_for_an_unreachable_segment_and_loses_only_a_damaged_block() {
    let mut scene = Scene::new();
    let Segment { contents, first, last, .. } = scene.segment(1);
    let mut bytes = scene.store.remove(contents).unwrap();
    let (reached, error) = scene.read(0, 500).await.unwrap_err();
    assert!(reached == first - 1 && error.to_string().contains(&contents.to_string()), "{reached}: {error}");
    bytes[20] ^= 1;
    scene.store.insert(contents, bytes);
    assert_eq!(scene.read(0, 500).await.unwrap(), [(first, first + 127, GapReason::Damaged)]);
    scene.run(&Job::rewrite(&scene.segment(1)), BlobId(4));
    scene.apply(&Command::History(HistoryCommand::DiscardSegment { contents }));
    assert_eq!(scene.read(0, 500).await.unwrap(), [(first, last, GapReason::Damaged)]);
}

#[tokio::test]
async fn expired_entries_are_one_gap() {
    let mut scene = Scene::new();
    scene.set("History.feedRetention", "1");
    scene.apply(&Command::Tick { now_ms: scene.state.clock_ms() + 5000 });
    assert_eq!(scene.read(10, 500).await.unwrap(), [(11, scene.view().before_state(), GapReason::Expired)]);
}
