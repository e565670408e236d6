use flotilla_model::{CreateCluster, NodeId, PutIntegration, Release, Sealed};
use flotilla_pki::{
    Authority, AuthorityParameters, ClusterSecret, Credentials, CredentialsHandle, CredentialsParts, IssueParameters,
    KeyAlgorithm, ReceiverTrust, RevokedSerials, SecretHandle, SecretSet, TrustStore,
};
use flotilla_replicated_log::{MemoryLog, View};

use super::*;

fn services(log: Arc<MemoryLog>) -> Services {
    let lifetime = Duration::from_secs(86_400);
    let algorithm = KeyAlgorithm::default();
    let parameters = AuthorityParameters { common_name: "CA".to_owned(), lifetime: 10 * lifetime, algorithm };
    let authority = Authority::generate(&parameters).unwrap();
    let common_name = "ft1".to_owned();
    let names = vec!["ft1".to_owned()];
    let parameters = IssueParameters { common_name, names, node_id: Some(1), lifetime, algorithm };
    let local = authority.issue("cluster".parse().unwrap(), &parameters).unwrap();
    let mut trust = TrustStore::new();
    trust.add(authority.certificate().clone()).unwrap();
    let credentials = Credentials::new(CredentialsParts { local, trust, revoked: RevokedSerials::default() }).unwrap();
    let secrets = SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap()));
    Services::new(NodeId(1), log, secrets, ReceiverTrust::new(CredentialsHandle::new(credentials)), None)
}

fn log_with_site() -> (Arc<MemoryLog>, IntegrationName) {
    let log = Arc::new(MemoryLog::new(View::default()));
    let name = IntegrationName::parse("bank").unwrap();
    log.apply(Command::Members(CreateCluster {
        id: 1,
        name: "test".to_owned(),
        parameters: Vec::new(),
        now_ms: now_ms(),
    }));
    log.apply(log.state().use_formats(Release::newest(), "test", now_ms()));
    let secret = Some(Sealed(vec![1]));
    let integration = Integration { kind: Integration::SITE.to_owned(), secret, ..Integration::default() };
    log.apply(Command::Integrations(PutIntegration {
        name: name.clone(),
        integration,
        expected_version: None,
        now_ms: now_ms(),
    }));
    (log, name)
}

#[tokio::test]
async fn a_password_that_expires_after_a_success_is_sent_once() {
    let (log, name) = log_with_site();
    let services = services(Arc::clone(&log));
    let site = log.state().integrations.get(&name).cloned().unwrap();
    let begin =
        || services.begin_login(name.clone(), &site, LoginPurpose::Step, LoginTurns::AlsoAfterSuccess, now_ms());
    begin().await.unwrap().end(None).await;

    let login = begin().await.unwrap();
    assert!(login.has_turn);
    let rejection = SiteError::LoginRejected("expired".to_owned());
    let (waiting, ()) = tokio::join!(begin(), login.end(Some(&rejection)));
    assert!(matches!(waiting, Err(ConnectError::HeldBack(_))));
}

#[tokio::test]
async fn waiting_logins_do_not_send_a_password_that_was_corrected() {
    let (log, name) = log_with_site();
    let services = services(Arc::clone(&log));
    let site = log.state().integrations.get(&name).cloned().unwrap();
    let begin = || services.begin_login(name.clone(), &site, LoginPurpose::Step, LoginTurns::UntilSuccess, now_ms());
    let first = begin().await.unwrap();
    assert!(first.has_turn);

    let correct = async {
        let integration = Integration { secret: Some(Sealed(vec![2])), ..site.clone() };
        let put = PutIntegration { name: name.clone(), integration, expected_version: None, now_ms: now_ms() };
        log.apply(Command::Integrations(put));
    };
    let (waiting, ()) = tokio::join!(biased; begin(), correct);
    assert!(matches!(waiting, Err(ConnectError::Busy(_))));
}

#[test]
fn a_login_that_hangs_delays_the_others_only_briefly() {
    let row = SiteState { answered_ms: 100_000, turn_until_ms: 124_000, ..SiteState::default() };
    let turns = LoginTurns::AlsoAfterSuccess;
    assert!(!turns.trusts_success(&row, 109_000, 113_000));
    assert!(turns.trusts_success(&row, 109_000, 114_000));
    assert!(!turns.trusts_success(&row, 110_000, 120_000));
}

#[tokio::test]
async fn an_interrupted_login_gives_its_turn_back() {
    let (log, name) = log_with_site();
    let services = services(Arc::clone(&log));
    let site = log.state().integrations.get(&name).cloned().unwrap();

    let login = services
        .begin_login(name.clone(), &site, LoginPurpose::Step, LoginTurns::UntilSuccess, now_ms())
        .await
        .unwrap();
    assert!(login.has_turn);
    drop(login);
    let is_free = |view: &View| view.state.integrations.site_states().get(&name) == Some(&SiteState::default());
    tokio::time::timeout(Duration::from_secs(60), log.wait_for(is_free)).await.expect("the turn has ended");
}

#[tokio::test]
async fn concurrent_rejections_count_once_and_only_against_their_settings() {
    let (log, name) = log_with_site();
    let services = services(Arc::clone(&log));
    let rejections = || log.state().integrations.site_states().get(&name).map_or(0, |row| row.rejected_logins);
    let rejection = SiteError::LoginRejected("401".to_owned());
    let reject = |version| services.note_site("bank", version, Some(&rejection));

    let former = services.site_version("bank").unwrap();
    let mut integration = log.state().integrations.get(&name).cloned().unwrap();
    integration.secret = Some(Sealed(vec![2]));
    let correction = PutIntegration { name: name.clone(), integration, expected_version: None, now_ms: now_ms() };
    log.apply(Command::Integrations(correction));
    reject(former).await;
    assert_eq!(rejections(), 0);

    let present = services.site_version("bank").unwrap();
    tokio::join!(reject(present), reject(present), reject(present));
    assert_eq!(rejections(), 1);
}
