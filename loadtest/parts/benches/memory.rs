//! Measures the memory of a stored file, and the size and speed of snapshots. `MEMORY_FILES` sets the number of files.
//!
//! Memory is the growth of the resident set with the daemon's allocator, so it includes size classes and partly used pages. It also
//! includes the accounts, their folders and monthly figures. The logs, which have limits of their own, are kept short. The file store's
//! index is not part of the state.

#![allow(clippy::print_stdout, reason = "the figures are the benchmark's output")]

use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::Path;
use std::time::Instant;

use flotilla_bank::{Bank, Simulation};
use flotilla_model::{Ciphertext, Command, EncryptionChange, ParameterChange, Sealed, Sha256, State, parameter_names};

const FILES_VARIABLE: &str = "MEMORY_FILES";
/// Set for the second process, which loads the snapshots in this folder. The first process would reuse freed memory.
const FOLDER_VARIABLE: &str = "MEMORY_SNAPSHOTS";
/// Enough to show that the benchmark works, and too few for a figure.
const FILES_DEFAULT: u64 = 640;
const END_MS: u64 = 1_800_000_000_000;
const KEY: u32 = 1;
const BUFFER_BYTES: usize = 1 << 20;
/// The earlier snapshot lacks one file in this many, as a node does that was down for an hour at the full size.
const MISSED_SHARE: u64 = 20;

/// Returns whether this process is meant for this benchmark alone. Call it before any other one has used memory.
pub(crate) fn measure() -> bool {
    if let Some(folder) = std::env::var_os(FOLDER_VARIABLE) {
        load(Path::new(&folder));
        return true;
    }
    let files = std::env::var(FILES_VARIABLE).ok().map(|text| text.parse().expect("MEMORY_FILES must be a number"));
    let folder = tempfile::tempdir().unwrap();
    build(files.unwrap_or(FILES_DEFAULT).max(FILES_DEFAULT), folder.path());
    let mut second = std::process::Command::new(std::env::current_exe().unwrap());
    assert!(second.env(FOLDER_VARIABLE, folder.path()).status().unwrap().success());
    files.is_some()
}

fn build(files: u64, folder: &Path) {
    let bank = Bank::of_files(files, END_MS);
    let before = resident_bytes();
    let key = EncryptionChange::AddKey { number: KEY, sealed: Sealed(vec![0; 60]) };
    let mut simulation = Simulation::new(&bank, "$argon2id$", Some(key)).unwrap();
    shorten_logs(&mut simulation.state);
    let earlier_files = (files - files / MISSED_SHARE) / Bank::BURST * Bank::BURST;
    for first in (0..files).step_by(Bank::BURST as usize) {
        if first == earlier_files {
            write(&simulation.state, &folder.join("earlier"));
        }
        let encrypted = (first..files.min(first + Bank::BURST)).map(|number| bank.file(number)).map(|file| {
            let length = file.contents.len() as u64 + 77;
            (file, Some(Ciphertext { key: KEY, length, hash: Sha256([0xcc; 32]).into() }))
        });
        // A node always has a view of the previous state, so each change copies the nodes on its path.
        let view = simulation.state.clone();
        simulation.receive(&encrypted.collect::<Vec<_>>()).unwrap();
        drop(view);
    }
    let each = resident_bytes().saturating_sub(before) / files;
    println!("memory: {files} encrypted files of {} accounts", bank.accounts);
    println!("memory: built by commands, {each} bytes for each file");

    let path = folder.join("later");
    let started = Instant::now();
    write(&simulation.state, &path);
    let written = started.elapsed();
    let bytes = path.metadata().unwrap().len();
    let started = Instant::now();
    assert_eq!(State::check_snapshot(&mut open(&path)).unwrap(), simulation.state.digest());
    let each = bytes / files;
    let checked = started.elapsed();
    println!(
        "memory: snapshot of {bytes} bytes, {each} for each file; written in {written:.2?}, checked in {checked:.2?}"
    );
}

fn shorten_logs(state: &mut State) {
    use parameter_names::{FEED_KEPT, MAX_ACTIVITY, MAX_HISTORY, MAX_TRANSFERS};
    for name in [MAX_TRANSFERS, MAX_ACTIVITY, MAX_HISTORY, FEED_KEPT] {
        let name = name.to_owned();
        let value = Some("100".to_owned());
        let change = ParameterChange { name, node: None, value, expected_version: None };
        state.apply(&Command::set_parameter(change, "parts".to_owned(), state.clock_ms())).unwrap();
    }
}

fn load(folder: &Path) {
    let before = resident_bytes();
    let started = Instant::now();
    let earlier = State::decode_snapshot(&mut open(&folder.join("earlier"))).unwrap();
    let loaded = started.elapsed();
    let bytes = resident_bytes().saturating_sub(before);
    let files = earlier.files.len() as u64;
    println!("memory: {files} files loaded in {loaded:.2?}, {} bytes for each file", bytes / files);

    let started = Instant::now();
    let later = State::decode_snapshot_sharing(&mut open(&folder.join("later")), &mut |_, _| (), &earlier).unwrap();
    let installed = started.elapsed();
    let both_bytes = resident_bytes().saturating_sub(before);
    let files = later.files.len();
    let factor = both_bytes as f64 / bytes as f64;
    println!(
        "memory: {files} files loaded beside them in {installed:.2?}; both states take {factor:.2} times the memory"
    );
}

fn write(state: &State, path: &Path) {
    let mut writer = BufWriter::with_capacity(BUFFER_BYTES, File::create(path).unwrap());
    state.encode_snapshot(&mut writer).unwrap();
    writer.flush().unwrap();
    writer.get_ref().sync_all().unwrap();
}

fn open(path: &Path) -> BufReader<File> {
    BufReader::with_capacity(BUFFER_BYTES, File::open(path).unwrap())
}

/// Anonymous memory only, which leaves out the pages of the program (proc(5)).
pub(crate) fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.trim().strip_suffix(" kB")).unwrap();
    kib.parse::<u64>().unwrap() * 1024
}
