//! A node's own CA and its certificate for cluster traffic.

use flotilla_host::pki::{AUTHORITY_LIFETIME, CERTIFICATE_LIFETIME, authority_name};
use flotilla_pki::{
    Alias, Authority, AuthorityError, AuthorityParameters, ClusterSecret, Credentials, CredentialsHandle,
    CredentialsParts, IssueParameters, KeyAlgorithm, LocalCertificate, ReceiverTrust, RevokedSerials, Store,
    StoreError, TrustStore,
};

use super::NodeLocation;

/// The alias of the first node's cluster certificate: the default of `Cluster.Crypto.Alias`.
pub(crate) const CLUSTER_ALIAS: &str = "flotilla-cluster";

/// Creates the internal CA of a node.
fn make_authority(place: &NodeLocation) -> Result<Authority, AuthorityError> {
    Authority::generate(&AuthorityParameters {
        common_name: authority_name(&place.name),
        lifetime: AUTHORITY_LIFETIME,
        algorithm: KeyAlgorithm::EcdsaP256,
    })
}

/// The parameters for issuing a node's certificate.
fn certificate_parameters(name: &str, names: Vec<String>, node: u64) -> IssueParameters {
    IssueParameters {
        common_name: name.to_owned(),
        names,
        node_id: Some(node),
        lifetime: CERTIFICATE_LIFETIME,
        algorithm: KeyAlgorithm::EcdsaP256,
    }
}

/// Why a node's CA and certificate could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("a trusted CA certificate cannot be read: {0}")]
    Certificate(#[from] flotilla_pki::CertificateError),
}

/// Reuses the CA that an interrupted join left behind, because the cluster may already identify the node by it.
pub(super) fn load_or_make_authority(store: &Store, place: &NodeLocation) -> Result<Authority, TrustError> {
    if let Some(authority) = store.load_authority()? {
        return Ok(authority);
    }
    let authority = make_authority(place)?;
    store.save_authority(&authority)?;
    Ok(authority)
}

/// The trust settings for external servers, for a command that runs without a node. Like a node, it accepts the CAs in `others`.
pub(super) fn receiver_trust(place: &NodeLocation, others: &[&str]) -> anyhow::Result<ReceiverTrust> {
    let mut trust = TrustStore::new();
    for pem in others {
        trust.add_pem(pem.as_bytes())?;
    }
    // Credentials require a local certificate. This one is never presented.
    Ok(ReceiverTrust::new(temporary_credentials(place, trust)?))
}

/// Credentials whose certificate and CA are stored nowhere. They trust that CA too, because credentials need at least one.
pub(super) fn temporary_credentials(place: &NodeLocation, mut trust: TrustStore) -> anyhow::Result<CredentialsHandle> {
    let parameters = certificate_parameters(&place.name, place.certificate_names(), 1);
    let authority = make_authority(place)?;
    trust.add(authority.certificate().clone())?;
    let local = authority.issue(CLUSTER_ALIAS.parse()?, &parameters)?;
    let credentials = Credentials::new_unproven(CredentialsParts { local, trust, revoked: RevokedSerials::default() })?;
    Ok(CredentialsHandle::new(credentials))
}

/// Stores the secret, the CA, the certificate under the alias, and the other nodes' CAs.
pub(super) fn store_trust(
    store: &Store,
    secret: &ClusterSecret,
    authority: &Authority,
    place: &NodeLocation,
    node: u64,
    alias: &str,
    others: &[String],
) -> Result<(), TrustError> {
    let alias: Alias = alias.parse().map_err(|_| AuthorityError::Name { name: alias.to_owned() })?;
    let mut trust = store.load_trust()?;
    trust.add(authority.certificate().clone())?;
    for pem in others {
        trust.add_pem(pem.as_bytes())?;
    }
    // Store the secret first, because the private keys are sealed with it.
    store.save_secrets(secret, None)?;
    store.save_authority(authority)?;
    // A certificate that was installed by hand is kept. A certificate that names another node is left over from an interrupted join
    // whose node id has since been released; it is replaced, because every peer would refuse it.
    let is_of_this_node =
        |local: LocalCertificate| !local.info().is_ok_and(|info| info.node_id.is_some_and(|named| named != node));
    if !store.load_local(&alias)?.is_some_and(is_of_this_node) {
        let parameters = certificate_parameters(&place.name, place.certificate_names(), node);
        store.save_local(&authority.issue(alias, &parameters)?)?;
    }
    store.save_trust(&trust)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_join_with_a_different_node_id_reissues_the_certificate() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path().join("pki")).unwrap();
        let place = NodeLocation {
            dir: folder.path().to_owned(),
            name: "host".to_owned(),
            bind: None,
            cluster_port: 1,
            admin_port: 2,
            transfer_port: 3,
            sftp_port: None,
            ftps_port: None,
            zone: None,
            root_key: None,
            other_names: vec!["service".to_owned()],
        };
        let secret = ClusterSecret::generate().unwrap();
        let authority = make_authority(&place).unwrap();
        let alias: Alias = "mesh".parse().unwrap();
        let joined = |node| {
            store_trust(&store, &secret, &authority, &place, node, alias.as_str(), &[]).unwrap();
            store.require_local(&alias).unwrap().info().unwrap()
        };
        let first = joined(3);
        assert_eq!(first.node_id, Some(3));
        assert!(first.names.iter().any(|name| name == "service"));
        assert_eq!(joined(3).fingerprint, first.fingerprint, "the same node keeps its own");
        assert_eq!(joined(4).node_id, Some(4));
        let shared = IssueParameters { node_id: None, ..certificate_parameters("all", vec!["host".to_owned()], 0) };
        store.save_local(&authority.issue(alias.clone(), &shared).unwrap()).unwrap();
        assert_eq!(joined(5).node_id, None, "one that was brought by hand stays");
    }
}
