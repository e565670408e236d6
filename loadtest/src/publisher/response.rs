//! Parses the stream's response: headers followed by chunks with the ids of new events, or a refusal of the whole request.

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use super::chunked::ChunkedDecoder;

const HEAD_BYTES_MAX: usize = 16 * 1024;
/// Maximum length of a refusal's text, which goes into an error message.
const REFUSAL_BYTES_MAX: usize = 4096;

pub(crate) struct Response {
    state: State,
    answers: Answers,
}

enum State {
    Head(Vec<u8>),
    Answers(ChunkedDecoder),
    /// A status other than 200, and the part of its body received so far.
    Refusal {
        status: u16,
        length: Option<usize>,
        body: Vec<u8>,
    },
    Ended,
}

struct Head {
    status: u16,
    chunked: bool,
    length: Option<usize>,
}

impl Response {
    pub(crate) fn new() -> Self {
        Self { state: State::Head(Vec::new()), answers: Answers::default() }
    }

    /// Consumes the next bytes from the connection, and returns how many events they acknowledge.
    pub(crate) fn feed(&mut self, bytes: &[u8]) -> Result<u64> {
        match &mut self.state {
            State::Head(head) => {
                head.extend_from_slice(bytes);
                self.read_head()
            }
            State::Answers(_) => self.feed_answers(bytes),
            State::Refusal { status, length, body } => {
                body.extend_from_slice(bytes);
                let whole = length.is_some_and(|length| body.len() >= length) || body.ends_with(b"0\r\n\r\n");
                if whole || body.len() > REFUSAL_BYTES_MAX {
                    return Err(refused(*status, body));
                }
                Ok(0)
            }
            State::Ended => bail!("unexpected bytes after the end of the response"),
        }
    }

    /// Handles the end of the connection: returns an error if the request was refused or the response is incomplete.
    pub(crate) fn end_of_connection(&self) -> Result<()> {
        match &self.state {
            State::Ended => Ok(()),
            State::Refusal { status, body, .. } => Err(refused(*status, body)),
            State::Head(_) => bail!("the server closed the connection before responding"),
            State::Answers(_) => bail!("the server closed the connection in the middle of the stream"),
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, State::Ended)
    }

    fn read_head(&mut self) -> Result<u64> {
        let State::Head(bytes) = &mut self.state else { return Ok(0) };
        let Some(end) = bytes.windows(4).position(|window| window == b"\r\n\r\n") else {
            ensure!(bytes.len() <= HEAD_BYTES_MAX, "the response headers are too long");
            return Ok(0);
        };
        let rest = bytes.split_off(end + 4);
        let head = parse_head(&String::from_utf8_lossy(&bytes[..end]))?;
        self.state = match head.status {
            // An interim response: the real one follows.
            100..200 => State::Head(Vec::new()),
            200 => {
                ensure!(head.chunked, "the stream's response must be chunked");
                State::Answers(ChunkedDecoder::default())
            }
            status => State::Refusal { status, length: head.length, body: Vec::new() },
        };
        self.feed(&rest)
    }

    fn feed_answers(&mut self, mut bytes: &[u8]) -> Result<u64> {
        let State::Answers(chunks) = &mut self.state else { return Ok(0) };
        let mut count = 0;
        while let Some(piece) = chunks.next(&mut bytes)? {
            count += self.answers.feed(piece)?;
        }
        if chunks.has_ended() {
            ensure!(self.answers.is_whole(), "the response ended in the middle of a line");
            ensure!(bytes.is_empty(), "unexpected bytes after the end of the response");
            self.state = State::Ended;
        }
        Ok(count)
    }
}

fn refused(status: u16, body: &[u8]) -> anyhow::Error {
    anyhow::anyhow!("the stream was refused with {status}: {}", String::from_utf8_lossy(body).trim())
}

fn parse_head(text: &str) -> Result<Head> {
    let mut lines = text.split("\r\n");
    let first = lines.next().unwrap_or_default();
    let status = first.strip_prefix("HTTP/1.1 ").and_then(|rest| rest.get(..3)).and_then(|digits| digits.parse().ok());
    let mut head = Head {
        status: status.with_context(|| format!("'{first}' is not a valid HTTP/1.1 status line"))?,
        chunked: false,
        length: None,
    };
    for line in lines {
        let (name, value) = line.split_once(':').unwrap_or((line, ""));
        if name.eq_ignore_ascii_case("transfer-encoding") {
            head.chunked = value.trim().eq_ignore_ascii_case("chunked");
        } else if name.eq_ignore_ascii_case("content-length") {
            head.length = value.trim().parse().ok();
        }
    }
    Ok(head)
}

/// Far longer than any valid response line. Guards against a line that never ends.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// Splits the response into lines and checks each one.
#[derive(Default)]
pub(crate) struct Answers {
    /// The start of a line whose end has not arrived yet.
    partial: Vec<u8>,
}

#[derive(Deserialize)]
struct Answer {
    id: Option<u64>,
    #[serde(default)]
    duplicate: bool,
    error: Option<Refusal>,
}

#[derive(Deserialize)]
struct Refusal {
    code: String,
    #[serde(default)]
    detail: String,
}

impl Answers {
    /// Consumes the next bytes of the body, and returns how many events they acknowledge.
    pub(crate) fn feed(&mut self, mut bytes: &[u8]) -> Result<u64> {
        let mut count = 0;
        while let Some(end) = bytes.iter().position(|byte| *byte == b'\n') {
            let (line, rest) = bytes.split_at(end);
            bytes = &rest[1..];
            if self.partial.is_empty() {
                check(line)?;
            } else {
                self.partial.extend_from_slice(line);
                check(&self.partial)?;
                self.partial.clear();
            }
            count += 1;
        }
        self.partial.extend_from_slice(bytes);
        ensure!(self.partial.len() <= LINE_BYTES_MAX, "a response line exceeds {LINE_BYTES_MAX} bytes");
        Ok(count)
    }

    /// Whether the response so far ends with a complete line.
    pub(crate) fn is_whole(&self) -> bool {
        self.partial.is_empty()
    }
}

fn check(line: &[u8]) -> Result<()> {
    // Fast path: nearly every line has this form.
    if let Some(digits) = line.strip_prefix(b"{\"id\":").and_then(|rest| rest.strip_suffix(b"}"))
        && (1..=20).contains(&digits.len())
        && digits.iter().all(u8::is_ascii_digit)
    {
        return Ok(());
    }
    let text = String::from_utf8_lossy(line);
    match serde_json::from_slice(line) {
        Ok(Answer { error: Some(Refusal { code, detail }), .. }) => bail!("an event was refused: {code}: {detail}"),
        Ok(Answer { id: Some(id), duplicate: true, .. }) => {
            bail!("a new event was treated as a duplicate of event {id}")
        }
        Ok(Answer { id: Some(_), .. }) => Ok(()),
        Ok(Answer { id: None, .. }) | Err(_) => bail!("received a response without an id: {}", text.trim_end()),
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn read(text: &str, cut: usize) -> Result<(u64, bool)> {
        let mut response = Response::new();
        let (first, second) = text.as_bytes().split_at(cut);
        let count = response.feed(first)? + response.feed(second)?;
        response.end_of_connection()?;
        Ok((count, response.has_ended()))
    }

    #[test]
    fn acknowledgements_are_counted_wherever_the_response_is_split() {
        let text = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n\
                    b\r\n{\"id\":1}\n{\"\r\n7\r\nid\":2}\n\r\n0\r\n\r\n";
        for cut in 0..text.len() {
            assert_eq!(read(text, cut).unwrap(), (2, true), "cut at {cut}");
        }
    }

    #[test]
    fn a_refusal_is_reported_with_its_text() {
        for text in [
            "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 9\r\n\r\nno quorum",
            "HTTP/1.1 503 Service Unavailable\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nno quorum\r\n0\r\n\r\n",
            "HTTP/1.1 503 Service Unavailable\r\n\r\nno quorum",
        ] {
            for cut in 0..text.len() {
                let error = read(text, cut).unwrap_err().to_string();
                assert!(error.contains("503") && error.contains("no quorum"), "{error}");
            }
        }
    }

    #[test]
    fn a_truncated_response_is_an_error() {
        for text in [
            "",
            "HTTP/1.0 200 OK\r\n\r\n",
            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{\"id\":1}\n",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n{\"id\":1}\n\r\n",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\n{\"id\":1}\r\n0\r\n\r\n",
        ] {
            assert!(read(text, 0).is_err(), "{text:?}");
        }
    }

    #[test]
    fn lines_are_counted_wherever_they_are_split() {
        let text = b"{\"id\":1}\n{\"id\":22}\n{ \"id\": 3, \"duplicate\": false }\n";
        for cut in 0..=text.len() {
            let mut answers = Answers::default();
            let first = answers.feed(&text[..cut]).unwrap();
            assert_eq!(first + answers.feed(&text[cut..]).unwrap(), 3, "cut at {cut}");
            assert!(answers.is_whole());
        }
    }

    #[test]
    fn anything_but_a_new_id_is_an_error() {
        for (line, said) in [
            (
                r#"{"error":{"code":"queue-full","detail":"the queue is full","retry_after_s":1}}"#,
                "queue-full: the queue",
            ),
            (r#"{"id":7,"duplicate":true}"#, "duplicate of event 7"),
            (r#"{"id":}"#, "without an id"),
            (r#"{"id":-1}"#, "without an id"),
            (r#"{"duplicate":false}"#, "without an id"),
            ("", "without an id"),
            ("<html>", "without an id: <html>"),
        ] {
            let error = Answers::default().feed(format!("{line}\n").as_bytes()).unwrap_err().to_string();
            assert!(error.contains(said), "{line}: {error}");
        }
        assert!(Answers::default().feed(&vec![b'x'; LINE_BYTES_MAX + 1]).is_err());
    }
}
