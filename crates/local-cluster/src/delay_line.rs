//! Delays packets in user space, because many kernels are built without `netem`.
//!
//! A thread reads each frame that arrives in a namespace of its own, holds it, and sends it back through the same cable. The nodes keep
//! their addresses and their TCP connections, unlike with a proxy.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketAddrAny, SocketFlags, SocketType};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// About 100 MB. Further frames are dropped, as by a router whose buffer is full.
const FRAMES_MAX: usize = 65_536;
const FRAME_BYTES_MAX: usize = 2048;
const SOCKET_BUFFER_BYTES: usize = 16 << 20;
/// The number of frames that are read before the due ones are sent.
const BATCH: usize = 64;
/// How often an idle line checks whether it should stop.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A real link does not wait for a processor, so the thread takes precedence over the nodes.
const NICENESS: i32 = -15;
const ETHERNET_HEADER_BYTES: usize = 14;
const TCP: u8 = 6;
const UDP: u8 = 17;

/// The one-way delay for each source and destination.
pub(crate) type Delays = BTreeMap<(Ipv4Addr, Ipv4Addr), Duration>;

/// A delay line that runs until it is dropped.
#[derive(Debug)]
pub(crate) struct DelayLine {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl DelayLine {
    /// Starts the line in the network namespace with this name.
    pub(crate) fn start(namespace: &str, delays: Delays) -> Result<Self> {
        // Only the calling thread changes its namespace, and the socket stays where it was created.
        let opened = std::thread::scope(|scope| scope.spawn(|| open_socket(namespace)).join());
        let socket = opened.map_err(|_| anyhow!("the thread that opens the delay line has panicked"))??;
        let stop = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&stop);
        let thread = std::thread::Builder::new().name("delays".to_owned());
        let thread = thread.spawn(move || forward(&socket, &delays, &told))?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for DelayLine {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // The thread has no result to report.
            let _ = thread.join();
        }
    }
}

fn open_socket(namespace: &str) -> Result<OwnedFd> {
    let path = Path::new("/var/run/netns").join(namespace);
    let file = File::open(&path).with_context(|| format!("cannot open {}", path.display()))?;
    move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))
        .with_context(|| format!("cannot enter the namespace {namespace}"))?;
    let socket = net::socket_with(AddressFamily::PACKET, SocketType::RAW, SocketFlags::CLOEXEC, Some(net::eth::IP))
        .context("cannot open a packet socket")?;
    net::sockopt::set_socket_recv_buffer_size_force(&socket, SOCKET_BUFFER_BYTES)
        .context("cannot enlarge the buffer of the packet socket")?;
    Ok(socket)
}

fn forward(socket: &OwnedFd, delays: &Delays, stop: &AtomicBool) {
    // Without the privilege, the delays are only less exact. On Linux, the call affects this thread alone.
    let _ = rustix::process::setpriority_process(None, NICENESS);
    let mut held: BTreeMap<(Instant, u64), (Vec<u8>, SocketAddrAny)> = BTreeMap::new();
    let mut buffer = [0_u8; FRAME_BYTES_MAX];
    let mut received = 0_u64;
    while !stop.load(Ordering::Relaxed) {
        let next = held.first_key_value().map(|((due, _), _)| due.saturating_duration_since(Instant::now()));
        let timeout = Timespec::try_from(next.unwrap_or(LOOK_EVERY).min(LOOK_EVERY)).unwrap_or_default();
        // An interrupted wait is repeated in the next turn.
        let _ = poll(&mut [PollFd::new(socket, PollFlags::IN)], Some(&timeout));
        for _ in 0..BATCH {
            let Ok((length, _, Some(cable))) = net::recvfrom(socket, &mut buffer[..], RecvFlags::DONTWAIT) else {
                break;
            };
            let mut frame = buffer[..length].to_vec();
            if let Some(delay) = complete(&mut frame).and_then(|link| delays.get(&link))
                && held.len() < FRAMES_MAX
            {
                received += 1;
                held.insert((Instant::now() + *delay, received), (frame, cable));
            }
        }
        while let Some(first) = held.first_entry().filter(|first| first.key().0 <= Instant::now()) {
            let (frame, cable) = first.remove();
            // TCP repeats a frame that is lost here.
            let _ = net::sendto(socket, &frame, SendFlags::empty(), &cable);
        }
    }
}

/// Fills in the checksum, which a sender on a virtual cable leaves to hardware that does not exist. Returns the packet's source and
/// destination, or `None` if the frame is too short.
fn complete(frame: &mut [u8]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let packet = frame.get_mut(ETHERNET_HEADER_BYTES..)?;
    let header: [u8; 20] = *packet.first_chunk()?;
    let start = usize::from(header[0] & 0x0f) * 4;
    let end = usize::from(u16::from_be_bytes([header[2], header[3]]));
    let payload = packet.get_mut(start..end)?;
    match header[9] {
        TCP => {
            payload.get_mut(16..18)?.fill(0);
            let pseudo_header = sum(&header[12..]) + u32::from(TCP) + payload.len() as u32;
            let checksum = !fold(pseudo_header + sum(payload));
            payload[16..18].copy_from_slice(&checksum.to_be_bytes());
        }
        // Zero stands for "no checksum" (RFC 768).
        UDP => payload.get_mut(6..8)?.fill(0),
        _ => {}
    }
    let address = |at: usize| Ipv4Addr::new(header[at], header[at + 1], header[at + 2], header[at + 3]);
    Some((address(12), address(16)))
}

/// The sum of the 16-bit words (RFC 1071). A slice pattern keeps the loop fast in a build without optimisation.
fn sum(mut bytes: &[u8]) -> u32 {
    let mut total = 0;
    while let [high, low, rest @ ..] = bytes {
        total += ((*high as u32) << 8) | *low as u32;
        bytes = rest;
    }
    total + bytes.first().map_or(0, |last| u32::from(*last) << 8)
}

fn fold(mut total: u32) -> u16 {
    while total > 0xffff {
        total = (total & 0xffff) + (total >> 16);
    }
    total as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sum_matches_the_example_of_rfc_1071() {
        assert_eq!(fold(sum(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7])), 0xddf2);
        assert_eq!(sum(&[0x00, 0x01, 0xf2]), 0xf201);
    }

    #[test]
    fn a_truncated_frame_is_dropped() {
        let mut frame = [0; 54];
        frame[14..34].copy_from_slice(&[0x45, 0, 0, 40, 0, 0, 0, 0, 64, TCP, 0, 0, 198, 18, 0, 1, 198, 18, 0, 2]);
        assert_eq!(complete(&mut frame), Some((Ipv4Addr::new(198, 18, 0, 1), Ipv4Addr::new(198, 18, 0, 2))));
        assert!((0..54).all(|length| complete(&mut frame[..length]).is_none()));
    }
}
