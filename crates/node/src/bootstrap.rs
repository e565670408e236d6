//! The initial commands of a new cluster. `init` saves them, and the first node commits them as one entry when it starts.

use anyhow::{Context, Result, bail};
use flotilla_consensus::{Consensus, PeerAddress};
use flotilla_model::{AccountName, AdministratorRole, AdmitMember, Command, Password};
use serde::{Deserialize, Serialize};

use crate::data_dir::DataDir;

/// A command as `bootstrap.json` holds it. The file has a type of its own, because another release may be the one that reads it.
#[derive(Serialize, Deserialize)]
pub(crate) enum FirstCommand {
    CreateCluster {
        id: u128,
        name: String,
        parameters: Vec<(String, String)>,
        now_ms: u64,
    },
    AdmitMember(AdmitMember),
    PutAdministrator {
        name: AccountName,
        password_hash: String,
        role: AdministratorRole,
        must_change_password: bool,
        now_ms: u64,
    },
}

impl From<FirstCommand> for Command {
    fn from(command: FirstCommand) -> Self {
        match command {
            FirstCommand::CreateCluster { id, name, parameters, now_ms } => {
                Self::CreateCluster { id, name, parameters, now_ms }
            }
            FirstCommand::AdmitMember(command) => Self::AdmitMember(command),
            FirstCommand::PutAdministrator { name, password_hash, role, must_change_password, now_ms } => {
                let password = Some(Password::Hash(password_hash));
                Self::PutAdministrator { name, password, role: Some(role), must_change_password, now_ms }
            }
        }
    }
}

/// Creates the cluster if `init` has prepared one. If this is interrupted at any point, the next start resumes it.
pub(crate) async fn make_cluster(dir: &DataDir, consensus: &Consensus, address: PeerAddress) -> Result<()> {
    let Some(commands) = dir.read_json::<Vec<FirstCommand>>(&dir.bootstrap_file())? else { return Ok(()) };
    let commands: Vec<Command> = commands.into_iter().map(Command::from).collect();
    if !consensus.is_initialized().await? {
        consensus.initialize(address).await.context("the cluster cannot be created")?;
    }
    let view = consensus.linearizable_view().await.context("the new cluster has no primary")?;
    if view.state.cluster().id == 0 {
        let applied = consensus.propose_many(&commands).await.context("the cluster cannot be created")?;
        if let Some(rejection) = applied.into_iter().find_map(|one| one.outcome.err()) {
            bail!("the cluster cannot be created: {rejection}");
        }
    }
    // The commands are committed, so the file, which contains the hash of the initial password, is no longer needed.
    Ok(dir.remove(&dir.bootstrap_file())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_administrator_in_the_file_keeps_its_format() {
        let json = r#"{"PutAdministrator":{"name":"admin","password_hash":"$argon2id$","role":"administrator","must_change_password":true,"now_ms":7}}"#;
        let first: FirstCommand = serde_json::from_str(json).unwrap();
        assert_eq!(serde_json::to_string(&first).unwrap(), json);
        let Command::PutAdministrator { password, role, .. } = first.into() else { panic!("another command") };
        assert_eq!(
            (password, role),
            (Some(Password::Hash("$argon2id$".to_owned())), Some(AdministratorRole::Administrator))
        );
    }
}
