//! The node's stored and active cluster secrets, for the rotation.

use anyhow::{Result, bail};
use flotilla_actors::ports::{PortError, SecretStore};
use flotilla_api::{AUDIT_KEY_CONTEXT, acme_context, second_factor_context};
use flotilla_clock::now_ms;
use flotilla_integration_core::secret_context;
use flotilla_model::{
    AcmeChange, AuditChange, ChangeAcmeCertificate, ChangeAuditLog, ChangeEncryption, ChangeSharedRoutes,
    ChangeSshAccess, ChangeSshHostKeys, Command, DataKeyRow, EncryptionChange, EventKind, KindPattern, PutKindRoute,
    Route, SealIntegration, SealSecondFactor, Sealed, SecretRotation, SharedRouteChange, SshAccessChange,
    SshHostKeyChange, State, Step, Webhook,
};
use flotilla_pki::{ClusterSecret, Purpose, SecretHandle, SecretSet, Store};
use flotilla_routes::WEBHOOK_KEY_CONTEXT;
use flotilla_ssh_keys::{host_key_context, partner_factor_context};
use futures::future::BoxFuture;

use super::{SecretSource, in_store};

/// The secrets on disk, and the handle of the active ones.
pub(crate) struct Secrets {
    pub(crate) store: Store,
    pub(crate) handle: SecretHandle,
    pub(crate) source: SecretSource,
}

impl Secrets {
    /// Changes the secrets on disk, off the runtime's threads, and activates the result.
    async fn change(
        &self,
        change: impl FnOnce(&Store) -> Result<SecretSet, flotilla_pki::StoreError> + Send + 'static,
    ) -> Result<()> {
        let set = in_store(&self.store, change).await?;
        self.handle.publish(set);
        Ok(())
    }
}

impl SecretStore for Secrets {
    fn in_force(&self) -> (String, Option<String>) {
        let set = self.handle.current();
        (set.current().fingerprint(), set.previous().map(ClusterSecret::fingerprint))
    }

    fn adopt(&self, rotation: SecretRotation) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            let new = if rotation.sealed.0.is_empty() {
                self.source.fetch(&self.store, &rotation.fingerprint).await?
            } else {
                self.handle.current().open_next(&rotation.sealed.0)?
            };
            if new.fingerprint() != rotation.fingerprint {
                return Err(format!(
                    "the new secret has the fingerprint {}, not {}",
                    new.fingerprint(),
                    rotation.fingerprint
                )
                .into());
            }
            Ok(self.change(move |store| store.adopt_secret(&new)).await?)
        })
    }

    fn retire(&self) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move { Ok(self.change(Store::retire_secret).await?) })
    }

    fn reseal_commands(&self, state: &State) -> Result<Vec<Command>, PortError> {
        let set = self.handle.current();
        let files = KindPattern::parse(EventKind::FILE_RECEIVED)?;
        let of_files = state.routes.file_routes().iter().map(|(account, route)| (account, &files, route));
        let of_kinds = state.routes.kind_routes().iter().map(|((account, kind), route)| (account, kind, route));
        let mut commands = Vec::new();
        for (account, kind, route) in of_files.chain(of_kinds) {
            if let Some(steps) = resealed_steps(route, &set)? {
                commands.push(Command::Routes(PutKindRoute {
                    account: account.clone(),
                    kind: kind.clone(),
                    steps,
                    lane: route.lane.clone(),
                    priority: route.priority,
                    expected_version: Some(route.version),
                }));
            }
        }
        commands.extend(reseal_shared_routes(state, &set)?);
        commands.extend(reseal_second_factors(state, &set)?);
        commands.extend(reseal_data_keys(state, &set)?);
        commands.extend(reseal_acme(state, &set)?);
        commands.extend(reseal_ssh(state, &set)?);
        commands.extend(reseal_integrations(state, &set)?);
        commands.extend(reseal_audit_key(state, &set)?);
        Ok(commands)
    }
}

/// Reseals the webhook keys in shared routes and in the versions of all routes.
fn reseal_shared_routes(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let shared = state.routes.shared_routes().iter().map(|(kind, row)| (None, kind, &row.route));
    let versions = state.routes.versions().iter().map(|((account, kind, _), row)| (account.as_ref(), kind, &row.route));
    let (mut commands, mut seen) = (Vec::new(), std::collections::BTreeSet::new());
    for (account, kind, route) in shared.chain(versions) {
        for former in route.steps.iter().filter_map(|step| step.webhook()?.key.as_ref()) {
            if seen.insert((account, kind, &former.0))
                && let Some(secret) = resealed_value(WEBHOOK_KEY_CONTEXT, former, set)?
            {
                let change = SharedRouteChange::Seal {
                    account: account.cloned(),
                    kind: kind.clone(),
                    former: former.clone(),
                    secret,
                };
                commands.push(Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() }));
            }
        }
    }
    Ok(commands)
}

/// Reseals the data keys. A key that cannot be unsealed stops the rotation: another node may still open it, and the files depend on it.
fn reseal_data_keys(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let mut commands = Vec::new();
    for (&number, row) in state.encryption.data_keys().iter() {
        let context = DataKeyRow::context(number);
        if set.keys(Purpose::SealedValues).iter().all(|key| key.open(&context, &row.sealed.0).is_err()) {
            bail!("this node cannot unseal data key {number}: make another node primary");
        }
        if let Some(sealed) = resealed_value(&context, &row.sealed, set)? {
            let change = EncryptionChange::SealKey { number, former: row.sealed.clone(), sealed };
            commands.push(Command::Encryption(ChangeEncryption { change, now_ms: now_ms() }));
        }
    }
    Ok(commands)
}

/// Reseals the second-factor secrets that do not use the current secret yet.
fn reseal_second_factors(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let current = set.current().derive(Purpose::SealedValues);
    let keys = set.keys(Purpose::SealedValues);
    let mut commands = Vec::new();
    for (name, factor) in state.administrators.second_factors().iter() {
        let context = second_factor_context(name);
        if current.open(&context, &factor.secret.0).is_ok() {
            continue;
        }
        let Some(opened) = keys.iter().find_map(|key| key.open(&context, &factor.secret.0).ok()) else {
            // As with webhook keys, the value was already lost before this rotation, so it must not block the rotation.
            tracing::warn!(%name, "the second factor cannot be unsealed: have another administrator reset it");
            continue;
        };
        let secret = Sealed(current.seal(&context, &opened)?);
        let former = factor.secret.clone();
        commands.push(Command::Administrators(SealSecondFactor { name: name.clone(), former, secret }));
    }
    Ok(commands)
}

/// Reseals the private keys of ACME certificates and ACME accounts.
fn reseal_acme(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let current = set.current().derive(Purpose::SealedValues);
    let keys = set.keys(Purpose::SealedValues);
    let mut commands = Vec::new();
    for (alias, row) in state.trust.acme_certificates().iter() {
        let context = acme_context(alias);
        for former in row.sealed().filter(|sealed| current.open(&context, &sealed.0).is_err()) {
            let Some(opened) = keys.iter().find_map(|key| key.open(&context, &former.0).ok()) else {
                // As with webhooks, this must not block the rotation. The next order creates new keys.
                tracing::warn!(
                    alias,
                    "the key of a certificate from a public CA cannot be unsealed: order the certificate again"
                );
                continue;
            };
            let secret = Sealed(current.seal(&context, &opened)?);
            let change = AcmeChange::Seal { former: former.clone(), secret };
            commands.push(Command::Trust(ChangeAcmeCertificate { alias: alias.clone(), change, now_ms: now_ms() }));
        }
    }
    Ok(commands)
}

/// Reseals the SFTP host keys and the partners' second factors.
fn reseal_ssh(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let mut commands = Vec::new();
    for (algorithm, key) in state.trust.ssh_host_keys().iter() {
        if let Some(secret) = resealed_value(&host_key_context(algorithm), &key.private, set)? {
            let change = SshHostKeyChange::Seal { former: key.private.clone(), secret };
            commands.push(Command::Trust(ChangeSshHostKeys { change, now_ms: now_ms() }));
        }
    }
    for (account, factor) in state.partners.second_factors().iter() {
        if let Some(secret) = resealed_value(&partner_factor_context(account), &factor.secret, set)? {
            let change = SshAccessChange::SealFactor { former: factor.secret.clone(), secret };
            commands.push(Command::Partners(ChangeSshAccess { account: account.clone(), change, now_ms: now_ms() }));
        }
    }
    Ok(commands)
}

/// Reseals the passwords of integrations.
fn reseal_integrations(state: &State, set: &SecretSet) -> Result<Vec<Command>> {
    let mut commands = Vec::new();
    for (name, row) in state.integrations.iter() {
        let Some(former) = row.secret.clone() else { continue };
        if let Some(secret) = resealed_value(&secret_context(name), &former, set)? {
            commands.push(Command::Integrations(SealIntegration { name: name.clone(), former, secret }));
        }
    }
    Ok(commands)
}

/// Reseals the key that signs the audit log.
fn reseal_audit_key(state: &State, set: &SecretSet) -> Result<Option<Command>> {
    let Some(key) = state.audit.key() else { return Ok(None) };
    Ok(resealed_value(AUDIT_KEY_CONTEXT, &key.private, set)?.map(|secret| {
        let change = AuditChange::SealKey { former: key.private.clone(), secret };
        Command::Audit(ChangeAuditLog { change, now_ms: now_ms() })
    }))
}

/// The value resealed with the current secret; `None` if it already uses that secret or cannot be decrypted.
fn resealed_value(context: &[u8], former: &Sealed, set: &SecretSet) -> Result<Option<Sealed>> {
    let current = set.current().derive(Purpose::SealedValues);
    if current.open(context, &former.0).is_ok() {
        return Ok(None);
    }
    let keys = set.keys(Purpose::SealedValues);
    let Some(opened) = keys.iter().find_map(|key| key.open(context, &former.0).ok()) else {
        // As with webhook keys, the value was already lost before this rotation, so it must not block the rotation.
        tracing::warn!(what = %String::from_utf8_lossy(context), "a stored secret cannot be unsealed: set it again");
        return Ok(None);
    };
    Ok(Some(Sealed(current.seal(context, &opened)?)))
}

/// The steps with their keys resealed; `None` if they already use the current secret.
fn resealed_steps(route: &Route, set: &SecretSet) -> Result<Option<Vec<Step>>> {
    let current = set.current().derive(Purpose::SealedValues);
    let keys = set.keys(Purpose::SealedValues);
    let mut steps = route.steps.clone();
    let mut is_changed = false;
    for step in &mut steps {
        let Step::Webhook(Webhook { url, key: Some(sealed), .. }) = step else { continue };
        if current.open(WEBHOOK_KEY_CONTEXT, &sealed.0).is_ok() {
            continue;
        }
        let opened = keys.iter().find_map(|key| key.open(WEBHOOK_KEY_CONTEXT, &sealed.0).ok());
        let Some(opened) = opened else {
            // The key was already lost before this rotation. An operator has to set it again, but that must not block the rotation.
            tracing::warn!(url, "a webhook's key cannot be unsealed: set its route again");
            continue;
        };
        *sealed = Sealed(current.seal(WEBHOOK_KEY_CONTEXT, &opened)?);
        is_changed = true;
    }
    Ok(is_changed.then_some(steps))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AccountName, AcmeExternalAccount, AcmeSettings, CreateCluster, EnrolSecondFactor, PutAdministrator,
    };

    use super::*;

    fn webhook(sealed: Vec<u8>) -> Route {
        let key = Some(Sealed(sealed));
        let step = Step::Webhook(Webhook {
            url: "https://x/".to_owned(),
            key,
            timeout_ms: 1,
            idempotent: false,
            authorities_pem: None,
        });
        Route { steps: vec![Step::CHECKSUM, step], ..Route::default() }
    }

    #[test]
    fn second_factors_are_resealed_with_the_current_secret() {
        let [new, old, strange] = [(); 3].map(|()| ClusterSecret::generate().unwrap());
        let ada = AccountName::parse("ada").unwrap();
        let seal = |secret: &ClusterSecret| {
            Sealed(secret.derive(Purpose::SealedValues).seal(&second_factor_context(&ada), b"hush").unwrap())
        };
        let state = |secret: Sealed| {
            let mut state = State::default();
            for command in [
                Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 }),
                Command::Administrators(PutAdministrator {
                    handles_files: None,
                    name: ada.clone(),
                    password: Some(flotilla_model::Password::Hash("x".to_owned())),
                    role: None,
                    accounts: None,
                    groups: Vec::new(),
                    must_change_password: false,
                    now_ms: 1,
                }),
                Command::Administrators(EnrolSecondFactor {
                    name: ada.clone(),
                    secret,
                    recovery_codes: Vec::new(),
                    now_ms: 1,
                }),
            ] {
                state.apply(&command).unwrap();
            }
            state
        };
        let set = SecretSet::new(new.clone()).accepting(old.clone());
        let mut with_old = state(seal(&old));
        let commands = reseal_second_factors(&with_old, &set).unwrap();
        commands.iter().for_each(|command| drop(with_old.apply(command).unwrap()));
        let sealed = &with_old.administrators.second_factors().get(&ada).unwrap().secret;
        let opened = new.derive(Purpose::SealedValues).open(&second_factor_context(&ada), &sealed.0).unwrap();
        assert_eq!(opened.as_slice(), b"hush");
        for settled in [seal(&new), seal(&strange)] {
            assert_eq!(reseal_second_factors(&state(settled), &set).unwrap(), []);
        }
    }

    #[test]
    fn acme_keys_are_resealed_with_the_current_secret() {
        let [new, old, strange] = [(); 3].map(|()| ClusterSecret::generate().unwrap());
        let seal = |secret: &ClusterSecret, value: &[u8]| {
            Sealed(secret.derive(Purpose::SealedValues).seal(&acme_context("site"), value).unwrap())
        };
        let state = |secret: &ClusterSecret| {
            let mut state = State::default();
            let external = AcmeExternalAccount { key_id: "7".to_owned(), key: seal(secret, b"external") };
            let settings = AcmeSettings { external_account: Some(external), ..AcmeSettings::default() };
            let account = |version| AcmeChange::Account { version, account: seal(secret, b"account") };
            let change = |change| Command::Trust(ChangeAcmeCertificate { alias: "site".to_owned(), change, now_ms: 1 });
            let create =
                Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 });
            state.apply(&create).unwrap();
            state.apply(&change(AcmeChange::Configure(settings))).unwrap();
            let version = state.trust.acme_certificates().values().next().unwrap().version;
            state.apply(&change(account(version))).unwrap();
            state
        };
        let set = SecretSet::new(new.clone()).accepting(old.clone());
        let mut with_old = state(&old);
        for command in reseal_acme(&with_old, &set).unwrap() {
            with_old.apply(&command).unwrap();
        }
        let key = new.derive(Purpose::SealedValues);
        let row = with_old.trust.acme_certificates().values().next().unwrap();
        let opened: Vec<_> = row.sealed().map(|it| key.open(&acme_context("site"), &it.0).unwrap().to_vec()).collect();
        assert_eq!(opened, [b"external".to_vec(), b"account".to_vec()]);
        assert_eq!(reseal_acme(&with_old, &set).unwrap(), []);
        assert_eq!(reseal_acme(&state(&strange), &set).unwrap(), [], "lost before");
    }

    #[test]
    fn webhook_keys_are_resealed_with_the_current_secret() {
        let [new, old, strange] = [(); 3].map(|()| ClusterSecret::generate().unwrap());
        let seal =
            |secret: &ClusterSecret| secret.derive(Purpose::SealedValues).seal(WEBHOOK_KEY_CONTEXT, b"hush").unwrap();
        let set = SecretSet::new(new.clone()).accepting(old.clone());
        let steps = resealed_steps(&webhook(seal(&old)), &set).unwrap().unwrap();
        let Step::Webhook(Webhook { key: Some(sealed), .. }) = &steps[1] else { panic!("{steps:?}") };
        let opened = new.derive(Purpose::SealedValues).open(WEBHOOK_KEY_CONTEXT, &sealed.0).unwrap();
        assert_eq!(opened.as_slice(), b"hush");
        assert_eq!(resealed_steps(&webhook(seal(&new)), &set).unwrap(), None);
        assert_eq!(resealed_steps(&webhook(seal(&strange)), &set).unwrap(), None, "it cannot be repaired here");
    }
}
