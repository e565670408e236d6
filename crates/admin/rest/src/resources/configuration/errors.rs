//! The errors of a file, and the refusal that lists them.

use flotilla_api::ConfigurationRequest;
use flotilla_config::Mismatch;

use crate::error::ApiError;

/// A generated file can repeat one mistake for every account.
const ERRORS_SHOWN: usize = 1000;
/// The search for errors ends at this many.
pub(super) const ERRORS_MAX: usize = 5000;

/// The checks are those of single requests, but a file needs other remedies, and its author does not know the types of Rust.
const REMEDIES: [(&str, &str); 11] = [
    ("add it under integrations first", "add it to the file, or create it in the cluster first"),
    ("send null in REST or leave the field blank", "delete the key"),
    ("a new account needs a password", "a new account needs password, password_hash or is_keys_only = true"),
    ("expected u64", "expected a whole number without quotes"),
    ("expected u32", "expected a whole number without quotes, up to 4294967295"),
    ("expected u8", "expected a whole number without quotes, up to 255"),
    ("expected a sequence", "expected a list in square brackets"),
    ("expected a boolean", "expected true or false"),
    ("expected struct FolderRightsView", "expected a rule such as \"in=upload-only\""),
    ("expected struct DeclaredFolderView", "expected a folder such as \"in=send; names=*.pgp\""),
    ("expected struct SharedFolderView", "expected a share such as \"prices=bank/out=download-only\""),
];

/// A value that cannot be read, whatever its key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ValueError {
    #[error("the number is negative or too large")]
    OutOfRange,
    #[error("write a whole number without a dot; only a text, such as \"1.5 GB\", is put in quotes")]
    Fraction,
    #[error("a table is not expected here; if this is part of a name with a dot, put the whole name in quotes")]
    Table,
    /// The text is the start of the reference.
    #[error("write {0}NAME}}, with a name of letters, digits and '_'")]
    MalformedReference(&'static str),
    #[error("a secret must be the whole value")]
    SecretInText,
    #[error("{0:.200} is not given: put it into a values file, or set FLOTILLA_VALUE_{0:.200}")]
    NotGiven(String),
    #[error("{0} cannot be part of a text")]
    NotScalar(String),
}

/// A value that does not suit its key.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeyError {
    #[error(transparent)]
    WrongForm(#[from] serde_json::Error),
    #[error(transparent)]
    NotAQuantity(#[from] Mismatch),
    /// The words of a check that single requests have too.
    #[error("{0}")]
    Refused(String),
}

impl From<ApiError> for KeyError {
    fn from(error: ApiError) -> Self {
        Self::Refused(super::plan::in_words(error))
    }
}

/// A line of one of the request's files. Files count from 0, and lines from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) file: usize,
    pub(super) line: usize,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileError {
    /// `None` if the error is about something that the files lack, or about all of them.
    pub(super) place: Option<Place>,
    pub(super) key: String,
    pub(super) message: String,
}

impl FileError {
    pub(super) fn general(message: String) -> Self {
        Self { place: None, key: String::new(), message }
    }
}

pub(super) fn refusal(request: &ConfigurationRequest, mut errors: Vec<FileError>) -> ApiError {
    let at_least = if errors.len() >= ERRORS_MAX { "at least " } else { "" };
    errors.sort();
    errors.dedup();
    let names: Vec<&str> = request.files().map(|(name, _)| name).collect();
    let noun = if errors.len() == 1 { "error" } else { "errors" };
    let mut detail = format!("nothing was changed, because of {at_least}{} {noun}", errors.len());
    for FileError { place, key, message } in errors.iter().take(ERRORS_SHOWN) {
        let place = match (place, names.as_slice()) {
            (Some(Place { file, line }), names) => format!(" {:.300}:{line}:", names.get(*file).unwrap_or(&"")),
            (None, [name]) => format!(" {name:.300}:"),
            (None, _) => String::new(),
        };
        let key = if key.is_empty() { String::new() } else { format!(" {key:.300}:") };
        let message =
            REMEDIES.iter().fold(format!("{message:.2000}"), |text, (general, own)| text.replace(general, own));
        detail += &format!("\n {place}{key} {message}");
    }
    if errors.len() > ERRORS_SHOWN {
        detail += &format!("\n  and {} more", errors.len() - ERRORS_SHOWN);
    }
    ApiError::invalid("text", detail)
}
