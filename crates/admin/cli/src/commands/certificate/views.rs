//! Human-readable output for certificates.

use flotilla_api::{CertificateView, RequestView, RevocationView};
use flotilla_config::parameters::TlsPort;

use crate::output::{Table, list, or_dash, table};

/// The state of a certificate, in a few words.
fn state(view: &CertificateView) -> String {
    let is_everywhere = view.ports.len() == TlsPort::ALL.len() || view.ports.is_empty();
    let used = if is_everywhere { "in use".to_owned() } else { format!("in use for {}", view.ports.join(" and ")) };
    match (view.restriction(), view.is_in_use) {
        (Some(restriction), true) => format!("{used}; {restriction}"),
        (Some(restriction), false) => restriction,
        (None, true) => used,
        (None, false) => "good".to_owned(),
    }
}

pub(super) fn table_of(rows: &[CertificateView]) -> Table {
    let row = |view: &CertificateView| {
        [
            or_dash(view.node),
            view.alias.clone(),
            view.subject.clone(),
            view.not_after.to_string(),
            view.serial.clone(),
            state(view),
        ]
    };
    Table::new(["node", "alias", "subject", "expires", "serial", "state"], rows.iter().map(row))
}

pub(super) fn one(view: &CertificateView) -> String {
    let bound = view.bound_to.map_or_else(|| "no node: nodes may share it".to_owned(), |node| format!("node {node}"));
    [
        format!("node        {}", or_dash(view.node)),
        format!("alias       {}", view.alias),
        format!("subject     {}", view.subject),
        format!("names       {}", list(&view.names)),
        format!("issuer      {}", view.issuer),
        format!("CA          {}", or_dash(view.authority.as_ref())),
        format!("serial      {}", view.serial),
        format!("SHA-256     {}", view.fingerprint),
        format!("valid       {} to {}", view.not_before, view.not_after),
        format!("key         {}", view.key),
        format!("usages      {}", list(&view.usages)),
        format!("bound to    {bound}"),
        format!("state       {}", state(view)),
    ]
    .join("\n")
}

pub(super) fn with_chain(view: &CertificateView) -> String {
    format!("{}\n\n{}", one(view), view.chain_pem.as_deref().unwrap_or_default())
}

pub(super) fn revocations(rows: &[RevocationView]) -> String {
    let row = |view: &RevocationView| {
        [view.serial.clone(), view.subject.clone(), view.revoked_at.to_string(), view.reason.clone()]
    };
    table(["serial", "subject", "revoked", "reason"], rows.iter().map(row))
}

pub(super) fn requests(rows: &[RequestView]) -> String {
    if rows.is_empty() {
        return "no pending requests".to_owned();
    }
    let one = |view: &RequestView| {
        let node = or_dash(view.node);
        let alias = &view.alias;
        let names = list(&view.names);
        format!("node {node}, alias {alias}, names {names}\n{}", view.request_pem)
    };
    rows.iter().map(one).collect::<Vec<_>>().join("\n")
}
