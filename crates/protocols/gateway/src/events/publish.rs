//! Proposes a batch to the log, for both single requests and streams.

use std::time::Duration;

use flotilla_model::{
    AccountName, Command, KindName, NewEvent, Outcome, Payload, Publication, PublishEvents, State, queue,
};
use flotilla_telemetry::{Publish, Trace};
use tokio::time::sleep;

use crate::context::{Context, now_ms};
use crate::events::batch::{Batch, BatchResults};
use flotilla_file_space::Problem;
use flotilla_file_space::add;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::pressure::{self, Pressure};

/// The queue's backpressure on these events. If none of them has a route, nothing enters the queue and there is no backpressure.
pub(crate) fn pressure(state: &State, account: &AccountName, batch: &Batch) -> Pressure {
    let pressure = Pressure::of(state);
    if pressure == Pressure::None {
        return pressure;
    }
    let mut routed = Routed::new(state, account);
    if batch.events().iter().any(|event| routed.is_routed(&event.kind)) { pressure } else { Pressure::None }
}

/// Delays a publisher to apply backpressure.
pub(crate) async fn slow_down(context: &Context, delay: Duration) {
    add(&context.metrics.shared.slowed, 1);
    sleep(delay).await;
}

/// Proposes the events of a batch until each has a result. Events that do not fit in the queue are refused here, to keep the load off the
/// log.
pub(crate) async fn publish(context: &Context, account: AccountName, mut batch: Batch) -> BatchResults {
    let state = context.state();
    if Pressure::of(&state) == Pressure::Full {
        let mut routed = Routed::new(&state, &account);
        batch.refuse(|event| routed.is_routed(&event.kind).then(pressure::full));
    }
    let repeat = if batch.is_idempotent() && remembers_keys(context, &state, batch.events().len()) {
        Repeat::Harmless
    } else {
        Repeat::Never
    };
    drop(state);
    let (events, unanswered) = batch.split();
    let outcome = if events.is_empty() { Ok(Vec::new()) } else { propose(context, account, events, repeat).await };
    let answers = unanswered.answered(outcome);
    let tally = answers.tally();
    let metrics = &context.metrics;
    add(&metrics.events_published, tally.published);
    add(&metrics.events_repeated, tally.repeated);
    add(&metrics.events_refused, tally.refused);
    answers
}

async fn propose(
    context: &Context,
    account: AccountName,
    mut events: Vec<NewEvent>,
    repeat: Repeat,
) -> Result<Vec<Publication>, Problem> {
    let traces = Traces::begin(context, &account, &events);
    // Held until the command is committed, so that the key cannot be retired in between.
    let key = context.files.keyring().current().map_err(not_encrypted)?;
    if let Some(key) = &key {
        for event in &mut events {
            event.data = Payload::encrypt(key, &event.data.read()?).map_err(not_encrypted)?;
        }
    }
    let count = events.len();
    let command = Command::Queue(PublishEvents { account, node: context.node, events, now_ms: now_ms() });
    match commit(context, command, repeat).await? {
        Outcome::Published(publications) if publications.len() == count => {
            traces.end(context, &publications);
            Ok(publications)
        }
        other => Err(Problem::new(&codes::INTERNAL, format!("unexpected outcome: {other:.100?}"))),
    }
}

fn not_encrypted(error: impl std::fmt::Display) -> Problem {
    Problem::new(&codes::INTERNAL, format!("cannot encrypt the event's data: {error}; use another node"))
}

/// The data for the first span of each event, recorded once the events have their ids. Empty unless traces are exported.
struct Traces {
    account: AccountName,
    /// Each event's kind, and the trace id supplied by the publisher.
    events: Vec<(KindName, Option<u128>)>,
    started_ms: u64,
}

impl Traces {
    fn begin(context: &Context, account: &AccountName, events: &[NewEvent]) -> Self {
        let events = match context.tracer.is_on() {
            true => events.iter().map(|event| (event.kind.clone(), event.trace_id)).collect(),
            false => Vec::new(),
        };
        Self { account: account.clone(), events, started_ms: now_ms() }
    }

    /// A repeated event gets no new span; it got one when it was first published.
    fn end(self, context: &Context, publications: &[Publication]) {
        for ((kind, given), publication) in self.events.iter().zip(publications) {
            let Publication::New(event) = *publication else { continue };
            let trace = match given {
                Some(trace) => Trace::given(*trace, event),
                None => Trace::of_event(context.cluster_id, event),
            };
            let kind = kind.as_str();
            let account = self.account.as_str();
            let started_ms = self.started_ms;
            context.tracer.publish(&Publish { trace, event, kind, account, started_ms }).end();
        }
    }
}

/// Whether the idempotency keys of `count` events would be retained for the whole retry period of a command with an unknown outcome.
fn remembers_keys(context: &Context, state: &State, count: usize) -> bool {
    u128::from(queue::remembers_keys_for_ms(state, count)) > context.partners.config.commit_timeout.as_millis()
}

/// Tracks which of an account's event kinds have a route.
struct Routed<'a> {
    state: &'a State,
    account: &'a AccountName,
    last: Option<(KindName, bool)>,
}

impl<'a> Routed<'a> {
    fn new(state: &'a State, account: &'a AccountName) -> Self {
        Self { state, account, last: None }
    }

    fn is_routed(&mut self, kind: &KindName) -> bool {
        match &self.last {
            Some((last, is_routed)) if last == kind => *is_routed,
            _ => {
                let is_routed = self.state.routes.kind_route(self.account, kind.as_str()).is_some();
                self.last = Some((kind.clone(), is_routed));
                is_routed
            }
        }
    }
}
