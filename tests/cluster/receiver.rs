//! A webhook receiver that records requests. A test can change its behaviour between requests.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use parking_lot::{Condvar, Mutex};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::common::DEADLINE;

/// The receiver's reaction after reading a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// Responds with this status code and reason.
    Answer(&'static str),
    /// Responds with exactly these bytes.
    Say(&'static [u8]),
    /// Closes the connection without responding.
    HangUp,
    /// Keeps the sender waiting until another behaviour is set, and then applies that.
    Hold,
}

struct Shared {
    behaviour: Mutex<Behaviour>,
    changed: Condvar,
    requests: Mutex<Vec<String>>,
}

pub(crate) struct Receiver {
    pub(crate) url: String,
    shared: Arc<Shared>,
}

impl Receiver {
    /// Listens on `port`; 0 picks a free port.
    pub(crate) fn start(port: u16, behaviour: Behaviour) -> Result<Self> {
        Self::start_with(port, behaviour, None)
    }

    /// Listens with HTTPS on a free port.
    pub(crate) fn start_secure(behaviour: Behaviour, tls: ServerConfig) -> Result<Self> {
        Self::start_with(0, behaviour, Some(Arc::new(tls)))
    }

    fn start_with(port: u16, behaviour: Behaviour, tls: Option<Arc<ServerConfig>>) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}/hook", listener.local_addr()?);
        let behaviour = Mutex::new(behaviour);
        let requests = Mutex::default();
        let shared = Arc::new(Shared { behaviour, changed: Condvar::new(), requests });
        let handed = Arc::clone(&shared);
        // This thread and its connection threads end with the test process.
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&handed);
                let tls = tls.clone();
                std::thread::spawn(move || match tls {
                    None => serve(stream, &shared),
                    // An invalid configuration shows up in the first test that connects.
                    Some(tls) => {
                        drop(ServerConnection::new(tls).map(|tls| serve(StreamOwned::new(tls, stream), &shared)))
                    }
                });
            }
        });
        Ok(Self { url, shared })
    }

    /// Sets the behaviour for future requests and for those that are being held.
    pub(crate) fn behave(&self, behaviour: Behaviour) {
        *self.shared.behaviour.lock() = behaviour;
        self.shared.changed.notify_all();
    }

    pub(crate) fn requests(&self) -> Vec<String> {
        self.shared.requests.lock().clone()
    }

    /// Waits until this many requests have arrived.
    pub(crate) async fn called(&self, times: usize) -> Result<()> {
        let what = format!("the receiver is called {times} times");
        wait_until(&what, DEADLINE, async || Ok((self.requests().len() >= times).then_some(()))).await
    }
}

fn is_complete(request: &[u8]) -> bool {
    let Some(end) = request.windows(4).position(|bytes| bytes == b"\r\n\r\n") else { return false };
    let head = String::from_utf8_lossy(&request[..end]).to_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
    request.len() - end - 4 >= length.unwrap_or(0)
}

fn serve(mut stream: impl Read + Write, shared: &Shared) {
    let mut text = Vec::new();
    let mut buffer = [0; 4096];
    while let Ok(length) = stream.read(&mut buffer) {
        text.extend_from_slice(&buffer[..length]);
        if length == 0 || is_complete(&text) {
            break;
        }
    }
    // An empty request is only a connectivity check.
    if text.is_empty() {
        return;
    }
    shared.requests.lock().push(String::from_utf8_lossy(&text).into_owned());
    let mut behaviour = shared.behaviour.lock();
    while *behaviour == Behaviour::Hold {
        shared.changed.wait(&mut behaviour);
    }
    let answer = match *behaviour {
        Behaviour::Answer(status) => {
            format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n").into_bytes()
        }
        Behaviour::Say(answer) => answer.to_vec(),
        Behaviour::HangUp | Behaviour::Hold => return,
    };
    // The sender's next request shows whether this one was answered.
    let _ = stream.write_all(&answer).and_then(|()| stream.flush());
}
