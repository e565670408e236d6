//! The encryption of stored contents and event data: `cluster/encryption`.

use flotilla_model::KeyUsage;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The data keys, and the progress of conversions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EncryptionView {
    /// New contents and event data are encrypted.
    pub is_on: bool,
    /// The oldest key comes first.
    pub keys: Vec<DataKeyView>,
    /// The data that is stored unencrypted.
    pub clear: StoredAmount,
    /// The data that still has to be encrypted under the current key: clear data, and the data of retiring keys.
    pub left_to_convert: StoredAmount,
    /// The nodes may still have old copies of converted or deleted data.
    pub is_erasure_pending: bool,
    /// Nothing is left to convert, no key is retiring, and no erasure is pending.
    pub is_finished: bool,
    /// The reasons why this work cannot finish now.
    pub obstacles: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DataKeyView {
    pub number: u32,
    pub state: DataKeyState,
    pub created_at: Timestamp,
    /// The data that is encrypted under this key.
    pub stored: StoredAmount,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retiring_since: Option<Timestamp>,
    /// For a retiring key: the running nodes on which a transfer may still use it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u64>)]
    pub unreleased_by: Vec<flotilla_model::NodeId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum DataKeyState {
    /// The key encrypts new data.
    Current,
    /// The key only decrypts.
    Former,
    /// The key's data is being converted. The cluster then forgets the key.
    Retiring,
}

impl DataKeyState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Former => "former",
            Self::Retiring => "retiring",
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredAmount {
    /// Contents of files and of parts of uploads.
    pub contents: u64,
    /// The stored size of the contents, counting one copy of each.
    pub bytes: u64,
    /// Events with data, in the queue or the history.
    pub events: u64,
}

impl StoredAmount {
    pub fn is_empty(&self) -> bool {
        self.contents == 0 && self.events == 0
    }
}

impl From<KeyUsage> for StoredAmount {
    fn from(KeyUsage { contents, bytes, events }: KeyUsage) -> Self {
        Self { contents, bytes, events }
    }
}
