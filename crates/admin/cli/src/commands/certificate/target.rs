//! A common interface to the two places that hold certificates: the nodes of a cluster, and the folder of a stopped node.

use anyhow::Result;
use flotilla_api::nodes::{NodeProblem, PkiAnswer, PkiRequest};
use flotilla_api::{
    AuthorityView, CertificateView, ExportCertificate, ExportedCertificate, GenerateAuthority, GenerateCertificate,
    ImportCertificate, ImportReply, NodeId, RenewAuthority, RequestCertificate, RequestView,
};
use flotilla_client::Client;
use flotilla_host::pki::FolderPki;

use crate::cli::KeyStoreArguments;
use crate::commands::call;
use crate::connection::{connect, connect_to_this_node};
use crate::exit::{CHECK_FAILED, coded};

pub(in crate::commands) enum PkiTarget {
    Folder(FolderPki),
    /// The cluster, and the selected node, if any.
    Cluster(Client, Option<NodeId>),
}

/// Turns a refusal into an error that includes the remedy.
fn refused(problem: NodeProblem) -> anyhow::Error {
    match &problem.remedy {
        Some(remedy) => coded(CHECK_FAILED, format!("{}: {remedy}", problem.detail)),
        None => coded(CHECK_FAILED, problem.detail),
    }
}

fn strange() -> anyhow::Error {
    anyhow::anyhow!("unexpected response from the store")
}

fn ask(folder: &FolderPki, request: PkiRequest) -> Result<PkiAnswer> {
    folder.carry_out(request).map_err(refused)
}

fn ask_certificate(folder: &FolderPki, request: PkiRequest) -> Result<CertificateView> {
    match ask(folder, request)? {
        PkiAnswer::Certificate { alias, .. } => folder.certificate(&alias).map_err(refused),
        _ => Err(strange()),
    }
}

fn ask_authority(folder: &FolderPki, request: PkiRequest) -> Result<AuthorityView> {
    let PkiAnswer::Authority { fingerprint, .. } = ask(folder, request)? else { return Err(strange()) };
    let found = folder.authorities().map_err(refused)?.into_iter().find(|view| view.fingerprint == fingerprint);
    found.ok_or_else(strange)
}

/// The selected node, or the responding node if none is selected.
async fn node_of(client: &Client, node: Option<NodeId>) -> Result<NodeId> {
    match node {
        Some(node) => Ok(node),
        None => Ok(call(client.status().await)?.node),
    }
}

impl PkiTarget {
    pub(in crate::commands) fn of(key_store: &KeyStoreArguments) -> Result<Self> {
        match &key_store.dir {
            Some(dir) => Ok(Self::Folder(FolderPki::open(dir).map_err(|error| coded(CHECK_FAILED, error))?)),
            // Unless a node is named, use the keys of the node that we connect to.
            None if key_store.node.is_none() => Ok(Self::Cluster(connect_to_this_node(&key_store.connection)?, None)),
            None => Self::of_all(key_store),
        }
    }

    /// For requests whose result is the same on every node.
    pub(in crate::commands) fn of_all(key_store: &KeyStoreArguments) -> Result<Self> {
        match &key_store.dir {
            Some(_) => Self::of(key_store),
            None => Ok(Self::Cluster(connect(&key_store.connection)?, key_store.node.map(NodeId))),
        }
    }

    pub(super) async fn generate(&self, mut request: GenerateCertificate) -> Result<CertificateView> {
        match self {
            Self::Folder(folder) => ask_certificate(folder, PkiRequest::Generate(request)),
            Self::Cluster(client, node) => {
                request.node = *node;
                call(client.generate_certificate(&request).await)
            }
        }
    }

    /// Lists the certificates of all nodes, unless one node is named.
    pub(super) async fn list(&self) -> Result<Vec<CertificateView>> {
        match self {
            Self::Folder(folder) => folder.certificates().map_err(refused),
            Self::Cluster(client, node) => call(client.certificates(*node).await),
        }
    }

    pub(super) async fn show(&self, alias: &str) -> Result<CertificateView> {
        match self {
            Self::Folder(folder) => folder.certificate(alias).map_err(refused),
            Self::Cluster(client, node) => call(client.certificate(node_of(client, *node).await?, alias).await),
        }
    }

    pub(super) async fn export(&self, alias: &str, export: ExportCertificate) -> Result<ExportedCertificate> {
        match self {
            Self::Folder(folder) => match ask(folder, PkiRequest::Export { alias: alias.to_owned(), export })? {
                PkiAnswer::Exported(exported) => Ok(exported),
                _ => Err(strange()),
            },
            Self::Cluster(client, node) => {
                call(client.export_certificate(node_of(client, *node).await?, alias, &export).await)
            }
        }
    }

    pub(super) async fn import(&self, mut request: ImportCertificate) -> Result<CertificateView> {
        match self {
            Self::Folder(folder) => ask_certificate(folder, PkiRequest::Import(request)),
            Self::Cluster(client, node) => {
                request.node = *node;
                call(client.import_certificate(&request).await)
            }
        }
    }

    pub(super) async fn renew(&self, alias: &str) -> Result<CertificateView> {
        match self {
            Self::Folder(folder) => ask_certificate(folder, PkiRequest::Renew { alias: alias.to_owned() }),
            Self::Cluster(client, node) => call(client.renew_certificate(node_of(client, *node).await?, alias).await),
        }
    }

    pub(super) async fn delete(&self, alias: &str) -> Result<()> {
        match self {
            Self::Folder(folder) => ask(folder, PkiRequest::Delete { alias: alias.to_owned() }).map(drop),
            Self::Cluster(client, node) => {
                call(client.delete_certificate(node_of(client, *node).await?, alias).await).map(drop)
            }
        }
    }

    pub(super) async fn request(&self, mut request: RequestCertificate) -> Result<RequestView> {
        match self {
            Self::Folder(folder) => match ask(folder, PkiRequest::Request(request))? {
                PkiAnswer::Requests(views) => views.into_iter().next().ok_or_else(strange),
                _ => Err(strange()),
            },
            Self::Cluster(client, node) => {
                request.node = *node;
                call(client.request_certificate(&request).await)
            }
        }
    }

    pub(super) async fn requests(&self) -> Result<Vec<RequestView>> {
        match self {
            Self::Folder(folder) => match ask(folder, PkiRequest::Requests)? {
                PkiAnswer::Requests(views) => Ok(views),
                _ => Err(strange()),
            },
            Self::Cluster(client, node) => call(client.certificate_requests(*node).await),
        }
    }

    pub(super) async fn delete_request(&self, alias: &str) -> Result<()> {
        match self {
            Self::Folder(folder) => ask(folder, PkiRequest::DeleteRequest { alias: alias.to_owned() }).map(drop),
            Self::Cluster(client, node) => {
                call(client.delete_certificate_request(node_of(client, *node).await?, alias).await).map(drop)
            }
        }
    }

    pub(super) async fn import_reply(&self, mut reply: ImportReply) -> Result<CertificateView> {
        match self {
            Self::Folder(folder) => ask_certificate(folder, PkiRequest::ImportReply(reply)),
            Self::Cluster(client, node) => {
                reply.node = *node;
                call(client.import_reply(&reply).await)
            }
        }
    }

    pub(in crate::commands) async fn generate_authority(
        &self,
        mut request: GenerateAuthority,
    ) -> Result<AuthorityView> {
        match self {
            Self::Folder(folder) => ask_authority(folder, PkiRequest::GenerateAuthority(request)),
            Self::Cluster(client, node) => {
                request.node = *node;
                call(client.generate_authority(&request).await)
            }
        }
    }

    pub(in crate::commands) async fn renew_authority(&self, mut request: RenewAuthority) -> Result<AuthorityView> {
        match self {
            Self::Folder(folder) => ask_authority(folder, PkiRequest::RenewAuthority(request)),
            Self::Cluster(client, node) => {
                request.node = *node;
                call(client.renew_authority(&request).await)
            }
        }
    }

    /// Lists the CAs; if a node is named, only those of that node.
    pub(in crate::commands) async fn authorities(&self) -> Result<Vec<AuthorityView>> {
        match self {
            Self::Folder(folder) => folder.authorities().map_err(refused),
            Self::Cluster(client, node) => {
                let rows = call(client.authorities().await)?;
                Ok(rows.into_iter().filter(|view| node.is_none() || view.node == *node).collect())
            }
        }
    }

    /// The internal CA of the selected node.
    pub(in crate::commands) async fn own_authority(&self) -> Result<Option<AuthorityView>> {
        let node = match self {
            Self::Folder(_) => None,
            Self::Cluster(client, node) => Some(node_of(client, *node).await?),
        };
        let is_own = |view: &AuthorityView| view.is_current && (node.is_none() || view.node == node);
        Ok(self.authorities().await?.into_iter().find(is_own))
    }

    pub(in crate::commands) async fn import_authorities(&self, pem: &str) -> Result<Vec<AuthorityView>> {
        match self {
            Self::Folder(folder) => folder.import_authorities(pem.as_bytes()).map_err(refused),
            Self::Cluster(client, _) => call(client.import_authorities(pem).await),
        }
    }

    pub(in crate::commands) async fn remove_authority(&self, name: &str, force: bool) -> Result<()> {
        match self {
            Self::Folder(folder) => folder.remove_authority(name, force).map_err(refused),
            Self::Cluster(client, _) => call(client.remove_authority(name, force).await).map(drop),
        }
    }
}
