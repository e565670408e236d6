//! A batch of events that are proposed together, and the result for each.

use flotilla_model::{EventId, NewEvent, Publication};

use flotilla_file_space::Problem;

/// The size at which a command is full. The log accepts 512 KiB, and the last event may add up to 64 KiB. Encryption adds up to 41 KiB.
const BYTES_MAX: usize = 256 << 10;
/// The maximum number of events per command. A node needs a few milliseconds to apply that many.
const EVENTS_MAX: usize = 512;
/// The overhead of an event, in addition to its data and its keys.
const EVENT_BYTES: usize = 64;
/// Seconds after which a refused event may be resent. Events are small and the queue moves fast.
const RETRY_AFTER_S: u64 = 1;

/// Events in order, including those that were refused before they reached the log.
#[derive(Default)]
pub(crate) struct Batch {
    events: Vec<NewEvent>,
    /// Each refusal, with the number of events before it.
    refused: Vec<(usize, Problem)>,
    bytes: usize,
    has_order: bool,
    /// The number of events that have an idempotency key.
    keyed: usize,
}

/// The result for one event.
#[derive(Debug)]
pub(crate) enum EventResult<'a> {
    Published(EventId),
    /// The event had already been published.
    Repeated(EventId),
    Refused(&'a Problem),
}

/// The results for a batch.
pub(crate) struct BatchResults {
    publications: Result<Vec<Publication>, (usize, Problem)>,
    refused: Vec<(usize, Problem)>,
}

impl Batch {
    pub(crate) fn add(&mut self, event: Result<NewEvent, Problem>) {
        match event {
            Ok(event) => {
                let key_bytes =
                    |key: &Option<flotilla_model::EventKey>| key.as_ref().map_or(0, |key| key.as_str().len());
                self.bytes += event.data.len() + event.kind.as_str().len() + EVENT_BYTES;
                self.bytes += key_bytes(&event.ordering_key) + key_bytes(&event.idempotency_key);
                self.has_order |= event.ordering_key.is_some();
                self.keyed += usize::from(event.idempotency_key.is_some());
                self.events.push(event);
            }
            Err(problem) => self.refused.push((self.events.len(), problem)),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.events.is_empty() && self.refused.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX || self.events.len() + self.refused.len() >= EVENTS_MAX
    }

    /// Whether the batch must be published in order relative to other batches.
    pub(crate) fn has_order(&self) -> bool {
        self.has_order
    }

    /// Whether the batch can safely be published twice.
    pub(crate) fn is_idempotent(&self) -> bool {
        self.keyed == self.events.len()
    }

    pub(crate) fn events(&self) -> &[NewEvent] {
        &self.events
    }

    /// Refuses each event for which `reason` returns a problem.
    pub(crate) fn refuse(&mut self, mut reason: impl FnMut(&NewEvent) -> Option<Problem>) {
        let events = std::mem::take(&mut self.events);
        let refused = std::mem::take(&mut self.refused);
        self.bytes = 0;
        self.has_order = false;
        self.keyed = 0;
        let mut refused = refused.into_iter().peekable();
        for (index, event) in events.into_iter().enumerate() {
            while let Some((_, problem)) = refused.next_if(|(before, _)| *before <= index) {
                self.add(Err(problem));
            }
            self.add(match reason(&event) {
                Some(problem) => Err(problem),
                None => Ok(event),
            });
        }
        refused.for_each(|(_, problem)| self.add(Err(problem)));
    }

    /// Splits the batch into the events for the log and the part that waits for the log's response.
    pub(crate) fn split(self) -> (Vec<NewEvent>, PendingEvents) {
        let count = self.events.len();
        (self.events, PendingEvents { count, refused: self.refused })
    }
}

/// Events that have no result yet.
pub(crate) struct PendingEvents {
    count: usize,
    refused: Vec<(usize, Problem)>,
}

impl PendingEvents {
    /// `outcome` holds one publication per event, or the problem that failed the whole batch.
    pub(crate) fn answered(self, outcome: Result<Vec<Publication>, Problem>) -> BatchResults {
        let publications = outcome.map_err(|problem| (self.count, problem.retried_within(RETRY_AFTER_S)));
        let refused = self.refused.into_iter().map(|(before, problem)| (before, problem.retried_within(RETRY_AFTER_S)));
        BatchResults { publications, refused: refused.collect() }
    }
}

/// Event counts by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OutcomeCounts {
    pub(crate) published: u64,
    pub(crate) repeated: u64,
    pub(crate) refused: u64,
}

impl BatchResults {
    pub(crate) fn tally(&self) -> OutcomeCounts {
        let mut tally = OutcomeCounts { refused: self.refused.len() as u64, ..OutcomeCounts::default() };
        match &self.publications {
            Ok(publications) => publications.iter().for_each(|publication| match publication {
                Publication::New(_) => tally.published += 1,
                Publication::Again(_) => tally.repeated += 1,
                Publication::Refused(_) => tally.refused += 1,
            }),
            Err((count, _)) => tally.refused += *count as u64,
        }
        tally
    }

    /// Visits the results in event order.
    pub(crate) fn each(&self, mut take: impl FnMut(EventResult<'_>)) {
        let mut refused = self.refused.iter().peekable();
        let count = match &self.publications {
            Ok(publications) => publications.len(),
            Err((count, _)) => *count,
        };
        for index in 0..count {
            while let Some((_, problem)) = refused.next_if(|(before, _)| *before <= index) {
                take(EventResult::Refused(problem));
            }
            match &self.publications {
                Ok(publications) => match &publications[index] {
                    Publication::New(event) => take(EventResult::Published(*event)),
                    Publication::Again(event) => take(EventResult::Repeated(*event)),
                    Publication::Refused(rejection) => {
                        let problem = Problem::from(rejection.clone()).retried_within(RETRY_AFTER_S);
                        take(EventResult::Refused(&problem));
                    }
                },
                Err((_, problem)) => take(EventResult::Refused(problem)),
            }
        }
        refused.for_each(|(_, problem)| take(EventResult::Refused(problem)));
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{KindName, Payload, QueueFull, Rejection};

    use super::*;
    use flotilla_file_space::codes;

    fn event(kind: &str) -> NewEvent {
        NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(b"1"))
    }

    fn bad(detail: &str) -> Result<NewEvent, Problem> {
        Err(Problem::new(&codes::BAD_EVENT, detail))
    }

    fn read(answers: &BatchResults) -> Vec<String> {
        let mut all = Vec::new();
        answers.each(|answer| {
            all.push(match answer {
                EventResult::Published(id) => format!("new {id}"),
                EventResult::Repeated(id) => format!("again {id}"),
                EventResult::Refused(problem) => format!("{problem:?}"),
            });
        });
        all
    }

    #[test]
    fn results_are_in_event_order() {
        let mut batch = Batch::default();
        for event in [bad("a"), Ok(event("b")), bad("c"), bad("d"), Ok(event("e")), Ok(event("f")), bad("g")] {
            batch.add(event);
        }
        let (events, unanswered) = batch.split();
        assert_eq!(events.len(), 3);
        let full = Publication::Refused(Rejection::Queue(QueueFull { limit: 1 }));
        let answers = unanswered.answered(Ok(vec![Publication::New(EventId(5)), full, Publication::Again(EventId(4))]));
        let found = read(&answers);
        assert_eq!(answers.tally(), OutcomeCounts { published: 1, repeated: 1, refused: 5 });
        let starts = ["bad-event", "new 5", "bad-event", "bad-event", "queue-full", "again 4", "bad-event"];
        assert!(found.iter().zip(starts).all(|(found, start)| found.starts_with(start)), "{found:?}");
        assert_eq!(found.len(), starts.len());
    }

    #[test]
    fn a_failed_batch_reports_an_error_for_each_event() {
        let mut batch = Batch::default();
        [Ok(event("a")), bad("b"), Ok(event("c"))].into_iter().for_each(|event| batch.add(event));
        let (_, unanswered) = batch.split();
        let found = read(&unanswered.answered(Err(Problem::new(&codes::NO_QUORUM, "x"))));
        assert_eq!(found, ["no-quorum (503): x", "bad-event (400): b", "no-quorum (503): x"]);
    }

    #[test]
    fn refused_events_keep_their_positions() {
        let mut batch = Batch::default();
        for event in [Ok(event("a")), bad("b"), Ok(event("c")), Ok(event("a")), bad("d")] {
            batch.add(event);
        }
        batch.refuse(|event| (event.kind.as_str() == "a").then(|| Problem::new(&codes::QUEUE_FULL, "a")));
        let (events, unanswered) = batch.split();
        assert_eq!(events.len(), 1);
        let found = read(&unanswered.answered(Ok(vec![Publication::New(EventId(1))])));
        let expected =
            ["queue-full (503): a", "bad-event (400): b", "new 1", "queue-full (503): a", "bad-event (400): d"];
        assert_eq!(found, expected);
    }

    #[test]
    fn a_batch_is_limited_by_count_and_by_bytes() {
        let mut batch = Batch::default();
        (0..EVENTS_MAX - 1).for_each(|_| batch.add(Ok(event("a"))));
        assert!(!batch.is_full());
        batch.add(bad("a"));
        assert!(batch.is_full());
        let mut batch = Batch::default();
        let large = NewEvent { data: Payload::new(&[b'1'; Payload::MAX_LENGTH]), ..event("a") };
        (0..3).for_each(|_| batch.add(Ok(large.clone())));
        assert!(!batch.is_full());
        batch.add(Ok(large));
        assert!(batch.is_full());
    }
}
