//! Histories that release 0.9 (`2967a970`) has applied give the same answers, digests and snapshots here.
//!
//! The sample records that release's own tests of the model, and commands that it drew at random in the formats of 0.1, 0.8 and 0.9. It holds
//! only bytes, so it does not depend on today's types.

use flotilla_model::{Command, Outcome, Rejection, State};
use ring::digest::{SHA256, digest};
use serde::Deserialize;

#[derive(Deserialize)]
struct History {
    name: String,
    /// A snapshot, or nothing for the empty state.
    start: Vec<u8>,
    steps: Vec<RecordedStep>,
    /// The formats after the last step.
    formats: String,
    last_snapshot_sha256: Vec<u8>,
}

#[derive(Deserialize)]
struct RecordedStep {
    command: Vec<u8>,
    answer: Vec<u8>,
    digest: u64,
    settings_digest: u64,
}

fn histories() -> Vec<History> {
    let sample = std::fs::File::open(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/histories-0.9.zst")).unwrap();
    let bytes = zstd::decode_all(sample).unwrap();
    let mut rest = bytes.as_slice();
    let mut histories = Vec::new();
    while !rest.is_empty() {
        let history;
        (history, rest) = postcard::take_from_bytes(rest).unwrap();
        histories.push(history);
    }
    histories
}

/// The first point at which this program departs from the history.
fn difference(history: &History) -> Option<String> {
    let mut state = match history.start.as_slice() {
        [] => State::default(),
        mut snapshot => State::decode_snapshot(&mut snapshot).unwrap(),
    };
    for (number, step) in history.steps.iter().enumerate() {
        let (command, _) = Command::decode(&step.command).unwrap();
        let recorded: Result<Outcome, Rejection> = postcard::from_bytes(&step.answer).unwrap();
        // No log holds a command of later formats, because its proposer gets this answer instead of writing the entry.
        let is_unlogged = matches!(recorded, Err(Rejection::FeatureNotActive { .. }));
        let answer = if is_unlogged { recorded.clone() } else { state.apply(&command) };
        let fault = if answer != recorded {
            format!("the answer is {answer:?}, not {recorded:?}")
        } else if (state.digest(), state.settings_digest()) != (step.digest, step.settings_digest) {
            "the digests differ".to_owned()
        } else {
            continue;
        };
        return Some(format!("{fault} after step {number} in the formats of {}, {command:?}", state.formats()));
    }
    if history.formats != "0.9" {
        return None;
    }
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    (digest(&SHA256, &snapshot).as_ref() != history.last_snapshot_sha256).then(|| "the snapshots differ".to_owned())
}

#[test]
fn histories_give_the_answers_of_release_0_9() {
    let histories = histories();
    assert!(histories.iter().map(|history| history.steps.len()).sum::<usize>() > 10_000);
    let differences: Vec<_> = histories
        .iter()
        .filter_map(|history| Some(format!("{}: {:.700}", history.name, difference(history)?)))
        .collect();
    assert!(differences.is_empty(), "{} of {}:\n{}", differences.len(), histories.len(), differences.join("\n"));
}
