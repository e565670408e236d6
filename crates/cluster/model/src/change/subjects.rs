//! The subject of each command that a user can propose: its name, its fields in one state, and the partners that it belongs to.

use serde_json::Value;

use super::brief::{brief, of_node};
use super::partners::Owners;
use super::rows::{self, Row};
use super::secrets::without_secrets;
use super::{Fields, events, values};
use crate::approvals::ApprovalChange;
use crate::command::Command;
use crate::encryption::EncryptionChange;
use crate::expectations::ExpectationOwner;
use crate::integrations::Integration;
use crate::members::Member;
use crate::names::{AccountName, KindPattern};
use crate::partners::{SshAccessChange, SshKey};
use crate::routes::SharedRouteChange;
use crate::sealed::Sealed;
use crate::state::State;
use crate::{
    AddAdministratorCertificate, AdmitMember, CancelUpload, ChangeAcmeCertificate, ChangeAuditLog, ChangeEncryption,
    ChangeErasure, ChangeEvents, ChangeReserve, ChangeSharedRoutes, ChangeSshAccess, ChangeSshHostKeys,
    ConfirmSecondFactor, CreateApiToken, CreateJoinToken, DistrustAuthority, EndLoginSession, EndPartnerSession,
    EndQuarantine, EnrolSecondFactor, FinishRotation, FireSchedule, MoveMember, OpenLoginSession, ParameterChange,
    ParameterChanges, PutAccount, PutAdministrator, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup,
    RecordOperation, RemoveAccount, RemoveAdministrator, RemoveAdministratorCertificate, RemoveExpectation, RemoveFile,
    RemoveIntegration, RemoveMember, RemovePartnerGroup, RemoveSecondFactor, ReplaceAuthority, RestoreLateFiles,
    ResubmitTransfer, RevokeApiToken, RevokeCertificate, RotateSecret, SetAdministratorEnabled, SetLane,
    SetMemberLeaving, SetMemberZone, SetParameters, SetTransactionManager, TrustAuthority, UnlockAdministrator,
};

/// The subject of a command in one state.
pub(crate) struct Subject {
    pub(super) name: String,
    /// `None` if the subject does not exist.
    pub(super) fields: Option<Fields>,
    /// The state in a few words, for the subjects that have such words.
    words: Option<Option<String>>,
    pub(super) owners: Owners,
    /// A field that gets another value each time the same request is made.
    drawn: Option<&'static str>,
}

impl Subject {
    pub(super) fn new(name: impl ToString, row: Option<Row>) -> Self {
        let name = name.to_string();
        let fields = row.map(|row| row.0);
        Self { name, fields, words: None, owners: Owners::default(), drawn: None }
    }

    pub(super) fn of(self, owners: Owners) -> Self {
        Self { owners, ..self }
    }

    pub(super) fn drawing(self, field: &'static str) -> Self {
        Self { drawn: Some(field), ..self }
    }

    /// The whole state as one text.
    pub(super) fn summary(&self) -> Option<String> {
        match &self.words {
            Some(words) => words.as_deref().map(|words| without_secrets(words).into_owned()),
            None => self.fields.as_ref().map(values::summary),
        }
    }

    /// The values by which four eyes recognises a stale or a repeated request. They include secrets, so only their hash may be kept.
    pub(crate) fn guarded_values(mut self) -> String {
        if let Some((fields, drawn)) = self.fields.as_mut().zip(self.drawn) {
            fields.remove(drawn);
        }
        Value::from(self.fields).to_string()
    }

    /// `None` for a command that no user can propose.
    pub(crate) fn of_command(state: &State, command: &Command) -> Option<Self> {
        let lookup = Lookup { state, command };
        lookup.of_partners().or_else(|| lookup.of_administrators()).or_else(|| lookup.of_cluster())
    }
}

struct Lookup<'a> {
    state: &'a State,
    command: &'a Command,
}

impl Lookup<'_> {
    /// A subject with its own fields, whose audit rows have a few words as `before` and `after`.
    fn brief_with(&self, name: impl ToString, row: Option<Row>) -> Subject {
        Subject { words: Some(brief(self.state, self.command)), ..Subject::new(name, row) }
    }

    /// A subject that has nothing but its state.
    fn brief(&self, name: impl ToString) -> Subject {
        self.brief_with(name, brief(self.state, self.command).map(|words| Row::default().with("state", words)))
    }

    fn second_factor(&self, owner: &str, secret: Option<&Sealed>) -> Subject {
        let row = brief(self.state, self.command)
            .map(|words| Row::default().with("state", words).with_secret("secret", secret));
        self.brief_with(format!("the second factor of {owner}"), row).drawing("secret")
    }

    fn administrator(&self, name: &AccountName) -> Subject {
        let row = self.state.administrators.get(name);
        let accounts =
            self.state.administrators.delegations().get(name).into_iter().flat_map(|row| row.accounts.iter().cloned());
        let subject =
            Subject::new(format!("administrator {name}"), row.map(|row| rows::administrator(self.state, row)));
        subject.of(Owners { groups: self.state.administrators.delegated_groups(name), ..Owners::accounts(accounts) })
    }

    fn route(&self, account: &AccountName, kind: &KindPattern) -> Subject {
        let name = match kind.schedule_name() {
            Some(name) => format!("schedule {name} of {account}"),
            None => format!("route {} of {account}", kind.as_str()),
        };
        Subject::new(name, rows::own_route(self.state, account, kind)).of(Owners::account(account))
    }

    fn members(&self, member: Option<&Member>) -> Subject {
        let except = ["session", "version", "joined_ms", "changed_ms", "filling_since_ms", "leaving", "stopped_tm"];
        // A report holds a number that is too large for a JSON value.
        let member = member.map(|row| Row::of(Member { reserve_report: None, ..row.clone() }, &except).0);
        let row = Row::default().with("order", brief(self.state, self.command)).with("member", member);
        self.brief_with("the members", Some(row))
    }

    /// Partners, their files and their routes. One match.
    fn of_partners(&self) -> Option<Subject> {
        use Command as C;
        let state = self.state;
        Some(match self.command {
            C::Partners(
                PutAccount(crate::PutAccount { name, login: Some(crate::LoginOf { account, .. }), .. })
                | crate::RemoveLogin { account, name },
            ) => {
                let is_removal = matches!(self.command, C::Partners(crate::RemoveLogin { .. }));
                let row = state.partners.further_logins().get(name).filter(|row| row.owner() == account);
                let row = row.map(|row| rows::login(state, row, is_removal));
                Subject::new(format!("login {name} of {account}"), row).of(Owners::account(account))
            }
            C::Partners(PutAccount(crate::PutAccount { name, .. })) => Subject::new(
                format!("account {name}"),
                state.partners.accounts().get(name).map(|row| rows::account(state, row)),
            )
            .of(Owners::account(name)),
            C::Partners(RemoveAccount { name }) => {
                let row = state.partners.accounts().get(name).map(|row| rows::account_and_belongings(state, row));
                Subject::new(format!("account {name}"), row).of(Owners::account(name))
            }
            C::Partners(PutPartnerGroup(crate::PutPartnerGroup { name, .. })) => Subject::new(
                format!("group {name}"),
                state.partners.groups().get(name).map(|row| rows::group(state, row)),
            )
            .of(Owners::group(name)),
            C::Partners(RemovePartnerGroup { name, .. }) => {
                let expectations = rows::expectation_names(state, ExpectationOwner::Group(name.clone()));
                let row = state
                    .partners
                    .groups()
                    .get(name)
                    .map(|row| rows::group(state, row).with("expectations", expectations));
                Subject::new(format!("group {name}"), row)
            }
            C::Partners(ChangeSshAccess {
                account,
                change: SshAccessChange::PutKey(SshKey { fingerprint, .. }) | SshAccessChange::RemoveKey { fingerprint },
                ..
            }) => {
                let key = state.partners.ssh_keys().get(&(account.clone(), fingerprint.clone()));
                let row = key.map(|key| Row::of(key, &["public", "added_by", "added_ms", "used_ms"]));
                Subject::new(format!("SSH key {fingerprint} of {account}"), row).of(Owners::of_login(state, account))
            }
            C::Partners(ChangeSshAccess { account, .. }) => {
                let secret = state.partners.second_factors().get(account).map(|factor| &factor.secret);
                self.second_factor(&format!("the partner {account}"), secret).of(Owners::of_login(state, account))
            }
            C::Routes(PutKindRoute { account, kind, .. }) => self.route(account, kind),
            C::Routes(ChangeSharedRoutes {
                change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
                ..
            }) => {
                let row = state.routes.shared_routes().get(kind);
                Subject::new(kind.shared_in_words(), row.map(rows::shared_route))
                    .of(row.map(Owners::of_shared_route).unwrap_or_default())
            }
            C::Grants(command) => return super::grants::subject(state, command),
            C::Recovery(crate::SetCounter(crate::recovery::CounterCorrection { account, pattern, .. })) => {
                // The number is among the details, because each file would otherwise outdate a request for an approval.
                let owners = Owners::accounts([account.clone()]);
                Subject::new(format!("the counter {pattern} of {account}"), Some(Row::default())).of(owners)
            }
            C::Guards(crate::SetGuardSeries { key, .. }) => {
                let row = state.guards.series().get(key).map(|row| {
                    let numbers =
                        Row::default().with("next number", row.next_number()).with("gaps", row.gaps_in_words());
                    numbers.with("usual size", row.usual_size())
                });
                Subject::new(format!("the guards of {key}"), row).of(Owners::accounts(key.memory.account().cloned()))
            }
            C::Routes(FireSchedule { account, kind, .. }) => Subject { fields: None, ..self.route(account, kind) },
            C::Expectations(PutExpectation { key, .. } | RemoveExpectation { key, .. }) => {
                let row =
                    state.expectations.get(key).map(|row| Row::of(row, &["version", "first_version", "changed_ms"]));
                Subject::new(format!("expectation {key}"), row).of(Owners::of_expectation(&key.owner))
            }
            C::Integrations(PutIntegration { name, .. } | RemoveIntegration { name, .. }) => {
                let stored = state.integrations.get(name);
                let row = stored.map(rows::integration);
                let is_partner = stored.is_some_and(|row| row.kind == Integration::AS2_PARTNER);
                let account = row.as_ref().filter(|_| is_partner).and_then(|row| row.0.get("account")?.as_str());
                let owners = Owners::accounts(account.and_then(|name| AccountName::parse(name).ok()));
                Subject::new(format!("{} {name}", stored.map_or("integration", |row| &row.kind)), row).of(owners)
            }
            C::Queue(ChangeEvents { events, action, .. }) => {
                Subject::new(events::name_of(events), events::decided_holds(state, events, action))
            }
            C::Files(RemoveFile { account, path, .. }) => {
                self.brief(format!("file {path} of {account}")).of(Owners::of_paths(state, account, &[path]))
            }
            C::Files(crate::MakeFolder { account, path, .. }) => {
                Subject::new(format!("folder {path} of {account}"), None).of(Owners::of_paths(state, account, &[path]))
            }
            C::Files(crate::MoveEntry(crate::MoveEntry { account, from, to, .. })) => {
                // A request for approval is stale if either name gets other contents.
                let at = |path: &crate::FilePath| match state.stored_entry(account, path.as_str())? {
                    crate::files::Entry::File(file) => Some(format!("{} bytes, SHA-256 {}", file.length, file.sha256)),
                    crate::files::Entry::Folder(folder) => {
                        Some(format!("a folder with {} files", folder.usage().files))
                    }
                };
                let row = Row::default().with(&format!("/{from}"), at(from)).with(&format!("/{to}"), at(to));
                Subject::new(format!("the files of {account}"), Some(row)).of(Owners::of_paths(
                    state,
                    account,
                    &[from, to],
                ))
            }
            C::Migration(crate::BeginImport { sources, .. }) => {
                let accounts = sources.iter().map(|(account, _)| account.clone());
                Subject::new("the import of files", None).of(Owners::accounts(accounts))
            }
            C::Migration(crate::EndImport { account, .. }) => {
                Subject::new(format!("the import into {account}"), None).of(Owners::account(account))
            }
            C::Migration(crate::ResetPasswordTrials { login }) => {
                Subject::new(format!("the attempts of {login} at the old server"), None)
                    .of(Owners::of_login(state, login))
            }
            C::Uploads(CancelUpload { account, id }) => {
                self.brief(format!("upload {id} of {account}")).of(Owners::account(account))
            }
            C::Queue(ResubmitTransfer { transfer, recorded, now_ms, .. }) => {
                let mut archived = state.archive.of_transfer(*transfer).map(|(_, row)| row);
                let account = state.transfers.get(transfer).or(recorded.as_deref()).map(|row| &row.account);
                let account = account.or_else(|| Some(&archived.next()?.account)).cloned();
                // A request for approval is stale after a further delivery.
                let last = state.archive.of_transfer(*transfer).next_back().map(|(number, _)| number);
                let row = Row::default().with("state", brief(state, self.command)).with("last archived file", last);
                let is_outdated =
                    recorded.as_deref().is_some_and(|one| super::resubmissions::may_be_outdated(state, one, *now_ms));
                let row = row.with("changed in the history", is_outdated.then_some("perhaps"));
                let row = Some(row).filter(|row| !row.0.is_empty());
                self.brief_with(format!("transfer {transfer}"), row).of(Owners::accounts(account))
            }
            C::Files(crate::RemoveArchivedFiles { files }) => match files {
                crate::ArchiveSelection::One(number) => {
                    let row = state.archive.get(number);
                    let fields = row.map(|row| {
                        let to = row.delivery().map(|delivery| delivery.destination.to_string());
                        let file = Row::default().with("account", &row.account).with("path", &row.path);
                        file.with("sent to", to).with("bytes", row.length).with("sha256", row.sha256.to_string())
                    });
                    Subject::new(files.in_words(), fields).of(Owners::accounts(row.map(|row| row.account.clone())))
                }
                crate::ArchiveSelection::OfAccount { account, .. }
                | crate::ArchiveSelection::WithDeliveries { account, .. } => {
                    Subject::new(files.in_words(), None).of(Owners::account(account))
                }
            },
            C::Contents(crate::RemoveUnavailable { reference }) => super::contents::subject(state, *reference),
            C::History(command) => return super::records::subject(state, command),
            C::Files(EndQuarantine { blob, .. }) => {
                let account = state.files.quarantine().get(blob).map(|row| row.original.account.clone());
                self.brief(format!("file {blob} in the quarantine")).of(Owners::accounts(account))
            }
            C::Partners(EndPartnerSession { id }) => {
                let account =
                    state.partners.sessions().get(id).map(|row| state.partners.account_of(&row.account).clone());
                self.brief(format!("session {id}")).of(Owners::accounts(account))
            }
            C::Recovery(RestoreLateFiles { cluster, changes, .. }) => {
                let accounts = changes.file_changes().map(|(_, account, _)| account.clone());
                Subject::new(format!("the late files of cluster {cluster:032x}"), None).of(Owners::accounts(accounts))
            }
            _ => return None,
        })
    }

    /// Administrators and their credentials. One match.
    fn of_administrators(&self) -> Option<Subject> {
        use Command as C;
        let state = self.state;
        Some(match self.command {
            C::Administrators(
                PutAdministrator { name, .. } | SetAdministratorEnabled { name, .. } | RemoveAdministrator { name },
            ) => self.administrator(name),
            C::Administrators(UnlockAdministrator { name }) => self.brief(format!("the failed logins of {name}")),
            C::Administrators(
                EnrolSecondFactor { name, .. } | ConfirmSecondFactor { name, .. } | RemoveSecondFactor { name },
            ) => {
                let secret = state.administrators.second_factors().get(name).map(|factor| &factor.secret);
                self.second_factor(&format!("the administrator {name}"), secret)
            }
            C::Administrators(CreateApiToken(CreateApiToken { name, .. }) | RevokeApiToken { name }) => {
                let row = state.administrators.api_token(name).map(|token| Row::of(token, &["name", "created_ms"]));
                Subject::new(format!("API token {name}"), row).drawing("expires_at")
            }
            C::Administrators(
                AddAdministratorCertificate(AddAdministratorCertificate { fingerprint, .. })
                | RemoveAdministratorCertificate { fingerprint, .. },
            ) => {
                let row = state.administrators.certificates().get(fingerprint).map(|row| Row::of(row, &["created_ms"]));
                self.brief_with(format!("client certificate {fingerprint}"), row)
            }
            C::Administrators(OpenLoginSession(crate::OpenLoginSession { id, .. }) | EndLoginSession { id }) => self
                .brief_with(
                    format!("session {id}"),
                    state.administrators.login_sessions().get(id).map(|row| Row::of(row, &["created_ms"])),
                ),
            C::ChangeApprovals(ApprovalChange::SetPolicy(_)) => {
                let policy = state.approvals.policy();
                self.brief_with("four eyes", Some(Row::of(policy, &[]).with("enabled", policy.is_some())))
            }
            _ => return None,
        })
    }

    /// The cluster, its parameters and its keys. One match.
    fn of_cluster(&self) -> Option<Subject> {
        use Command as C;
        let state = self.state;
        let value =
            |name: &str, node| state.parameters.get(&(name.to_owned(), node)).map(|row| Value::from(&*row.value));
        Some(match self.command {
            C::Parameters(SetParameters {
                changes: ParameterChanges::One(ParameterChange { name, node, .. }), ..
            }) => {
                let row = Row(value(name, *node).map(|value| ("value".to_owned(), value)).into_iter().collect());
                self.brief_with(format!("parameter {}", of_node(name, *node)), Some(row))
            }
            C::Parameters(SetParameters { changes: ParameterChanges::Import(changes), .. }) => {
                let values =
                    changes.iter().filter_map(|it| Some((of_node(&it.name, it.node), value(&it.name, it.node)?)));
                Subject::new("the parameters", Some(Row(values.collect())))
            }
            C::Members(CreateJoinToken { secret_hash, .. }) => {
                let row = state.members.join_tokens().get(secret_hash).map(|token| Row::of(token, &["created_ms"]));
                Subject::new("a join token", row).drawing("expires_at")
            }
            C::Members(AdmitMember(member)) => {
                self.members(state.members.values().find(|row| row.mesh_address == member.mesh_address))
            }
            C::Members(RemoveMember { node, .. }) => self.members(state.members.get(node)),
            C::Members(MoveMember { .. }) => self.members(None),
            C::Members(SetMemberZone { node, .. }) => {
                let rules = if state.members.spans_zones() { "on" } else { "off" };
                let row = Row::default().with("zone", state.members.zone_of(*node)).with("zone rules", rules);
                self.brief_with(format!("node {node}"), Some(row))
            }
            C::Members(SetMemberLeaving { node, .. }) => self.brief(format!("node {node}")),
            C::Members(SetTransactionManager { .. }) => self.brief("the Transaction Managers"),
            C::Integrations(crate::PauseSite { name, .. }) => self.brief(format!("integration {name}")),
            C::Queue(SetLane { lane, .. }) => {
                let row = state.queue.lane(lane).map(|(_, row)| Row::of(row, &["name", "totals"]));
                self.brief_with(format!("lane {lane}"), row)
            }
            C::Members(ChangeReserve { .. }) => self.brief("the hand-over to a reserve"),
            C::Trust(
                TrustAuthority { authority: crate::Authority { fingerprint, .. } }
                | ReplaceAuthority { authority: crate::Authority { fingerprint, .. }, .. }
                | DistrustAuthority { fingerprint, .. },
            ) => {
                let row = state.trust.authorities().get(fingerprint).map(|row| Row::of(row, &["added_ms"]));
                self.brief_with(format!("CA {fingerprint}"), row)
            }
            C::Trust(RevokeCertificate { serial, .. }) => {
                let row = state.trust.revocations().get(serial).map(|row| Row::of(row, &["revoked_ms"]));
                self.brief_with(format!("the revocation of certificate {serial}"), row)
            }
            C::Trust(ChangeAcmeCertificate { alias, .. }) => {
                let row = state.trust.acme_certificates().get(alias).map(|row| rows::acme(&row.settings));
                Subject::new(format!("ACME certificate {alias}"), row)
            }
            C::Trust(ChangeSshHostKeys { .. }) => {
                let keys = state.trust.ssh_host_keys().values();
                let row = keys.fold(Row::default(), |row, key| row.with(&key.algorithm, &key.fingerprint));
                self.brief_with("the SSH host keys", Some(row))
            }
            C::Audit(ChangeAuditLog { .. }) => self.brief_with(
                "the audit log's key",
                Some(Row::default().with("fingerprint", brief(state, self.command))),
            ),
            C::Trust(RotateSecret { .. } | FinishRotation { .. }) => self.brief("the rotation of the cluster secret"),
            C::Encryption(ChangeEncryption {
                change: EncryptionChange::AddKey { number, .. } | EncryptionChange::RetireKey { number },
                ..
            }) => {
                let words = |key: &crate::DataKeyRow| if key.retirement.is_some() { "retiring" } else { "in use" };
                let row = state.encryption.data_keys().get(number).map(|key| Row::default().with("state", words(key)));
                Subject::new(format!("data key {number}"), row)
            }
            C::Encryption(ChangeErasure { .. }) => Subject::new("the erasure of deleted data", None),
            C::Audit(RecordOperation { operation, subject, .. }) => {
                Subject::new(if subject.is_empty() { operation } else { subject }, None)
            }
            _ => return None,
        })
    }
}
