//! Brings a state to the bank's size with the commands that real nodes propose, so that every table and index is filled as in service.

use flotilla_model::{
    AdmitMember, Authority, ChangeEncryption, Ciphertext, Claim, Command, Complete, CreateCluster, CreateJoinToken,
    EncryptionChange, EventKind, KindPattern, MemberRole, NodeId, NodeStarted, Outcome, Password, PutAccount,
    PutKindRoute, RecordActivity, Rejection, Release, SessionId, Sha256, State, Step, WorkEnd, WorkResult,
    parameter_names,
};

use crate::file::{HOLDERS, SETTLED_MS};
use crate::{Bank, BankFile};

pub(crate) const SESSION: SessionId = SessionId(1);

impl Bank {
    /// The commands that create the cluster, its two nodes, and the accounts with their routes.
    pub fn founding(&self, password_hash: &str) -> Vec<Command> {
        let now_ms = self.founded_ms();
        let mut parameters = flotilla_config::parameters::defaults();
        parameters.push((parameter_names::QUOTED_KEYS_FROM.to_owned(), "0".to_owned()));
        parameters.push((parameter_names::FORMATS.to_owned(), Release::newest().to_string()));
        let create = CreateCluster { id: u128::from(self.end_ms) + 1, name: "bank".to_owned(), parameters, now_ms };
        let mut commands = vec![Command::Tick { now_ms }, Command::Members(create)];
        commands.extend(HOLDERS.into_iter().flat_map(|node| joining(node, now_ms)));
        let kind = KindPattern::parse(EventKind::FILE_RECEIVED).expect("the kind is a pattern");
        for account in (0..self.accounts).map(|number| self.account(number)) {
            let password = Some(Password::Hash(password_hash.to_owned()));
            let put = PutAccount { password, ..PutAccount::new(account.clone(), now_ms) };
            commands.push(Command::Partners(PutAccount(put)));
            commands.push(Command::Routes(PutKindRoute {
                account,
                kind: kind.clone(),
                steps: vec![Step::Checksum { reads_file: true }],
                lane: None,
                priority: None,
                expected_version: None,
            }));
        }
        commands
    }
}

fn joining(node: NodeId, now_ms: u64) -> Vec<Command> {
    let name = format!("node-{node}.invalid");
    let mesh_address = format!("{name}:44431");
    let admin_url = format!("https://{name}:8444");
    let transfer_url = format!("https://{name}:8443");
    let token = (node != HOLDERS[0]).then_some(Sha256([node.0 as u8; 32]));
    let invite = |secret_hash| {
        Command::Members(CreateJoinToken {
            secret_hash,
            expires_ms: now_ms + 1000,
            created_by: "admin".to_owned(),
            now_ms,
            host: None,
        })
    };
    let admit = AdmitMember {
        token,
        authority: Authority {
            fingerprint: name.clone(),
            certificate_pem: String::new(),
            node: None,
            added_ms: now_ms,
        },
        name,
        role: MemberRole::Full,
        mesh_address: mesh_address.clone(),
        admin_url: admin_url.clone(),
        transfer_url: transfer_url.clone(),
        zone: None,
        now_ms,
    };
    let version = env!("CARGO_PKG_VERSION").to_owned();
    let started = NodeStarted { node, session: SESSION, version, mesh_address, admin_url, transfer_url, now_ms };
    let joined = [Command::Members(AdmitMember(admit)), Command::Members(NodeStarted(started))];
    token.map(invite).into_iter().chain(joined).collect()
}

/// A cluster without nodes, disks or a log.
pub struct Simulation {
    pub state: State,
}

impl Simulation {
    /// `data_key` adds the key of the files' ciphertexts.
    pub fn new(bank: &Bank, password_hash: &str, data_key: Option<EncryptionChange>) -> Result<Self, Rejection> {
        let mut state = State::default();
        let key = data_key.map(|change| Command::Encryption(ChangeEncryption { change, now_ms: bank.founded_ms() }));
        for command in bank.founding(password_hash).into_iter().chain(key) {
            state.apply(&command)?;
        }
        Ok(Self { state })
    }

    /// Stores the next [`Bank::BURST`] files, runs their routes, and records their logins and downloads.
    pub fn receive(&mut self, files: &[(BankFile, Option<Ciphertext>)]) -> Result<(), Rejection> {
        let (Some((first, _)), Some((last, _))) = (files.first(), files.last()) else { return Ok(()) };
        let node = HOLDERS[0];
        let now_ms = last.at_ms + SETTLED_MS;
        self.state.apply(&Command::Tick { now_ms: first.at_ms })?;
        let mut results = Vec::with_capacity(files.len());
        for (file, ciphertext) in files {
            let Outcome::FileStored { event: Some(event), .. } = self.state.apply(&file.store(*ciphertext))? else {
                return Err(Rejection::ConditionFailed);
            };
            let report = file.report();
            results.push(WorkResult {
                event,
                attempt: 1,
                worker: report.worker,
                steps: vec![report],
                end: WorkEnd::Done,
            });
        }
        // Events with the same ordering key are claimed one after the other.
        while !results.is_empty() {
            let claim = Claim { node, session: SESSION, count: results.len() as u32, steal_after_ms: 0, now_ms };
            let leases = match self.state.apply(&Command::Queue(claim))? {
                Outcome::Claimed { leases, .. } if !leases.is_empty() => leases,
                _ => return Err(Rejection::ConditionFailed),
            };
            let claimed = results.extract_if(.., |result| leases.contains(&(result.event, result.attempt))).collect();
            self.state.apply(&Command::Queue(Complete { node, session: SESSION, results: claimed, now_ms }))?;
        }
        let rows = files.iter().flat_map(|(file, _)| file.activity()).collect();
        self.state.apply(&Command::Tracking(RecordActivity { rows, now_ms })).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_receives_the_files_has_the_rows_that_they_describe() {
        let bank = Bank::of_files(3 * Bank::BURST, 1_800_000_000_000);
        let mut simulation = Simulation::new(&bank, "$argon2id$", None).unwrap();
        let files: Vec<_> = (0..bank.files).map(|number| (bank.file(number), None)).collect();
        files.chunks(Bank::BURST as usize).for_each(|burst| simulation.receive(burst).unwrap());
        let state = &simulation.state;
        state.check_invariants().unwrap();
        assert_eq!(state.files.len() as u64, bank.files);
        // The earlier bursts are older than the activity that a state keeps.
        let recent = files[2 * Bank::BURST as usize..].iter().flat_map(|(file, _)| file.activity());
        assert_eq!(state.tracking.activity().values().cloned().collect::<Vec<_>>(), recent.collect::<Vec<_>>());
        assert!(state.clock_ms() <= bank.end_ms);
        for (file, _) in &files {
            let row = state.transfers.get(&file.transfer_id()).unwrap();
            let notes = row.notes.clone();
            assert_eq!(*row, flotilla_model::Transfer { ended_ms: row.ended_ms, notes, ..file.transfer() });
        }
    }
}
