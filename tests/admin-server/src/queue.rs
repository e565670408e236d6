//! Shared helpers for the queue tests: accounts with routes, application events, and work on those events.

use flotilla_model::{
    AccountName, Claim, Command, Complete, EventId, EventKey, KindName, KindPattern, LaneName, NewEvent, NodeId,
    Outcome, Password, Payload, Publication, PublishEvents, PutAccount, PutKindRoute, Step, StepReport, StepResult,
    Webhook, WorkEnd, WorkResult, WorkerId,
};
use flotilla_replicated_log::MemoryLog;

use crate::harness::{NOW_MS, SESSION};

pub fn account(name: &str) -> AccountName {
    AccountName::parse(name).unwrap()
}

pub fn add_account(log: &MemoryLog, name: &str) {
    log.apply(Command::Partners(PutAccount(PutAccount {
        password: Some(Password::Hash("$argon2id$".to_owned())),
        ..PutAccount::new(account(name), NOW_MS)
    })));
}

pub fn webhook() -> Step {
    Step::Webhook(Webhook {
        url: "https://example.org".to_owned(),
        key: None,
        timeout_ms: 5,
        idempotent: false,
        authorities_pem: None,
    })
}

/// Adds an account whose application events all go through one webhook.
pub fn add_publisher(log: &MemoryLog, name: &str, lane: Option<&str>) {
    add_account(log, name);
    log.apply(Command::Routes(PutKindRoute {
        account: account(name),
        kind: KindPattern::parse("*").unwrap(),
        steps: vec![webhook()],
        lane: lane.map(|lane| LaneName::parse(lane).unwrap()),
        priority: None,
        expected_version: None,
    }));
}

pub fn event(kind: &str) -> NewEvent {
    NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(br#"{"z": 1, "a": 12345678901234567890.10}"#))
}

pub fn ordered(kind: &str, key: &str) -> NewEvent {
    NewEvent { ordering_key: Some(EventKey::parse(key).unwrap()), ..event(kind) }
}

/// Publishes events at [`NOW_MS`] plus `after_ms`.
pub fn publish(log: &MemoryLog, name: &str, events: Vec<NewEvent>, after_ms: u64) -> Vec<EventId> {
    let now_ms = NOW_MS + after_ms;
    let command = Command::Queue(PublishEvents { account: account(name), node: NodeId(2), events, now_ms });
    let Outcome::Published(published) = log.apply(command) else { panic!("not published") };
    let id = |publication| match publication {
        Publication::New(id) => id,
        other => panic!("{other:?}"),
    };
    published.into_iter().map(id).collect()
}

/// Leases up to `count` ready events to node 2.
pub fn claim(log: &MemoryLog, count: u32) -> Vec<(EventId, u32)> {
    let claim = Command::Queue(Claim { node: NodeId(2), session: SESSION, count, steal_after_ms: 0, now_ms: NOW_MS });
    let Outcome::Claimed { leases, .. } = log.apply(claim) else { panic!("not claimed") };
    leases
}

/// Ends all the leases with the same result, after one run of the first step.
pub fn complete(log: &MemoryLog, leases: Vec<(EventId, u32)>, end: WorkEnd) {
    let result = |(event, attempt)| WorkResult {
        event,
        attempt,
        worker: WorkerId(1),
        steps: vec![StepReport {
            step: 0,
            kind: "webhook".to_owned(),
            attempt,
            node: NodeId(2),
            worker: WorkerId(1),
            started_ms: NOW_MS,
            duration_us: 1500,
            result: match &end {
                WorkEnd::Done => StepResult::Succeeded { detail: "answered 204".to_owned() },
                WorkEnd::Failed { reason, .. } | WorkEnd::OutcomeUnknown { reason, .. } => {
                    StepResult::Failed { message: reason.clone() }
                }
                other => StepResult::Failed { message: format!("{other:?}") },
            },
        }],
        end: end.clone(),
    };
    let results = leases.into_iter().map(result).collect();
    log.apply(Command::Queue(Complete { node: NodeId(2), session: SESSION, results, now_ms: NOW_MS }));
}

pub fn failed(reason: &str) -> WorkEnd {
    WorkEnd::Failed { reason: reason.to_owned(), retryable: false }
}

/// Leases all ready events and turns them into dead letters.
pub fn bury(log: &MemoryLog, reason: &str) {
    let leases = claim(log, 1000);
    complete(log, leases, failed(reason));
}
