//! Data keys, encrypted contents, and the conversion of stored contents to the current key.

use super::Encryption;
use super::data_key::{
    CONVERSIONS_MAX, Conversion, DATA_KEYS_MAX, DataKeyRow, EncryptionChange, Retirement, is_erasure_of_converted_due,
    is_key_unused,
};
use super::erasure::{ErasureChange, change_erasure};
use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{CurrentDataKey, DataKeyAddedMeanwhile, NoSuchDataKey, NoSuchMember, TooManyDataKeys, contents, queue};

/// Older conversions are refused, because the sweep may have removed their blobs.
const CONVERSION_AGE_MAX_MS: u64 = 300_000;

impl Encryption {
    pub(crate) fn data_key(&self, number: u32) -> Result<&DataKeyRow, Rejection> {
        self.data_keys.get(&number).ok_or(Rejection::Encryption(NoSuchDataKey { number }))
    }

    pub(crate) fn set_needs_erasure(&mut self, needs_erasure: bool) {
        if let Some(current) = self.current_data_key() {
            self.data_keys.update(&current, |row| row.needs_erasure = needs_erasure);
        }
    }
}

pub(super) fn change_encryption(
    state: &mut State,
    change: &EncryptionChange,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    match change {
        EncryptionChange::AddKey { number, sealed } => add_data_key(state, *number, sealed, now_ms)?,
        EncryptionChange::RetireKey { number } => retire_data_key(state, *number, now_ms)?,
        EncryptionChange::SealKey { number, former, sealed } => {
            if state.encryption.data_keys.get(number).is_some_and(|row| row.sealed == *former) {
                state.encryption.data_keys.update(number, |row| row.sealed = sealed.clone());
            }
        }
        EncryptionChange::ReleaseKey { number, node } => {
            if !state.members.contains(node) {
                return Err(NoSuchMember { node: *node }.into());
            }
            state.encryption.data_keys.update(number, |row| {
                if let Some(Retirement { released_by, .. }) = &mut row.retirement
                    && let Err(at) = released_by.binary_search(node)
                {
                    released_by.insert(at, *node);
                }
            });
        }
        EncryptionChange::ForgetKey { number } => {
            if !is_key_unused(state, *number) {
                return Err(Rejection::ConditionFailed);
            }
            state.encryption.data_keys.remove(number);
            state.encryption.set_needs_erasure(true);
        }
        EncryptionChange::Convert(conversions) => {
            if conversions.len() > CONVERSIONS_MAX
                || state.header.clock_ms.saturating_sub(now_ms) > CONVERSION_AGE_MAX_MS
            {
                return Err(Rejection::ConditionFailed);
            }
            conversions.iter().for_each(|conversion| convert(state, conversion));
        }
        EncryptionChange::RequestErasure => {
            if !is_erasure_of_converted_due(state) {
                return Err(Rejection::ConditionFailed);
            }
            change_erasure(state, &ErasureChange::Request { is_urgent: false }, now_ms)?;
            state.encryption.set_needs_erasure(false);
        }
        EncryptionChange::ConvertEvents(events) => queue::convert_events(state, events)?,
    }
    Ok(Outcome::Done)
}

fn add_data_key(state: &mut State, number: u32, sealed: &Sealed, now_ms: u64) -> Result<(), Rejection> {
    if state.encryption.data_keys.get(&number).is_some_and(|row| row.sealed == *sealed) {
        return Ok(());
    }
    if number != state.encryption.next_data_key() {
        return Err(DataKeyAddedMeanwhile.into());
    }
    if state.encryption.data_keys.len() >= DATA_KEYS_MAX {
        return Err(TooManyDataKeys { limit: DATA_KEYS_MAX as u64 }.into());
    }
    // Data that was deleted before encryption was switched on may still be in the log, and any account may have a clear upload running.
    let has_stored_data =
        state.header.last_transfer > 0 || state.header.last_event > 0 || !state.partners.accounts().is_empty();
    let needs_erasure =
        state.encryption.data_keys.values().next_back().map_or(has_stored_data, |row| row.needs_erasure);
    state.encryption.set_needs_erasure(false);
    state.advance_clock(now_ms);
    let created_ms = state.header.clock_ms;
    state
        .encryption
        .data_keys
        .insert(number, DataKeyRow { sealed: sealed.clone(), created_ms, retirement: None, needs_erasure });
    Ok(())
}

fn retire_data_key(state: &mut State, number: u32, now_ms: u64) -> Result<(), Rejection> {
    let is_retiring = state.encryption.data_key(number)?.retirement.is_some();
    if state.encryption.current_data_key() == Some(number) {
        return Err(CurrentDataKey { number }.into());
    }
    if !is_retiring {
        state.advance_clock(now_ms);
        let retirement = Retirement { since_ms: state.header.clock_ms, released_by: Vec::new() };
        state.encryption.data_keys.update(&number, |row| row.retirement = Some(retirement));
    }
    Ok(())
}

fn convert(state: &mut State, conversion: &Conversion) {
    let applies = state.contents.contains(&conversion.from)
        && !state.contents.has_contents(conversion.to)
        && state.encryption.data_keys.contains(&conversion.ciphertext.key)
        && !contents::would_lose_zone(state, conversion.from, &conversion.holders);
    if applies && let Ok(holders) = contents::check_holders(state, &conversion.holders) {
        state.contents.convert(conversion, holders);
        state.encryption.set_needs_erasure(true);
    }
}
