//! Certificates from ACME CAs: placing orders from the settings in the log, and answering challenges on this node.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use flotilla_acme::{
    ChallengeKind, ChallengeResponse, ExternalAccount, Issued, OrderFailure, OrderRequest, OrderStorage, StorageError,
};
use flotilla_actors::certificates::alias_in_force;
use flotilla_actors::failover::Heartbeats;
use flotilla_actors::ports::{CertificateOrders, Clock, OrderRefusal, PortError, ReplicatedLog};
use flotilla_api::{acme_context, acme_directory_and_profile};
use flotilla_clock::now_ms;
use flotilla_config::parameters::TlsPort;
use flotilla_consensus::Consensus;
use flotilla_model::{
    AcmeAnswer, AcmeCertificate, AcmeChallenge, AcmeChange, AcmeIssue, ChangeAcmeCertificate, Command, NodeId,
    Rejection, Sealed, State,
};
use flotilla_pki::{Alias, LocalCertificate, Purpose, Replace, SecretHandle, Store};
use futures::StreamExt;
use futures::future::BoxFuture;
use ring::digest::{SHA256, digest};
use tokio::sync::watch;
use zeroize::Zeroizing;

/// A reachable node applies the log within a heartbeat. A slower node can answer slightly later, because the CA retries.
const ANSWERS_WITHIN: Duration = Duration::from_secs(10);
/// If a node has sent no heartbeat for this long, assume that the CA cannot reach it either.
const SILENCE_MAX_MS: u64 = 5_000;
/// The pause between attempts to record an issued certificate. The certificate counts towards the CA's rate limits, so it must not be lost.
const TELL_AGAIN_AFTER: Duration = Duration::from_secs(2);

/// The components needed to order certificates from an ACME CA.
#[derive(Clone)]
pub(crate) struct AcmeProtocol {
    pub(crate) node: NodeId,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) secrets: SecretHandle,
    pub(crate) store: Store,
    /// Notifies the certificates actor.
    pub(crate) store_changed: watch::Sender<()>,
    pub(crate) beats: Heartbeats,
    pub(crate) clock: Arc<dyn Clock>,
}

impl AcmeProtocol {
    fn open(&self, alias: &str, sealed: &Sealed) -> Result<Zeroizing<Vec<u8>>> {
        let keys = self.secrets.current().keys(Purpose::SealedValues);
        let context = acme_context(alias);
        let opened = keys.iter().find_map(|key| key.open(&context, &sealed.0).ok());
        opened.context("it is sealed under another cluster secret: set the certificate's order again")
    }

    fn seal(&self, alias: &str, value: &[u8]) -> Result<Sealed> {
        let key = self.secrets.current().current().derive(Purpose::SealedValues);
        Ok(Sealed(key.seal(&acme_context(alias), value)?))
    }

    /// Records the change and returns its log index.
    async fn tell(&self, alias: &str, change: AcmeChange) -> Result<u64> {
        let command = Command::Trust(ChangeAcmeCertificate { alias: alias.to_owned(), change, now_ms: now_ms() });
        loop {
            match self.log.propose_many(std::slice::from_ref(&command)).await {
                Ok(applied) => {
                    let refused = applied.answers.into_iter().find_map(Result::err);
                    return refused.map_or(Ok(applied.index), |rejection| Err(changed_meanwhile(&rejection)));
                }
                Err(error) => {
                    tracing::warn!(alias, %error, "the status of the order could not be recorded; retrying shortly")
                }
            }
            tokio::time::sleep(TELL_AGAIN_AFTER).await;
        }
    }

    /// Whether every reachable node has applied the log up to `index`.
    fn have_applied(&self, index: u64) -> bool {
        let now_ms = self.clock.monotonic_ms();
        let state = self.log.view().state;
        self.beats.latest().into_iter().all(|(node, (beat, came_ms))| {
            let is_heard = state.members.is_member(node) && now_ms.saturating_sub(came_ms) < SILENCE_MAX_MS;
            !is_heard || beat.applied_index >= index
        })
    }

    async fn carry_out(&self, alias: &str, wanted: &AcmeCertificate) -> Result<(), OrderRefusal> {
        let settings = &wanted.settings;
        let refused = |error: anyhow::Error| OrderRefusal { reason: error.to_string(), retry_after_ms: None };
        // An account that cannot be decrypted is replaced: the CA creates a new one.
        let account = wanted.account.as_ref().and_then(|sealed| self.open(alias, sealed).ok());
        let account = account.as_ref().and_then(|bytes| std::str::from_utf8(bytes).ok());
        let external = settings.external_account.as_ref();
        let external =
            external.map(|external| self.open(alias, &external.key).map(|key| (&external.key_id, key))).transpose();
        let external = external.map_err(|error| refused(anyhow!("the key of the external account: {error}")))?;
        let (directory_url, profile) = acme_directory_and_profile(settings);
        let request = OrderRequest {
            directory_url,
            profile,
            contacts: &settings.contacts,
            names: &settings.names,
            challenge: match settings.challenge {
                AcmeChallenge::TlsAlpn01 => ChallengeKind::TlsAlpn01,
                AcmeChallenge::Http01 => ChallengeKind::Http01,
            },
            account,
            external_account: external.as_ref().map(|(key_id, key)| ExternalAccount { key_id, key }),
        };
        let keeping = KeptInLog { protocol: self, alias, version: wanted.version };
        let http = flotilla_acme::http_client(flotilla_pki::system_authorities()).map_err(refusal)?;
        let issued = flotilla_acme::order(&http, &request, &keeping).await.map_err(refusal)?;
        let issue = self.issue(alias, wanted, &issued).map_err(refused)?;
        let change = AcmeChange::Issued { version: wanted.version, issue: Box::new(issue) };
        self.tell(alias, change).await.map(drop).map_err(refused)
    }

    fn issue(&self, alias: &str, wanted: &AcmeCertificate, issued: &Issued) -> Result<AcmeIssue> {
        let local = local(alias, &issued.chain_pem, issued.key_pem.as_bytes())?;
        let info = local.check(now_ms()).map_err(|error| anyhow!("the CA issued an unusable certificate: {error}"))?;
        Ok(AcmeIssue {
            directory_url: wanted.settings.directory_url.clone(),
            names: wanted.settings.names.clone(),
            chain_pem: local.chain_pem(),
            key: self.seal(alias, issued.key_pem.as_bytes())?,
            fingerprint: info.fingerprint.to_string(),
            not_before_ms: info.not_before_ms,
            not_after_ms: info.not_after_ms,
        })
    }
}

fn refusal(failure: OrderFailure) -> OrderRefusal {
    let retry_after_ms = failure.retry_after.map(|pause| pause.as_millis() as u64);
    OrderRefusal { reason: failure.reason, retry_after_ms }
}

fn changed_meanwhile(rejection: &Rejection) -> anyhow::Error {
    anyhow!("the settings changed while the order was in progress: {rejection}")
}

fn local(alias: &str, chain_pem: &str, key_pem: &[u8]) -> Result<LocalCertificate> {
    Ok(LocalCertificate::from_pem(alias.parse::<Alias>()?, chain_pem.as_bytes(), key_pem)?)
}

impl CertificateOrders for AcmeProtocol {
    fn order(&self, alias: String, wanted: AcmeCertificate) -> BoxFuture<'_, Result<(), OrderRefusal>> {
        Box::pin(async move { self.carry_out(&alias, &wanted).await })
    }

    fn install(&self, alias: String, issue: AcmeIssue) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            if alias_in_force(&self.log.view().state, self.node, TlsPort::Cluster) == alias {
                return Err(
                    "the nodes present the certificate with this alias to each other: Cluster.Crypto.Alias".into()
                );
            }
            let key_pem = self.open(&alias, &issue.key)?;
            let local = local(&alias, &issue.chain_pem, &key_pem)?;
            let store = self.store.clone();
            tokio::task::spawn_blocking(move || store.add_local(&local, Replace::Yes, now_ms())).await??;
            self.store_changed.send_replace(());
            Ok(())
        })
    }
}

struct KeptInLog<'a> {
    protocol: &'a AcmeProtocol,
    alias: &'a str,
    version: u64,
}

impl OrderStorage for KeptInLog<'_> {
    fn keep_account(&self, account: Zeroizing<String>) -> BoxFuture<'_, Result<(), StorageError>> {
        Box::pin(async move {
            let account = self.protocol.seal(self.alias, account.as_bytes())?;
            self.protocol.tell(self.alias, AcmeChange::Account { version: self.version, account }).await?;
            Ok(())
        })
    }

    fn publish(&self, answers: Vec<ChallengeResponse>) -> BoxFuture<'_, Result<(), StorageError>> {
        Box::pin(async move {
            let answer =
                |ChallengeResponse { name, token, key_authorization }| AcmeAnswer { name, token, key_authorization };
            let answers = answers.into_iter().map(answer).collect();
            let index = self.protocol.tell(self.alias, AcmeChange::Answers { version: self.version, answers }).await?;
            let everywhere = async {
                let mut changes = self.protocol.beats.changes();
                while !self.protocol.have_applied(index) && changes.next().await.is_some() {}
            };
            if tokio::time::timeout(ANSWERS_WITHIN, everywhere).await.is_err() {
                tracing::warn!(alias = self.alias, "some nodes may not have the response to the CA's challenge yet");
            }
            Ok(())
        })
    }
}

fn answer(state: &State, is_it: impl Fn(&AcmeAnswer) -> bool) -> Option<String> {
    let mut answers = state.trust.acme_certificates().values().flat_map(|row| &row.answers);
    answers.find(|answer| is_it(answer)).map(|answer| answer.key_authorization.clone())
}

/// This node's response to a TLS-ALPN-01 challenge: the SHA-256 of the key authorization for a name.
pub(crate) fn tls_answers(consensus: Consensus) -> impl Fn(&str) -> Option<[u8; 32]> + Send + Sync {
    move |name| {
        let found = answer(&consensus.view().state, |answer| answer.name.eq_ignore_ascii_case(name))?;
        digest(&SHA256, found.as_bytes()).as_ref().try_into().ok()
    }
}

/// This node's response to an HTTP-01 challenge: the key authorization for a token.
pub(crate) fn http_answers(consensus: Consensus) -> impl Fn(&str) -> Option<String> + Send + Sync {
    move |token| answer(&consensus.view().state, |answer| answer.token == token)
}
