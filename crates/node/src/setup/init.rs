//! Creates the first node of a cluster: its secret, CA, certificate, first administrator and initial log commands.

use flotilla_client::{LocalToken, LocalTokenError};
use flotilla_clock::now_ms;
use flotilla_credentials::{CredentialError, Limits, Passwords, check_password, random_bytes, random_password};
use flotilla_model::{
    AccountName, AdministratorRole, AdmitMember, Authority, MemberRole, NameError, NodeId, Release, parameter_names,
};
use flotilla_pki::{ClusterSecret, SecretError, StoreError};
use zeroize::Zeroizing;

use super::NodeLocation;
use super::preflight::{self, Obstacles};
use super::trust::{CLUSTER_ALIAS, TrustError, load_or_make_authority, store_trust};
use crate::bootstrap::FirstCommand;
use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::root_key::{Protection, RootKeyError};

/// The settings with which `init` creates a cluster and its first node.
#[derive(Clone)]
pub struct InitOptions {
    pub place: NodeLocation,
    pub cluster_name: String,
    pub administrator: String,
    /// The administrator's first password. Without one, `init` generates it.
    pub password: Option<Zeroizing<String>>,
    /// Whether the cluster encrypts what it stores from the start.
    pub encrypts: bool,
}

/// The result of `init`. The password is shown once and never stored.
#[derive(Clone, Debug)]
pub struct InitReport {
    pub node: NodeId,
    pub cluster_id: String,
    pub administrator: String,
    /// `None` if the options contained the password.
    pub password: Option<String>,
    pub secret_fingerprint: String,
    pub authority_fingerprint: String,
    pub config_file: std::path::PathBuf,
    pub admin_url: String,
    pub transfer_url: String,
}

/// Why `init` failed.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    #[error("--name: {0}")]
    Name(flotilla_config::Mismatch),
    #[error(transparent)]
    Obstacles(#[from] Obstacles),
    #[error("--admin: {0}")]
    Administrator(#[from] NameError),
    #[error("--admin-password-file: {0}")]
    GivenPassword(CredentialError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Password(#[from] CredentialError),
    #[error(transparent)]
    LocalToken(#[from] LocalTokenError),
    #[error("the system's random number generator failed")]
    Random,
}

impl InitOptions {
    /// Checks all that does not depend on the host, and returns the administrator's name.
    pub(super) fn check(&self) -> Result<AccountName, InitError> {
        self.place.check().map_err(InitError::Name)?;
        self.password
            .as_deref()
            .map_or(Ok(()), |password| check_password(password))
            .map_err(InitError::GivenPassword)?;
        Ok(AccountName::parse(&self.administrator)?)
    }
}

/// A non-zero random 128-bit number.
pub(crate) fn random_number() -> Option<u128> {
    random_bytes().ok().map(u128::from_le_bytes).filter(|number| *number != 0)
}

/// Creates the first node. Reuses any secret and CA already in the folder, whether imported manually or left by an interrupted `init`.
pub async fn init(options: &InitOptions) -> Result<InitReport, InitError> {
    let administrator = options.check()?;
    let place = &preflight::look_at_place(&options.place).await?;
    let dir = DataDir::create(&place.dir)?;
    let store = Protection::of_new_node(&dir, place.root_key.as_ref())?.apply()?;
    let secret = match store.find_secrets()? {
        Some(secrets) => secrets.current().clone(),
        None => {
            let made = ClusterSecret::generate()?;
            store.save_secrets(&made, None)?;
            made
        }
    };
    let authority = load_or_make_authority(&store, place)?;
    store_trust(&store, &secret, &authority, place, 1, CLUSTER_ALIAS, &[])?;

    let cluster_id = random_number().ok_or(InitError::Random)?;
    let password = match &options.password {
        Some(given) => given.clone(),
        None => Zeroizing::new(random_password()?),
    };
    let password_hash = Passwords::new(Limits::default())?.hash(&password).await?;
    let authority_fingerprint = authority.fingerprint().to_string();
    let mut commands = first_commands(options, cluster_id, &authority);
    commands.push(FirstCommand::PutAdministrator {
        name: administrator,
        password_hash,
        role: AdministratorRole::Administrator,
        must_change_password: true,
        now_ms: now_ms(),
    });
    commands.extend(options.encrypts.then(|| FirstCommand::AddDataKey { now_ms: now_ms() }));
    commands.extend(place.zone.clone().map(|zone| FirstCommand::SetZone { zone, now_ms: now_ms() }));
    dir.write_json(&dir.bootstrap_file(), &commands)?;
    LocalToken::load_or_create(dir.root())?;
    let identity = Identity {
        format_version: Identity::FORMAT_VERSION,
        cluster_id: format!("{cluster_id:032x}"),
        cluster_name: options.cluster_name.clone(),
        node: NodeId(1),
        seeds: Vec::new(),
    };
    dir.write_json(&dir.identity_file(), &identity)?;
    // Write the node file last, because it marks the node as complete.
    dir.write(&dir.config_file(), place.node_file().as_bytes())?;
    Ok(InitReport {
        node: NodeId(1),
        cluster_id: identity.cluster_id,
        administrator: options.administrator.clone(),
        password: options.password.is_none().then(|| password.to_string()),
        secret_fingerprint: secret.fingerprint(),
        authority_fingerprint,
        config_file: dir.config_file(),
        admin_url: place.admin_url(),
        transfer_url: place.transfer_url(),
    })
}

fn first_commands(options: &InitOptions, cluster_id: u128, authority: &flotilla_pki::Authority) -> Vec<FirstCommand> {
    let now_ms = now_ms();
    let mut parameters = flotilla_config::parameters::of_new_cluster();
    parameters.push((parameter_names::QUOTED_KEYS_FROM.to_owned(), "0".to_owned()));
    parameters.push((parameter_names::FORMATS.to_owned(), Release::newest().to_string()));
    vec![
        FirstCommand::CreateCluster { id: cluster_id, name: options.cluster_name.clone(), parameters, now_ms },
        FirstCommand::AdmitMember(AdmitMember {
            token: None,
            name: options.place.name.clone(),
            role: MemberRole::Full,
            mesh_address: options.place.mesh_address(),
            admin_url: options.place.admin_url(),
            transfer_url: options.place.transfer_url(),
            authority: Authority {
                fingerprint: authority.fingerprint().to_string(),
                certificate_pem: authority.certificate_pem(),
                node: None,
                added_ms: now_ms,
            },
            zone: None,
            now_ms,
        }),
    ]
}
