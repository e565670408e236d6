//! OpenSSH's protocol extensions (its `PROTOCOL` file, section 4), as far as they apply here.

use bytes::BufMut;
use flotilla_file_space::{Problem, codes};

use crate::responses::ResponseQueue;
use crate::session::Partner;

/// The supported extensions and their versions. Links are not supported.
pub(crate) const OFFERED: &[(&str, &[u8])] = &[
    ("posix-rename@openssh.com", b"1"),
    ("statvfs@openssh.com", b"2"),
    ("fstatvfs@openssh.com", b"2"),
    ("fsync@openssh.com", b"1"),
    ("lsetstat@openssh.com", b"1"),
    ("limits@openssh.com", b"1"),
    ("expand-path@openssh.com", b"1"),
    ("copy-data", b"1"),
];

const PACKET_BYTES: u64 = 256 << 10;
/// Clients size their requests by this value, and a request of this size fits in one SSH packet.
const DATA_BYTES: u64 = 255 << 10;
/// Some clients send as many requests in advance as there are handles.
const HANDLES: u64 = 1000;

const BLOCK_BYTES: u64 = 4096;

pub(crate) fn limits(answers: &ResponseQueue, id: u32) {
    answers.extended(id, |out| {
        for limit in [PACKET_BYTES, DATA_BYTES, DATA_BYTES, HANDLES] {
            out.put_u64(limit);
        }
    });
}

/// Reports the quota of the account that owns the path, or otherwise this node's disk space.
pub(crate) fn space(partner: &Partner, path: &str, answers: &ResponseQueue, id: u32) -> Result<(), Problem> {
    let partners = &partner.shared.partners;
    let state = partners.state();
    let owner = state.owner_of(&partner.account, path);
    let disk = rustix::fs::statvfs(partners.files.store().directory())
        .map_err(|error| Problem::new(&codes::STORAGE_FAILED, error))?;
    let usage = state.files.usage(&owner);
    let used_bytes = usage.bytes + state.uploads.partial_bytes(&owner);
    let (bytes, free_bytes) = match state.quota_bytes(&owner) {
        Some(quota) => (quota, quota.saturating_sub(used_bytes)),
        None => (disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize),
    };
    let (files, free_files) = match state.quota_files(&owner) {
        Some(quota) => (quota, quota.saturating_sub(usage.files)),
        None => (disk.f_files, disk.f_favail),
    };
    let blocks = bytes / BLOCK_BYTES;
    let free_blocks = free_bytes / BLOCK_BYTES;
    answers.extended(id, |out| {
        let name_bytes_max = 255;
        for value in [BLOCK_BYTES, BLOCK_BYTES, blocks, free_blocks, free_blocks, files, free_files, free_files, 0, 0] {
            out.put_u64(value);
        }
        out.put_u64(name_bytes_max);
    });
    Ok(())
}
