//! The length and depth of a tree's paths, so that a move or copy can be checked without visiting every file.

use super::{Entry, Folder};

/// The length of a path, in bytes and in components. For several paths, the maximum of each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) bytes: u32,
    pub(crate) names: u32,
}

impl Extent {
    pub(crate) fn of(path: &str) -> Self {
        Self { bytes: path.len() as u32, names: path.bytes().filter(|byte| *byte == b'/').count() as u32 + 1 }
    }

    pub(crate) fn fits(self, room: Self) -> bool {
        self.bytes <= room.bytes && self.names <= room.names
    }

    pub(super) fn max(self, other: Self) -> Self {
        Self { bytes: self.bytes.max(other.bytes), names: self.names.max(other.names) }
    }

    /// The room left for paths below a folder with this extent. The folder itself must fit in `room`.
    pub(crate) fn room_below(self, room: Self) -> Self {
        Self { bytes: (room.bytes - self.bytes).saturating_sub(1), names: room.names - self.names }
    }
}

impl Entry {
    /// An upper bound for the paths that begin with the entry's name.
    pub(super) fn bound(&self, name: &str) -> Extent {
        let below = self.folder().map(|folder| folder.bound).unwrap_or_default();
        let slash_bytes = u32::from(below.names > 0);
        Extent { bytes: (name.len() as u32 + slash_bytes).saturating_add(below.bytes), names: below.names + 1 }
    }
}

impl Folder {
    /// Whether every path below the folder fits in `room`. The result is exact, but only folders whose bound exceeds `room` are searched.
    pub(crate) fn fits(&self, room: Extent) -> bool {
        let mut doubtful = vec![(self, room)];
        while let Some((folder, room)) = doubtful.pop() {
            if folder.bound.fits(room) {
                continue;
            }
            for (name, entry) in folder.entries.iter() {
                let own = Extent { bytes: name.len() as u32, names: 1 };
                if !own.fits(room) {
                    return false;
                }
                doubtful.extend(entry.folder().map(|below| (below, own.room_below(room))));
            }
        }
        true
    }
}
