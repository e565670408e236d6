use flotilla_pki::{ClusterSecret, SecretSet};

use super::builder::Builder;
use super::terms::Field;
use super::*;
use crate::Hint;

/// The index of records with these names, whose keys are 10, 20, and so on.
fn index_of(names: &[String], memory_bytes: usize) -> IndexFile {
    let mut builder = Builder::new(memory_bytes);
    for (name, key) in names.iter().zip((10..).step_by(10)) {
        builder.add_text(Field::Name, name);
        builder.end_record(key);
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    let segment = BlobId(1);
    let key = IndexKey::load(&path, &SecretSet::new(ClusterSecret::generate().unwrap())).unwrap();
    file::database_of(builder.into_pages().unwrap()).unwrap().save(&path, &key, segment).unwrap();
    assert!(EncryptedFile::open(File::open(&path).unwrap(), &key, BlobId(2)).is_err());
    IndexFile::open(EncryptedFile::open(File::open(&path).unwrap(), &key, segment).unwrap()).unwrap()
}

/// The candidates among records with these names, for each part.
fn candidates(names: &[String], memory_bytes: usize, parts: &[&str]) -> Vec<Vec<u32>> {
    let file = index_of(names, memory_bytes);
    let plan = |part: &str| Plan::of(&Hint::Name(part.to_owned()));
    parts.iter().map(|part| plan(part).candidates(&file, names.len() as u32).unwrap().iter().collect()).collect()
}

#[test]
fn the_next_key_is_found_in_both_orders_and_across_pages() {
    let file = index_of(&vec!["a".to_owned(); 1500], usize::MAX);
    let around = |key| [Order::NewestFirst, Order::OldestFirst].map(|order| file.key_from(key, order).unwrap());
    assert_eq!(
        [0, 10, 15_001, u64::MAX].map(around),
        [[None, Some(10)], [Some(10); 2], [Some(15_000), None], [Some(15_000), None]]
    );
    // The first page ends somewhere in this range.
    for key in (13_000..13_800).step_by(10) {
        assert_eq!(around(key + 5), [Some(key), Some(key + 10)]);
    }
}

#[test]
fn parts_of_any_length_case_and_script_are_found_anywhere_in_a_name() {
    let names = ["in/Straße.csv", "請求書.pdf", "ÜBERWEISUNG", "q", "report.7z"].map(str::to_owned);
    let cases: [(&str, &[u32]); 10] = [
        ("ß", &[0]),
        ("STRA", &[0]),
        ("求", &[1]),
        ("über", &[2]),
        ("Q", &[3]),
        ("7z", &[4]),
        ("z", &[4]),
        (".", &[0, 1, 4]),
        ("qq", &[]),
        ("", &[0, 1, 2, 3, 4]),
    ];
    assert_eq!(candidates(&names, usize::MAX, &cases.map(|case| case.0)), cases.map(|case| case.1.to_vec()));
}

#[test]
fn sets_that_are_larger_than_a_page_are_read_whole() {
    let names: Vec<_> = (0..20_000).map(|number| if number % 3 == 0 { "abc" } else { "x" }.to_owned()).collect();
    let expected: Vec<u32> = (0..20_000).step_by(3).collect();
    assert_eq!(candidates(&names, usize::MAX, &["abc", "b"]), [expected.clone(), expected]);
}

#[test]
fn records_beyond_the_memory_limit_are_candidates_for_every_search() {
    let names = ["aaa", "a name that uses up the memory", "bbb"].map(str::to_owned);
    assert_eq!(candidates(&names, 10_000, &["aaa", "bbb"]), [vec![0, 1, 2], vec![1, 2]]);
}
