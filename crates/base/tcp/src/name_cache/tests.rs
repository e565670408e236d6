use std::future::pending;

use tokio::time::sleep;

use super::*;

const OLD: [u8; 4] = [10, 0, 0, 1];
const NEW: [u8; 4] = [10, 0, 0, 2];

/// A fake resolver whose behaviour is selected by the name.
fn resolve(name: String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> {
    async move {
        match name.split('.').next().unwrap_or_default() {
            "quick" => Ok(vec![NEW.into()]),
            "slow" => {
                sleep(Duration::from_secs(5)).await;
                Ok(vec![NEW.into()])
            }
            "empty" => Ok(Vec::new()),
            "unknown" => Err(io::Error::other("Name or service not known")),
            _ => pending().await,
        }
    }
    .boxed()
}

/// The addresses to dial and whether a lookup is still running, with the elapsed seconds.
async fn ask(names: &NameCache, name: &str) -> (Result<(Candidates, bool), LookupError>, f32) {
    let begun = Instant::now();
    let outcome = names.candidates(name).await.map(|(candidates, lookup)| (candidates, lookup.is_some()));
    (outcome, begun.elapsed().as_secs_f32())
}

fn only(address: [u8; 4], proven: bool) -> Candidates {
    Candidates { addresses: vec![address.into()], proven: proven.then_some(address.into()) }
}

#[tokio::test(start_paused = true)]
async fn a_name_without_a_known_address_waits_for_its_lookup() {
    let names = NameCache::with(resolve);
    let refused = LookupError::Refused("Name or service not known".to_owned());
    for (name, expected) in [
        ("quick.test", (Ok((only(NEW, false), false)), 0.0)),
        ("slow.test", (Ok((only(NEW, false), false)), 5.0)),
        ("empty.test", (Err(LookupError::NoAddress), 0.0)),
        ("unknown.test", (Err(refused), 0.0)),
        ("silent.test", (Err(LookupError::Silence(LOOKUP_TIMEOUT)), 20.0)),
    ] {
        assert_eq!(ask(&names, name).await, expected, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_working_address_is_used_while_dns_is_unavailable() {
    let names = NameCache::with(resolve);
    for (name, expected) in [
        // The host has moved, and the name server returns its new address.
        ("quick.test", (Ok((only(NEW, false), false)), 0.0)),
        ("slow.test", (Ok((only(OLD, true), true)), 0.25)),
        ("empty.test", (Ok((only(OLD, true), false)), 0.0)),
        ("unknown.test", (Ok((only(OLD, true), false)), 0.0)),
        ("silent.test", (Ok((only(OLD, true), true)), 0.25)),
    ] {
        names.prove(name, OLD.into());
        assert_eq!(ask(&names, name).await, expected, "{name}");
    }
    // The lookup continues without a waiting caller, and the next caller gets its result.
    sleep(Duration::from_secs(5)).await;
    assert_eq!(ask(&names, "slow.test").await, (Ok((only(NEW, false), true)), 0.25));
}

#[tokio::test(start_paused = true)]
async fn remembered_addresses_are_bounded_and_changes_are_signalled() {
    let names = NameCache::with(resolve);
    let prefix = "n";
    let mut changes = names.changes();
    for number in 0..=NAMES_MAX {
        names.prove(&format!("{prefix}{number}"), OLD.into());
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    assert!(changes.has_changed().unwrap());
    changes.mark_unchanged();
    names.prove("n7", OLD.into());
    assert!(!changes.has_changed().unwrap(), "nothing is new");
    let proven = names.proven();
    assert_eq!(proven.len(), NAMES_MAX);
    assert!(proven.iter().all(|(name, _)| name != "n0"), "it was not used for longest");
}
