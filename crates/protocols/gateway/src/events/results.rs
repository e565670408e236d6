//! Writes the result of each event: as a line on a stream, or as an array element for a batch.

use crate::problem::write_short;
use flotilla_model::EventId;
use serde::Serialize;

use crate::events::batch::{BatchResults, EventResult};

/// The size of a response line with an eight-digit id.
const LINE_BYTES: usize = 16;

#[derive(Serialize)]
struct Published {
    id: EventId,
    duplicate: bool,
}

/// One line for each event.
pub(crate) fn write_lines(answers: &BatchResults, out: &mut Vec<u8>) {
    answers.each(|answer| {
        out.reserve(LINE_BYTES);
        match answer {
            EventResult::Published(event) => {
                out.extend_from_slice(b"{\"id\":");
                write(&event, out);
                out.push(b'}');
            }
            EventResult::Repeated(id) => write(&Published { id, duplicate: true }, out),
            EventResult::Refused(problem) => write_short(problem, out),
        }
        out.push(b'\n');
    });
}

/// `{"results":[...]}`
pub(crate) fn write_results<'a>(all: impl IntoIterator<Item = &'a BatchResults>) -> Vec<u8> {
    let mut out = b"{\"results\":[".to_vec();
    let mut is_first = true;
    for answers in all {
        answers.each(|answer| {
            if !std::mem::take(&mut is_first) {
                out.push(b',');
            }
            write_one(&answer, &mut out);
        });
    }
    out.extend_from_slice(b"]}");
    out
}

pub(crate) fn write_one(answer: &EventResult<'_>, out: &mut Vec<u8>) {
    match answer {
        EventResult::Published(id) => write(&Published { id: *id, duplicate: false }, out),
        EventResult::Repeated(id) => write(&Published { id: *id, duplicate: true }, out),
        EventResult::Refused(problem) => write_short(problem, out),
    }
}

fn write(value: &impl Serialize, out: &mut Vec<u8>) {
    // Numbers and booleans always serialise, and writing to a vector cannot fail.
    let _ = serde_json::to_writer(out, value);
}
