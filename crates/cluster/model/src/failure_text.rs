//! The message of an error that outlives the error itself.

use std::fmt::Display;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

/// A failure that is stored in a row, sent to another node or kept for a report. Only its message remains, so nothing can be decided by
/// it. It is encoded like a string.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[serde(transparent)]
#[error("{0}")]
pub struct FailureText(String);

impl FailureText {
    pub fn of(error: impl Display) -> Self {
        Self(error.to_string())
    }
}

impl From<String> for FailureText {
    fn from(message: String) -> Self {
        Self(message)
    }
}

impl From<&str> for FailureText {
    fn from(message: &str) -> Self {
        Self(message.to_owned())
    }
}

impl Deref for FailureText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_encoded_like_its_message() {
        let failed: Result<u8, FailureText> = Err("full".into());
        assert_eq!(postcard::to_vec(&failed).unwrap(), b"\x01\x04full");
        assert_eq!(serde_json::to_string(&failed).unwrap(), r#"{"Err":"full"}"#);
    }
}
