//! Records in commands and rows which data key encrypts an event's data. Clear data keeps the bytes that earlier releases wrote.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{FileSubject, Subject};
use crate::ids::EventId;
use crate::legacy::OptionWith;
use crate::payload::{Payload, StoredBytes};

impl StoredBytes {
    /// Attaches the recorded key. Refuses a length that data within [`Payload::MAX_LENGTH`] cannot have.
    pub(crate) fn under_key<E: de::Error>(self, key: Option<u32>) -> Result<Payload, E> {
        let stored = self.0.len() as u64;
        let clear = if key.is_some() { flotilla_cipher::clear_length(stored) } else { Some(stored) };
        if clear.is_none_or(|clear| clear > Payload::MAX_LENGTH as u64) {
            return Err(E::invalid_length(self.0.len(), &"the length of an event's data"));
        }
        Ok(self.0.under_key(key))
    }
}

/// An `Option` of the original row that also carries the number of the data's key.
pub(crate) type OptionWithKey<T> = OptionWith<T, u32>;

impl<T> OptionWithKey<T> {
    pub(crate) fn with_key_of(option: Option<T>, data: &Payload) -> Self {
        match (option, data.data_key()) {
            (None, None) => Self::None,
            (Some(value), None) => Self::Some(value),
            (option, Some(key)) => Self::With(option, key),
        }
    }

    pub(crate) fn split_key(self) -> (Option<T>, Option<u32>) {
        match self {
            Self::None => (None, None),
            Self::Some(value) => (Some(value), None),
            Self::With(option, key) => (option, Some(key)),
        }
    }
}

/// The order of the variants defines the format.
#[derive(Serialize, Deserialize)]
enum SubjectRow<'a, D> {
    File(Cow<'a, FileSubject>),
    Data(D),
    EncryptedData(D, u32),
}

impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let row = match self {
            Self::File(file) => SubjectRow::File(Cow::Borrowed(&**file)),
            Self::Data(data) => match data.data_key() {
                None => SubjectRow::Data(data),
                Some(key) => SubjectRow::EncryptedData(data, key),
            },
        };
        row.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Subject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match SubjectRow::<StoredBytes>::deserialize(deserializer)? {
            SubjectRow::File(file) => Ok(Self::File(Box::new(file.into_owned()))),
            SubjectRow::Data(data) => data.under_key(None).map(Self::Data),
            SubjectRow::EncryptedData(data, key) => data.under_key(Some(key)).map(Self::Data),
        }
    }
}

/// An event's unchanged data, encrypted under another key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReencryptedData {
    pub event: EventId,
    pub data: Payload,
}

impl Serialize for ReencryptedData {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.event, &self.data, self.data.data_key()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ReencryptedData {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (event, data, key): (_, StoredBytes, _) = Deserialize::deserialize(deserializer)?;
        Ok(Self { event, data: data.under_key::<D::Error>(key)? })
    }
}
