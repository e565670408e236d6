//! Writes the bank as an ordinary backup archive: encrypted contents, segments as the primary writes them, and the state.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Seek, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::ChildStdin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_backup::{ArchiveWriter, Beginning, ContentName, End, FORMAT_VERSION, StateFile};
use flotilla_bank::{Bank, BankFile, Simulation};
use flotilla_cipher::DataKey;
use flotilla_files::{Keyring, new_data_key};
use flotilla_history::segment::{SegmentStore, Written, next_job};
use flotilla_model::{
    AccountName, AdministratorRole, BlobHash, BlobId, Ciphertext, Command, EncodedCommand, HashAlgorithm,
    HistoryCommand, NewSegment, NodeId, ParameterChange, Password, PutAdministrator, Segment, SegmentChange,
    SegmentStep, Sha256, State, parameter_names,
};
use flotilla_pki::{ClusterSecret, SecretHandle, SecretSet};
use ring::digest::{SHA256, digest};

use crate::collector::progress;

pub(super) const ADMINISTRATOR: &str = "admin";
const KEY_NUMBER: u32 = 1;
/// Segments are written after this many files. The primary writes more often, and merges its segments to a similar size.
const FILES_PER_ROUND: u64 = 65_536;
const REPORT_EACH: Duration = Duration::from_secs(15);

fn sha256(bytes: &[u8]) -> Sha256 {
    let mut sha256 = Sha256([0; 32]);
    sha256.0.copy_from_slice(digest(&SHA256, bytes).as_ref());
    sha256
}

fn encrypt(key: &DataKey, blob: BlobId, clear: &[u8]) -> Result<(Vec<u8>, Ciphertext)> {
    let stored = flotilla_cipher::encrypt(key, &blob.0.to_be_bytes(), clear)?;
    let ciphertext = Ciphertext {
        key: key.number(),
        length: stored.len() as u64,
        hash: BlobHash::of(HashAlgorithm::Blake3, &stored),
    };
    Ok((stored, ciphertext))
}

/// An archive that is being written, with the state that it will end with.
pub(super) struct BankArchive<'a> {
    pub(super) simulation: Simulation,
    secret: ClusterSecret,
    key: Arc<DataKey>,
    writer: ArchiveWriter<BufWriter<ChildStdin>>,
    segments: SegmentFiles<'a>,
}

impl<'a> BankArchive<'a> {
    /// `scratch` is a folder with room for the segments and the state.
    pub(super) fn begin(
        bank: &Bank,
        password_hash: &str,
        scratch: &'a Path,
        output: BufWriter<ChildStdin>,
    ) -> Result<Self> {
        let secret = ClusterSecret::generate()?;
        let secrets = SecretSet::new(secret.clone());
        let mut simulation = Simulation::new(bank, password_hash, Some(new_data_key(KEY_NUMBER, &secrets)?))?;
        configure(&mut simulation.state, bank, password_hash)?;
        let founded = Arc::new(simulation.state.clone());
        let key = Keyring::new(SecretHandle::new(secrets), move || founded.clone()).get(KEY_NUMBER)?;
        let beginning = Beginning {
            format_version: FORMAT_VERSION,
            software_version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster_id: format!("{:032x}", simulation.state.cluster().id),
            cluster_name: simulation.state.cluster().name.clone(),
            started_at: jiff::Timestamp::now().to_string(),
        };
        let writer = ArchiveWriter::begin(output, None, None, &beginning)?;
        Ok(Self { simulation, secret, key, writer, segments: SegmentFiles { scratch, files: BTreeMap::new() } })
    }

    pub(super) fn add_contents(&mut self, file: &BankFile) -> Result<Ciphertext> {
        let (stored, ciphertext) = encrypt(&self.key, file.blob, &file.contents)?;
        let name = ContentName { id: file.blob, hash: ciphertext.hash };
        self.writer.content(&name, ciphertext.length, &mut stored.as_slice())?;
        Ok(ciphertext)
    }

    /// Records a segment in the place of the unwritten records that it names.
    pub(super) fn add_segment(&mut self, written: Written) -> Result<()> {
        let state = &mut self.simulation.state;
        let now_ms = state.clock_ms();
        let blob = new_blob(now_ms);
        let segment = Segment { contents: blob, ..written.segment };
        let change = Box::new(SegmentChange {
            stream: segment.stream,
            first: segment.first,
            last: segment.last,
            replaced: Vec::new(),
            new: Some(NewSegment { segment, sha256: sha256(&written.bytes), holders: vec![NodeId(1), NodeId(2)] }),
            expired_ms: 0,
            step: SegmentStep::Whole,
        });
        let command = Command::History(HistoryCommand::RecordSegment { change, now_ms });
        let command = self.segments.keep(&self.key, blob, &written.bytes, &command)?;
        state.apply(&command).map(drop).context("a segment was rejected")
    }

    /// Receives all files of the bank.
    pub(super) fn add_files(&mut self, bank: &Bank) -> Result<()> {
        let mut reported = Instant::now();
        for first in (0..bank.files).step_by(Bank::BURST as usize) {
            let end = bank.files.min(first + Bank::BURST);
            let mut burst = Vec::new();
            for file in (first..end).map(|number| bank.file(number)) {
                let ciphertext = self.add_contents(&file)?;
                burst.push((file, Some(ciphertext)));
            }
            self.simulation.receive(&burst).with_context(|| format!("file {first} was rejected"))?;
            if end.is_multiple_of(FILES_PER_ROUND) || end == bank.files {
                self.segments.write(&mut self.simulation.state, &self.key)?;
            }
            if reported.elapsed() >= REPORT_EACH {
                progress(format!("{end} of {} files are generated", bank.files));
                reported = Instant::now();
            }
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<()> {
        let scratch = self.segments.scratch;
        self.segments.add_to(&mut self.writer)?;
        progress("restoring the state");
        let (state, end) = encode(self.simulation.state, scratch)?;
        Ok(self.writer.finish(&[self.secret.to_text()], &state, end)?.flush()?)
    }
}

fn new_blob(now_ms: u64) -> BlobId {
    BlobId(u128::from(now_ms) << 80 | rand::random::<u128>() >> 48)
}

pub(super) fn set_parameter(state: &mut State, name: &str, value: String) -> Result<()> {
    let change = ParameterChange { name: name.to_owned(), node: None, value: Some(value), expected_version: None };
    state.apply(&Command::set_parameter(change, ADMINISTRATOR.to_owned(), state.clock_ms()))?;
    Ok(())
}

/// Adds the administrator and begins the history. A small bank keeps fewer records in memory, so that segments are written too.
fn configure(state: &mut State, bank: &Bank, password_hash: &str) -> Result<()> {
    let now_ms = state.clock_ms();
    state.apply(&Command::Administrators(PutAdministrator {
        handles_files: None,
        name: AccountName::parse(ADMINISTRATOR)?,
        password: Some(Password::Hash(password_hash.to_owned())),
        role: Some(AdministratorRole::Administrator),
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        now_ms,
    }))?;
    // The nodes that join are not new to an old cluster. Moving files to them would disturb every measurement.
    let mut values = vec![("Files.rebalance", "off".to_owned())];
    let limit = (bank.files / 5).max(100);
    for name in [parameter_names::MAX_TRANSFERS, parameter_names::MAX_ACTIVITY] {
        if limit < state.parameters.effective(name, None).context("the limit has no default")?.value.parse::<u64>()? {
            values.push((name, limit.to_string()));
        }
    }
    for (name, value) in values {
        set_parameter(state, name, value)?;
    }
    state.apply(&Command::History(HistoryCommand::BeginHistory { now_ms }))?;
    Ok(())
}

/// Consumes the state, so that it is not in memory twice when it is read back.
fn encode(state: State, scratch: &Path) -> Result<(StateFile, End)> {
    let end = End {
        log_index: 1,
        finished_at: jiff::Timestamp::now().to_string(),
        contents: state.contents.len() as u64,
        content_bytes: state.contents.iter().map(|(_, row)| row.length).sum(),
        ..End::default()
    };
    let mut writer = BufWriter::with_capacity(1 << 20, tempfile::tempfile_in(scratch)?);
    state.encode_snapshot(&mut writer)?;
    drop(state);
    let mut file = writer.into_inner()?;
    file.rewind()?;
    Ok((StateFile::read(&mut file, scratch)?, end))
}

/// The current segments, in temporary files. Later segments replace earlier ones, so they enter the archive only at the end.
struct SegmentFiles<'a> {
    scratch: &'a Path,
    files: BTreeMap<BlobId, SegmentFile>,
}

struct SegmentFile {
    clear: File,
    stored: File,
    ciphertext: Ciphertext,
}

impl SegmentStore for SegmentFiles<'_> {
    fn read(&self, _state: &State, contents: BlobId, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        self.files.get(&contents).ok_or(io::ErrorKind::NotFound)?.clear.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes)
    }
}

impl SegmentFiles<'_> {
    /// Does the work of the primary until none is left.
    fn write(&mut self, state: &mut State, key: &DataKey) -> Result<()> {
        while let Some(job) = next_job(state, true) {
            let draft = job.build(&*self, state)?;
            let clear = draft.bytes();
            let now_ms = state.clock_ms();
            let blob = new_blob(now_ms);
            let mut command = draft.command(blob, sha256(clear), vec![NodeId(1), NodeId(2)], now_ms);
            if !clear.is_empty() {
                command = self.keep(key, blob, clear, &command)?;
            }
            state.apply(&command).context("a segment was rejected")?;
            self.files.retain(|blob, _| state.contents.has_contents(*blob));
        }
        let is_complete =
            flotilla_model::Stream::ALL.iter().all(|stream| state.history.losses(*stream).next().is_none());
        ensure!(is_complete, "records left the state before a segment held them");
        Ok(())
    }

    /// Stores a segment, and returns its command with the ciphertext.
    fn keep(&mut self, key: &DataKey, blob: BlobId, clear: &[u8], command: &Command) -> Result<Command> {
        let (stored, ciphertext) = encrypt(key, blob, clear)?;
        self.files.insert(blob, SegmentFile { clear: self.save(clear)?, stored: self.save(&stored)?, ciphertext });
        Ok(Command::WithContents { ciphertext: Some(ciphertext), carried: None, command: EncodedCommand::new(command) })
    }

    fn save(&self, bytes: &[u8]) -> io::Result<File> {
        let file = tempfile::tempfile_in(self.scratch)?;
        file.write_all_at(bytes, 0).map(|()| file)
    }

    fn add_to(self, archive: &mut ArchiveWriter<impl Write>) -> Result<()> {
        for (id, SegmentFile { mut stored, ciphertext, .. }) in self.files {
            archive.content(&ContentName { id, hash: ciphertext.hash }, ciphertext.length, &mut stored)?;
        }
        Ok(())
    }
}
