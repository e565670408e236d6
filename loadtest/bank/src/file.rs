//! One file of the bank: a payment order with a name, a sender and an address as they occur in practice.

use flotilla_model::{
    AccountName, Activity, ActivityKind, BlobId, Ciphertext, Command, DownloadedFile, EncodedCommand, EventId,
    FilePath, FileStored, NodeId, Protocol, PutCondition, Sha256, Sparse, StepReport, StepResult, Transfer, TransferId,
    TransferState, WorkerId,
};
use ring::digest::{SHA256, digest};

use crate::{Bank, scattered};

pub(crate) const HOLDERS: [NodeId; 2] = [NodeId(1), NodeId(2)];
/// The time from a file's arrival to the last record about it.
pub(crate) const SETTLED_MS: u64 = 1000;
const KINDS: [(&str, &str); 5] =
    [("PAIN001", "xml"), ("camt053", "xml"), ("MT940", "sta"), ("payroll", "csv"), ("Direct-Debits", "txt")];
const PROTOCOLS: [Protocol; 5] = [Protocol::Sftp, Protocol::Sftp, Protocol::Sftp, Protocol::Https, Protocol::Ftps];

#[derive(Clone, Debug)]
pub struct BankFile {
    pub number: u64,
    pub account: AccountName,
    pub path: FilePath,
    /// Between 80 and 170 bytes.
    pub contents: Vec<u8>,
    pub sha256: Sha256,
    pub blob: BlobId,
    pub protocol: Protocol,
    pub remote: String,
    pub at_ms: u64,
}

impl BankFile {
    pub(crate) fn new(bank: &Bank, number: u64, at_ms: u64) -> Self {
        let owner = bank.owner_of(number);
        let bits = scattered(number, 1);
        let account = bank.account(owner);
        let time = jiff::Timestamp::from_millisecond(at_ms as i64).unwrap_or_default();
        let date = jiff::tz::Offset::UTC.to_datetime(time).date();
        let year = date.year();
        let month = date.month();
        let day = date.day();
        let (kind, extension) = KINDS[(owner + bits % 2) as usize % KINDS.len()];
        let reference = reference_of(number);
        let path = format!("in/{year}-{month:02}/{kind}_{year}{month:02}{day:02}_{reference}.{extension}");
        let mut contents = format!("HDR;{account};{date};{reference}\n");
        for line in 0..=(bits >> 8) % 3 {
            let bits = scattered(number, 2 + line);
            contents += &format!("PAY;DE{bits:020};{}.{:02};EUR\n", bits % 90_000, (bits >> 32) % 100);
        }
        let mut sha256 = Sha256([0; 32]);
        sha256.0.copy_from_slice(digest(&SHA256, contents.as_bytes()).as_ref());
        // A ULID: the time, then 80 random bits.
        let blob = BlobId(u128::from(at_ms) << 80 | u128::from(bits >> 48) << 64 | u128::from(scattered(number, 5)));
        Self {
            number,
            account,
            path: FilePath::parse(&path).expect("the path has only plain characters"),
            contents: contents.into_bytes(),
            sha256,
            blob,
            protocol: PROTOCOLS[owner as usize % PROTOCOLS.len()],
            remote: format!("10.{}.{}.{}", 1 + owner % 200, owner / 200 % 256, 1 + (bits >> 16) % 3),
            at_ms,
        }
    }

    /// The part of the name that no other file has.
    pub fn reference(&self) -> String {
        reference_of(self.number)
    }

    /// The id that a state gives to the file's transfer if it receives all files in order.
    pub fn transfer_id(&self) -> TransferId {
        TransferId(self.number + 1)
    }

    /// The command of an upload. With a `ciphertext`, the state must have its key.
    pub fn store(&self, ciphertext: Option<Ciphertext>) -> Command {
        let command = Command::from(FileStored {
            account: self.account.clone(),
            path: self.path.clone(),
            blob: self.blob,
            length: self.contents.len() as u64,
            sha256: self.sha256,
            holders: HOLDERS.to_vec(),
            node: self.node(),
            protocol: self.protocol,
            remote: self.remote.clone(),
            condition: PutCondition::Any,
            started_ms: self.started_ms(),
            now_ms: self.at_ms,
        });
        match ciphertext {
            Some(_) => Command::WithContents { ciphertext, carried: None, command: EncodedCommand::new(&command) },
            None => command,
        }
    }

    /// The finished row of the transfer log, for benchmarks that need no state.
    pub fn transfer(&self) -> Transfer {
        let report = self.report();
        Transfer {
            id: self.transfer_id(),
            account: self.account.clone(),
            path: self.path.clone(),
            protocol: self.protocol,
            remote: self.remote.clone(),
            length: self.contents.len() as u64,
            sha256: self.sha256,
            blob: self.blob,
            node: self.node(),
            replicas: HOLDERS.to_vec(),
            started_ms: self.started_ms(),
            stored_ms: self.at_ms,
            ended_ms: Some(self.at_ms + SETTLED_MS),
            state: TransferState::Processed,
            event: Some(EventId(self.number + 1)),
            worker: Some((report.node, report.worker)),
            steps: vec![report],
            failure: None,
            notes: Sparse::default(),
            arrival: Sparse::default(),
            holds: Vec::new(),
        }
    }

    /// The login before the upload, and the download of the file.
    pub fn activity(&self) -> [Activity; 2] {
        let length = self.contents.len() as u64;
        let login = Activity {
            account: self.account.clone(),
            kind: ActivityKind::Login,
            protocol: self.protocol,
            remote: self.remote.clone(),
            path: String::new(),
            target: None,
            bytes: 0,
            fetched: None,
            failure: None,
            at_ms: self.started_ms() - 40,
            login: None,
            client: None,
            file: None,
        };
        let download = Activity {
            kind: ActivityKind::Download,
            path: self.path.as_str().to_owned(),
            file: Some(Box::new(
                DownloadedFile { transfer: self.transfer_id(), length, sha256: self.sha256 }.recorded(),
            )),
            bytes: length,
            fetched: Some(self.blob),
            at_ms: self.at_ms + SETTLED_MS,
            ..login.clone()
        };
        [login, download]
    }

    /// The report of the route's only step.
    pub(crate) fn report(&self) -> StepReport {
        let bits = scattered(self.number, 6);
        StepReport {
            step: 0,
            kind: "checksum".to_owned(),
            attempt: 1,
            node: HOLDERS[0],
            worker: WorkerId(1 + (bits % 16) as u32),
            started_ms: self.at_ms + 2 + (bits >> 8) % 20,
            duration_us: 200 + (bits >> 16) % 3000,
            result: StepResult::Succeeded {
                detail: format!("the checksum of {} bytes is correct", self.contents.len()),
            },
        }
    }

    fn node(&self) -> NodeId {
        HOLDERS[self.number as usize % HOLDERS.len()]
    }

    fn started_ms(&self) -> u64 {
        self.at_ms - 3 - scattered(self.number, 7) % 200
    }
}

/// The factor is odd and no multiple of five, so different numbers get different references.
fn reference_of(number: u64) -> String {
    format!("R{:010}", u128::from(number + 1) * 6_180_339_887 % 10_000_000_000)
}
