//! The certificate that each TLS port presents: the one under the port's own alias, or else the cluster certificate.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use flotilla_config::parameters::TlsPort;
use flotilla_pki::{Alias, Credentials, CredentialsHandle, CredentialsParts, Store};

/// The credentials of the ports. [`PortCredentials::change`] replaces them.
#[derive(Clone)]
pub(crate) struct PortCredentials {
    /// The credentials that the other nodes verify. This node's trusted CAs are read only from this handle.
    pub(crate) cluster: CredentialsHandle,
    pub(crate) administration: CredentialsHandle,
    pub(crate) partners: CredentialsHandle,
    changing: Arc<Mutex<()>>,
}

/// Exclusive permission to replace the ports' certificates. It lets a caller read the current certificates and replace them without
/// overwriting a concurrent change.
pub(crate) struct Change<'a> {
    ports: &'a PortCredentials,
    _turn: MutexGuard<'a, ()>,
}

impl PortCredentials {
    /// Initially, all ports present the same certificate.
    pub(crate) fn new(credentials: Credentials) -> Self {
        let credentials = Arc::new(credentials);
        let handle = || CredentialsHandle::new(Arc::clone(&credentials));
        Self { cluster: handle(), administration: handle(), partners: handle(), changing: Arc::default() }
    }

    /// Saves the admin port's first certificate for the command line on this host.
    pub(crate) fn save_first_certificate(&self, store: &Store) {
        self.tell(store, &self.administration.current());
    }

    pub(crate) fn of(&self, port: TlsPort) -> &CredentialsHandle {
        match port {
            TlsPort::Cluster => &self.cluster,
            TlsPort::Administration => &self.administration,
            TlsPort::Partners => &self.partners,
        }
    }

    /// Waits until no other change is in progress.
    pub(crate) fn change(&self) -> Change<'_> {
        Change { ports: self, _turn: self.changing.lock().unwrap_or_else(PoisonError::into_inner) }
    }

    /// Saves the admin port's next certificate for the command line on this host.
    fn tell(&self, store: &Store, next: &Credentials) {
        let (next, current) = (next.parts().local.chain.first(), self.administration.current());
        let former = current.parts().local.chain.first().filter(|current| Some(*current) != next);
        if let Err(error) = store.save_shown(next.into_iter().chain(former)) {
            tracing::warn!(%error, "the command line on this host may not trust the admin port");
        }
    }
}

impl Change<'_> {
    /// Makes each HTTPS port present the certificate that its alias names. If that certificate is unusable, the port keeps its current one.
    /// Returns the reasons for such failures.
    pub(crate) fn follow(&self, store: &Store, alias_of: impl Fn(TlsPort) -> String) -> Vec<String> {
        let (main, main_alias) = (self.ports.cluster.current(), alias_of(TlsPort::Cluster));
        let follow = |port: TlsPort| {
            let alias = alias_of(port);
            let next = if alias == main_alias { Ok(Arc::clone(&main)) } else { load(store, &alias, &main) };
            next.map(|next| self.show(store, port, next))
                .map_err(|reason| format!("port for {}: {reason}", port.name()))
        };
        [TlsPort::Administration, TlsPort::Partners].into_iter().filter_map(|port| follow(port).err()).collect()
    }

    /// Makes the port present this certificate from the next handshake on.
    pub(crate) fn show(&self, store: &Store, port: TlsPort, next: Arc<Credentials>) {
        if port == TlsPort::Administration {
            self.ports.tell(store, &next);
        }
        let current = self.ports.of(port).current();
        let is_same = current.alias() == next.alias()
            && current.parts().local.chain == next.parts().local.chain
            && current.trust().to_pem() == next.trust().to_pem();
        if !is_same {
            self.ports.of(port).publish(next);
        }
    }
}

fn load(store: &Store, alias: &str, main: &Credentials) -> Result<Arc<Credentials>> {
    let alias: Alias = alias.parse()?;
    let local = store.require_local(&alias)?;
    let parts = CredentialsParts { local, trust: main.trust().clone(), revoked: main.revoked().clone() };
    Ok(Arc::new(Credentials::for_https(parts)?))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use flotilla_pki::{AuthorityParameters, IssueParameters, KeyAlgorithm, RevokedSerials};

    use super::*;

    #[test]
    fn a_concurrent_certificate_change_is_not_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let (lifetime, algorithm) = (Duration::from_secs(3600), KeyAlgorithm::EcdsaP256);
        let own =
            store.create_authority(&AuthorityParameters { common_name: "ca".to_owned(), lifetime, algorithm }).unwrap();
        let [first, wanted] = ["another", "flotilla-cluster"].map(|alias| {
            let (common_name, names) = ("node".to_owned(), vec!["localhost".to_owned()]);
            let parameters = IssueParameters { common_name, names, node_id: Some(1), lifetime, algorithm };
            let local = own.issue(alias.parse().unwrap(), &parameters).unwrap();
            store.save_local(&local).unwrap();
            let trust = store.load_trust().unwrap();
            Credentials::new(CredentialsParts { local, trust, revoked: RevokedSerials::default() }).unwrap()
        });
        let (ports, wanted) = (PortCredentials::new(first), Arc::new(wanted));
        let alias_of = |_port| wanted.alias().to_string();
        let (done, is_done) = mpsc::channel();
        std::thread::scope(|scope| {
            let actor = || {
                let change = ports.change();
                ports.cluster.publish(Arc::clone(&wanted));
                assert_eq!(change.follow(&store, alias_of), Vec::<String>::new());
                let _ = done.send(());
            };
            // Simulate a starting node: the log changes the active certificate while the node is reading it.
            let refusals = ports.change().follow(&store, |port| {
                if port == TlsPort::Cluster {
                    scope.spawn(actor);
                    let _ = is_done.recv_timeout(Duration::from_millis(100));
                }
                alias_of(port)
            });
            assert_eq!(refusals, Vec::<String>::new());
        });
        for port in TlsPort::ALL {
            assert_eq!(ports.of(port).current().alias(), wanted.alias(), "{}", port.name());
        }
    }
}
