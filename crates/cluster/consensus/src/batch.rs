//! Batches: commands that share one log entry.
//!
//! Format: a version, then the count as a varint, then the encoded commands. Each command is
//! therefore encoded only once, by the task that proposes it, and a batch is assembled from those pieces.

use bytes::Bytes;
use flotilla_model::{Command, EncodingError, Payload as EventData};

use crate::pieces::PiecesBuilder;
use crate::types::Payload;

/// Incremented when the format changes. Older formats must stay readable, because logs contain them.
const VERSION: u8 = 1;
/// The maximum size of a batch.
pub(crate) const BATCH_BYTES_MAX: usize = 512 << 10;
/// The maximum number of commands in a batch.
pub(crate) const BATCH_COMMANDS_MAX: usize = 1024;

/// Why a batch could not be read.
#[derive(Debug, thiserror::Error)]
pub enum BatchError {
    #[error("the batch is empty")]
    Empty,
    /// The batch was written by a newer version.
    #[error("the batch has version {found}, but this program supports version {VERSION}: update this node")]
    UnknownVersion { found: u8 },
    /// The batch exceeds the size limit or the command limit.
    #[error("the batch exceeds the maximum batch size")]
    TooLarge,
    /// The encoding is invalid.
    #[error("malformed batch")]
    Malformed(#[from] EncodingError),
    /// A command that is nested in a user's command was written by a newer version.
    #[error("the batch contains a nested command unknown to this version: update this node")]
    Unreadable,
    /// There are bytes after the last command.
    #[error("{count} bytes follow the last command of the batch")]
    TrailingBytes { count: usize },
}

/// Encoded commands that are proposed together.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commands {
    pub(crate) count: usize,
    pub(crate) bytes: Bytes,
}

impl Commands {
    pub(crate) fn encode(commands: &[Command]) -> Result<Self, EncodingError> {
        let room = Vec::with_capacity(commands.iter().map(Command::bulk_bytes).sum::<usize>() + 256 * commands.len());
        let bytes = commands.iter().try_fold(room, |bytes, command| command.encode(bytes))?;
        Ok(Self { count: commands.len(), bytes: bytes.into() })
    }

    /// Decodes the commands exactly as every node will. Encoding does no validation, and an unreadable entry would stop all nodes.
    pub(crate) fn check(&self) -> Result<(), BatchError> {
        let mut rest = &self.bytes[..];
        for _ in 0..self.count {
            rest = take_command(&self.bytes, rest)?.1;
        }
        if rest.is_empty() { Ok(()) } else { Err(BatchError::TrailingBytes { count: rest.len() }) }
    }

    /// Whether `self` and `more` fit in one batch together.
    pub(crate) fn fits_with(&self, more: &Self) -> bool {
        self.count + more.count <= BATCH_COMMANDS_MAX && self.bytes.len() + more.bytes.len() <= BATCH_BYTES_MAX
    }

    /// Whether these commands fit in a single batch.
    pub(crate) fn fits(&self) -> bool {
        self.fits_with(&Self::default())
    }
}

/// Joins the groups into one batch. Pieces of the payload end on command boundaries.
pub(crate) fn join<'a>(groups: impl Iterator<Item = &'a Commands> + Clone) -> Payload {
    let mut count: usize = groups.clone().map(|group| group.count).sum();
    let mut batch = PiecesBuilder::of(groups.clone().map(|group| &group.bytes), 8);
    let head = batch.small();
    head.push(VERSION);
    while count >= 0x80 {
        head.push(count as u8 | 0x80);
        count >>= 7;
    }
    head.push(count as u8);
    groups.for_each(|group| batch.add(&group.bytes));
    Payload(batch.into())
}

/// Returns the command count and the rest of the first piece. Rejects a payload that is obviously not a batch of this version.
pub(crate) fn head(payload: &Payload) -> Result<(usize, &[u8]), BatchError> {
    let piece = payload.0.iter().next().ok_or(BatchError::Empty)?;
    let (version, rest) = piece.split_first().ok_or(BatchError::Empty)?;
    if *version != VERSION {
        return Err(BatchError::UnknownVersion { found: *version });
    }
    let (count, rest) = postcard::take_from_bytes::<usize>(rest).map_err(EncodingError::from)?;
    if count > BATCH_COMMANDS_MAX || payload.0.len() > BATCH_BYTES_MAX + 8 {
        return Err(BatchError::TooLarge);
    }
    Ok((count, rest))
}

/// Decodes a batch. It may come from a peer, so everything is validated. Event data is not copied.
pub(crate) fn decode(payload: &Payload) -> Result<Vec<Command>, BatchError> {
    let (count, mut rest) = head(payload)?;
    let mut pieces = payload.0.iter();
    let mut piece = pieces.next().ok_or(BatchError::Empty)?;
    let mut commands = Vec::with_capacity(count);
    for _ in 0..count {
        if rest.is_empty()
            && let Some(next) = pieces.next()
        {
            piece = next;
            rest = next;
        }
        let (command, behind) = take_command(piece, rest)?;
        commands.push(command);
        rest = behind;
    }
    match rest.len() + pieces.map(Bytes::len).sum::<usize>() {
        0 => Ok(commands),
        count => Err(BatchError::TrailingBytes { count }),
    }
}

/// Decodes the first command in `rest`, a slice of `piece`, and returns it with the remaining bytes.
fn take_command<'a>(piece: &Bytes, rest: &'a [u8]) -> Result<(Command, &'a [u8]), BatchError> {
    let (command, behind) = EventData::sharing(piece, || Command::decode(rest))?;
    if command.is_readable() { Ok((command, behind)) } else { Err(BatchError::Unreadable) }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, KindName, NewEvent, NodeId, PublishEvents};

    use super::*;

    fn ticks(count: u64) -> Vec<Command> {
        (0..count).map(|now_ms| Command::Tick { now_ms }).collect()
    }

    #[test]
    fn joined_pieces_form_one_batch() {
        for (left, right) in [(0, 1), (1, 0), (3, 4), (100, 60), (500, 524)] {
            let left = ticks(left);
            let right = ticks(right);
            let pieces = [Commands::encode(&left).unwrap(), Commands::encode(&right).unwrap()];
            assert!(pieces[0].fits_with(&pieces[1]));
            let decoded = decode(&join(pieces.iter())).unwrap();
            assert_eq!(decoded, [left, right].concat());
        }
        let full = Commands::encode(&ticks(1024)).unwrap();
        assert!(!full.fits_with(&Commands::encode(&ticks(1)).unwrap()));
    }

    #[test]
    fn large_pieces_join_a_batch_without_being_copied() {
        let publish = |length: usize| {
            Command::Queue(PublishEvents {
                account: AccountName::parse("alice").unwrap(),
                node: NodeId(1),
                events: vec![NewEvent::new(
                    KindName::parse("order").unwrap(),
                    flotilla_model::Payload::new(&vec![7; length]),
                )],
                now_ms: 5,
            })
        };
        let groups = [vec![publish(40_000), publish(1)], ticks(3), vec![publish(2)], vec![publish(50_000)]];
        let encoded: Vec<_> = groups.iter().map(|group| Commands::encode(group).unwrap()).collect();
        let batch = join(encoded.iter());
        assert_eq!(batch.0.iter().count(), 4);
        assert_eq!(decode(&batch).unwrap(), groups.concat());
        assert_eq!(decode(&Payload(batch.0.joined().into())).unwrap(), groups.concat());
    }

    #[test]
    fn the_first_version_stays_readable() {
        let golden = Payload(Bytes::from_static(&[1, 2, 0, 7, 0, 0xac, 0x02]).into());
        assert_eq!(decode(&golden).unwrap(), [Command::Tick { now_ms: 7 }, Command::Tick { now_ms: 300 }]);
    }

    #[test]
    fn garbage_is_refused() {
        let decode = |bytes: &'static [u8]| decode(&Payload(Bytes::from_static(bytes).into()));
        assert!(matches!(decode(&[]), Err(BatchError::Empty)));
        assert!(matches!(decode(&[9, 0]), Err(BatchError::UnknownVersion { found: 9 })));
        assert!(matches!(decode(&[1, 0xff, 0xff, 0xff, 0xff, 0xff]), Err(BatchError::Malformed(_))));
        assert!(matches!(decode(&[1, 0, 5]), Err(BatchError::TrailingBytes { count: 1 })));
    }
}
