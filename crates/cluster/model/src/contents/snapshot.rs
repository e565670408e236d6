//! The stored tables of the stored contents.

use super::recount::{Bulk, Recount};
use super::{BlobRecord, CarriedContent, EncryptedBlob};
use crate::ids::BlobId;
use crate::snapshot::{Part, Reader, SnapshotError, Writer, skip_past, table_part};
use crate::state::State;

pub(crate) const CARRIED: Part =
    Part { write: write_carried, ..table_part!(positional, |state| state.contents.carried(), read: read_carried) };
pub(crate) const ENCRYPTED: Part = Part {
    name: "the encrypted blobs",
    write: write_encrypted,
    read: read_encrypted,
    digest: |state| state.contents.encrypted.digest,
    is_sound: |state| state.contents.encrypted.digest == state.contents.recounted_encrypted().digest,
    ..Part::EMPTY
};
pub(crate) const WAITING_TRANSFERS: Part = table_part!(positional, |state| state.contents.waiting.rows(), read: |state, reader| {
    reader.positional().map(|rows| state.contents.waiting.set_rows(rows))
});
pub(crate) const OMITTED_FILES: Part = table_part!(positional, |state| state.contents.waiting.omitted(), read: |state, reader| {
    reader.positional().map(|rows| state.contents.waiting.set_omitted(rows))
});
pub(crate) const RECOUNTS: Part = Part {
    index: |state| state.contents.uncounted = state.contents.recounts.values().map(Recount::len).sum(),
    is_kept: true,
    ..table_part!(positional, |state| state.contents.recounts)
};
/// The blobs that the rows of [`RECOUNTS`] do not list themselves.
pub(crate) const BULKS: Part = Part { write: write_bulks, read: read_bulks, ..Part::EMPTY };
pub(crate) const BLOBS: Part = table_part!(positional, |state| state.contents, read: read_blobs);
pub(crate) const BEGUN_OBJECTS: Part = table_part!(positional, |state| state.contents.begun_objects);
pub(crate) const OBJECTS: Part = Part {
    index: |state| state.contents.index_objects(),
    ..table_part!(positional, |state| state.contents.objects, read: |state, reader| {
        reader.positional_sharing(|earlier| &earlier.contents.objects).map(|rows| state.contents.objects = rows)
    })
};
pub(crate) const UNREADABLE: Part = table_part!(positional, |state| state.contents.unreadable);
pub(crate) const HELD: Part = table_part!(positional, |state| state.contents.held);

/// Starts with the rows of the earlier state, and changes those that differ. [`read_encrypted`] continues with their clear values.
fn read_blobs(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    let earlier = reader.earlier.contents.clone();
    let contents = &mut state.contents;
    contents.take_blobs_of(&earlier);
    let mut ids = earlier.iter().map(|(id, _)| *id).peekable();
    for _ in 0..reader.count()? {
        let (id, row): (BlobId, BlobRecord) = reader.row()?;
        if !reader.keeps_rows {
            contents.rows.count_in(&id, &row);
            continue;
        }
        skip_past(&mut ids, &id, |gone| drop(contents.remove(gone)));
        match contents.rows.get(&id) {
            Some(old) if (old.length, old.hash) != (row.length, row.hash) => drop(contents.remove(id)),
            Some(old) if old.references == row.references && old.holders == row.holders => continue,
            _ => {}
        }
        contents.insert(id, row);
    }
    ids.for_each(|gone| drop(contents.remove(gone)));
    Ok(())
}

fn write_encrypted(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    writer.count(state.contents.encrypted.count())?;
    state.contents.encrypted_blobs().try_for_each(|(id, row, _)| writer.row(&(id, row)))
}

fn read_encrypted(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    let earlier = reader.earlier.contents.clone();
    let contents = &mut state.contents;
    let mut ids = earlier.encrypted_blobs().map(|(id, ..)| id).peekable();
    for _ in 0..reader.count()? {
        let (id, row): (BlobId, EncryptedBlob) = reader.row()?;
        if !reader.keeps_rows {
            contents.encrypted.count_in(id, &row);
            continue;
        }
        skip_past(&mut ids, &id, |gone| contents.unset_encrypted(gone));
        if earlier.is_empty() || contents.encrypted_blob(id) != Some(row) {
            contents.set_encrypted(id, row).ok_or(SnapshotError::Reference("a blob"))?;
        }
    }
    ids.for_each(|gone| contents.unset_encrypted(gone));
    Ok(())
}

fn write_carried(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    writer.count(state.contents.carried().len() as u64)?;
    state.contents.carried().iter().try_for_each(|(id, content)| {
        writer.row_with(&content.bytes, |bytes| (*id, CarriedContent { bytes, awaited: content.awaited.clone() }))
    })
}

fn read_carried(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        let (id, content): (BlobId, CarriedContent) = reader.row()?;
        reader.place(&content.bytes)?;
        state.contents.put_carried(id, content);
    }
    Ok(())
}

fn write_bulks(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    let bulks = || state.contents.recounts.iter().filter_map(|(number, row)| Some((number, row.bulk.as_ref()?)));
    writer.count(bulks().count() as u64)?;
    bulks().try_for_each(|(number, bulk)| writer.row(&(number, bulk.folders, bulk.clone().collect::<Vec<_>>())))
}

fn read_bulks(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    for _ in 0..reader.count()? {
        let (number, folders, blobs): (u64, u64, Vec<BlobId>) = reader.row()?;
        let attached = state.contents.recounts.update(&number, |row| row.bulk = Some(Bulk::listed(blobs, folders)));
        attached.ok_or(SnapshotError::Reference("a recount"))?;
    }
    Ok(())
}
