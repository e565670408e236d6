//! File attributes. A flags field indicates which attributes are present.

use bytes::{BufMut, BytesMut};

use crate::{Fields, Malformed};

const SIZE: u32 = 0x1;
const OWNER: u32 = 0x2;
const PERMISSIONS: u32 = 0x4;
const TIMES: u32 = 0x8;
const EXTENDED: u32 = 0x8000_0000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SftpAttributes {
    pub length: Option<u64>,
    /// The user id and the group id.
    pub owner: Option<(u32, u32)>,
    pub mode: Option<u32>,
    /// The modification time, which is also written as the access time.
    pub modified_seconds: Option<u32>,
}

impl SftpAttributes {
    /// Reads the attributes, skipping the access time and all extended attributes.
    pub fn read(fields: &mut Fields) -> Result<Self, Malformed> {
        let flags = fields.u32()?;
        let has = |flag: u32| flags & flag != 0;
        let length = has(SIZE).then(|| fields.u64()).transpose()?;
        let owner = has(OWNER).then(|| Ok((fields.u32()?, fields.u32()?))).transpose()?;
        let mode = has(PERMISSIONS).then(|| fields.u32()).transpose()?;
        let modified_seconds = has(TIMES).then(|| fields.u32().and_then(|_accessed| fields.u32())).transpose()?;
        let extensions = if has(EXTENDED) { fields.u32()? } else { 0 };
        for _ in 0..extensions {
            fields.string().and_then(|_name| fields.string())?;
        }
        Ok(Self { length, owner, mode, modified_seconds })
    }

    pub fn write(self, out: &mut BytesMut) {
        let flag = |is_present: bool, flag: u32| if is_present { flag } else { 0 };
        out.put_u32(
            flag(self.length.is_some(), SIZE)
                | flag(self.owner.is_some(), OWNER)
                | flag(self.mode.is_some(), PERMISSIONS)
                | flag(self.modified_seconds.is_some(), TIMES),
        );
        if let Some(length) = self.length {
            out.put_u64(length);
        }
        let (user, group) = self.owner.unzip();
        for number in [user, group, self.mode, self.modified_seconds, self.modified_seconds].into_iter().flatten() {
            out.put_u32(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_survive_a_round_trip() {
        let all = SftpAttributes { length: Some(5), owner: Some((1, 2)), mode: Some(0o644), modified_seconds: Some(7) };
        for attributes in [all, SftpAttributes { length: None, mode: None, ..all }, SftpAttributes::default()] {
            let mut out = BytesMut::new();
            attributes.write(&mut out);
            assert_eq!(SftpAttributes::read(&mut Fields::new(out.freeze())), Ok(attributes));
        }
    }
}
