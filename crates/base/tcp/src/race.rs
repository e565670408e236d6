//! Tries several addresses of one host concurrently, following RFC 8305. The address families alternate. Each attempt starts after
//! [`STAGGER`], or as soon as an earlier one has failed, and the first connection wins.

use std::collections::VecDeque;
use std::future::Future;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use futures::future::FusedFuture;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep_until};

/// RFC 8305, section 5: long enough for a handshake with a nearby host, and too short to be noticeable.
const STAGGER: Duration = Duration::from_millis(250);
/// A round trip around the world takes a third of a second.
const REFUSAL_GRACE: Duration = Duration::from_millis(350);

/// The addresses to try.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Candidates {
    pub(crate) addresses: Vec<IpAddr>,
    /// The last working address. If it refuses the connection and no other address connects within [`REFUSAL_GRACE`], the host is up but
    /// its process is not.
    pub(crate) proven: Option<IpAddr>,
}

/// Why connecting to one address failed.
type Failure = (IpAddr, io::Error);

/// Returns the first connection and its address. `more` may supply further addresses in the meantime.
///
/// `ConnectionRefused` is returned only if the proven address refused, or if all addresses that are reachable from here did.
pub(crate) async fn race<T, F>(
    candidates: Candidates,
    more: impl FusedFuture<Output = Vec<IpAddr>>,
    connect: impl Fn(IpAddr) -> F,
) -> io::Result<(IpAddr, T)>
where
    F: Future<Output = io::Result<T>>,
{
    let Candidates { addresses, proven } = candidates;
    let mut waiting = VecDeque::new();
    let mut known = Vec::new();
    let add = |waiting: &mut VecDeque<IpAddr>, known: &mut Vec<IpAddr>, addresses: Vec<IpAddr>| {
        let new: Vec<_> = in_order(addresses, proven).into_iter().filter(|address| !known.contains(address)).collect();
        known.extend(&new);
        waiting.extend(new);
    };
    add(&mut waiting, &mut known, addresses);
    let mut more = pin!(more);
    let mut running = FuturesUnordered::new();
    let mut failures = Vec::new();
    let mut next_start = Instant::now();
    let mut last_start = next_start;
    let mut refused_at = None::<Instant>;
    loop {
        if next_start <= Instant::now()
            && let Some(address) = waiting.pop_front()
        {
            let attempt = connect(address);
            running.push(async move { (address, attempt.await) });
            last_start = Instant::now();
            next_start = last_start + STAGGER;
        }
        if running.is_empty() && waiting.is_empty() && more.is_terminated() {
            return Err(summary(failures, proven));
        }
        let verdict = refused_at.filter(|_| waiting.is_empty()).map(|at| at.max(last_start) + REFUSAL_GRACE);
        tokio::select! {
            biased;
            Some((address, outcome)) = running.next(), if !running.is_empty() => match outcome {
                Ok(connection) => return Ok((address, connection)),
                Err(error) => {
                    if Some(address) == proven && error.kind() == ErrorKind::ConnectionRefused {
                        refused_at = Some(Instant::now());
                    }
                    failures.push((address, error));
                    next_start = Instant::now();
                }
            },
            addresses = &mut more, if !more.is_terminated() => add(&mut waiting, &mut known, addresses),
            () = sleep_until(next_start), if !waiting.is_empty() => {}
            () = sleep_until(verdict.unwrap_or(next_start)), if verdict.is_some() => {
                return Err(summary(failures, proven));
            }
        }
    }
}

/// Orders the addresses: the proven one first, then alternating families, starting with the first address's family.
fn in_order(addresses: Vec<IpAddr>, proven: Option<IpAddr>) -> Vec<IpAddr> {
    let first = proven.filter(|proven| addresses.contains(proven));
    let begins_with_v4 = first.or(addresses.first().copied()).is_some_and(|address| address.is_ipv4());
    let rest = addresses.into_iter().filter(|address| Some(*address) != first);
    let (same, other): (VecDeque<_>, VecDeque<_>) = rest.partition(|address| address.is_ipv4() == begins_with_v4);
    let mut families = if first.is_some() { [other, same] } else { [same, other] };
    let mut ordered: Vec<_> = first.into_iter().collect();
    while families.iter().any(|family| !family.is_empty()) {
        ordered.extend(families[0].pop_front());
        families.rotate_left(1);
    }
    ordered
}

/// Combines the errors of all addresses into one, using the error kind that is most informative about the host.
fn summary(mut failures: Vec<Failure>, proven: Option<IpAddr>) -> io::Error {
    // A missing local route for an address family reveals nothing about the remote host.
    let is_no_way = |error: &io::Error| {
        let is_unsupported = error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error());
        matches!(error.kind(), ErrorKind::NetworkUnreachable | ErrorKind::AddrNotAvailable) || is_unsupported
    };
    if failures.iter().any(|(_, error)| !is_no_way(error)) {
        failures.retain(|(_, error)| !is_no_way(error));
    }
    if failures.len() == 1
        && let Some((_, error)) = failures.pop()
    {
        return error;
    }
    let is_refusal = |(_, error): &Failure| error.kind() == ErrorKind::ConnectionRefused;
    let has_refused = failures.iter().any(|failure| Some(failure.0) == proven && is_refusal(failure));
    let kind = if has_refused || (!failures.is_empty() && failures.iter().all(is_refusal)) {
        ErrorKind::ConnectionRefused
    } else {
        let others = failures.iter().filter(|failure| !is_refusal(failure)).map(|(_, error)| error.kind());
        others.min_by_key(|kind| *kind != ErrorKind::TimedOut).unwrap_or(ErrorKind::AddrNotAvailable)
    };
    let texts: Vec<_> = failures.iter().map(|(address, error)| format!("{address}: {error}")).collect();
    io::Error::new(kind, if texts.is_empty() { "there is no address".to_owned() } else { texts.join("; ") })
}

#[cfg(test)]
mod tests;
