//! The layouts and digests of the added fields, spelled out as tuples.

use std::hash::{BuildHasher, Hash};

use rustc_hash::FxBuildHasher;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::OptionWith::With;
use crate::files::ArrivalNotes;
use crate::runs::RouteRun;
use crate::{AccountName, Activity, ActivityKind, FileFault, Protocol, Sha256, TransferId};

const NONE: Option<u8> = None;
const EMPTY: &[u64] = &[];

/// Reads a row, and checks that it keeps its bytes and has this digest.
fn read<T: Serialize + DeserializeOwned + Hash>(
    stored: impl Serialize,
    hashed: impl Hash,
) -> Result<T, crate::PositionalReadError> {
    let bytes = postcard::to_vec(&stored).unwrap();
    let row: T = postcard::from_bytes(&bytes)?;
    assert_eq!(postcard::to_vec(&row).unwrap(), bytes);
    assert_eq!(FxBuildHasher.hash_one(&row), FxBuildHasher.hash_one(hashed));
    Ok(row)
}

#[test]
fn a_download_keeps_its_bytes_its_digest_and_its_weight() {
    let name = AccountName::parse("ann").unwrap();
    let target = format!("7 30 {} 4 1 10 staff", Sha256([9; 32]));
    let first = (&name, ActivityKind::Download, Protocol::Link, "", "", Some(&target), 20_u64, NONE);
    let row: Activity = read((first, With(NONE, Some(&name)), 5_u64), (first, NONE, 5_u64, Some(&name))).unwrap();
    assert_eq!(row.target, None);
    assert_eq!(row.login(), Some(&name));
    assert_eq!(row.sent_range(), 10..30);
    assert!(row.is_through_staff_link());
    assert_eq!(row.text_bytes(), target.len());
}

#[test]
fn a_run_keeps_its_bytes_and_its_digest() {
    let fault = Some(FileFault::Damaged);
    let additions = (NONE, vec![2_u32], NONE, NONE, vec![9_u64], true);
    let stored = (EMPTY, With(NONE, &additions), With(NONE, fault), Some("why"), EMPTY);
    // An empty set or list of structs is hashed as its length.
    let hashed = (0_usize, NONE, NONE, Some("why"), 0_usize, fault, &additions);
    let progress = (1_u32, 0_u32, false);
    let run: RouteRun =
        read((progress, With(NONE, 3_u32), With(NONE, stored), EMPTY), (progress, NONE, NONE, 0_usize, hashed, 3_u32))
            .unwrap();
    assert_eq!(run.upload_generation, 3);
    assert_eq!(run.notes.fault, fault);
    assert_eq!(*run.notes.unmet_conditions, [2]);
    assert_eq!(*run.notes.cut_offs_ms, [9]);
}

#[test]
fn an_arrival_keeps_its_bytes_and_its_digest() {
    let name = AccountName::parse("ann").unwrap();
    let provenance = (TransferId(4), vec![(&name, 2_u64)]);
    let stored = (With(NONE, &provenance), 6_u64, With(NONE, (true, EMPTY)), EMPTY, With(NONE, Some(&name)));
    let hashed = (NONE, 6_u64, NONE, 0_usize, NONE, &provenance, Some(&name), true, 0_usize);
    let notes: ArrivalNotes = read(stored, hashed).unwrap();
    assert_eq!(notes.login.as_ref(), Some(&name));
}
