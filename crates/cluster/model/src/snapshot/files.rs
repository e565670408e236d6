//! The stored tables of the files, their locks and expiries, and the quarantine.

use crate::snapshot::{Part, Reader, SnapshotError, table_part};
use crate::state::State;

pub(crate) const FILES: Part = Part {
    name: "the files",
    write: |state, writer| writer.files(&state.files),
    read: read_files,
    digest: |state| if state.has_folders() { state.files.digest() } else { state.files.flat_digest() },
    is_sound: |state| state.has_folders() || state.files.flat_digest() == state.files.recomputed_flat_digest(),
    ..Part::EMPTY
};
pub(crate) const LOCKS: Part = table_part!(positional, |state| state.locks);
pub(crate) const QUARANTINE: Part = table_part!(named, |state| state.quarantine);
pub(crate) const EXPIRIES: Part = table_part!(positional, |state| state.file_expiries);
pub(crate) const EXPIRY_SWEEP: Part = table_part!(positional, |state| state.expiry_sweep);

fn read_files(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    // The digest of formats without folders covers each file's whole path.
    let is_flat = !state.has_folders();
    reader.keeps_rows |= is_flat;
    state.files = reader.files()?;
    if is_flat {
        state.files.restore_flat_digest();
    }
    Ok(())
}
