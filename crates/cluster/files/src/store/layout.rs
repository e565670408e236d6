//! The layout of the blob directory.
//!
//! ```text
//! lock                        held while a process uses the directory
//! incoming/<blob>.<n>.part    large blobs being written; anything found here at startup is a leftover
//! large/by-id/<subfolder>/<blob>-<length>-<hash>   the contents, then the checksums of their pieces
//! large/<blob>-<length>-<hash>   the same, written before release 0.10, or when no subfolder could be created
//! segments/<number>.segment   small blobs, appended
//! segments/<number>.index     the records of a sealed segment; without it the segment is scanned
//! segments/<number>.next      the next index of a segment, while it is written
//! ```
//! A large blob's name holds all its metadata, so startup only reads names, and a single rename publishes the blob.

use std::path::{Path, PathBuf};

use flotilla_model::{BlobHash, BlobId};

use crate::BlobDigest;

const SUBFOLDERS: u16 = 4096;
pub(crate) const SUBFOLDERS_NAME: &str = "by-id";

/// Where the file of a large blob lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LargePlace {
    OneFolder,
    Subfolder,
}

/// The low bits of an id are random.
pub(crate) fn subfolder_of(blob: BlobId) -> u16 {
    (blob.0 % u128::from(SUBFOLDERS)) as u16
}

pub(crate) struct Layout {
    pub(crate) root: PathBuf,
}

impl Layout {
    pub(crate) fn lock(&self) -> PathBuf {
        self.root.join("lock")
    }

    pub(crate) fn incoming(&self) -> PathBuf {
        self.root.join("incoming")
    }

    pub(crate) fn large(&self) -> PathBuf {
        self.root.join("large")
    }

    pub(crate) fn segments(&self) -> PathBuf {
        self.root.join("segments")
    }

    pub(crate) fn part(&self, blob: BlobId, number: u64) -> PathBuf {
        self.incoming().join(format!("{blob}.{number}.part"))
    }

    pub(crate) fn subfolders(&self) -> PathBuf {
        self.large().join(SUBFOLDERS_NAME)
    }

    pub(crate) fn subfolder(&self, number: u16) -> PathBuf {
        self.subfolders().join(format!("{number:03x}"))
    }

    pub(crate) fn large_folder(&self, blob: BlobId, place: LargePlace) -> PathBuf {
        match place {
            LargePlace::OneFolder => self.large(),
            LargePlace::Subfolder => self.subfolder(subfolder_of(blob)),
        }
    }

    pub(crate) fn large_blob(&self, blob: BlobId, digest: &BlobDigest, place: LargePlace) -> PathBuf {
        self.large_folder(blob, place).join(format!("{blob}-{}-{}", digest.length, digest.hash))
    }

    pub(crate) fn segment(&self, number: u32) -> PathBuf {
        self.segments().join(format!("{number:08}.segment"))
    }

    pub(crate) fn segment_index(&self, number: u32) -> PathBuf {
        self.segments().join(format!("{number:08}.index"))
    }

    pub(crate) fn next_segment_index(&self, number: u32) -> PathBuf {
        self.segments().join(format!("{number:08}.next"))
    }
}

pub(crate) fn parse_subfolder_name(name: &str) -> Option<u16> {
    u16::from_str_radix(name, 16).ok().filter(|number| *number < SUBFOLDERS && format!("{number:03x}") == name)
}

/// Parses the blob id and digest from the name of a large blob.
pub(crate) fn parse_large_name(name: &str) -> Option<(BlobId, BlobDigest)> {
    let mut parts = name.split('-');
    let blob = parts.next()?;
    let length = parts.next()?;
    let hash = parts.next()?;
    if parts.next().is_some() {
        return None;
    }
    Some((blob.parse().ok()?, BlobDigest { hash: parse_hash(hash)?, length: length.parse().ok()? }))
}

/// The number of a segment file.
pub(crate) fn parse_segment_name(path: &Path) -> Option<u32> {
    if path.extension()? != "segment" {
        return None;
    }
    path.file_stem()?.to_str()?.parse().ok()
}

fn parse_hash(text: &str) -> Option<BlobHash> {
    if text.len() != 64 || !text.is_ascii() {
        return None;
    }
    let mut bytes = [0; 32];
    for (byte, digits) in bytes.iter_mut().zip(text.as_bytes().chunks(2)) {
        *byte = u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
    }
    Some(BlobHash(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_round_trip() {
        let layout = Layout { root: PathBuf::from("x") };
        let digest = BlobDigest { hash: BlobHash([0xa5; 32]), length: 77 };
        let path = layout.large_blob(BlobId(42), &digest, LargePlace::Subfolder);
        assert!(path.starts_with("x/large/by-id/02a"));
        assert_eq!(["02a", "2a", "02A", "1000"].map(parse_subfolder_name), [Some(42), None, None, None]);
        let name = path.file_name().unwrap().to_str().unwrap();
        assert_eq!(parse_large_name(name), Some((BlobId(42), digest)));
        assert_eq!(parse_segment_name(&layout.segment(7)), Some(7));
        assert_eq!(parse_segment_name(&layout.segment_index(7)), None);
    }

    #[test]
    fn unrelated_file_names_are_not_blobs() {
        for name in ["", "-", "a-b-c", "00000000000000000000000000-1-zz", "00000000000000000000000000-1"] {
            assert_eq!(parse_large_name(name), None, "{name}");
        }
    }
}
