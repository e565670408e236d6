//! The stored tables of the stored contents.

use crate::contents::CarriedContent;
use crate::ids::BlobId;
use crate::recount::{Bulk, Recount};
use crate::snapshot::{Part, Reader, SnapshotError, Writer, table_part};
use crate::state::State;
use crate::undelivered::WaitingTransfers;

pub(crate) const CARRIED: Part =
    Part { write: write_carried, ..table_part!(positional, |state| state.blobs.carried(), read: read_carried) };
pub(crate) const ENCRYPTED: Part = table_part!(positional, |state| state.blobs.encrypted(), read: |state, reader| {
    reader.positional().map(|rows| state.blobs.set_encrypted(rows))
});
pub(crate) const WAITING_TRANSFERS: Part = table_part!(positional, |state| state.blobs.waiting.rows(), read: |state, reader| {
    reader.positional().map(|rows| state.blobs.waiting = WaitingTransfers::from(rows))
});
pub(crate) const RECOUNTS: Part = Part {
    index: |state| state.uncounted = state.recounts.values().map(Recount::len).sum(),
    is_kept: true,
    ..table_part!(positional, |state| state.recounts)
};
/// The blobs that the rows of [`RECOUNTS`] do not list themselves.
pub(crate) const BULKS: Part = Part { write: write_bulks, read: read_bulks, ..Part::EMPTY };
pub(crate) const BLOBS: Part = table_part!(positional, |state| state.blobs);
pub(crate) const OBJECTS: Part = table_part!(positional, |state| state.objects);
pub(crate) const HELD: Part = table_part!(positional, |state| state.blobs.held);

fn write_carried(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    writer.count(state.blobs.carried().len() as u64)?;
    state.blobs.carried().iter().try_for_each(|(id, content)| {
        writer.row_with(&content.bytes, |bytes| (*id, CarriedContent { bytes, awaited: content.awaited.clone() }))
    })
}

fn read_carried(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        let (id, content): (BlobId, CarriedContent) = reader.row()?;
        reader.place(&content.bytes)?;
        state.blobs.put_carried(id, content);
    }
    Ok(())
}

fn write_bulks(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    let bulks = || state.recounts.iter().filter_map(|(number, row)| Some((number, row.bulk.as_ref()?)));
    writer.count(bulks().count() as u64)?;
    bulks().try_for_each(|(number, bulk)| writer.row(&(number, bulk.folders, bulk.clone().collect::<Vec<_>>())))
}

fn read_bulks(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        let (number, folders, blobs): (u64, u64, Vec<BlobId>) = reader.row()?;
        let attached = state.recounts.update(&number, |row| row.bulk = Some(Bulk::listed(blobs, folders)));
        attached.ok_or(SnapshotError::Reference("a recount"))?;
    }
    Ok(())
}
