//! Fetches a node's root key, and opens or protects the node's folder with it. `flotilla_pki::RootKey` describes the keys.
//!
//! All functions block, for at most [`PATIENCE`] per request to a key service.
//!
//! | file | subject |
//! |---|---|
//! | `wrapper` | a fetched root key of any source |
//! | `key_file`, `command`, `vault` | the sources |
//! | `node_user` | what root may do on behalf of the node's user |
//! | `change` | sets, rotates and removes the root key of an existing node |
//! | `four_eyes` | whether a change needs an approval, while no node can be asked |
//! | `unrecorded` | changes that were made while no node responded |
//! | `error` | the messages |

mod change;
mod command;
mod error;
mod four_eyes;
mod key_file;
mod node_user;
#[cfg(test)]
mod tests;
mod unrecorded;
mod vault;
mod wrapper;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use flotilla_api::nodes::RootKeyFacts;
use flotilla_config::{NodeConfig, NodeSection, RootKeySource};
use flotilla_pki::{LocalKeys, Store, WrappedKeys};

use self::node_user::NodeUser;
use self::wrapper::Wrapper;
use crate::data_dir::{DataDir, DataDirError};

pub use change::{RootKeyChange, RootKeyReport, change_root_key, check_root_key_change, show_root_key};
pub use error::RootKeyError;
pub use four_eyes::FourEyesNote;
pub use unrecorded::UnrecordedChange;

/// Long enough for a hardware module or a cloud service, and well within the 90 s that systemd allows for a start.
const PATIENCE: Duration = Duration::from_secs(30);

/// A root key that has proved to work for a folder. The folder itself is unchanged until [`Protection::apply`].
pub struct Protection {
    /// Reads the folder's secrets, whether they are wrapped or not.
    pub store: Store,
    /// The local key, if it is new.
    unsaved: Option<WrappedKeys>,
    has_root_key: bool,
}

impl Protection {
    /// For `init`, `join`, `restore` and `recover`. Creates the key file if the source names a missing one.
    pub fn of_new_node(dir: &DataDir, source: Option<&RootKeySource>) -> Result<Self, RootKeyError> {
        let store = Store::open(dir.pki())?;
        let user = NodeUser::of(&[dir.root()]);
        let wrapper = match source {
            Some(source) if !store.has_wrapped_secrets() => {
                let (wrapper, new_file) = Wrapper::fetch_or_generate(source, user)?;
                new_file.map(|file| file.write()).transpose()?;
                Some(wrapper)
            }
            _ => source.map(|source| Wrapper::fetch(source, user)).transpose()?,
        };
        Self::prepare(store, wrapper.as_ref(), dir)
    }

    fn prepare(store: Store, wrapper: Option<&Wrapper>, dir: &DataDir) -> Result<Self, RootKeyError> {
        let (keys, unsaved) = match (wrapper, store.has_wrapped_secrets()) {
            (None, false) => return Ok(Self { store, unsaved: None, has_root_key: false }),
            (None, true) => return Err(RootKeyError::Unnamed { folder: dir.root().to_owned() }),
            (Some(wrapper), true) => (wrapper.open(&store.load_wrapped_keys()?)?.1, None),
            (Some(wrapper), false) => {
                // An unreadable secret may be a wrapped one, whose local key must not be replaced.
                store.find_secrets()?;
                let keys = LocalKeys::generate()?;
                let wrapped = wrapper.wrap(&keys)?;
                (keys, Some(wrapped))
            }
        };
        Ok(Self { store: store.with_local_keys(keys), unsaved, has_root_key: true })
    }

    /// Wraps any secret that lies in the folder in clear text. The returned store wraps all later ones.
    pub fn apply(self) -> Result<Store, RootKeyError> {
        if let Some(wrapped) = self.unsaved {
            self.store.save_wrapped_keys(&[wrapped])?;
        }
        if self.has_root_key && self.store.has_clear_secrets() {
            self.store.wrap_secrets()?;
            // Operators' log filters know this line as one of the node.
            tracing::info!(target: "flotilla_node::root_key", "the cluster secret is now wrapped under the root key");
        }
        Ok(self.store)
    }
}

/// Opens the store of a node that is starting. The caller holds the folder's lock.
pub fn open_at_start(dir: &DataDir, source: Option<&RootKeySource>) -> Result<Store, RootKeyError> {
    let store = Store::open(dir.pki())?;
    let _turn = source.map(|_| wait_for_turn(dir)).transpose()?;
    let fetch = if store.has_wrapped_secrets() { Wrapper::fetch } else { Wrapper::fetch_new };
    let wrapper = source.map(|source| fetch(source, NodeUser::THIS)).transpose()?;
    let protection = Protection::prepare(store, wrapper.as_ref(), dir)?;
    protection.store.load_secrets()?;
    protection.apply()
}

/// Keeps two changes of the root key, or a change and a start, from overlapping. A running node holds the folder's own lock.
fn wait_for_turn(dir: &DataDir) -> Result<File, DataDirError> {
    let locked = File::open(dir.pki()).and_then(|folder| folder.lock().map(|()| folder));
    locked.map_err(|source| DataDirError::Read { path: dir.pki(), source })
}

/// Opens the store of the node that this node file describes, and changes nothing.
pub fn open_configured_store(node_file: &Path, node: &NodeSection) -> Result<Store, RootKeyError> {
    let dir = DataDir::new(&node.data_dir);
    open_with(&dir, node.root_key.as_ref(), NodeUser::of_node(node_file, &dir))
}

/// Opens the store of a folder that a command names, and changes nothing. The environment overrides the node file, because the folder may
/// come from another host.
pub fn open_folder(dir: &DataDir) -> Result<Store, RootKeyError> {
    let store = Store::existing(dir.pki());
    if !store.has_wrapped_secrets() {
        return Ok(store);
    }
    if let Some(source) = RootKeySource::of_environment(Path::new(""))? {
        return open_with(dir, Some(&source), NodeUser::THIS);
    }
    let home = dir.node_folder();
    if home.config_file().exists() {
        let source = NodeConfig::load(&home.config_file())?.node.root_key;
        return open_with(dir, source.as_ref(), NodeUser::of_node(&home.config_file(), &home));
    }
    for file in [home.root().join("../flotilla.toml"), PathBuf::from("/etc/flotilla/flotilla.toml")] {
        if let Ok(config) = NodeConfig::load(&file)
            && config.node.data_dir.canonicalize().ok() == home.root().canonicalize().ok()
        {
            return open_with(dir, config.node.root_key.as_ref(), NodeUser::of_node(&file, &home));
        }
    }
    Err(RootKeyError::Unnamed { folder: dir.root().to_owned() })
}

/// Opens the store if its secrets are wrapped. Otherwise the source is not used.
pub fn open_unfinished(dir: &DataDir, source: Option<&RootKeySource>) -> Result<Store, RootKeyError> {
    open_with(dir, source, NodeUser::of(&[dir.root()]))
}

fn open_with(dir: &DataDir, source: Option<&RootKeySource>, user: NodeUser) -> Result<Store, RootKeyError> {
    let store = Store::existing(dir.pki());
    let source = source.filter(|_| store.has_wrapped_secrets());
    let wrapper = source.map(|source| Wrapper::fetch(source, user)).transpose()?;
    Ok(Protection::prepare(store, wrapper.as_ref(), dir)?.store)
}

/// Whether a copy of the data folder would give access to the root key.
pub fn root_key_facts(source: Option<&RootKeySource>, data_dir: &Path) -> RootKeyFacts {
    let Some(source) = source else { return RootKeyFacts::Unset };
    let files = match source {
        RootKeySource::File(path) => vec![path.clone()],
        RootKeySource::Credential(name) => key_file::credential_path(name).into_iter().collect(),
        RootKeySource::Command { program, arguments } => {
            arguments.iter().map(PathBuf::from).filter(|path| path.is_absolute()).chain([program.clone()]).collect()
        }
        RootKeySource::Vault(vault) => vec![vault.token_file.clone()],
    };
    let folder = data_dir.canonicalize().unwrap_or_else(|_| data_dir.to_owned());
    let mut files = files.iter().filter_map(|file| file.canonicalize().ok());
    match files.find(|file| file.starts_with(&folder) && file.is_file()) {
        Some(file) => RootKeyFacts::InDataFolder { file: file.display().to_string() },
        None => RootKeyFacts::Outside { source: source.to_string() },
    }
}

/// Runs asynchronous work to its end on a thread of its own, so that the caller may be inside a runtime or outside of any.
fn wait_for<T: Send>(work: impl Future<Output = T> + Send) -> io::Result<T> {
    let run = || -> io::Result<T> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let result = runtime.block_on(work);
        // A name lookup that hangs must not delay the error.
        runtime.shutdown_background();
        Ok(result)
    };
    std::thread::scope(|scope| scope.spawn(run).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
