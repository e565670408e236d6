//! A small name server (RFC 1035) over UDP, for the hosts of a test.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tokio::task::JoinHandle;

const A: u16 = 1;
const AAAA: u16 = 28;
const HEADER_BYTES: usize = 12;
/// The name does not exist.
const NXDOMAIN: u8 = 3;

type Records = Arc<Mutex<BTreeMap<String, Vec<IpAddr>>>>;

pub(super) struct NameServer {
    records: Records,
    tasks: Vec<JoinHandle<()>>,
}

impl NameServer {
    pub(super) async fn start(addresses: impl IntoIterator<Item = IpAddr>) -> Result<Self> {
        let records = Records::default();
        let mut tasks = Vec::new();
        for address in addresses {
            let socket = UdpSocket::bind(SocketAddr::new(address, 53)).await?;
            tasks.push(tokio::spawn(serve(socket, Arc::clone(&records))));
        }
        Ok(Self { records, tasks })
    }

    pub(super) fn set(&self, name: &str, addresses: impl IntoIterator<Item = IpAddr>) {
        self.records.lock().insert(name.to_owned(), addresses.into_iter().collect());
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn serve(socket: UdpSocket, records: Records) {
    let mut question = [0; 512];
    while let Ok((length, asker)) = socket.recv_from(&mut question).await {
        let answer = answer(&question[..length], &records.lock());
        if let Some(answer) = answer {
            // Ignore errors: the client may be gone.
            let _ = socket.send_to(&answer, asker).await;
        }
    }
}

/// Returns `None` if the message is not a query.
fn answer(question: &[u8], records: &BTreeMap<String, Vec<IpAddr>>) -> Option<Vec<u8>> {
    let mut labels = Vec::new();
    let mut at = HEADER_BYTES;
    while let length @ 1.. = usize::from(*question.get(at)?) {
        let label = question.get(at + 1..at + 1 + length)?;
        labels.push(String::from_utf8_lossy(label).to_lowercase());
        at += 1 + length;
    }
    let kind = u16::from_be_bytes([*question.get(at + 1)?, *question.get(at + 2)?]);
    let known = records.get(&labels.join("."));
    let data = |address: &IpAddr| match (kind, address) {
        (A, IpAddr::V4(address)) => Some(address.octets().to_vec()),
        (AAAA, IpAddr::V6(address)) => Some(address.octets().to_vec()),
        _ => None,
    };
    let found: Vec<_> = known.into_iter().flatten().filter_map(data).collect();
    let code = if known.is_some() { 0 } else { NXDOMAIN };
    let mut answer = question[..2].to_vec();
    answer.extend([0x81, 0x80 | code, 0, 1, 0, found.len() as u8, 0, 0, 0, 0]);
    answer.extend(question.get(HEADER_BYTES..at + 5)?);
    for address in found {
        // A pointer to the question's name, its type, class IN, and a TTL of one second.
        answer.extend([0xc0, HEADER_BYTES as u8]);
        answer.extend(kind.to_be_bytes());
        answer.extend([0, 1, 0, 0, 0, 1, 0, address.len() as u8]);
        answer.extend(address);
    }
    Some(answer)
}
