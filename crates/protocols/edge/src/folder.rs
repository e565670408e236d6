//! The relay's files: its key, its listening address, and the cluster that it belongs to.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use flotilla_pki::{Fingerprint, constant_time_eq, write_private};
use serde::{Deserialize, Serialize};

use crate::identity::{Identity, IdentityError, PairingCode, server_name};
use crate::wire::NodeCluster;

const KEY: &str = "key.pem";
const SETTINGS: &str = "edge.json";
const VERSION: u32 = 1;
/// All nodes may start a renewal at the same time. Beyond this many pending renewals, the oldest is dropped.
const RENEWALS_MAX: usize = 64;

#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error("{path}: {error}")]
    File { path: PathBuf, error: std::io::Error },
    #[error("cannot read {path}: {error}; create a new one with 'flotilla edge init'")]
    Form { path: PathBuf, error: serde_json::Error },
    #[error("{path} has version {version}, but this program reads version {VERSION}")]
    Version { path: PathBuf, version: u32 },
    #[error(
        "this Edge belongs to another cluster, or its code was used: run 'flotilla edge init' there, and add it with the new code"
    )]
    OtherOwner,
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// Contents of `edge.json`.
#[derive(Clone, Serialize, Deserialize)]
struct EdgeFile {
    version: u32,
    /// The address that nodes connect to.
    listen: SocketAddr,
    /// The secret from the pairing code, until a cluster has used it.
    pairing: Option<String>,
    /// Fingerprint of the certificate that the cluster's nodes present.
    owner: Option<Fingerprint>,
    #[serde(default)]
    renewals: Vec<NextKeys>,
    /// The owning cluster, once one of its nodes has identified it.
    #[serde(default)]
    cluster: Option<ServedCluster>,
    /// Certificates of clusters that lost the Edge to a takeover since the last renewal. They are valid only for taking it back.
    #[serde(default)]
    former_owners: Vec<Fingerprint>,
    /// The former owners that lost the Edge to their promoted reserve. They can never take it back.
    #[serde(default)]
    replaced_owners: Vec<Fingerprint>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ServedCluster {
    id: String,
    is_always_named: bool,
}

/// Keys that replace the current ones when a node first uses them.
#[derive(Clone, Serialize, Deserialize)]
struct NextKeys {
    owner: Fingerprint,
    certificate: Fingerprint,
    key_pem: String,
    /// Whether these keys belong to a different cluster than the current ones.
    #[serde(default)]
    takes_over: bool,
    /// Whether that cluster is the promoted reserve of the current one.
    #[serde(default)]
    is_successor: bool,
}

pub struct Folder {
    path: PathBuf,
    saved: EdgeFile,
    identity: Identity,
}

impl Folder {
    /// Creates the folder, or unpairs it from its cluster. Returns a code that admits one cluster.
    pub fn init(path: &Path, listen: SocketAddr) -> Result<PairingCode, FolderError> {
        let at = |path: PathBuf| move |error| FolderError::File { path, error };
        std::fs::create_dir_all(path).map_err(at(path.to_owned()))?;
        let key = path.join(KEY);
        if !key.try_exists().map_err(at(key.clone()))? {
            write_private(&key, Identity::generate()?.as_bytes()).map_err(at(key.clone()))?;
        }
        let identity = Identity::read(&std::fs::read(&key).map_err(at(key.clone()))?)?;
        let code = PairingCode::draw(identity.fingerprint())?;
        let saved = EdgeFile {
            version: VERSION,
            listen,
            pairing: Some(code.secret_text()),
            owner: None,
            renewals: Vec::new(),
            cluster: None,
            former_owners: Vec::new(),
            replaced_owners: Vec::new(),
        };
        Self { path: path.to_owned(), saved: saved.clone(), identity }.save(saved)?;
        Ok(code)
    }

    pub fn open(path: &Path) -> Result<Self, FolderError> {
        let read = |name: &str| {
            let path = path.join(name);
            std::fs::read(&path).map_err(|error| FolderError::File { path, error })
        };
        let file = path.join(SETTINGS);
        let saved: EdgeFile = serde_json::from_slice(&read(SETTINGS)?)
            .map_err(|error| FolderError::Form { path: file.clone(), error })?;
        if saved.version != VERSION {
            return Err(FolderError::Version { path: file, version: saved.version });
        }
        Ok(Self { path: path.to_owned(), saved, identity: Identity::read(&read(KEY)?)? })
    }

    /// A change takes effect only once it is on disk.
    fn save(&mut self, saved: EdgeFile) -> Result<(), FolderError> {
        let path = self.path.join(SETTINGS);
        let text = serde_json::to_vec_pretty(&saved);
        let text = text.map_err(|error| FolderError::Form { path: path.clone(), error })?;
        write_private(&path, &text).map_err(|error| FolderError::File { path, error })?;
        self.saved = saved;
        Ok(())
    }

    pub(crate) fn listen(&self) -> SocketAddr {
        self.saved.listen
    }

    /// The key that a node requests under this server name.
    pub(crate) fn identity(&self, name: &str) -> Result<Identity, IdentityError> {
        let next = self.saved.renewals.iter().find(|next| server_name(next.certificate) == name);
        next.map_or_else(|| Ok(self.identity.clone()), |next| Identity::read(next.key_pem.as_bytes()))
    }

    pub(crate) fn is_owner(&self, certificate: Fingerprint) -> bool {
        self.saved.owner == Some(certificate)
    }

    pub(crate) fn is_former_owner(&self, certificate: Fingerprint) -> bool {
        self.saved.former_owners.contains(&certificate)
    }

    pub(crate) fn is_replaced_owner(&self, certificate: Fingerprint) -> bool {
        self.saved.replaced_owners.contains(&certificate)
    }

    /// Whether the first use of this certificate completes a takeover.
    pub(crate) fn is_taking_over(&self, certificate: Fingerprint) -> bool {
        self.saved.renewals.iter().any(|next| next.owner == certificate && next.takes_over)
    }

    /// Generates the relay's key to go with the cluster's next certificate.
    pub(crate) fn begin_renewal(&mut self, owner: Fingerprint) -> Result<Fingerprint, FolderError> {
        self.add_next_keys(owner, Identity::generate()?, false, false)
    }

    /// Keeps the relay's own key, so that the previous cluster can still connect and learn why it is refused.
    pub(crate) fn begin_take_over(
        &mut self,
        owner: Fingerprint,
        is_successor: bool,
    ) -> Result<Fingerprint, FolderError> {
        let path = self.path.join(KEY);
        let key_pem = std::fs::read_to_string(&path).map_err(|error| FolderError::File { path, error })?;
        self.add_next_keys(owner, key_pem, true, is_successor)
    }

    fn add_next_keys(
        &mut self,
        owner: Fingerprint,
        key_pem: String,
        takes_over: bool,
        is_successor: bool,
    ) -> Result<Fingerprint, FolderError> {
        let certificate = Identity::read(key_pem.as_bytes())?.fingerprint();
        let mut saved = self.saved.clone();
        saved.renewals.insert(0, NextKeys { owner, certificate, key_pem, takes_over, is_successor });
        saved.renewals.truncate(RENEWALS_MAX);
        self.save(saved)?;
        Ok(certificate)
    }

    /// After a crash between writing the two files, the next connection repeats both steps.
    fn finish_renewal(&mut self, next: &NextKeys) -> Result<(), FolderError> {
        let path = self.path.join(KEY);
        write_private(&path, next.key_pem.as_bytes()).map_err(|error| FolderError::File { path, error })?;
        self.identity = Identity::read(next.key_pem.as_bytes())?;
        let mut saved = EdgeFile { owner: Some(next.owner), renewals: Vec::new(), ..self.saved.clone() };
        if next.takes_over {
            saved.cluster = None;
            saved.former_owners.splice(0..0, self.saved.owner);
            saved.former_owners.truncate(RENEWALS_MAX);
        } else {
            saved.former_owners.clear();
        }
        saved.replaced_owners.extend(self.saved.owner.filter(|_| next.is_successor));
        saved.replaced_owners.retain(|owner| saved.former_owners.contains(owner));
        self.save(saved)
    }

    /// The id of the served cluster, if it is known.
    pub(crate) fn cluster(&self) -> Option<&str> {
        self.saved.cluster.as_ref().map(|served| served.id.as_str())
    }

    /// Whether a node has a key for this Edge, but does not belong to the cluster that the Edge serves.
    pub(crate) fn is_of_second_cluster(&self, certificate: Fingerprint, cluster: Option<&NodeCluster>) -> bool {
        let is_renewed = |next: &NextKeys| next.owner == certificate && !next.takes_over;
        if !self.is_owner(certificate) && !self.saved.renewals.iter().any(is_renewed) {
            return self.is_former_owner(certificate);
        }
        let served = self.saved.cluster.as_ref();
        match cluster {
            Some(cluster) => cluster.has_inherited_key || served.is_some_and(|served| served.id != cluster.id),
            None => served.is_some_and(|served| served.is_always_named),
        }
    }

    /// Remembers the cluster of an admitted node.
    pub(crate) fn note_cluster(&mut self, cluster: &NodeCluster) -> Result<(), FolderError> {
        // A lagging node may not know yet that the upgrade is finished.
        let was_always_named = self.saved.cluster.as_ref().is_some_and(|served| served.is_always_named);
        let is_always_named = was_always_named || cluster.is_always_named;
        let cluster = Some(ServedCluster { id: cluster.id.clone(), is_always_named });
        if cluster == self.saved.cluster { Ok(()) } else { self.save(EdgeFile { cluster, ..self.saved.clone() }) }
    }

    /// Checks whether a node with this certificate may serve partners here. The correct secret makes its cluster the owner, and works only
    /// once.
    pub(crate) fn admit(&mut self, certificate: Fingerprint, pairing: Option<&str>) -> Result<(), FolderError> {
        if self.is_owner(certificate) {
            return Ok(());
        }
        if let Some(next) = self.saved.renewals.iter().find(|next| next.owner == certificate).cloned() {
            return self.finish_renewal(&next);
        }
        let is_right =
            |secret: &String| pairing.is_some_and(|shown| constant_time_eq(shown.as_bytes(), secret.as_bytes()));
        if !self.saved.pairing.as_ref().is_some_and(is_right) {
            return Err(FolderError::OtherOwner);
        }
        self.save(EdgeFile { owner: Some(certificate), pairing: None, ..self.saved.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_admits_only_one_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let listen = "127.0.0.1:1".parse().unwrap();
        let code = Folder::init(folder.path(), listen).unwrap();
        let [first, second] = [b"1", b"2"].map(|der| Fingerprint::of(der));
        let mut edge = Folder::open(folder.path()).unwrap();
        assert!(edge.admit(first, None).is_err() && edge.admit(first, Some("wrong")).is_err());
        edge.admit(first, Some(&code.secret_text())).unwrap();
        let mut edge = Folder::open(folder.path()).unwrap();
        assert!(edge.admit(first, None).is_ok());
        assert!(edge.admit(second, Some(&code.secret_text())).is_err());
        // The key is kept, so that other clusters' settings for this Edge stay valid.
        let again = Folder::init(folder.path(), listen).unwrap();
        assert_eq!((again.fingerprint, again == code), (code.fingerprint, false));
        assert!(Folder::open(folder.path()).unwrap().admit(first, None).is_err());
    }

    #[test]
    fn old_keys_keep_working_across_restarts_until_new_keys_are_used() {
        let folder = tempfile::tempdir().unwrap();
        let code = Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        let [old, committed, lost] = [b"1", b"2", b"3"].map(|der| Fingerprint::of(der));
        let edge = || Folder::open(folder.path()).unwrap();
        let shows = |wanted| edge().identity(&server_name(wanted)).unwrap().fingerprint() == wanted;
        edge().admit(old, Some(&code.secret_text())).unwrap();
        let first = Fingerprint::from_bytes(code.fingerprint);
        let [next, unused] = [committed, lost].map(|owner| edge().begin_renewal(owner).unwrap());
        assert!(edge().admit(old, None).is_ok() && shows(first) && shows(next));
        edge().admit(committed, None).unwrap();
        assert_eq!([old, committed, lost].map(|owner| edge().admit(owner, None).is_ok()), [false, true, false]);
        assert_eq!([first, next, unused].map(shows), [false, true, false]);
    }

    #[test]
    fn the_owner_is_served_across_restarts_until_another_cluster_takes_over() {
        let folder = tempfile::tempdir().unwrap();
        let code = Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        let [old, new, stranger] = [b"1", b"2", b"3"].map(|der| Fingerprint::of(der));
        let edge = || Folder::open(folder.path()).unwrap();
        let named = |id: &str| NodeCluster { id: id.to_owned(), has_inherited_key: false, is_always_named: false };
        let first = named("a");
        let second = named("b");
        let copy = NodeCluster { has_inherited_key: true, ..named("b") };
        let refused =
            |key| [None, Some(&first), Some(&second), Some(&copy)].map(|of| edge().is_of_second_cluster(key, of));
        edge().admit(old, Some(&code.secret_text())).unwrap();
        assert_eq!(refused(old), [false, false, false, true], "a copy is refused even if it dials first");
        edge().note_cluster(&first).unwrap();
        assert_eq!(refused(old), [false, false, true, true]);
        edge().note_cluster(&NodeCluster { is_always_named: true, ..named("a") }).unwrap();
        edge().note_cluster(&first).unwrap();
        assert_eq!(refused(old), [true, false, true, true]);

        assert_eq!(edge().begin_take_over(new, false).unwrap(), Fingerprint::from_bytes(code.fingerprint));
        assert!(!edge().is_of_second_cluster(old, Some(&first)) && !edge().is_of_second_cluster(new, Some(&second)));
        edge().admit(new, None).unwrap();
        edge().note_cluster(&second).unwrap();
        assert_eq!((refused(old), refused(new)), ([true; 4], [false, true, false, true]));
        assert!(edge().admit(old, None).is_err());
        // Only a known second cluster may take over, so an unknown certificate must not count as a second cluster.
        assert_eq!(refused(stranger), [false; 4]);
        Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        assert_eq!((refused(old), refused(new)), ([false; 4], [false; 4]));
    }

    #[test]
    fn version_1_settings_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        let sample = include_str!("../tests/edge-v1.json");
        std::fs::write(folder.path().join(SETTINGS), sample).unwrap();
        let edge = Folder::open(folder.path()).unwrap();
        assert_eq!(edge.listen().to_string(), "0.0.0.0:44432");
        assert!(edge.saved.owner.is_some() && edge.saved.pairing.is_none());
        std::fs::write(folder.path().join(SETTINGS), sample.replace("\"version\": 1", "\"version\": 2")).unwrap();
        assert!(matches!(Folder::open(folder.path()), Err(FolderError::Version { version: 2, .. })));
    }
}
