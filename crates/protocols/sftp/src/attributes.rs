//! File attributes in the SFTP wire format.

use bytes::{BufMut, BytesMut};
use flotilla_file_space::partner::Attributes;

use crate::wire::{Fields, Malformed};

const SIZE: u32 = 0x1;
const OWNER: u32 = 0x2;
const PERMISSIONS: u32 = 0x4;
const TIMES: u32 = 0x8;
const EXTENDED: u32 = 0x8000_0000;

/// Partners have no system users. Clients display the numeric ids, so use one that is not root's.
const OWNER_ID: u32 = 1000;
const FILE_MODE: u32 = 0o100_644;
const FOLDER_MODE: u32 = 0o040_755;

/// Attributes that a client wants to set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) length: Option<u64>,
    pub(crate) modified_ms: Option<u64>,
}

impl Wanted {
    /// Owner and mode have no meaning here and are skipped.
    pub(crate) fn read(fields: &mut Fields) -> Result<Self, Malformed> {
        let flags = fields.u32()?;
        let mut wanted = Self::default();
        if flags & SIZE != 0 {
            wanted.length = Some(fields.u64()?);
        }
        if flags & OWNER != 0 {
            fields.u64()?;
        }
        if flags & PERMISSIONS != 0 {
            fields.u32()?;
        }
        if flags & TIMES != 0 {
            fields.u32()?;
            wanted.modified_ms = Some(u64::from(fields.u32()?) * 1000);
        }
        if flags & EXTENDED != 0 {
            for _ in 0..fields.u32()? {
                fields.string()?;
                fields.string()?;
            }
        }
        Ok(wanted)
    }
}

pub(crate) fn write(attributes: Attributes, out: &mut BytesMut) {
    out.put_u32(SIZE | OWNER | PERMISSIONS | TIMES);
    out.put_u64(attributes.length);
    out.put_u32(OWNER_ID);
    out.put_u32(OWNER_ID);
    out.put_u32(if attributes.is_folder { FOLDER_MODE } else { FILE_MODE });
    out.put_u32(attributes.modified_s());
    out.put_u32(attributes.modified_s());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_round_trip() {
        let mut out = BytesMut::new();
        write(Attributes::file(5, 7_000), &mut out);
        let wanted = Wanted::read(&mut Fields::new(out.freeze())).unwrap();
        assert_eq!(wanted, Wanted { length: Some(5), modified_ms: Some(7_000) });
    }
}
