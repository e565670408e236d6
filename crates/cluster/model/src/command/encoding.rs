//! The bytes of a command in the log: the number of its variant, then its fields in postcard.
//!
//! A command that has gained fields is written in an [old form](crate::legacy) if one can hold it, so that the previous release can read
//! it during an upgrade. Otherwise it is written with [named fields](crate::named).

use std::convert::Infallible;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Command;
use crate::legacy::{CommandForm, NamedTwin, OldCommand};
use crate::named::{self, NamedError};
use crate::numbered::Numbered;
use crate::runs::RunChange;
use crate::{ChangeRun, FileStored, FinishUpload, StageBatch, StoreFile};

/// Precedes a command with named fields. It is far above the number of any variant.
const NAMED: u32 = 10_000;

/// The failure of writing fields by position into memory.
pub type PositionalWriteError = postcard::SerializerError<Infallible, Infallible>;
/// The failure of reading fields by position from memory.
pub type PositionalReadError = postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>;

/// Why a command could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum EncodingError {
    #[error("the command cannot be encoded")]
    Unwritable(#[from] PositionalWriteError),
    #[error("the bytes are no command of this release")]
    Positional(#[from] PositionalReadError),
    #[error(transparent)]
    Named(#[from] NamedError),
}

/// Exposes a command's fields to serde. `Command` itself does not, so that nobody can bypass [`Command::encode`] by mistake.
struct Fields<C>(C);

impl Serialize for Fields<&Command> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.write(serializer)
    }
}

impl<'de> Deserialize<'de> for Fields<Command> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Command::read(deserializer).map(Self)
    }
}

/// A nested command. It is kept as bytes, so that even untrusted input is decoded only one level at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EncodedCommand(Vec<u8>);

impl EncodedCommand {
    pub fn new(command: &Command) -> Self {
        // Encoding cannot fail: every command can be written to the log.
        Self(command.encode(Vec::new()).unwrap_or_default())
    }

    pub fn decode(&self) -> Option<Command> {
        Some(Command::decode(&self.0).ok()?.0)
    }

    /// The file of a command that was made from a [`FileStored`] alone, and the login that sends it.
    pub(crate) fn decode_file(&self) -> Option<(FileStored, Option<crate::AccountName>)> {
        match self.decode()? {
            Command::Files(StoreFile(StoreFile {
                account_created_ms: None,
                client_modified_ms: None,
                file,
                login,
            })) => Some((file, login)),
            _ => None,
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.len()
    }
}

impl Command {
    /// The maximum size of a command in one log entry, as measured by [`Command::encoded_bytes`].
    pub const BYTES_MAX: usize = 512 << 10;

    /// The name of the command's variant.
    pub fn name(&self) -> &'static str {
        self.variant().1
    }

    /// Appends the encoded command to `bytes`.
    pub fn encode(&self, bytes: Vec<u8>) -> Result<Vec<u8>, EncodingError> {
        Ok(match CommandForm::of(self) {
            CommandForm::Positional => postcard::serialize_with_flavor(&Fields(self), bytes)?,
            CommandForm::Old(old) => old.encode(bytes)?,
            CommandForm::Named => {
                let json =
                    NamedTwin::of(self).map_or_else(|| named::encode(&Fields(self)), |twin| named::encode(&twin))?;
                postcard::serialize_with_flavor(&(NAMED, json), bytes)?
            }
        })
    }

    /// Decodes the first command in `bytes`, and returns it with the remaining bytes.
    pub fn decode(bytes: &[u8]) -> Result<(Self, &[u8]), EncodingError> {
        let (number, fields) = postcard::take_from_bytes(bytes)?;
        if number == NAMED {
            let (json, rest) = postcard::take_from_bytes(fields)?;
            let command = match named::decode::<Fields<Self>>(json) {
                Ok(Fields(command)) => command,
                Err(error) => named::decode::<NamedTwin>(json).map_err(|_| error)?.into(),
            };
            return Ok((command, rest));
        }
        if let Some((old, rest)) = OldCommand::decode(number, fields)? {
            return Ok((old.into(), rest));
        }
        let (Fields(command), rest) = postcard::take_from_bytes(bytes)?;
        Ok((command, rest))
    }

    /// The size of the command in the log.
    pub fn encoded_bytes(&self) -> usize {
        EncodedCommand::new(self).0.len()
    }

    fn inner(&self) -> Option<&EncodedCommand> {
        match self {
            Self::Attributed { command, .. }
            | Self::IfVersion { command, .. }
            | Self::Once { command, .. }
            | Self::Uploads(FinishUpload { file: command, .. })
            | Self::Runs(ChangeRun(ChangeRun { change: RunChange::Fetched { file: command, .. }, .. }))
            | Self::WithContents { command, .. } => Some(command),
            _ => None,
        }
    }

    /// Whether this version can also decode the nested commands. A node that skipped a partly unreadable command would diverge from the
    /// others. Every version rejects deeper nesting.
    pub fn is_readable(&self) -> bool {
        if let Self::Configuration(StageBatch { commands, .. }) = self {
            return commands.iter().all(|command| command.decode().is_some());
        }
        let Some(inner) = self.inner() else { return true };
        inner.decode().is_some_and(|inner| inner.inner().is_none_or(|innermost| innermost.decode().is_some()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::author::Origin;
    use crate::command::VersionedRow;

    #[test]
    fn each_command_has_the_number_of_its_golden_sample() {
        let samples = include_str!("../../tests/golden/commands-v1.txt");
        for (number, name) in Command::VARIANTS {
            let prefix = format!("{name} {}", postcard::to_vec(number).unwrap().iter().fold(String::new(), hex));
            let is_named = samples.contains(&format!("\n{name} 904e"));
            assert!(is_named || samples.lines().any(|line| line.starts_with(&prefix)), "{name} has another number");
        }
    }

    fn hex(text: String, byte: &u8) -> String {
        format!("{text}{byte:02x}")
    }

    #[test]
    fn invalid_bytes_do_not_decode_as_a_command() {
        assert_eq!(EncodedCommand(vec![255; 9]).decode(), None);
        assert_eq!(EncodedCommand(Vec::new()).decode(), None);
        let tick = Command::Tick { now_ms: 7 };
        assert_eq!(EncodedCommand::new(&tick).decode(), Some(tick));
    }

    #[test]
    fn a_command_is_readable_only_if_its_nested_commands_are() {
        let within = |command| Command::IfVersion { row: VersionedRow::Servers, expected_version: 1, command };
        let of_a_person = |command| {
            let origin = Origin { who: "ann".to_owned(), remote: String::new() };
            Command::Attributed { origin, credential: String::new(), command: EncodedCommand::new(&command), now_ms: 7 }
        };
        let tick = Command::Tick { now_ms: 7 };
        let unknown = EncodedCommand(vec![255, 3]);
        for command in [tick.clone(), of_a_person(tick.clone()), of_a_person(within(EncodedCommand::new(&tick)))] {
            assert!(command.is_readable(), "{command:?}");
        }
        for command in [within(unknown.clone()), of_a_person(within(unknown))] {
            assert!(!command.is_readable(), "{command:?}");
        }
    }
}
