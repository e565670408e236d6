//! The data keys of the state, unsealed on first use and kept in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_cipher::{CipherError, DataKey};
use flotilla_model::{DataKeyRow, DataKeySource, EncryptionChange, Sealed, State};
use flotilla_pki::{Purpose, SecretHandle, SecretSet};
use parking_lot::Mutex;

/// A data key is not available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("the cluster has no data key {0}")]
    Unknown(u32),
    #[error("this node's cluster secret does not open data key {0}: run 'flotilla secret show'")]
    Sealed(u32),
    #[error("a new data key could not be sealed: {0}")]
    NotSealed(flotilla_pki::KeyError),
    #[error(transparent)]
    Cipher(#[from] CipherError),
}

/// Generates the data key with this number.
pub fn new_data_key(number: u32, secrets: &SecretSet) -> Result<EncryptionChange, KeyError> {
    let key = DataKey::generate(number)?;
    let sealed = secrets.current().derive(Purpose::SealedValues).seal(&DataKeyRow::context(number), key.bytes());
    Ok(EncryptionChange::AddKey { number, sealed: Sealed(sealed.map_err(KeyError::NotSealed)?) })
}

/// A node's access to the data keys. Cheap to clone. The default has no keys, so nothing is encrypted.
#[derive(Clone, Default)]
pub struct Keyring(Option<Arc<Keys>>);

struct Keys {
    state: Box<dyn Fn() -> Arc<State> + Send + Sync>,
    secrets: SecretHandle,
    opened: Mutex<BTreeMap<u32, Arc<DataKey>>>,
    /// Each unencrypted upload holds a clone.
    clear_uploads: Arc<()>,
}

impl Keyring {
    /// `state` returns the node's latest state.
    pub fn new(secrets: SecretHandle, state: impl Fn() -> Arc<State> + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(Keys {
            state: Box::new(state),
            secrets,
            opened: Mutex::default(),
            clear_uploads: Arc::default(),
        })))
    }

    /// The key for new data; `None` while encryption is off. Keep it until the data is committed: the key is not retired meanwhile.
    pub fn current(&self) -> Result<Option<Arc<DataKey>>, KeyError> {
        let Some(keys) = &self.0 else { return Ok(None) };
        // The state is read under the lock, so that nobody takes a key after `is_in_use` has found it unused.
        let mut opened = keys.opened.lock();
        let state = (keys.state)();
        state.encryption.current_data_key().map(|number| keys.open(&mut opened, &state, number)).transpose()
    }

    pub fn get(&self, number: u32) -> Result<Arc<DataKey>, KeyError> {
        let keys = self.0.as_ref().ok_or(KeyError::Unknown(number))?;
        keys.open(&mut keys.opened.lock(), &(keys.state)(), number)
    }

    /// Whether anybody on this node holds the key.
    pub fn is_in_use(&self, number: u32) -> bool {
        self.0.iter().any(|keys| keys.opened.lock().get(&number).is_some_and(|key| Arc::strong_count(key) > 1))
    }

    /// The number of running uploads on this node that began while encryption was off.
    pub fn clear_uploads(&self) -> usize {
        self.0.as_ref().map_or(0, |keys| Arc::strong_count(&keys.clear_uploads) - 1)
    }

    /// The upload counts until the result is dropped.
    pub(crate) fn count_clear_upload(&self) -> Option<Arc<()>> {
        self.0.as_ref().map(|keys| Arc::clone(&keys.clear_uploads))
    }

    /// Wipes the keys that the cluster has forgotten.
    pub fn drop_forgotten(&self) {
        if let Some(keys) = &self.0 {
            let mut opened = keys.opened.lock();
            let state = (keys.state)();
            opened.retain(|number, _| state.encryption.data_keys().contains(number));
        }
    }

    pub(crate) fn latest_state(&self) -> Option<Arc<State>> {
        self.0.as_ref().map(|keys| (keys.state)())
    }
}

impl DataKeySource for Keyring {
    fn data_key(&self, number: u32) -> std::io::Result<Arc<DataKey>> {
        self.get(number).map_err(std::io::Error::other)
    }
}

impl Keys {
    fn open(
        &self,
        opened: &mut BTreeMap<u32, Arc<DataKey>>,
        state: &State,
        number: u32,
    ) -> Result<Arc<DataKey>, KeyError> {
        if let Some(key) = opened.get(&number) {
            return Ok(Arc::clone(key));
        }
        let row = state.encryption.data_keys().get(&number).ok_or(KeyError::Unknown(number))?;
        let context = DataKeyRow::context(number);
        let sealing_keys = self.secrets.current().keys(Purpose::SealedValues);
        let bytes = sealing_keys.iter().find_map(|key| key.open(&context, &row.sealed.0).ok());
        let key = Arc::new(DataKey::from_bytes(number, &bytes.ok_or(KeyError::Sealed(number))?)?);
        opened.insert(number, Arc::clone(&key));
        Ok(key)
    }
}
