//! Memory and time of a large tree of files: a million files in a thousand folders, one of which has 100,000 more.
//!
//! `cargo run --profile dist -p flotilla-model --example large_tree -- 1000`: so many transfers are kept in the log.

#![expect(clippy::print_stdout, reason = "a measurement for a terminal")]

use std::time::Instant;

// The program's allocator.
use flotilla_allocator as _;
use flotilla_model::{
    AccountName, AdmitMember, Authority, BlobId, Command, CopyEntry, EncodedCommand, FilePath, FileStored, MemberRole,
    MoveEntry, NodeId, Protocol, PutAccount, PutCondition, Release, Replaces, Sha256, State,
};

type Failure = Box<dyn std::error::Error>;

const FILES: u128 = 1_000_000;
const FOLDERS: u128 = 1000;
const LARGE: u128 = 100_000;

fn resident_mb() -> Result<u64, Failure> {
    let pages: u64 = std::fs::read_to_string("/proc/self/statm")?.split(' ').nth(1).ok_or("no pages")?.parse()?;
    Ok(pages * 4096 / 1_000_000)
}

fn path(text: &str) -> Result<FilePath, Failure> {
    FilePath::parse(text).map_err(|error| error.to_string().into())
}

fn store(state: &mut State, file: &str, blob: u128) -> Result<(), Failure> {
    let mut sha256 = [0; 32];
    sha256[..16].copy_from_slice(&blob.to_le_bytes());
    let stored = Command::FileStored(FileStored {
        account: account()?,
        path: path(file)?,
        blob: BlobId(blob),
        length: 1000,
        sha256: Sha256(sha256),
        holders: vec![NodeId(1)],
        node: NodeId(1),
        protocol: Protocol::Https,
        remote: "192.0.2.7:5000".to_owned(),
        condition: PutCondition::Any,
        started_ms: 1,
        now_ms: 1,
    });
    let file = EncodedCommand::new(&stored);
    apply(state, &Command::StoreFile { account_created_ms: None, client_modified_ms: None, file })
}

fn account() -> Result<AccountName, Failure> {
    AccountName::parse("ann").map_err(|error| error.to_string().into())
}

fn apply(state: &mut State, command: &Command) -> Result<(), Failure> {
    state.apply(command).map(drop).map_err(|rejection| rejection.to_string().into())
}

fn admit() -> Command {
    let [mesh_address, admin_url, transfer_url] = ["n1:44431", "https://n1:8444", "https://n1:8443"].map(str::to_owned);
    let authority =
        Authority { fingerprint: "ca".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: 1 };
    Command::AdmitMember(AdmitMember {
        token: None,
        name: "n1".to_owned(),
        role: MemberRole::Full,
        mesh_address,
        admin_url,
        transfer_url,
        authority,
        now_ms: 1,
    })
}

fn main() -> Result<(), Failure> {
    let mut state = State::default();
    let transfers = std::env::args().nth(1).unwrap_or_else(|| "1000".to_owned());
    let parameters = vec![("TransferLog.maxRecords".to_owned(), transfers)];
    apply(&mut state, &Command::CreateCluster { id: 1, name: "large".to_owned(), parameters, now_ms: 1 })?;
    apply(&mut state, &admit())?;
    let password_hash = Some("$argon2id$".to_owned());
    let (name, now_ms) = (account()?, 1);
    let account_row = Command::PutAccount(PutAccount {
        name: name.clone(),
        password_hash,
        enabled: None,
        quota_bytes: None,
        quota_files: None,
        expected_version: None,
        now_ms,
    });
    apply(&mut state, &account_row)?;
    let begin = state.use_formats(Release::newest(), "example", 1);
    apply(&mut state, &begin)?;
    let empty_mb = resident_mb()?;
    for number in 0..FILES {
        store(&mut state, &format!("in/{}/report-{number}.csv", number % FOLDERS), number)?;
    }
    println!("{FILES} files: {} MB", resident_mb()? - empty_mb);
    for number in 0..LARGE {
        store(&mut state, &format!("large/report-{number}.csv"), FILES + number)?;
    }
    let (from, to) = (path("large")?, path("moved")?);
    let (account, replaces) = (name.clone(), Replaces::Nothing);
    let copy = Command::CopyEntry(CopyEntry { account, from, to: path("copy")?, replaces, is_shallow: false, now_ms });
    let relocate = Command::MoveEntry(MoveEntry { account: name.clone(), from: path("large")?, to, replaces, now_ms });
    let remove = Command::RemoveFolder { account: name.clone(), path: path("moved")?, with_contents: true, now_ms };
    for (deed, command) in [("copy", copy), ("move", relocate), ("remove", remove)] {
        let begin = Instant::now();
        apply(&mut state, &command)?;
        println!("{deed} a folder of {LARGE} files: {:.2} ms", begin.elapsed().as_secs_f64() * 1e3);
    }
    let begin = Instant::now();
    let count = state.list_folder(&name, "copy", None).take(1000).count();
    println!("list {count} of its files: {:.2} ms", begin.elapsed().as_secs_f64() * 1e3);
    let begin = Instant::now();
    let found =
        state.transfers.values().filter(|row| row.path.as_str().to_lowercase().contains("report-7.csv")).count();
    let (took_ms, of) = (begin.elapsed().as_secs_f64() * 1e3, state.transfers.len());
    println!("search a name among {of} transfers: {found} in {took_ms:.0} ms");
    Ok(())
}
