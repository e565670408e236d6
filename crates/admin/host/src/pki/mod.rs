//! Operations on a node's keys and certificates. They are used both on a running node (over REST) and for the manual setup before a node
//! becomes a member (`--dir`).
//!
//! | file | subject |
//! |---|---|
//! | `authorities`, `certificates`, `requests` | the operations on CAs, certificates and signing requests |
//! | `folder` | the same operations on the folder of a stopped node |
//! | `defaults` | default names and lifetimes |
//! | `problems` | the messages |

mod authorities;
mod certificates;
mod defaults;
mod folder;
mod problems;
mod requests;

use flotilla_api::nodes::{NodeProblem, PkiAnswer, PkiRequest};
use flotilla_pki::{Fingerprint, LocalCertificate, Store};

pub use defaults::{AUTHORITY_LIFETIME, CERTIFICATE_LIFETIME, authority_name, certificate_names};
pub use folder::{FolderPki, FolderPkiError};

/// The context that a PKI request needs in addition to the store.
pub struct PkiContext<'a> {
    /// The node's id, once it is a member.
    pub node: Option<u64>,
    /// The host's name.
    pub name: Option<String>,
    /// The nodes' CAs. This node's own CA may renew certificates that they issued.
    pub internal: Vec<Fingerprint>,
    /// A callback that must approve a certificate before it is stored.
    pub approve: &'a (dyn Fn(&LocalCertificate) -> Result<(), NodeProblem> + Sync),
    pub now_ms: u64,
}

/// Carries out a request on the store. Key generation may take several seconds.
pub fn carry_out(store: &Store, around: &PkiContext<'_>, request: PkiRequest) -> Result<PkiAnswer, NodeProblem> {
    match request {
        PkiRequest::GenerateAuthority(request) => authorities::generate(store, around, &request),
        PkiRequest::RenewAuthority(request) => authorities::renew(store, &request),
        PkiRequest::Generate(request) => certificates::generate(store, around, &request),
        PkiRequest::Import(request) => certificates::import(store, around, &request),
        PkiRequest::Export { alias, export } => certificates::export(store, &alias, &export),
        PkiRequest::Renew { alias } => certificates::renew(store, around, &alias),
        PkiRequest::Delete { alias } => certificates::delete(store, &alias),
        PkiRequest::Request(request) => requests::make(store, around, &request),
        PkiRequest::Requests => requests::list(store, around),
        PkiRequest::ImportReply(reply) => requests::import_reply(store, around, &reply),
        PkiRequest::DeleteRequest { alias } => requests::delete(store, &alias),
        PkiRequest::IfFingerprint { alias, fingerprint, request } => {
            let _turn = store.turn();
            certificates::require(store, &alias, fingerprint)?;
            carry_out(store, around, *request)
        }
    }
}

impl PkiContext<'_> {
    /// The host's name, for use in new certificates.
    fn name(&self) -> Result<&str, NodeProblem> {
        let missing =
            || NodeProblem::invalid("this folder has no host name yet").remedy("specify one with --common-name");
        self.name.as_deref().ok_or_else(missing)
    }

    /// The names that a certificate for this host covers.
    fn names(&self) -> Result<Vec<String>, NodeProblem> {
        Ok(certificate_names(self.name()?))
    }
}
