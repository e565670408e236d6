//! Certificates from an external CA: creating a request, keeping it pending, and importing the reply.

use flotilla_api::nodes::{NodeProblem, PkiAnswer};
use flotilla_api::{ImportReply, RequestCertificate, RequestView};
use flotilla_pki::{Alias, CertificateRequest, Store, StoreError};

use super::PkiContext;
use super::certificates::keep;
use super::problems::{of_alias, of_authority, of_store};

pub(super) fn make(
    store: &Store,
    around: &PkiContext<'_>,
    request: &RequestCertificate,
) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = request.alias.parse().map_err(of_alias)?;
    let common_name = match &request.common_name {
        Some(name) => name.clone(),
        None => around.name()?.to_owned(),
    };
    // A company's CA certifies the names that other hosts use, but not localhost.
    let names = if request.names.is_empty() { vec![common_name.clone()] } else { request.names.clone() };
    let made = CertificateRequest::generate(&common_name, &names, request.algorithm).map_err(of_authority)?;
    store.add_request(&alias, &made).map_err(of_store)?;
    Ok(PkiAnswer::Requests(vec![view(&alias, made, around)]))
}

pub(super) fn list(store: &Store, around: &PkiContext<'_>) -> Result<PkiAnswer, NodeProblem> {
    let mut views = Vec::new();
    for alias in store.list_requests().map_err(of_store)? {
        if let Some(request) = store.load_request(&alias).map_err(of_store)? {
            views.push(view(&alias, request, around));
        }
    }
    Ok(PkiAnswer::Requests(views))
}

pub(super) fn import_reply(
    store: &Store,
    around: &PkiContext<'_>,
    reply: &ImportReply,
) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = reply.alias.parse().map_err(of_alias)?;
    let local = store.read_reply(&alias, reply.file.bytes()).map_err(of_store)?;
    // If the alias already has a certificate, the reply renews it.
    let answer = keep(store, around, &local, true)?;
    store.delete_request(&alias).map_err(of_store)?;
    Ok(answer)
}

pub(super) fn delete(store: &Store, alias: &str) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = alias.parse().map_err(of_alias)?;
    if store.load_request(&alias).map_err(of_store)?.is_none() {
        return Err(of_store(StoreError::NoRequest { alias }));
    }
    store.delete_request(&alias).map_err(of_store)?;
    Ok(PkiAnswer::Done)
}

fn view(alias: &Alias, request: CertificateRequest, around: &PkiContext<'_>) -> RequestView {
    let names = request.names();
    let missing = around.name.as_ref().filter(|host| !names.iter().any(|name| stands_for(name, host)));
    let warning = missing.map(|host| {
        format!(
            "the request does not name {host}: its certificate will work for the partners' port, but not where operators use {host}; \
             --san replaces the node's names, so add it again: --san {host}"
        )
    });
    RequestView { node: None, alias: alias.as_str().to_owned(), request_pem: request.request_pem, names, warning }
}

/// Whether a name in a certificate, possibly a wildcard such as `*.example.org`, matches a host.
fn stands_for(name: &str, host: &str) -> bool {
    let below = name.strip_prefix("*.").zip(host.split_once('.'));
    name.eq_ignore_ascii_case(host) || below.is_some_and(|(domain, (_, above))| domain.eq_ignore_ascii_case(above))
}

#[cfg(test)]
mod tests {
    use flotilla_pki::KeyAlgorithm;

    use super::*;

    #[test]
    fn a_request_that_omits_the_node_name_produces_a_warning() {
        let around = PkiContext {
            node: Some(1),
            name: Some("ft1.example.org".to_owned()),
            internal: Vec::new(),
            approve: &|_| Ok(()),
            now_ms: 0,
        };
        for (names, is_warned) in [
            (&["ft1.example.org", "files.example.org"][..], false),
            (&["*.Example.org"], false),
            (&["files.example.org", "192.0.2.1"], true),
            (&["*.org"], true),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let store = Store::open(folder.path()).unwrap();
            let request = RequestCertificate {
                alias: "site".to_owned(),
                names: names.iter().map(|name| (*name).to_owned()).collect(),
                algorithm: KeyAlgorithm::default(),
                ..Default::default()
            };
            let PkiAnswer::Requests(made) = make(&store, &around, &request).unwrap() else { panic!("no request") };
            assert_eq!((made[0].names.as_slice(), made[0].warning.is_some()), (request.names.as_slice(), is_warned));
            let PkiAnswer::Requests(listed) = list(&store, &around).unwrap() else { panic!("no requests") };
            assert_eq!(listed, made);
        }
    }
}
