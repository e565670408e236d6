//! The events that a follower has subscribed to. They are read from the journal piece by piece.

use std::io;
use std::sync::Arc;

use flotilla_files::Keyring;
use flotilla_model::{AccountName, EventId, JournalEntry, KindPattern, State};

use crate::events::frames;

/// The size at which a piece is handed to the connection.
const PIECE_BYTES: usize = 64 << 10;
/// The number of journal entries examined before yielding to other connections.
const ENTRIES_AT_ONCE: usize = 4096;

/// A follower's subscription: its filter and its position.
#[derive(Clone)]
pub(crate) struct Subscription {
    pub(crate) account: AccountName,
    pub(crate) kind: Option<KindPattern>,
    /// Only events after this id are sent.
    pub(crate) after: EventId,
}

/// The new events, or the first part of them.
pub(super) struct JournalChunk {
    pub(super) frames: Vec<u8>,
    /// The number of events in the piece.
    pub(super) count: u64,
    /// The last event that was examined.
    pub(super) after: EventId,
    /// Whether the last examined event was the newest, or the error from reading the next event's data.
    pub(super) is_at_end: io::Result<bool>,
}

impl Subscription {
    /// The next piece of the journal.
    pub(super) async fn next(&self, state: Arc<State>, keys: &Keyring) -> JournalChunk {
        // Data is evicted from memory in event order.
        if state.queue.journal().after(self.after).next().is_none_or(|entry| entry.data.is_in_memory()) {
            return self.collect(&state, keys);
        }
        let subscription = self.clone();
        let keys = keys.clone();
        let collected = tokio::task::spawn_blocking(move || subscription.collect(&state, &keys)).await;
        collected.unwrap_or_else(|error| JournalChunk {
            frames: Vec::new(),
            count: 0,
            after: self.after,
            is_at_end: Err(io::Error::other(error)),
        })
    }

    fn collect(&self, state: &State, keys: &Keyring) -> JournalChunk {
        let mut piece = JournalChunk { frames: Vec::new(), count: 0, after: self.after, is_at_end: Ok(false) };
        let lost = state.journal_lost();
        if lost > piece.after {
            frames::lost(piece.after, lost, &mut piece.frames);
            piece.after = lost;
        }
        let account = state.partners.accounts().get(&self.account);
        let is_own = |entry: &JournalEntry| {
            account.is_some_and(|own| entry.account == own.name && own.has_published(entry.published_ms))
        };
        for (index, entry) in state.queue.journal().after(piece.after).enumerate() {
            if piece.frames.len() >= PIECE_BYTES || index >= ENTRIES_AT_ONCE {
                return piece;
            }
            let is_wanted = |kind: &KindPattern| kind.matches(entry.kind.as_str());
            if is_own(entry) && self.kind.as_ref().is_none_or(is_wanted) {
                match entry.data.open(keys) {
                    Ok(data) => frames::event(entry, &data, &mut piece.frames),
                    Err(error) => return JournalChunk { is_at_end: Err(error), ..piece },
                }
                piece.count += 1;
            }
            piece.after = entry.id;
        }
        JournalChunk { is_at_end: Ok(true), ..piece }
    }
}
