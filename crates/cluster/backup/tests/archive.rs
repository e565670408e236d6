//! Archives are either read back unchanged or rejected.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flotilla_backup::{
    ArchiveError, ArchiveWriter, BackupFolder, Beginning, ContentName, ContentSink, End, FORMAT_VERSION, Meter,
    Password, Restorable, SMALL_PART_BYTES, SavedContent, Source, StateFile, begin_part, read,
};
use flotilla_model::{
    AccountName, AdmitMember, Authority, BlobHash, BlobId, Command, CreateCluster, FilePath, FileStored, HashAlgorithm,
    MemberRole, NodeId, Protocol, PutAccount, PutCondition, Sha256, State,
};
use zeroize::Zeroizing;

/// A copy of the first file that is cut off, and the part that discards it.
const DISCARDED_PARTS: &[u8] = include_bytes!("golden/discarded-parts-v3.tar");

/// The contents extracted from an archive.
#[derive(Default)]
struct Taken(BTreeMap<BlobId, Vec<u8>>);

impl ContentSink for Taken {
    fn take(&mut self, name: &ContentName, _length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        let mut all = Vec::new();
        bytes.read_to_end(&mut all)?;
        self.0.insert(name.id, all);
        Ok(())
    }
}

fn files() -> Vec<(ContentName, Vec<u8>)> {
    [b"first".to_vec(), Vec::new(), vec![7; 100_000]]
        .into_iter()
        .zip(1..)
        .map(|(bytes, id)| {
            let algorithm = if id == 3 { HashAlgorithm::Blake3 } else { HashAlgorithm::Sha256 };
            (ContentName { id: BlobId(id), hash: BlobHash::of(algorithm, &bytes) }, bytes)
        })
        .collect()
}

fn state() -> State {
    let mut state = State::default();
    let alice = AccountName::parse("alice").unwrap();
    let authority =
        Authority { fingerprint: "ca".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: 1 };
    let mut commands = vec![
        Command::Members(CreateCluster { id: 7, name: "harbour".to_owned(), parameters: Vec::new(), now_ms: 1 }),
        Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "ft1".to_owned(),
            role: MemberRole::Full,
            mesh_address: "ft1:44431".to_owned(),
            admin_url: "https://ft1:8444".to_owned(),
            transfer_url: "https://ft1:8443".to_owned(),
            authority,
            zone: None,
            now_ms: 1,
        })),
        Command::Partners(PutAccount(PutAccount {
            password: Some(flotilla_model::Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(alice.clone(), 1)
        })),
    ];
    commands.extend(files().into_iter().map(|(name, bytes)| {
        Command::from(FileStored {
            account: alice.clone(),
            path: FilePath::parse(&format!("file-{}", name.id.0)).unwrap(),
            blob: name.id,
            length: bytes.len() as u64,
            sha256: Sha256(name.hash.0),
            holders: vec![NodeId(1)],
            node: NodeId(1),
            protocol: Protocol::Https,
            remote: "192.0.2.7".to_owned(),
            condition: PutCondition::Any,
            started_ms: 1,
            now_ms: 1,
        })
    }));
    commands.iter().for_each(|command| drop(state.apply(command).unwrap()));
    state
}

fn state_file(state: &State) -> StateFile {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    StateFile::read(&mut bytes.as_slice(), &std::env::temp_dir()).unwrap()
}

fn beginning() -> Beginning {
    Beginning {
        format_version: FORMAT_VERSION,
        software_version: "0.2.0".to_owned(),
        cluster_id: format!("{:032x}", 7),
        cluster_name: "harbour".to_owned(),
        started_at: "2026-12-21T08:00:00Z".to_owned(),
    }
}

fn written(
    beginning: &Beginning,
    password: Option<&Arc<Password>>,
    folder: Option<&Path>,
    files: &[(ContentName, Vec<u8>)],
) -> Vec<u8> {
    let mut writer = ArchiveWriter::begin(Vec::new(), password.cloned(), folder, beginning).unwrap();
    for (name, bytes) in files {
        if writer.saved(name, bytes.len() as u64).unwrap() != SavedContent::Sound {
            writer.content(name, bytes.len() as u64, &mut bytes.as_slice()).unwrap();
        }
    }
    let end = End { log_index: 9, finished_at: "2026-12-21T08:00:01Z".to_owned(), contents: 3, ..End::default() };
    writer.finish(&[Zeroizing::new("a secret".to_owned())], &state_file(&state()), end).unwrap()
}

fn read_back(archive: &[u8], password: Option<&Password>) -> Result<(Restorable, Taken), ArchiveError> {
    let mut taken = Taken::default();
    let source = Source::stream(Box::new(std::io::Cursor::new(archive.to_vec())));
    read(source, password, &std::env::temp_dir(), &mut taken, &Meter::default()).map(|restorable| (restorable, taken))
}

fn password(text: &str) -> Arc<Password> {
    Arc::new(Password::new(Zeroizing::new(text.to_owned())).unwrap())
}

#[test]
fn an_archive_round_trips() {
    let own = password("own");
    for password in [None, Some(&own)] {
        let archive = written(&beginning(), password, None, &files());
        let (restorable, taken) = read_back(&archive, password.map(Arc::as_ref)).unwrap();
        assert_eq!(restorable.state.state.digest(), state().digest());
        assert_eq!((restorable.beginning, restorable.end.log_index), (beginning(), 9));
        assert_eq!(restorable.secrets[0].as_str(), "a secret");
        assert!(files().iter().all(|(name, bytes)| taken.0.get(&name.id) == Some(bytes)));
    }
}

#[test]
fn a_password_hides_the_secret_the_names_and_the_contents() {
    let reveals = |password: Option<&Arc<Password>>, is_in_folder: bool| {
        let folder = tempfile::tempdir().unwrap();
        let mut bytes = written(&beginning(), password, is_in_folder.then_some(folder.path()), &files());
        for group in std::fs::read_dir(folder.path().join("contents")).into_iter().flatten() {
            for file in std::fs::read_dir(group.unwrap().path()).unwrap() {
                bytes.extend(std::fs::read(file.unwrap().path()).unwrap());
            }
        }
        let text = String::from_utf8_lossy(&bytes);
        ["a secret", "harbour", "first", "\x07\x07\x07\x07\x07\x07\x07\x07"].map(|clear| text.contains(clear))
    };
    let own = password("own");
    for is_in_folder in [false, true] {
        assert_eq!((reveals(None, is_in_folder), reveals(Some(&own), is_in_folder)), ([true; 4], [false; 4]));
    }
}

#[test]
fn truncated_or_altered_archives_are_rejected() {
    let archive = written(&beginning(), None, None, &files());
    let cut = |length: usize| read_back(&archive[..length], None).err();
    // Only zeros follow the last part.
    let end = archive.len() - 1024 - 512;
    for length in (0..end).step_by(512).chain([1, 700, end - 1]) {
        assert!(cut(length).is_some(), "{length} of {} bytes are taken for a whole archive", archive.len());
    }
    assert!(matches!(cut(archive.len() / 2), Some(ArchiveError::CutOff | ArchiveError::Io(_))));
    // The owners and times in the tar headers are unused; everything else matters.
    for position in [600, 700, 1024 + 520, 4000, archive.len() / 2] {
        let mut altered = archive.clone();
        altered[position] ^= 1;
        let has_changed = altered[position] != 1 && archive[position] != 0;
        assert!(!has_changed || read_back(&altered, None).is_err(), "a change at {position} is not noticed");
    }
}

#[test]
fn errors_describe_the_problem() {
    let own = password("own");
    let other = password("other");
    let sealed = written(&beginning(), Some(&own), None, &files());
    let plain = written(&beginning(), None, None, &files());
    // The state and the end document are the last parts.
    let in_state = plain.len() - 1024 - 2048;
    let newer = Beginning { format_version: FORMAT_VERSION + 1, ..beginning() };
    for (archive, password, said) in [
        (sealed.clone(), None, "is encrypted"),
        (sealed.clone(), Some(&other), "the password is wrong"),
        (sealed[..sealed.len() / 2].to_vec(), Some(&own), "cut off"),
        (plain[..in_state].to_vec(), None, "is cut off"),
        (written(&newer, None, None, &files()), None, "a newer version"),
        (written(&beginning(), None, None, &files()[1..]), None, "lacks the contents of 1 files"),
        (b"something else".repeat(99), None, ""),
        (Vec::new(), None, "not a Flotilla backup"),
    ] {
        let error = read_back(&archive, password.map(Arc::as_ref)).err().unwrap().to_string();
        assert!(error.contains(said), "{said}: {error}");
    }
}

#[test]
fn archives_in_the_same_folder_share_their_content_files() {
    let folder = tempfile::tempdir().unwrap();
    let own = password("own");
    for (name, files) in [("a.tar", files()), ("b.tar", Vec::new())] {
        let archive = written(&beginning(), Some(&own), Some(folder.path()), &files);
        std::fs::write(folder.path().join(name), archive).unwrap();
    }
    let read_folder = || {
        let mut taken = Taken::default();
        let source = Source::open(folder.path()).unwrap();
        read(source, Some(&own), folder.path(), &mut taken, &Meter::default()).map(|_| taken)
    };
    assert!(files().iter().all(|(name, bytes)| read_folder().unwrap().0.get(&name.id) == Some(bytes)));
    std::fs::remove_dir_all(folder.path().join("contents")).unwrap();
    assert!(matches!(read_folder().err(), Some(ArchiveError::ContentsMissing { count: 3, .. })));
}

#[test]
fn damaged_contents_can_be_left_out() {
    let folder = tempfile::tempdir().unwrap();
    back_up(folder.path(), "a.tar", None, &files());
    std::fs::write(largest_file(folder.path()), "damaged").unwrap();
    let mut whole = written(&beginning(), None, None, &files());
    let run = whole.windows(64).position(|bytes| *bytes == files()[2].1[..64]).unwrap();
    whole[run] ^= 1;

    for mut source in [Source::open(folder.path()).unwrap(), Source::stream(Box::new(std::io::Cursor::new(whole)))] {
        source.allows_missing = true;
        let mut taken = Taken::default();
        let restorable = read(source, None, folder.path(), &mut taken, &Meter::default()).unwrap();
        assert_eq!(restorable.end.missing_contents(), [files()[2].0.id].into());
        assert_eq!(taken.0.len(), 2);
    }
}

fn back_up(folder: &Path, name: &str, password: Option<&Arc<Password>>, files: &[(ContentName, Vec<u8>)]) {
    std::fs::write(folder.join(name), written(&beginning(), password, Some(folder), files)).unwrap();
}

fn verify(folder: &Path, password: Option<&Password>) -> Result<(), ArchiveError> {
    read(Source::open(folder)?, password, folder, &mut Taken::default(), &Meter::default()).map(drop)
}

fn largest_file(folder: &Path) -> PathBuf {
    folder.join(format!("contents/03/{}", files()[2].0))
}

#[test]
fn a_damaged_content_file_is_named_and_the_next_backup_replaces_it() {
    let own = password("own");
    for password in [None, Some(&own)] {
        let folder = tempfile::tempdir().unwrap();
        back_up(folder.path(), "a.tar", password, &files());
        let file = largest_file(folder.path());
        let sound = std::fs::read(&file).unwrap();
        let changed = |at: usize| [&sound[..at], &[!sound[at]], &sound[at + 1..]].concat();
        for damaged in [Vec::new(), sound[..70_000].to_vec(), changed(0), changed(100), changed(90_000)] {
            std::fs::write(&file, damaged).unwrap();
            let error = verify(folder.path(), password.map(Arc::as_ref)).unwrap_err().to_string();
            assert!(
                [file.to_str().unwrap(), "file-3", "repairs it"].iter().all(|text| error.contains(text)),
                "{error}"
            );
            BackupFolder::prepare(folder.path(), password.map(Arc::as_ref)).unwrap();
            back_up(folder.path(), "b.tar", password, &files());
            verify(folder.path(), password.map(Arc::as_ref)).unwrap();
        }
    }
}

#[test]
fn a_folder_has_one_password() {
    let own = password("own");
    let other = password("other");
    let folder = tempfile::tempdir().unwrap();
    back_up(folder.path(), "a.tar", Some(&own), &files());

    // An earlier release has added an archive with another password.
    back_up(folder.path(), "b.tar", Some(&other), &[]);
    let writer = ArchiveWriter::begin(Vec::new(), Some(Arc::clone(&other)), Some(folder.path()), &beginning()).unwrap();
    assert!(matches!(writer.saved(&files()[0].0, 5), Err(ArchiveError::OtherPassword { .. })));

    // Without archives, as after a killed first backup, the content files decide.
    for removed in ["b.tar", "a.tar"] {
        std::fs::remove_file(folder.path().join(removed)).unwrap();
        assert!(matches!(BackupFolder::prepare(folder.path(), Some(&other)), Err(ArchiveError::OtherPassword { .. })));
        assert!(matches!(BackupFolder::prepare(folder.path(), None), Err(ArchiveError::EncryptedFolder { .. })));
        BackupFolder::prepare(folder.path(), Some(&own)).unwrap();
    }
    let clear = tempfile::tempdir().unwrap();
    back_up(clear.path(), "a.tar", None, &files());
    assert!(matches!(BackupFolder::prepare(clear.path(), Some(&own)), Err(ArchiveError::ClearFolder { .. })));
}

#[test]
fn one_backup_at_a_time_uses_a_folder_and_removes_the_leftovers_of_killed_ones() {
    let folder = tempfile::tempdir().unwrap();
    back_up(folder.path(), "a.tar", None, &files());
    let running = BackupFolder::prepare(folder.path(), None).unwrap();
    assert_eq!(running.newest_beginning, Some(beginning()));
    let names = ["20261221T080000Z.tar.a1B2c3.part", "contents/03/.part-a1B2c3", "notes.part"];
    for name in names {
        std::fs::write(folder.path().join(name), "half").unwrap();
    }
    assert!(matches!(BackupFolder::prepare(folder.path(), None), Err(ArchiveError::FolderInUse { .. })));
    drop(running);
    BackupFolder::prepare(folder.path(), None).unwrap();
    assert_eq!(names.map(|name| folder.path().join(name).exists()), [false, false, true]);
}

#[test]
fn an_archive_takes_another_copy_after_a_damaged_or_interrupted_one() {
    for length in [9, SMALL_PART_BYTES + 1] {
        let sound = vec![1_u8; length as usize];
        let name = ContentName { id: BlobId(9), hash: BlobHash::of(HashAlgorithm::Blake3, &sound) };
        let mut writer = ArchiveWriter::begin(Vec::new(), None, None, &beginning()).unwrap();
        for (copy, is_short) in [(vec![2_u8; sound.len()], false), (vec![1; 5], true)] {
            let error = writer.content(&name, length, &mut copy.as_slice()).unwrap_err();
            assert!(matches!(error, ArchiveError::UnsoundCopy { is_cut_off, .. } if is_cut_off == is_short));
        }
        writer.content(&name, length, &mut sound.as_slice()).unwrap();
        let end = End { missing: files().iter().map(|(name, _)| name.id.to_string()).collect(), ..End::default() };
        let archive = writer.finish(&[], &state_file(&state()), end).unwrap();
        assert!(read_back(&archive, None).unwrap().1.0[&name.id] == sound);

        let marker = begin_part("discarded", 20).unwrap();
        let is_marker = |block: &[u8]| block == marker.as_slice() || DISCARDED_PARTS.ends_with(block);
        let unmarked: Vec<&[u8]> = archive.chunks(512).filter(|block| !is_marker(block)).collect();
        assert_eq!(archive.len() / 512 - unmarked.len(), if length <= SMALL_PART_BYTES { 0 } else { 4 });
        assert_eq!(read_back(&unmarked.concat(), None).is_ok(), length <= SMALL_PART_BYTES);
    }
}

/// `UPDATE_GOLDEN=1` writes the golden archive if it does not exist yet.
#[test]
fn archives_of_every_format_stay_readable() {
    for version in 1..=FORMAT_VERSION {
        let sample = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/archive-v{version}.tar"));
        if version == FORMAT_VERSION && !sample.exists() && std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&sample, written(&beginning(), Some(&password("golden")), None, &files())).unwrap();
        }
        let (restorable, taken) = read_back(&std::fs::read(&sample).unwrap(), Some(&password("golden"))).unwrap();
        assert_eq!((restorable.beginning.format_version, restorable.state.state.files.len()), (version, 3));
        assert!(files().iter().all(|(name, bytes)| taken.0.get(&name.id) == Some(bytes)), "{version}");
    }
}

#[test]
fn discarded_parts_stay_readable_and_a_later_version_is_refused() {
    let sound = written(&beginning(), None, None, &files());
    let (first_part, rest) = sound.split_at(1024);
    let mut parts = DISCARDED_PARTS.to_vec();
    let (_, taken) = read_back(&[first_part, parts.as_slice(), rest].concat(), None).unwrap();
    assert_eq!(taken.0[&BlobId(1)], b"first");
    *parts.iter_mut().rfind(|byte| **byte == b'3').unwrap() = b'4';
    let error = read_back(&[first_part, parts.as_slice(), rest].concat(), None).err();
    assert!(matches!(error, Some(ArchiveError::Newer { found: 4, .. })));
}
