//! The commands that the protocol servers propose for partners. The ledger learns only of those that succeed.

use flotilla_model::links::{LinkMaker, LinkTerms, NewLink, NewLinkSubject};
use flotilla_model::*;

use crate::action::{FileNumber, PartnerAction, Upload, Way};
use crate::flows::{Flow, HOUR_MS, Sender, sharing_route};
use crate::rules::{Cause, Rule};
use crate::world::{World, number_of};

const FILE_BYTES: u64 = 100;
const TEMPORARY: &str = ".part";

pub(crate) fn link_terms() -> LinkTerms {
    LinkTerms { lifetime_ms: 24 * HOUR_MS, uses_max: 1, language: String::new(), note: String::new() }
}

fn path_of(text: &str) -> FilePath {
    FilePath::parse(text).unwrap()
}

pub(crate) fn is_for_delivery(path: &FilePath) -> bool {
    path.as_str().starts_with("in/") && !path.as_str().ends_with(TEMPORARY)
}

impl World {
    pub(crate) fn act_as_partner(&mut self, action: PartnerAction) {
        match action {
            PartnerAction::Upload(upload) => self.upload(upload),
            PartnerAction::Append { file, to } => self.append(file, to),
            PartnerAction::Move { file, to } => self.move_or_copy(file, path_of(to), Cause::Move),
            PartnerAction::Copy { file, to } => self.move_or_copy(file, path_of(to), Cause::Copy),
            PartnerAction::Touch(file) => self.touch(file),
            PartnerAction::Delete(file) => {
                let Some((sender, path)) = self.place_of(file) else { return };
                self.delete(sender, RemoveFile { account: sender.account(), path, expected: None });
            }
            PartnerAction::DeleteFolder(sender) => {
                let account = sender.account();
                self.delete(
                    sender,
                    RemoveFolder { account, path: path_of("in"), with_contents: true, now_ms: self.now_ms },
                );
            }
            PartnerAction::Link(file) => self.link(file),
            PartnerAction::Share(file) => self.upload_for_sharing(file),
            PartnerAction::RevokeLink => {
                if let Some(id) = self.state.grants.last().map(|(id, _)| *id) {
                    drop(self.propose(RevokeGrant { id }));
                }
            }
            PartnerAction::Look => self.download_statements(),
            PartnerAction::Collect => self.remove_files(&self.customer()),
        }
    }

    pub(crate) fn customer(&self) -> AccountName {
        format!("customer{}", self.ledger.customer_generation).parse().unwrap()
    }

    pub(crate) fn listing(&self, account: &AccountName) -> Vec<(FilePath, FileNumber)> {
        let own = self.state.files.iter().filter(|(owner, ..)| *owner == account);
        own.map(|(_, path, row)| (path, number_of(row.blob))).collect()
    }

    pub(crate) fn remove_files(&mut self, account: &AccountName) {
        for (path, _) in self.listing(account) {
            self.propose(RemoveFile { account: account.clone(), path, expected: None }).unwrap();
        }
    }

    /// The first name of a file in its sender's folders. Senders leave the copies in `out` alone, because no guard watches that folder.
    pub(crate) fn place_of(&self, file: FileNumber) -> Option<(Sender, FilePath)> {
        let sender = self.ledger.find(file)?.sender;
        let mut names = self.listing(&sender.account()).into_iter();
        names.find(|(path, found)| *found == file && !path.as_str().starts_with("out/")).map(|(path, _)| (sender, path))
    }

    fn file_at(&self, sender: Sender, path: &FilePath) -> Option<FileNumber> {
        self.state.file(&sender.account(), path).map(|row| number_of(row.blob))
    }

    fn new_file(&self, file: FileNumber, sender: Sender, path: FilePath, contents: u8) -> FileStored {
        FileStored {
            account: sender.account(),
            path,
            blob: BlobId(file.into()),
            length: FILE_BYTES,
            sha256: Sha256([contents; 32]),
            holders: vec![self.node()],
            node: self.node(),
            protocol: Protocol::Https,
            remote: "192.0.2.7".to_owned(),
            condition: PutCondition::Any,
            started_ms: self.now_ms,
            now_ms: self.now_ms,
        }
    }

    fn upload(&mut self, Upload { file, sender, path, contents, way }: Upload) {
        let first_path = if way == Way::Renamed { format!("{path}{TEMPORARY}") } else { path.to_owned() };
        let stored = self.new_file(file, sender, path_of(&first_path), contents);
        if self.store(sender, stored, way).is_err() || way != Way::Renamed {
            return;
        }
        self.collect_from_shares();
        self.move_or_copy(file, path_of(path), Cause::Move);
        // A batch has to leave its files in the folder until the schedule runs.
        let should_be_free = is_for_delivery(&path_of(path)) && self.setup.flow != Flow::Batch;
        let occupant = self.file_at(sender, &path_of(path)).filter(|occupant| *occupant != file);
        let is_queue_full = self.setup.has_lowest_limits && self.events().count() >= crate::setup::LOWEST_EVENTS_MAX;
        if should_be_free
            && !is_queue_full
            && occupant.is_some_and(|occupant| self.ledger.file(occupant).path_at_site.is_some())
        {
            self.ledger.violate(Rule::NameIsFree, file);
        }
    }

    fn append(&mut self, file: FileNumber, to: FileNumber) {
        let Some((sender, path)) = self.place_of(to) else { return };
        let beginning = self.state.file(&sender.account(), &path).unwrap();
        let stored = FileStored {
            length: beginning.length + FILE_BYTES,
            condition: PutCondition::Extends(Some(beginning.sha256)),
            ..self.new_file(file, sender, path, file)
        };
        if self.store(sender, stored, Way::Direct).is_ok() {
            self.ledger.file_mut(file).beginnings = [&self.ledger.file(to).beginnings[..], &[to]].concat();
            self.ledger.file_mut(to).owed_to.clear();
        }
    }

    fn store(&mut self, sender: Sender, stored: FileStored, way: Way) -> Result<(), Rejection> {
        let replaced = self.file_at(sender, &stored.path).filter(|_| way != Way::As2);
        let command = self.prepare_upload(&stored, way)?;
        let Outcome::FileStored { transfer, .. } = self.propose(command.clone())? else { panic!("{command:?}") };

        let file = number_of(stored.blob);
        self.ledger.add_file(file, sender, stored.sha256.0[0], transfer);
        // An imported file has no transfer.
        if way == Way::Imported {
            self.note_imported_name(file);
        } else {
            self.ledger.check_number(file);
        }
        if matches!(way, Way::Cancelled | Way::Imported) {
            self.ledger.file_mut(file).bars.insert(Rule::NoUnsentFile);
        } else if is_for_delivery(&stored.path) {
            self.ledger.note_submission(file, self.now_ms);
        }
        // A partner renames its file only after it has got the answer.
        if way != Way::Renamed {
            self.proposals.insert(file, (command, self.now_ms));
        }
        // A sender can correct a file until the schedule or the reader takes it.
        if let Some(replaced) = replaced.filter(|_| matches!(self.setup.flow, Flow::Batch | Flow::SharedUploads)) {
            self.ledger.file_mut(replaced).owed_to.clear();
        }
        Ok(())
    }

    fn link(&mut self, file: FileNumber) {
        let Some((sender, path)) = self.place_of(file) else { return };
        let account = sender.account();
        self.allow_links(sender);
        let incarnation = self.state.partners.accounts().get(&account).unwrap().incarnation();
        let link = NewLink {
            subject: NewLinkSubject::Files(vec![self.state.file(&account, &path).unwrap().subject(path)]),
            maker: LinkMaker::Login { name: account.clone(), incarnation },
            account,
            incarnation,
            recipient: "guest@example.org".to_owned(),
            terms: link_terms(),
            now_ms: self.now_ms,
        };
        drop(self.propose(AddLink(Box::new(link))));
    }

    fn upload_for_sharing(&mut self, file: FileNumber) {
        let sender = Sender::North;
        self.allow_links(sender);
        let (kind, steps) = sharing_route();
        drop(self.propose(sender.put_route(kind, steps)));
        self.upload(Upload { file, sender, path: "share/report", contents: file, way: Way::Direct });
        self.work();
    }

    fn touch(&mut self, file: FileNumber) {
        let Some((sender, path)) = self.place_of(file) else { return };
        let change = ChangeProperties {
            account: sender.account(),
            path: path.to_string(),
            client_modified_ms: Some(self.now_ms),
            properties: Vec::new(),
            now_ms: self.now_ms,
        };
        drop(self.propose(FileCommand::ChangeProperties(change)));
    }

    fn move_or_copy(&mut self, file: FileNumber, to: FilePath, cause: Cause) {
        let Some((sender, from)) = self.place_of(file).filter(|(_, from)| *from != to) else { return };
        let is_owed = is_for_delivery(&to);
        let was_for_delivery = is_for_delivery(&from);
        let ends_upload = cause == Cause::Move && from.as_str().strip_suffix(TEMPORARY) == Some(to.as_str());
        let account = sender.account();
        let replaces = Replaces::Nothing;
        let command = match cause {
            Cause::Copy => CopyEntry(CopyEntry {
                account,
                from,
                to,
                replaces,
                is_shallow: false,
                now_ms: self.now_ms,
                source_sha256: None,
            }),
            _ => MoveEntry(MoveEntry {
                account,
                from,
                to,
                replaces,
                expected: None,
                now_ms: self.now_ms,
                source_sha256: None,
            }),
        };
        if self.propose(command).is_err() {
            return;
        }
        let known = self.ledger.file_mut(file);
        known.causes.extend((!ends_upload).then_some(cause));
        match (was_for_delivery, is_owed) {
            (false, true) => self.ledger.note_submission(file, self.now_ms),
            (true, false) if cause == Cause::Move => {
                known.owed_to.clear();
                known.is_submitted = false;
            }
            _ => {}
        }
    }

    fn delete(&mut self, sender: Sender, command: FileCommand) {
        let before = self.listing(&sender.account());
        if self.propose(command).is_err() {
            return;
        }
        let after = self.listing(&sender.account());
        for (_, file) in before.into_iter().filter(|name| !after.contains(name)) {
            let known = self.ledger.file_mut(file);
            known.owed_to.clear();
            if self.setup.flow.is_guarded() && after.iter().all(|(_, other)| *other != file) {
                known.bars.insert(Rule::NoWithdrawnFile);
            }
        }
    }

    fn download_statements(&mut self) {
        for (path, file) in self.listing(&self.customer()) {
            let download = Activity {
                account: self.customer(),
                kind: ActivityKind::Download,
                protocol: Protocol::Https,
                remote: "192.0.2.8".to_owned(),
                path: path.to_string(),
                target: None,
                bytes: FILE_BYTES,
                fetched: Some(BlobId(file.into())),
                failure: None,
                at_ms: self.now_ms,
                login: None,
                client: None,
                file: None,
            };
            self.propose(RecordActivity { rows: vec![download], now_ms: self.now_ms }).unwrap();
        }
    }
}
