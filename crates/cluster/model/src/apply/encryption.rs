//! Data keys, encrypted contents, and the conversion of stored contents to the current key.

use crate::data_key::{CONVERSIONS_MAX, Conversion, DATA_KEYS_MAX, DataKeyRow, EncryptionChange, Retirement};
use crate::erasure::ErasureChange;
use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;

/// Older conversions are refused, because the sweep may have removed their blobs.
const CONVERSION_AGE_MAX_MS: u64 = 300_000;

impl State {
    pub(super) fn data_key(&self, number: u32) -> Result<&DataKeyRow, Rejection> {
        self.data_keys.get(&number).ok_or(Rejection::NoSuchDataKey { number })
    }

    pub(super) fn change_encryption(&mut self, change: &EncryptionChange, now_ms: u64) -> Result<Outcome, Rejection> {
        match change {
            EncryptionChange::AddKey { number, sealed } => self.add_data_key(*number, sealed, now_ms)?,
            EncryptionChange::RetireKey { number } => self.retire_data_key(*number, now_ms)?,
            EncryptionChange::SealKey { number, former, sealed } => {
                if self.data_keys.get(number).is_some_and(|row| row.sealed == *former) {
                    self.data_keys.update(number, |row| row.sealed = sealed.clone());
                }
            }
            EncryptionChange::ReleaseKey { number, node } => {
                if !self.members.contains(node) {
                    return Err(Rejection::NoSuchMember { node: *node });
                }
                self.data_keys.update(number, |row| {
                    if let Some(Retirement { released_by, .. }) = &mut row.retirement
                        && let Err(at) = released_by.binary_search(node)
                    {
                        released_by.insert(at, *node);
                    }
                });
            }
            EncryptionChange::ForgetKey { number } => {
                if !self.is_key_unused(*number) {
                    return Err(Rejection::ConditionFailed);
                }
                self.data_keys.remove(number);
                self.set_needs_erasure(true);
            }
            EncryptionChange::Convert(conversions) => {
                if conversions.len() > CONVERSIONS_MAX
                    || self.header.clock_ms.saturating_sub(now_ms) > CONVERSION_AGE_MAX_MS
                {
                    return Err(Rejection::ConditionFailed);
                }
                conversions.iter().for_each(|conversion| self.convert(conversion));
            }
            EncryptionChange::RequestErasure => {
                if !self.is_erasure_of_converted_due() {
                    return Err(Rejection::ConditionFailed);
                }
                self.change_erasure(&ErasureChange::Request { is_urgent: false }, now_ms)?;
                self.set_needs_erasure(false);
            }
            EncryptionChange::ConvertEvents(events) => self.convert_events(events)?,
        }
        Ok(Outcome::Done)
    }

    fn add_data_key(&mut self, number: u32, sealed: &Sealed, now_ms: u64) -> Result<(), Rejection> {
        if self.data_keys.get(&number).is_some_and(|row| row.sealed == *sealed) {
            return Ok(());
        }
        if number != self.next_data_key() {
            return Err(Rejection::DataKeyAddedMeanwhile);
        }
        if self.data_keys.len() >= DATA_KEYS_MAX {
            return Err(Rejection::TooManyDataKeys { limit: DATA_KEYS_MAX as u64 });
        }
        // Data that was deleted before encryption was switched on may still be in the log, and any account may have a clear upload running.
        let has_stored_data = self.header.last_transfer > 0 || self.header.last_event > 0 || !self.accounts.is_empty();
        let needs_erasure = self.data_keys.values().next_back().map_or(has_stored_data, |row| row.needs_erasure);
        self.set_needs_erasure(false);
        self.advance_clock(now_ms);
        let created_ms = self.header.clock_ms;
        self.data_keys
            .insert(number, DataKeyRow { sealed: sealed.clone(), created_ms, retirement: None, needs_erasure });
        Ok(())
    }

    fn retire_data_key(&mut self, number: u32, now_ms: u64) -> Result<(), Rejection> {
        let is_retiring = self.data_key(number)?.retirement.is_some();
        if self.current_data_key() == Some(number) {
            return Err(Rejection::CurrentDataKey { number });
        }
        if !is_retiring {
            self.advance_clock(now_ms);
            let retirement = Retirement { since_ms: self.header.clock_ms, released_by: Vec::new() };
            self.data_keys.update(&number, |row| row.retirement = Some(retirement));
        }
        Ok(())
    }

    pub(super) fn set_needs_erasure(&mut self, needs_erasure: bool) {
        if let Some(current) = self.current_data_key() {
            self.data_keys.update(&current, |row| row.needs_erasure = needs_erasure);
        }
    }

    fn convert(&mut self, conversion: &Conversion) {
        let applies = self.blobs.contains(&conversion.from)
            && !self.blobs.has_contents(conversion.to)
            && self.data_keys.contains(&conversion.ciphertext.key)
            && !self.would_lose_zone(conversion.from, &conversion.holders);
        if applies && let Ok(holders) = self.check_holders(&conversion.holders) {
            self.blobs.convert(conversion, holders);
            self.set_needs_erasure(true);
        }
    }
}
