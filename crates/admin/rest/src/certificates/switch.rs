//! Checks that a certificate alias can be switched safely. Every node must have a usable certificate under the new alias, and on the
//! cluster port all other nodes must accept it. Otherwise the switch would cut the node off, and the command to switch back could not reach
//! it. Users who can reach a port now must still be able to reach it afterwards, with the same host name and browser.

use flotilla_config::parameters::TlsPort;
use flotilla_model::{Member, NodeId, ParameterChange, State};
use flotilla_pki::{HttpsChain, parse_chain_pem};
use reqwest::Url;
use rustls::pki_types::CertificateDer;

use super::validation::{Verdicts, alias_by, alias_of};
use crate::error::ApiError;
use crate::problems::Code;

/// The reason why a node cannot switch to a new alias, and the fix.
struct Fault {
    text: String,
    remedy: &'static str,
}

const GIVE: &str =
    "give each of these nodes a certificate with that alias: flotilla cert import --node ID, or cert generate";
const NAME: &str = "use a certificate that also covers these hosts (--san), or select another certificate for the admin port with Admin.Crypto.Alias";
const KEY: &str = "use another key type, or select another certificate for the admin and partner ports with Admin.Crypto.Alias and \
                   Gateway.Crypto.Alias";

/// Whether a parameter change might switch an alias.
pub(crate) fn is_switch(change: &ParameterChange) -> bool {
    TlsPort::ALL.iter().any(|port| port.parameter() == change.name)
}

/// Refuses changes that would leave a node's port with no certificate or an unacceptable one. The error lists all such nodes.
pub(crate) fn check_switch(state: &State, changes: &[ParameterChange], now_ms: u64) -> Result<(), ApiError> {
    let verdicts = Verdicts::new(state, now_ms);
    let mut faults: Vec<Fault> = Vec::new();
    for (node, member) in state.members.iter() {
        // Report only the first fault of each node, not one per port.
        let of_node = TlsPort::ALL.into_iter().find_map(|port| {
            let alias = alias_by(state, *node, port, |name| after(state, changes, *node, name));
            let former = alias_of(state, *node, port);
            if alias == former { None } else { fault(&verdicts, state, *node, member, port, &former, &alias) }
        });
        faults.extend(
            of_node.map(|fault| Fault { text: format!("node {node} ({}) {}", member.name, fault.text), ..fault }),
        );
    }
    let Some(first) = faults.first() else { return Ok(()) };
    let remedy = first.remedy;
    let text = faults.into_iter().map(|fault| fault.text).collect::<Vec<_>>().join("; ");
    Err(ApiError::new(Code::AliasUnusable, text).at("value").remedy(remedy))
}

fn fault(
    verdicts: &Verdicts<'_>,
    state: &State,
    node: NodeId,
    member: &Member,
    port: TlsPort,
    former: &str,
    alias: &str,
) -> Option<Fault> {
    let Some(record) = state.trust.certificates().get(&(node, alias.to_owned())) else {
        return Some(Fault { text: format!("has no certificate {alias}"), remedy: GIVE });
    };
    if let Some(reason) = verdicts.refusal(node, record, port) {
        return Some(Fault { text: format!("has a certificate {alias} that {reason}"), remedy: GIVE });
    }
    if port == TlsPort::Cluster {
        return None;
    }
    let chain = |alias: &str| -> Option<Vec<CertificateDer<'static>>> {
        parse_chain_pem(state.trust.certificates().get(&(node, alias.to_owned()))?.chain_pem.as_bytes()).ok()
    };
    // Check only for regressions from the current certificate, because the port may be behind a proxy that has its own certificate.
    let (next, now) = (chain(alias)?, chain(former)?);
    let (next, now) = (HttpsChain(&next), HttpsChain(&now));
    if now.is_for_browsers() && !next.is_for_browsers() {
        let text = format!("has a certificate {alias} with an Ed25519 key or signature, which browsers do not support");
        return Some(Fault { text, remedy: KEY });
    }
    let url = Url::parse(&member.admin_url).ok().filter(|_| port == TlsPort::Administration)?;
    let host = url.host_str()?;
    let is_lost = now.is_for_host(host) && !next.is_for_host(host);
    let text =
        || format!("has a certificate {alias} that does not cover {host}, which operators use to reach the node");
    is_lost.then(|| Fault { text: text(), remedy: NAME })
}

/// The value of a parameter on a node after the changes. A node's own value overrides the cluster's, which overrides the default.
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
