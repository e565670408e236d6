//! The stored tables of the files, their locks and expiries, and the quarantine.

use crate::legacy;
use crate::snapshot::{Part, Reader, SnapshotError, table_part};
use crate::state::State;

pub(crate) const FILES: Part = Part {
    name: "the files",
    write: |state, writer| writer.files(&state.files.tree),
    read: read_files,
    digest: |state| if legacy::has_folders(state) { state.files.tree.digest() } else { state.files.tree.flat_digest() },
    is_sound: |state| {
        legacy::has_folders(state) || state.files.tree.flat_digest() == state.files.tree.recomputed_flat_digest()
    },
    ..Part::EMPTY
};
pub(crate) const LOCKS: Part = table_part!(positional, |state| state.files.locks);
pub(crate) const QUARANTINE: Part = table_part!(named, |state| state.files.quarantine);
pub(crate) const EXPIRIES: Part = table_part!(positional, |state| state.files.expiries);
pub(crate) const EXPIRY_SWEEP: Part = table_part!(positional, |state| state.files.expiry_sweep);

fn read_files(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    // The digest of formats without folders covers each file's whole path.
    let is_flat = !legacy::has_folders(state);
    reader.keeps_rows |= is_flat;
    state.files.tree = reader.files()?;
    if is_flat {
        state.files.tree.restore_flat_digest();
    }
    Ok(())
}
