//! The certificate that a node starts with, before it can read the configured one from the log.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use flotilla_clock::machine_ms;
use flotilla_config::parameters::TlsPort;
use flotilla_pki::{Alias, Credentials, CredentialsParts, RevokedSerials, Store};

use crate::tls_ports::PortCredentials;
use crate::wiring::{assemble, issue_usable};

/// After a clock correction, this is the longest time for which a node keeps presenting a certificate that its peers refuse.
const LOOK_EVERY: Duration = Duration::from_secs(3);

/// Picks a certificate to start with. The alias may have changed while this node was down, so any available certificate is used until the
/// view is current. If none is valid according to this node's clock, the node issues one with its own CA, which its peers trust.
pub(crate) fn own_credentials(pki: &Store) -> Result<Credentials> {
    let aliases = pki.list_local()?;
    let trust = pki.load_trust()?;
    let revoked = pki.load_revoked()?;
    // If all peers refused this node's certificate, the node could never find out which certificate to use instead.
    if let Some(good) = aliases.iter().find_map(|alias| assemble(pki, alias, trust.clone(), revoked.clone()).ok()) {
        return Ok(good);
    }
    // If there is no alternative, let the peers decide whether the certificate is still revoked, since they have the latest list.
    let assembled = |alias: &Alias| assemble(pki, alias, trust.clone(), RevokedSerials::default());
    let found = aliases.iter().map(assembled).reduce(|best, next| best.or(next));
    let found = found.context("this node has no local certificate; create one with 'flotilla cert generate --dir'")?;
    let own = found.or_else(|reason| {
        tracing::warn!(reason = reason.to_string(), "this node has no usable certificate; issuing a new one");
        let issued =
            issue_usable(pki).map_err(|error| anyhow!("{reason}; a new one cannot be issued either: {error}"))?;
        assembled(&issued).map_err(|reason| anyhow!("{reason}"))
    })?;
    Ok(Credentials::new_unproven(CredentialsParts { local: own.parts().local.clone(), trust, revoked })?)
}

/// Keeps the certificate valid while the node is starting. A node that starts with a wrong clock may issue itself a certificate that its
/// peers refuse once the clock is corrected. Regular renewal cannot help, because it waits until the log records this process.
pub(crate) async fn follow_clock(pki: &Store, ports: &PortCredentials) -> Infallible {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let pki = pki.clone();
        let ports = ports.clone();
        // Reading files and generating keys would block the runtime's threads.
        let replaced = tokio::task::spawn_blocking(move || replace_untimely(&pki, &ports)).await;
        if let Err(error) = replaced.map_err(anyhow::Error::from).flatten() {
            tracing::warn!(%error, "this node's certificate is not valid according to its clock, and no other is available");
        }
    }
}

/// Replaces an active certificate that has expired or is not yet valid, on each port that presents it.
fn replace_untimely(pki: &Store, ports: &PortCredentials) -> Result<()> {
    let change = ports.change();
    let current = ports.cluster.current();
    if (current.info().not_before_ms..current.info().not_after_ms).contains(&machine_ms()) {
        return Ok(());
    }
    let next = Arc::new(own_credentials(pki)?);
    let shows_it = |port: &TlsPort| ports.of(*port).current().info().fingerprint == current.info().fingerprint;
    for port in TlsPort::ALL.into_iter().filter(shows_it) {
        change.show(pki, port, Arc::clone(&next));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use flotilla_pki::{Authority, AuthorityParameters, IssueParameters, KeyAlgorithm};

    use super::*;

    const ALGORITHM: KeyAlgorithm = KeyAlgorithm::EcdsaP256;

    fn authority(name: &str) -> AuthorityParameters {
        let lifetime = Duration::from_secs(3600);
        AuthorityParameters { common_name: name.to_owned(), lifetime, algorithm: ALGORITHM }
    }

    fn issued(store: &Store, authority: &Authority, alias: &str, lifetime_s: u64) -> Alias {
        let parameters = IssueParameters {
            common_name: "node".to_owned(),
            names: vec!["localhost".to_owned()],
            node_id: Some(1),
            lifetime: Duration::from_secs(lifetime_s),
            algorithm: ALGORITHM,
        };
        let alias: Alias = alias.parse().unwrap();
        store.save_local(&authority.issue(alias.clone(), &parameters).unwrap()).unwrap();
        alias
    }

    #[tokio::test]
    async fn a_node_whose_certificates_have_all_expired_issues_itself_a_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let own = store.create_authority(&authority("ca")).unwrap();
        assert!(own_credentials(&store).is_err(), "there is none");
        let alias = issued(&store, &own, "mesh", 1);
        let ports = PortCredentials::new(own_credentials(&store).unwrap());
        let ended = || assemble(&store, &alias, store.load_trust().unwrap(), RevokedSerials::default()).is_err();
        let deadline = Instant::now() + Duration::from_secs(10);
        while !ended() {
            assert!(Instant::now() < deadline, "it does not end");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let before = store.require_local(&alias).unwrap().chain;
        let credentials = own_credentials(&store).unwrap();
        assert_eq!((credentials.alias(), credentials.info().node_id), (&alias, Some(1)));
        assert_ne!(credentials.parts().local.chain, before);

        // This simulates the clock being corrected while a node starts.
        assert_eq!(ports.cluster.current().parts().local.chain, before);
        replace_untimely(&store, &ports).unwrap();
        let now = ports.cluster.current();
        assert_ne!(now.parts().local.chain, before);
        assert!(now.info().not_after_ms > machine_ms());
        assert_eq!(ports.administration.current().parts().local.chain, now.parts().local.chain);
        assert!(store.load_shown().unwrap().contains(&now.parts().local.chain[0]));
    }

    #[test]
    fn a_currently_valid_certificate_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let own = store.create_authority(&authority("ca")).unwrap();
        issued(&store, &own, "mesh", 3600);
        let ports = PortCredentials::new(own_credentials(&store).unwrap());
        // Add a certificate whose alias sorts before "mesh".
        issued(&store, &own, "company", 3600);
        replace_untimely(&store, &ports).unwrap();
        assert_eq!(ports.cluster.current().alias().as_str(), "mesh");
    }

    #[test]
    fn certificates_from_other_cas_are_not_changed() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        store.create_authority(&authority("ca")).unwrap();
        let company = Authority::generate(&authority("company")).unwrap();
        // The CA of these certificates is not trusted, so they are as unusable as they would be with a wrong clock.
        let aliases = ["company", "flotilla-cluster"].map(|alias| issued(&store, &company, alias, 3600));
        let chains = || aliases.each_ref().map(|alias| store.require_local(alias).unwrap().chain);
        let before = chains();
        let credentials = own_credentials(&store).unwrap();
        assert_eq!(credentials.alias().as_str(), "flotilla-cluster-2");
        assert_eq!(chains(), before, "their keys are nowhere else");
    }

    #[test]
    fn revocations_apply_before_the_node_has_contacted_the_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let own = store.create_authority(&authority("ca")).unwrap();
        issued(&store, &own, "mesh", 3600);
        let revoked: RevokedSerials = [flotilla_pki::SerialNumber::from("abc".to_owned())].into_iter().collect();
        store.save_revoked(&revoked).unwrap();
        assert_eq!(own_credentials(&store).unwrap().revoked(), &revoked);
    }

    #[test]
    fn a_revoked_certificate_is_presented_only_if_there_is_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let own = store.create_authority(&authority("ca")).unwrap();
        let serials = ["company", "flotilla-cluster"].map(|alias| {
            let alias = issued(&store, &own, alias, 3600);
            store.require_local(&alias).unwrap().info().unwrap().serial
        });
        for (revoked, shown) in [(0, "company"), (1, "flotilla-cluster"), (2, "company")] {
            store.save_revoked(&serials.iter().take(revoked).cloned().collect()).unwrap();
            assert_eq!(own_credentials(&store).unwrap().alias().as_str(), shown, "{revoked} are revoked");
        }
    }
}
