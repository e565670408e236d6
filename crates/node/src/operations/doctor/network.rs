//! Checks forward and reverse name resolution, and connects to ports. Integrations are contacted in the same way as by
//! [webhooks](super::receivers).

use std::net::IpAddr;
use std::time::{Duration, Instant};

use flotilla_api::nodes::{TargetFacts, TargetKind};
use flotilla_config::HostPort;
use flotilla_model::FailureText;
use futures::future::join_all;
use tokio::time::timeout;

use super::receivers::{ConnectFailure, Receiver};
use super::targets::Target;
use flotilla_steps::HttpClients;

/// The timeout for a reverse lookup. It allows for one unresponsive name server and one that answers.
const REVERSE_DEADLINE: Duration = Duration::from_secs(8);
/// The timeout per address. A round trip around the world takes a third of a second.
const CONNECT_DEADLINE: Duration = Duration::from_secs(3);

pub(super) async fn look_at(targets: Vec<Target>, http: &HttpClients) -> Vec<TargetFacts> {
    join_all(targets.into_iter().map(|target| look_at_one(target, http))).await
}

async fn look_at_one(target: Target, http: &HttpClients) -> TargetFacts {
    let Target { kind, node, host, port, receiver } = target;
    if let Some(receiver) = receiver {
        return look_at_receiver(host, port, &receiver, http).await;
    }
    let resolved = resolve(&host).await;
    let (reverse, connected) = match &resolved {
        Ok(addresses) if !addresses.is_empty() => tokio::join!(look_up_back(addresses[0]), connect(addresses, port)),
        _ => (Err("there is no address".into()), Err("there is no address".into())),
    };
    let addresses = resolved.map(texts);
    TargetFacts { kind, node, host, port, addresses, reverse, connected, proxy: None, refused_certificate: false }
}

/// With a proxy, only the proxy has to resolve the receiver's name.
async fn look_at_receiver(host: String, port: u16, receiver: &Receiver, http: &HttpClients) -> TargetFacts {
    let proxy = receiver.proxy();
    let dialled = proxy.as_ref().map_or_else(|| host.clone(), |(host, _)| host.clone());
    let (resolved, connected) = tokio::join!(resolve(&dialled), receiver.connect(http));
    let reverse = match resolved.as_deref() {
        Ok([address, ..]) if proxy.is_none() => look_up_back(*address).await,
        _ => Err("not looked up".into()),
    };
    let refused_certificate = connected.as_ref().is_err_and(|unreached| unreached.refused_certificate);
    TargetFacts {
        kind: TargetKind::Integration,
        node: None,
        host,
        port,
        addresses: resolved.map(texts),
        reverse,
        connected: connected.map_err(|ConnectFailure { reason, .. }| reason.into()),
        proxy: proxy.map(|(host, port)| HostPort { host, port }.to_string()),
        refused_certificate,
    }
}

fn texts(addresses: Vec<IpAddr>) -> Vec<String> {
    addresses.iter().map(IpAddr::to_string).collect()
}

async fn resolve(host: &str) -> Result<Vec<IpAddr>, FailureText> {
    flotilla_tcp::look_up(host).await.map_err(FailureText::of)
}

async fn look_up_back(address: IpAddr) -> Result<String, FailureText> {
    // The system call has no timeout, so its thread may stay blocked for a while.
    let looking = tokio::task::spawn_blocking(move || dns_lookup::lookup_addr(&address));
    let looked = timeout(REVERSE_DEADLINE, looking).await;
    let looked = looked.map_err(|_| format!("no response within {REVERSE_DEADLINE:?}"))?;
    looked.map_err(FailureText::of)?.map_err(FailureText::of)
}

async fn connect(addresses: &[IpAddr], port: u16) -> Result<u64, FailureText> {
    let begun = Instant::now();
    flotilla_tcp::connect(addresses, port, CONNECT_DEADLINE).await.map_err(FailureText::of)?;
    Ok(u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX))
}
