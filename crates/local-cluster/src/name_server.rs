//! Two name servers for the nodes' private network: one answers queries, the other accepts them and never answers.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result};

const PORT: u16 = 53;
/// Maximum size of a DNS query without extensions (RFC 1035).
const QUESTION_BYTES_MAX: usize = 512;
/// How often the server checks whether it should stop.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const HEADER_BYTES: usize = 12;
/// Type A, class IN.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];

/// A name server that runs until it is dropped.
#[derive(Debug)]
pub(crate) struct NameServer {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    /// Never read. Kept open so that the kernel does not report the port as unreachable.
    _silent: UdpSocket,
}

impl NameServer {
    pub(crate) fn start(
        answers_at: Ipv4Addr,
        silent_at: Ipv4Addr,
        address_of: impl Fn(&str) -> Option<Ipv4Addr> + Send + 'static,
    ) -> Result<Self> {
        let bind = |address| {
            UdpSocket::bind((address, PORT))
                .with_context(|| format!("cannot start the name server at {address}:{PORT}"))
        };
        let socket = bind(answers_at)?;
        let silent = bind(silent_at)?;
        socket.set_read_timeout(Some(LOOK_EVERY))?;
        let stop = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&stop);
        let serve = move || {
            let mut buffer = [0; QUESTION_BYTES_MAX];
            while !told.load(Ordering::Relaxed) {
                let Ok((length, client)) = socket.recv_from(&mut buffer) else { continue };
                answer(&socket, &buffer[..length], client, &address_of);
            }
        };
        let thread = std::thread::Builder::new().name("names".to_owned()).spawn(serve)?;
        Ok(Self { stop, thread: Some(thread), _silent: silent })
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // The thread has no result to report.
            let _ = thread.join();
        }
    }
}

fn answer(socket: &UdpSocket, question: &[u8], client: SocketAddr, address_of: &impl Fn(&str) -> Option<Ipv4Addr>) {
    if let Some(answer) = reply(question, address_of) {
        // The client retries if the answer is lost.
        let _ = socket.send_to(&answer, client);
    }
}

/// Builds the reply to a query with one question. Returns `None` for any other message.
fn reply(message: &[u8], address_of: &impl Fn(&str) -> Option<Ipv4Addr>) -> Option<Vec<u8>> {
    let id = message.get(..2)?;
    let mut rest = message.get(HEADER_BYTES..)?;
    let mut labels = Vec::new();
    loop {
        let (&length, after) = rest.split_first()?;
        if length == 0 {
            rest = after;
            break;
        }
        let (label, after) = after.split_at_checked(length.into())?;
        labels.push(std::str::from_utf8(label).ok()?.to_ascii_lowercase());
        rest = after;
    }
    let kind = rest.get(..ADDRESS.len())?;
    let question = &message[HEADER_BYTES..message.len() - rest.len() + ADDRESS.len()];
    let address = address_of(&labels.join("."));
    let answers = address.filter(|_| kind == ADDRESS);
    // A query for an existing name succeeds even if the name has no record of the requested type.
    let code = if address.is_some() { 0 } else { 3 };
    let mut reply = id.to_vec();
    // The header of a response with recursion: one question, and no authority or additional records.
    reply.extend([0x85, 0x80 | code, 0, 1, 0, u8::from(answers.is_some()), 0, 0, 0, 0]);
    reply.extend(question);
    if let Some(address) = answers {
        // A pointer to the question's name, a TTL of zero, and a length of four bytes.
        reply.extend([0xc0, 12]);
        reply.extend(ADDRESS);
        reply.extend([0, 0, 0, 0, 0, 4]);
        reply.extend(address.octets());
    }
    Some(reply)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn question(name: &str, kind: u8) -> Vec<u8> {
        let mut message = vec![7, 9, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        for label in name.split('.') {
            message.push(label.len() as u8);
            message.extend(label.as_bytes());
        }
        message.extend([0, 0, kind, 0, 1]);
        message
    }

    #[test]
    fn known_names_resolve_and_malformed_queries_are_ignored() {
        let known = |name: &str| (name == "node-1.flotilla.test").then_some(Ipv4Addr::new(198, 18, 0, 1));
        let answer = reply(&question("Node-1.flotilla.test", 1), &known).unwrap();
        assert_eq!((&answer[..2], answer[3] & 15, answer[7]), (&[7, 9][..], 0, 1));
        assert_eq!(answer[answer.len() - 4..], [198, 18, 0, 1]);
        // The name exists, but has no IPv6 address.
        let answer = reply(&question("node-1.flotilla.test", 28), &known).unwrap();
        assert_eq!((answer[3] & 15, answer[7]), (0, 0));
        let answer = reply(&question("node-2.flotilla.test", 1), &known).unwrap();
        assert_eq!((answer[3] & 15, answer[7]), (3, 0));
        let whole = question("node-1.flotilla.test", 1);
        assert!((0..whole.len()).all(|length| reply(&whole[..length], &known).is_none()));
    }
}
