use futures::FutureExt;
use futures::future::{pending, ready};
use tokio::time::sleep;

use super::*;

/// The simulated behaviour of an address, with its delay in milliseconds.
#[derive(Clone, Copy)]
enum Host {
    Answers(u64),
    Refuses(u64),
    Drops,
    HasNoWay,
}

use Host::{Answers, Drops, HasNoWay, Refuses};

const LIMIT: Duration = Duration::from_secs(2);

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

async fn dial(hosts: &[(&str, Host)], wanted: IpAddr) -> io::Result<()> {
    let (_, host) = hosts.iter().find(|(text, _)| address(text) == wanted).unwrap();
    match *host {
        Answers(after_ms) => {
            sleep(Duration::from_millis(after_ms)).await;
            Ok(())
        }
        Refuses(after_ms) => {
            sleep(Duration::from_millis(after_ms)).await;
            Err(ErrorKind::ConnectionRefused.into())
        }
        Drops => {
            sleep(LIMIT).await;
            Err(ErrorKind::TimedOut.into())
        }
        HasNoWay => Err(ErrorKind::NetworkUnreachable.into()),
    }
}

/// Returns the address that connected or the error kind, and the elapsed time in milliseconds.
async fn outcome(hosts: &[(&str, Host)], proven: Option<&str>) -> (Result<String, ErrorKind>, u128) {
    let addresses = hosts.iter().map(|(text, _)| address(text)).collect();
    let candidates = Candidates { addresses, proven: proven.map(address) };
    let begun = Instant::now();
    let no_more = ready(Vec::new()).fuse();
    let ended = race(candidates, no_more, |wanted| dial(hosts, wanted)).await;
    (ended.map(|(address, ())| address.to_string()).map_err(|error| error.kind()), begun.elapsed().as_millis())
}

#[tokio::test(start_paused = true)]
async fn an_unresponsive_address_delays_the_connection_by_only_250_ms() {
    let connects = |address: &str| Ok(address.to_owned());
    let refused = Err(ErrorKind::ConnectionRefused);
    let late = Err(ErrorKind::TimedOut);
    for (hosts, proven, expected) in [
        (&[("10.0.0.1", Answers(5))][..], None, (connects("10.0.0.1"), 5)),
        (&[("10.0.0.1", Drops), ("10.0.0.2", Answers(5))], None, (connects("10.0.0.2"), 255)),
        (&[("fd00::1", Drops), ("fd00::2", Drops), ("10.0.0.1", Answers(5))], None, (connects("10.0.0.1"), 255)),
        (&[("fd00::1", Drops), ("10.0.0.1", Answers(5))], Some("10.0.0.1"), (connects("10.0.0.1"), 5)),
        // A slow attempt is not cancelled when the next one starts.
        (&[("fd00::1", Answers(300)), ("10.0.0.1", Drops)], None, (connects("fd00::1"), 300)),
        (&[("fd00::1", Refuses(1)), ("10.0.0.1", Answers(5))], None, (connects("10.0.0.1"), 6)),
        (&[("fd00::1", HasNoWay), ("10.0.0.1", Answers(5))], None, (connects("10.0.0.1"), 5)),
        // The process counts as gone only if the proven address refuses, or all addresses do.
        (&[("10.0.0.1", Refuses(1))], None, (refused.clone(), 1)),
        (&[("fd00::1", Refuses(1)), ("10.0.0.1", Refuses(1))], None, (refused.clone(), 2)),
        (&[("fd00::1", HasNoWay), ("10.0.0.1", Refuses(1))], None, (refused.clone(), 1)),
        (&[("fd00::1", Refuses(1)), ("10.0.0.1", Drops)], None, (late.clone(), 2001)),
        (&[("fd00::1", Drops), ("10.0.0.1", Refuses(1))], Some("10.0.0.1"), (refused, 351)),
        // The host has moved, and its old address refuses connections.
        (&[("10.0.0.1", Refuses(1)), ("10.0.0.2", Answers(300))], Some("10.0.0.1"), (connects("10.0.0.2"), 301)),
        (&[], None, (Err(ErrorKind::AddrNotAvailable), 0)),
        (&[("fd00::1", Drops), ("10.0.0.1", Drops)], None, (late, 2250)),
    ] {
        let names: Vec<_> = hosts.iter().map(|(name, _)| name).collect();
        assert_eq!(outcome(hosts, proven).await, expected, "{names:?}, proven {proven:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn addresses_that_arrive_late_are_also_tried() {
    let hosts = [("10.0.0.1", Drops), ("10.0.0.2", Answers(5))];
    let known = || Candidates { addresses: vec![address("10.0.0.1")], proven: None };
    let more = async {
        sleep(Duration::from_secs(5)).await;
        vec![address("10.0.0.1"), address("10.0.0.2")]
    };
    let begun = Instant::now();
    let connected = race(known(), Box::pin(more.fuse()), |wanted| dial(&hosts, wanted)).await.unwrap();
    assert_eq!((connected.0, begun.elapsed().as_millis()), (address("10.0.0.2"), 5005));

    // If the proven address refuses, the caller does not wait for an unresponsive name server.
    let hosts = [("10.0.0.1", Refuses(1))];
    let proven = Candidates { proven: Some(address("10.0.0.1")), ..known() };
    let refused = race::<(), _>(proven, pending().fuse(), |wanted| dial(&hosts, wanted)).await;
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::ConnectionRefused);
}

#[test]
fn address_families_alternate() {
    for (addresses, proven, expected) in [
        (&["fd00::1", "fd00::2", "10.0.0.1"][..], None, &["fd00::1", "10.0.0.1", "fd00::2"][..]),
        (&["10.0.0.1", "10.0.0.2", "fd00::1"], None, &["10.0.0.1", "fd00::1", "10.0.0.2"]),
        (&["fd00::1", "fd00::2", "10.0.0.1"], Some("fd00::2"), &["fd00::2", "10.0.0.1", "fd00::1"]),
        (&["fd00::1", "10.0.0.1"], Some("10.0.0.9"), &["fd00::1", "10.0.0.1"]),
    ] {
        let ordered = in_order(addresses.iter().map(|text| address(text)).collect(), proven.map(address));
        assert_eq!(ordered, expected.iter().map(|text| address(text)).collect::<Vec<_>>());
    }
}
