//! Builds a segment from unwritten records or from other segments. Only the newest version of a record stays, and none that has expired or
//! is erased.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_model::history::{self, WRITTEN_MAX};
use flotilla_model::{
    BlobId, Command, NewSegment, NodeId, NoteSegment, Record, RecordSegment, Segment, SegmentChange, SegmentFinding,
    SegmentStep, Sha256, State, Stream,
};

use super::{SegmentError, SegmentReader, SegmentStore, SegmentWriter, Written};

/// A new segment takes no further record once its records have this size before compression.
const WRITTEN_BYTES: usize = 32 << 20;

/// One change of a stream's segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Job {
    /// Writes the oldest unwritten records.
    Write(Stream),
    /// Replaces neighbouring segments, oldest first, by one. A single segment stays if it would lose no record.
    Rewrite(Vec<Segment>),
}

/// The result of a job, before its blob is stored.
pub struct Draft {
    bytes: Vec<u8>,
    result: JobResult,
}

enum JobResult {
    Changed { change: Box<SegmentChange>, segment: Option<Segment> },
    Examined { contents: BlobId, finding: SegmentFinding },
}

/// A writer that leaves out what must not be kept.
struct Output<'a> {
    state: &'a State,
    stream: Stream,
    writer: SegmentWriter,
    expired_before_ms: u64,
    /// The end of the records that were left out for their age.
    expired_ms: u64,
}

impl<'a> Output<'a> {
    fn new(state: &'a State, stream: Stream) -> Self {
        let writer = SegmentWriter::new(stream);
        let expired_before_ms = history::expired_before_ms(state, stream);
        Self { state, stream, writer, expired_before_ms, expired_ms: 0 }
    }

    fn push(&mut self, record: &Record) {
        if record.touched_ms() < self.expired_before_ms {
            self.expired_ms = self.expired_ms.max(record.touched_ms() + 1);
        } else if !self.state.history.is_erased(record) {
            self.writer.push(record);
        }
    }

    /// Reading is much quicker than compressing, and an erasure finds nothing in most segments.
    fn would_drop_any(&self, store: &dyn SegmentStore, segment: &Segment) -> Result<bool, SegmentError> {
        let is_retained =
            |record: &Record| record.touched_ms() >= self.expired_before_ms && !self.state.history.is_erased(record);
        let mut records = SegmentReader::open(store, self.state, segment)?.into_records(store, self.state);
        Ok(records.find(|read| !read.as_ref().is_ok_and(is_retained)).transpose()?.is_some())
    }

    fn finish(self, first: u64, last: u64, replaced: &[Segment]) -> Result<Draft, SegmentError> {
        let Self { state, stream, writer, expired_ms, .. } = self;
        let Written { bytes, segment } = writer.finish()?;
        let erasure = state.history.last_erasure();
        let replaced = replaced.iter().map(|row| row.contents).collect();
        let change = SegmentChange { stream, first, last, replaced, new: None, expired_ms, step: SegmentStep::Whole };
        let segment = (segment.records > 0).then_some(Segment { first, last, erasure, ..segment });
        let bytes = if segment.is_some() { bytes } else { Vec::new() };
        Ok(Draft { bytes, result: JobResult::Changed { change: Box::new(change), segment } })
    }
}

impl Job {
    pub fn rewrite(segment: &Segment) -> Self {
        Self::Rewrite(vec![segment.clone()])
    }

    /// `state` must be the one in which the job was chosen. A damaged segment is no error: the draft records the damage.
    pub fn build(&self, store: &dyn SegmentStore, state: &State) -> Result<Draft, SegmentError> {
        match self {
            Self::Write(stream) => write(state, *stream),
            Self::Rewrite(segments) => rewrite(store, state, segments),
        }
    }
}

fn write(state: &State, stream: Stream) -> Result<Draft, SegmentError> {
    let feed = state.tracking.feed();
    let entries = feed.range(state.history.written(Stream::Feed) + 1..).take_while(|_| stream == Stream::Feed);
    let entries = entries.filter_map(|(position, _)| {
        Some((*position, Record::Feed { position: *position, entry: Arc::clone(feed.shared(position)?) }))
    });
    let unwritten = state.history.numbered_unwritten(stream).map(|(sequence, record)| (sequence, record.clone()));
    let mut records = BTreeMap::new();
    let mut first = u64::MAX;
    let mut last = 0;
    let mut bytes = 0;
    for (sequence, record) in entries.chain(unwritten).take(WRITTEN_MAX) {
        bytes += postcard::to_vec(&record).map_or(0, |encoded| encoded.len());
        first = sequence.min(first);
        last = sequence;
        records.insert(record.identity(), record);
        if bytes >= WRITTEN_BYTES {
            break;
        }
    }
    let mut output = Output::new(state, stream);
    records.values().for_each(|record| output.push(record));
    output.finish(first, last, &[])
}

fn rewrite(store: &dyn SegmentStore, state: &State, segments: &[Segment]) -> Result<Draft, SegmentError> {
    let (Some(oldest), Some(newest)) = (segments.first(), segments.last()) else {
        return Err(SegmentError::Damaged("the job names no segment"));
    };
    let mut output = Output::new(state, oldest.stream);
    let changes =
        if let [only] = segments { output.would_drop_any(store, only).map_err(|error| (0, error)) } else { Ok(true) };
    match changes
        .and_then(|changes| if changes { merge(store, state, segments, &mut output).map(|()| true) } else { Ok(false) })
    {
        Ok(true) => output.finish(oldest.first, newest.last, segments),
        Ok(false) => Ok(Draft::examined(oldest, SegmentFinding::Sound { erasure: state.history.last_erasure() })),
        Err((at, SegmentError::Unreachable(error))) => {
            let named = format!("segment {}: {error}", segments[at].contents);
            Err(SegmentError::Unreachable(std::io::Error::new(error.kind(), named)))
        }
        Err((at, error)) => Ok(Draft::examined(&segments[at], SegmentFinding::Damaged(error.to_string()))),
    }
}

/// Keeps one block of each segment in memory. An error comes with the position of its segment.
fn merge(
    store: &dyn SegmentStore,
    state: &State,
    segments: &[Segment],
    output: &mut Output<'_>,
) -> Result<(), (usize, SegmentError)> {
    let mut inputs = Vec::new();
    let mut heads = BTreeMap::new();
    for (at, segment) in segments.iter().enumerate() {
        let mut records =
            SegmentReader::open(store, state, segment).map_err(|error| (at, error))?.into_records(store, state);
        let first = records.next().transpose().map_err(|error| (at, error))?;
        heads.extend(first.map(|record| ((record.identity(), at), record)));
        inputs.push(records);
    }
    while let Some(((identity, at), record)) = heads.pop_first() {
        if heads.first_key_value().is_none_or(|((next, _), _)| *next != identity) {
            output.push(&record);
        }
        let next = inputs[at].next().transpose().map_err(|error| (at, error))?;
        heads.extend(next.map(|record| ((record.identity(), at), record)));
    }
    Ok(())
}

impl Draft {
    fn examined(segment: &Segment, finding: SegmentFinding) -> Self {
        Self { bytes: Vec::new(), result: JobResult::Examined { contents: segment.contents, finding } }
    }

    /// The contents of the new blob; empty if the job needs none.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Takes the [`Self::bytes`] out of the draft.
    pub fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// The command that records the job. The arguments describe the stored blob, and are ignored if there is none.
    pub fn command(&self, blob: BlobId, sha256: Sha256, holders: Vec<NodeId>, now_ms: u64) -> Command {
        self.command_for(SegmentStep::Whole, blob, sha256, holders, now_ms)
    }

    /// Like [`Self::command`], for one of two steps.
    pub fn command_for(
        &self,
        step: SegmentStep,
        blob: BlobId,
        sha256: Sha256,
        holders: Vec<NodeId>,
        now_ms: u64,
    ) -> Command {
        Command::History(match &self.result {
            JobResult::Examined { contents, finding } => NoteSegment { contents: *contents, finding: finding.clone() },
            JobResult::Changed { change, segment } => {
                let new = segment.clone().map(|row| NewSegment {
                    segment: Segment { contents: blob, ..row },
                    sha256,
                    holders,
                });
                RecordSegment { change: Box::new(SegmentChange { new, step, ..SegmentChange::clone(change) }), now_ms }
            }
        })
    }
}
