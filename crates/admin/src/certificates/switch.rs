//! A switch of an alias, checked before it is made. With the new one every node must have a certificate that its port can show, and on the
//! port of the cluster one that all others accept: otherwise the switch would cut the node off, and an order to switch back would not reach
//! it any more. People who reach a port now must reach it afterwards: by the name that they call, with the browser that they have.

use flotilla_config::parameters::TlsPort;
use flotilla_model::{Member, NodeId, ParameterChange, State};
use flotilla_pki::{HttpsChain, parse_chain_pem};
use reqwest::Url;
use rustls::pki_types::CertificateDer;

use super::verdict::{Verdicts, alias_by, alias_of};
use crate::error::ApiError;
use crate::problems::Code;

/// The reason why a node cannot switch to a new alias, and the fix.
struct Fault {
    text: String,
    mend: &'static str,
}

const GIVE: &str =
    "give each of these nodes a certificate with that alias: flotilla cert import --node ID, or cert generate";
const NAME: &str =
    "get one that names these hosts too (--san), or keep the admin port at another certificate with Admin.Crypto.Alias";
const KEY: &str = "take a key of another kind, or keep the ports for people at another certificate with Admin.Crypto.Alias and \
                   Gateway.Crypto.Alias";

/// Whether a change may be a switch.
pub(crate) fn is_switch(change: &ParameterChange) -> bool {
    TlsPort::ALL.iter().any(|port| port.parameter() == change.name)
}

/// Refuses changes after which a port of a node would show no certificate, or one that is refused. All such nodes are named.
pub(crate) fn check_switch(state: &State, changes: &[ParameterChange], now_ms: u64) -> Result<(), ApiError> {
    let verdicts = Verdicts::new(state, now_ms);
    let mut faults: Vec<Fault> = Vec::new();
    for (node, member) in state.members.iter() {
        // A certificate that lacks everything is told of once, and not for each port.
        let of_node = TlsPort::ALL.into_iter().find_map(|port| {
            let alias = alias_by(state, *node, port, |name| after(state, changes, *node, name));
            let former = alias_of(state, *node, port);
            if alias == former { None } else { fault(&verdicts, state, (*node, member), port, &former, &alias) }
        });
        faults.extend(
            of_node.map(|fault| Fault { text: format!("node {node} ({}) {}", member.name, fault.text), ..fault }),
        );
    }
    let Some(first) = faults.first() else { return Ok(()) };
    let mend = first.mend;
    let text = faults.into_iter().map(|fault| fault.text).collect::<Vec<_>>().join("; ");
    Err(ApiError::new(Code::AliasUnusable, text).at("value").mend(mend))
}

fn fault(
    verdicts: &Verdicts<'_>,
    state: &State,
    (node, member): (NodeId, &Member),
    port: TlsPort,
    former: &str,
    alias: &str,
) -> Option<Fault> {
    let Some(record) = state.certificates.get(&(node, alias.to_owned())) else {
        return Some(Fault { text: format!("has no certificate {alias}"), mend: GIVE });
    };
    if let Some(reason) = verdicts.refusal(node, record, port) {
        return Some(Fault { text: format!("has a certificate {alias} that {reason}"), mend: GIVE });
    }
    if port == TlsPort::Cluster {
        return None;
    }
    let chain = |alias: &str| -> Option<Vec<CertificateDer<'static>>> {
        parse_chain_pem(state.certificates.get(&(node, alias.to_owned()))?.chain_pem.as_bytes()).ok()
    };
    // Only properties of the current certificate can be lost. The port may be behind a proxy that has its own certificate.
    let (next, now) = (chain(alias)?, chain(former)?);
    let (next, now) = (HttpsChain(&next), HttpsChain(&now));
    if now.is_for_browsers() && !next.is_for_browsers() {
        let text =
            format!("has a certificate {alias} with a key or a signature of Ed25519, which browsers do not support");
        return Some(Fault { text, mend: KEY });
    }
    let url = Url::parse(&member.admin_url).ok().filter(|_| port == TlsPort::Administration)?;
    let host = url.host_str()?;
    let is_lost = now.is_for_host(host) && !next.is_for_host(host);
    let text = || format!("has a certificate {alias} that does not name {host}, by which operators reach it");
    is_lost.then(|| Fault { text: text(), mend: NAME })
}

/// The value of a parameter on a node after the changes: its own goes before the cluster's, and that before the default.
fn after(state: &State, changes: &[ParameterChange], node: NodeId, name: &str) -> Option<String> {
    let value = |place: Option<NodeId>| {
        // If a row is changed several times, the last change wins.
        match changes.iter().rev().find(|change| change.name == name && change.node == place) {
            Some(change) => change.value.clone(),
            None => state.parameters.get(&(name.to_owned(), place)).map(|row| row.value.clone()),
        }
    };
    value(Some(node)).or_else(|| value(None))
}
