//! The one declaration of a stored table.

use super::SnapshotError;
use super::rows::{Reader, Writer};
use crate::state::State;

/// How a table is written, read, digested and checked. [`table_part`] declares an ordinary one.
pub(crate) struct Part {
    /// For the message about a violated invariant.
    pub(crate) name: &'static str,
    pub(crate) write: fn(&State, &mut Writer<'_, '_>) -> Result<(), SnapshotError>,
    /// Reads into a state that has the earlier parts.
    pub(crate) read: fn(&mut State, &mut Reader<'_, '_>) -> Result<(), SnapshotError>,
    /// Builds the derived data, once all parts are read.
    pub(crate) index: fn(&mut State),
    /// Runs for every view of the state, so it must not walk a large table. 0 for an empty table.
    pub(crate) digest: fn(&State) -> u64,
    /// Whether the running digest matches the rows.
    pub(crate) is_sound: fn(&State) -> bool,
    /// Whether the rows are needed even if a snapshot is only checked.
    pub(crate) is_kept: bool,
}

impl Part {
    /// The defaults of a part that is declared by hand.
    pub(crate) const EMPTY: Self = Self {
        name: "",
        write: |_, _| Ok(()),
        read: |_, _| Ok(()),
        index: |_| (),
        digest: |_| 0,
        is_sound: |_| true,
        is_kept: false,
    };
}

/// Declares the [`Part`] of a [`Table`](crate::Table). The first argument names the encoding of its rows in `tables`. A table that cannot be
/// assigned needs its own `read`.
macro_rules! table_part {
    ($encoding:ident, |$state:ident| $table:expr) => {
        $crate::snapshot::table_part!($encoding, |$state| $table, read: |$state, reader| {
            $table = From::from(reader.$encoding()?);
            Ok(())
        })
    };
    ($encoding:ident, |$state:ident| $table:expr, read: $read:expr) => {
        $crate::snapshot::Part {
            name: stringify!($table),
            write: |$state, writer| writer.$encoding(&$table),
            read: $read,
            digest: |$state| $table.digest(),
            is_sound: |$state| $table.digest() == $table.recomputed_digest(),
            ..$crate::snapshot::Part::EMPTY
        }
    };
}

pub(crate) use table_part;
