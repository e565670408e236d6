//! Random histories that push against every limit. The limits are small, and commands are generated from the state's contents, so most of
//! them take effect. One replica is repeatedly restarted from a snapshot.

use std::collections::BTreeSet;

use flotilla_model::*;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::automation::{action, apply, change_of, cluster, failed, hold, operate, refused, route};
use crate::common::*;
use crate::folders::sent;
use crate::limits::{chain, copy, lock, make, note, reloaded, relocate, remove};

const FILES_MAX: u64 = 9;

fn limits() -> Limits {
    Limits {
        path_names: 26,
        folders: 60,
        entry_property_bytes: 30,
        account_property_bytes: 40,
        property_bytes_per_entry: 1,
        marks: 2,
        locks: 2,
        lock_owner_bytes: 8,
        routes: 2,
        run_files: 3,
        run_path_names: 30,
        run_path_bytes: 5000,
        ended_run_files: 1,
        counted_at_once: 1,
        backlog_per_command: 1,
        backlog_per_tick: 3,
        uncounted_references: 1,
        name_probes: 1,
        deadline_results: 2,
        replaced_paths: 1,
    }
}

/// The kind of a command, and numbers that choose its values.
type Draw = (u8, [usize; 3]);

fn any_history() -> impl Strategy<Value = Vec<Draw>> {
    prop::collection::vec((0..40_u8, [0..5040_usize, 0..5040_usize, 0..5040_usize]), 150)
}

/// Chooses values for one command.
struct Chooser<'a> {
    state: &'a State,
    picks: [usize; 3],
    /// An id that no earlier command has used.
    new: u128,
}

impl Chooser<'_> {
    fn one_of<T>(&self, pick: usize, values: impl IntoIterator<Item = T>) -> Option<T> {
        let mut values: Vec<T> = values.into_iter().collect();
        (!values.is_empty()).then(|| values.swap_remove(self.picks[pick] % values.len()))
    }

    /// A value just below, at or just past a limit.
    fn around(&self, limit: u64) -> u64 {
        limit - 1 + self.picks[2] as u64 % 3
    }

    fn folders(&self) -> Vec<String> {
        let (mut folders, account) = (vec![String::new()], name("b"));
        let mut next = 0;
        while let Some(folder) = folders.get(next).cloned() {
            let below = self.state.list_folder(&account, &folder, None).filter(|(_, entry)| entry.folder().is_some());
            folders.extend(below.map(|(name, _)| format!("{folder}/{name}").trim_start_matches('/').to_owned()));
            next += 1;
        }
        folders.retain(|folder| FilePath::parse(folder).is_ok());
        folders
    }

    fn folder(&self) -> Option<String> {
        // Prefer folders near the top, which contain the most.
        self.one_of(0, self.folders().into_iter().take(if self.picks[2].is_multiple_of(4) { usize::MAX } else { 3 }))
    }

    fn file(&self) -> Option<(FilePath, BlobId)> {
        let files = self.state.files.iter().filter(|(account, ..)| **account == name("b"));
        self.one_of(0, files.filter_map(|(_, path, file)| Some((FilePath::parse(path.as_str()).ok()?, file.blob))))
    }

    /// Two long pieces and an 80-byte name make exactly 4,096 bytes; three chains and two names make exactly 26 components.
    fn new_path(&self) -> Option<String> {
        let short = ["x", "y", "x/x", "y/x", "s", "s/x", "s/y"].map(str::to_owned);
        let long = [chain(&"l".repeat(250), 8), chain("d", 8), "m".repeat(self.around(80) as usize)];
        let piece = self.one_of(1, short.into_iter().chain(long.clone()).chain(long))?;
        let folders = self.folders();
        let folder = match self.picks[1] / 13 % 4 {
            0 => folders.last(),
            1 => folders.get(self.picks[2] % folders.len().max(1)),
            _ => None,
        };
        let path = folder.map_or_else(|| piece.clone(), |folder| format!("{folder}/{piece}"));
        FilePath::parse(&path).is_ok().then_some(path)
    }

    fn of_names(&self, kind: u8) -> Option<Command> {
        let entry = || if self.picks[1].is_multiple_of(2) { self.folder() } else { Some(self.file()?.0.to_string()) };
        Some(match kind {
            0..=3 => sent("b", &self.new_path()?, self.new, self.picks[2] as u64 % 2 * 5),
            4 => make(&self.new_path()?),
            5..=7 => relocate(&self.folder()?, &self.new_path()?),
            8..=10 => copy(&self.folder()?, &self.new_path()?),
            11 => relocate(self.file()?.0.as_str(), &self.new_path()?),
            12 | 13 => remove(&self.folder()?),
            14 => note(&entry()?, self.around(30) as usize, None),
            15 => note(&entry()?, 10, Some(self.around(TIME_MAX_MS))),
            _ => lock(&entry()?, self.picks[1] as u128 % 3, self.around(8) as usize),
        })
    }

    /// The next step of a single-part upload.
    fn of_upload(&self) -> Option<Command> {
        let open = self
            .state
            .uploads
            .of_account(&name("b"))
            .find(|(_, row)| row.transfer.is_none())
            .map(|(id, row)| (id, row.clone()));
        let Some((id, row)) = open else { return Some(open_upload("b", self.new as u8, &self.new_path()?, 10)) };
        Some(match row.parts.first() {
            _ if self.picks[0].is_multiple_of(9) => Command::Uploads(CancelUpload { account: name("b"), id }),
            None => append("b", id.0 as u8, 0, self.new, 10, 1),
            Some(part) => finish_upload("b", id.0 as u8, row.path.as_str(), 10, part.blob.0),
        })
    }

    fn of_run(&self, kind: u8) -> Option<Command> {
        let (node, session, now_ms) = (NodeId(1), SessionId(1), self.state.clock_ms());
        let is_leased = |event: &&EventRecord| matches!(event.state, EventState::Leased(_));
        let Some(event) = self.state.queue.events().values().find(is_leased) else {
            return Some(Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms }));
        };
        let (files, is_even) = (self.state.runs.work_files(event), self.picks[2].is_multiple_of(2));
        let change = match kind {
            0..=2 => RunChange::Select { files: vec![self.file()?], adds: kind > 0 },
            3 => {
                let paths = vec![path(&self.new_path()?); files.len()];
                RunChange::Place { account: None, paths, moves: is_even, replaces: self.picks[0].is_multiple_of(3) }
            }
            4 => {
                let (path, blob) = (path(&self.new_path()?), BlobId(self.new));
                let file = FileSubject { path, blob, length: 5, sha256: Sha256([1; 32]), transfer: TransferId(1) };
                RunChange::HoldResult { result: WorkFile { account: name("b"), file }, holders: vec![node, NodeId(2)] }
            }
            5 => RunChange::ReleaseResults { inputs: if is_even { Inputs::Included } else { Inputs::Removed } },
            6 => refused(self.one_of(0, files.iter().map(|one| one.file.blob.0).chain([0]))?),
            _ => {
                let end = if is_even { WorkEnd::Done } else { failed() };
                let (event, attempt, worker) = (event.id, event.attempt, WorkerId(1));
                let results = vec![WorkResult { event, attempt, worker, steps: Vec::new(), end }];
                return Some(Command::Queue(Complete { node, session, results, now_ms }));
            }
        };
        Some(change_of(self.state, event.id, change))
    }

    fn of_operator(&self, kind: u8) -> Option<Command> {
        let (state, now_ms) = (self.state, self.state.clock_ms());
        let event_of_c =
            || state.queue.events().values().find(|event| event.account == name("c")).map(|event| event.id);
        Some(match kind {
            0 => Command::Tick { now_ms },
            1 => operate(self.one_of(0, state.queue.events().values())?.id, EventAction::Cancel),
            2 => Command::Files(EndQuarantine {
                blob: *self.one_of(0, state.files.quarantine().iter())?.0,
                releases: self.picks[1].is_multiple_of(2),
            }),
            3 if self.picks[0].is_multiple_of(4) => {
                Command::Members(RemoveMember { node: NodeId(2 + self.picks[1] as u64 % 2), now_ms })
            }
            3 => route("b", &format!("kind.{}", self.picks[1] % 3), vec![Step::CHECKSUM]),
            // Account `c` is repeatedly created and removed, with files that are waiting for a scanner.
            _ if !state.partners.accounts().contains(&name("c")) => hold("c"),
            _ => match self.picks[0] % 5 {
                0 => stored("c", "x", self.new, 1),
                1 => Command::Files(RemoveFile { account: name("c"), path: path("x"), expected: None }),
                2 => operate(event_of_c()?, EventAction::Cancel),
                _ => Command::Partners(RemoveAccount { name: name("c") }),
            },
        })
    }
}

fn drawn(state: &State, draw: Draw, new: u128) -> Option<Command> {
    let (kind, picks) = draw;
    let chooser = Chooser { state, picks, new };
    match kind {
        0..17 => chooser.of_names(kind),
        17..22 => chooser.of_upload(),
        22..30 => chooser.of_run(kind - 22),
        _ => chooser.of_operator(kind - 30),
    }
}

/// Account `b` has a route, and sees a deep folder of `a` as `s`.
fn start() -> State {
    let mut state = cluster(Vec::new());
    let steps = vec![action(ActionKind::Decompress), Step::Scan { scanner: name("scanner") }];
    let folders = vec![crate::shared_folders::shared("s", "a", &format!("{}/{}", chain("o", 8), "o".repeat(60)))];
    let group = crate::account_settings::group("g", vec![StoredSetting::SharedFolders(folders)]);
    let member = crate::account_settings::with("b", vec![StoredSetting::Groups(vec![name("g")])]);
    apply(&mut state, [group, member, route("b", "file.received", steps), set("Files.maxPerAccount", FILES_MAX)]);
    state.set_limits(limits());
    state
}

/// Plays a history on two replicas, and returns the names of the rejections that occurred.
fn play(history: Vec<Draw>) -> BTreeSet<String> {
    let (mut state, mut restarted, mut rejections) = (start(), start(), BTreeSet::new());
    for (draw, new) in history.into_iter().zip(1..) {
        let Some(command) = drawn(&state, draw, new) else { continue };
        let before = state.clone();
        let answer = state.apply(&command);
        let decoded = EncodedCommand::new(&command).decode().unwrap();
        assert_eq!((&restarted.apply(&decoded), restarted.digest()), (&answer, state.digest()), "{command:?}");
        assert_eq!(state.check_invariants().and(state.check_limits()), Ok(()), "{command:?}");
        if let Err(rejection) = answer {
            assert_eq!(state.digest(), before.digest(), "{command:?}");
            let text = format!("{rejection:?}");
            rejections
                .extend(text.split([' ', ')']).next().and_then(|head| head.rsplit('(').next()).map(str::to_owned));
        }
        // An operator may release a file into a full account.
        for account in
            [name("a"), name("b")].iter().filter(|_| !matches!(command, Command::Files(EndQuarantine { .. })))
        {
            let (old, new) = (before.files.usage(account), state.files.usage(account));
            assert!(
                new.files <= old.files.max(FILES_MAX) && new.folders <= old.folders.max(limits().folders),
                "{command:?}"
            );
        }
        if new % 16 == 0 {
            restarted = reloaded(&restarted);
            restarted.set_limits(limits());
        }
    }
    reloaded(&state);
    rejections
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 20, max_shrink_iters: 200, ..ProptestConfig::default() })]

    #[test]
    fn every_history_stays_within_the_limits_and_survives_restarts(history in any_history()) {
        play(history);
    }
}

/// If no history reached a limit, that limit would be untested.
#[test]
fn the_histories_reach_every_limit() {
    let mut missing = BTreeSet::from([
        "AccountHasQuarantine",
        "BacklogFull",
        "LockOwnerTooLong",
        "PathTooDeep",
        "PathTooLong",
        "PropertiesTooLong",
        "RunPathsTooLong",
        "TimeTooLate",
        "TooManyAccountFiles",
        "TooManyFiles",
        "TooManyFolders",
        "TooManyLocks",
        "TooManyProperties",
        "TooManyRoutes",
    ]);
    let mut runner = TestRunner::deterministic();
    for _ in 0..100 {
        let met = play(any_history().new_tree(&mut runner).unwrap().current());
        missing.retain(|rejection| !met.contains(*rejection));
        if missing.is_empty() {
            return;
        }
    }
    panic!("never met: {missing:?}");
}
