//! A client with several endpoints fails over to the next node, and reports each node's error if all of them fail.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use flotilla_api::{AccountImport, ConfigurationRequest, ParametersChange, ServersImport};
use flotilla_client::{Client, ClientError, Endpoints, Login};
use flotilla_replicated_log::ProposalFault;
use tokio::io::AsyncReadExt;
use tokio_rustls::TlsAcceptor;

use crate::harness::{Harness, wait_for};

const PARAMETER: &str = "EventQueue.maxRetryCount";

fn client(harness: &Harness, endpoints: &Endpoints) -> Client {
    let tls = flotilla_pki::https_client_config(&harness.credentials).unwrap();
    Client::through(endpoints, tls, Login::Local(harness.token.clone())).unwrap()
}

fn url(listener: &TcpListener) -> String {
    format!("https://127.0.0.1:{}", listener.local_addr().unwrap().port())
}

/// The URL of a closed port.
fn closed() -> String {
    format!("https://127.0.0.1:{}", flotilla_free_ports::free_port().unwrap())
}

#[actix_web::test]
async fn a_node_that_is_down_is_skipped_even_for_changes() {
    let harness = Harness::start().await;
    let endpoints = Endpoints::new([closed(), harness.url()]);
    let several = client(&harness, &endpoints);
    several.set_parameter(PARAMETER, Some("7"), None).await.unwrap();
    assert_eq!(several.url(), harness.url(), "it is asked first from now on");
    assert_eq!(several.parameter(PARAMETER).await.unwrap().value, "7");
    harness.stop().await;
}

#[actix_web::test]
async fn a_hanging_node_is_skipped_after_the_timeout() {
    let harness = Harness::start().await;
    // The kernel accepts the connection, but the handshake is never answered.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    // On a busy machine, the second node may miss the timeout too. Each attempt has a new client, which begins with the first node.
    let attempt = async || {
        let endpoints = Endpoints::new([url(&silent), harness.url()]).with_patience(Duration::from_millis(500));
        let several = client(&harness, &endpoints);
        assert_eq!(several.cluster().await.ok()?.answered_by.0, 1);
        Some(several)
    };
    let several = wait_for("the second node responds", attempt).await;
    assert_eq!(several.url(), harness.url());
    harness.stop().await;
}

#[actix_web::test]
async fn a_change_whose_response_is_lost_has_an_unknown_outcome() {
    let harness = Harness::start().await;
    harness.log.hold(true);
    let several = client(&harness, &Endpoints::new([harness.url(), closed()]).with_patience(Duration::from_secs(2)));
    wait_for("the client is connected", async || several.parameter(PARAMETER).await.ok()).await;
    let error = several.set_parameter(PARAMETER, Some("7"), None).await.unwrap_err();
    assert!(matches!(error, ClientError::Unanswered { .. }) && !error.is_retryable(), "{error}");
    let text = error.to_string();
    assert!(text.contains("did not respond in time") && text.contains("may have been made"), "{text}");
    harness.log.hold(false);
    harness.stop().await;
}

#[actix_web::test]
async fn a_dry_run_whose_response_is_lost_has_changed_nothing() {
    let harness = Harness::start().await;
    let acceptor = TlsAcceptor::from(Arc::new(flotilla_pki::https_server_config(&harness.credentials).unwrap()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("https://{}", listener.local_addr().unwrap());
    // This node dies as soon as a request arrives.
    let dying = tokio::spawn(async move {
        loop {
            let mut stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            stream.read_u8().await.unwrap();
        }
    });
    let client = client(&harness, &Endpoints::new([address]));
    for dry_run in [true, false] {
        let parameters = ParametersChange { changes: Vec::new(), dry_run, allow_undo: Vec::new() };
        let nodes = ServersImport { text: String::new(), remove_missing: false, dry_run };
        for error in [
            client.import_accounts(&AccountImport { dry_run, ..Default::default() }).await.unwrap_err(),
            client.apply_configuration(&ConfigurationRequest { dry_run, ..Default::default() }).await.unwrap_err(),
            client.change_parameters(&parameters).await.unwrap_err(),
            client.import_servers(&nodes).await.unwrap_err(),
        ] {
            assert_eq!(error.is_retryable(), dry_run, "{error}");
            assert_eq!(error.to_string().contains("may have been made"), !dry_run, "{error}");
        }
    }
    dying.abort();
    harness.stop().await;
}

#[actix_web::test]
async fn the_error_lists_each_node_when_all_fail() {
    let harness = Harness::start().await;
    let away = closed();
    let several = client(&harness, &Endpoints::new([away.clone(), harness.url()]).named("profile prod"));
    harness.log.trouble_always(Some(ProposalFault::Refused));
    let error = several.set_parameter(PARAMETER, Some("7"), None).await.unwrap_err();
    assert!(matches!(error, ClientError::NoneAnswered { .. }) && error.is_retryable(), "{error}");
    assert_eq!(error.problem().unwrap().code, "unavailable");
    let text = error.to_string();
    for part in [format!("{away} (profile prod) cannot be reached"), format!("{} (profile prod)", harness.url())] {
        assert!(text.contains(&part), "{part} is missing in {text}");
    }
    harness.log.trouble_always(Some(ProposalFault::Lost));
    let error = several.set_parameter(PARAMETER, Some("7"), None).await.unwrap_err();
    assert!(!error.is_retryable(), "what may have been done is not sent to another node: {error}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_refusal_does_not_cause_a_failover() {
    let harness = Harness::start().await;
    let several = client(&harness, &Endpoints::new([harness.url(), closed()]));
    let error = several.parameter("No.such").await.unwrap_err();
    assert!(matches!(error, ClientError::Refused { .. }), "{error}");
    assert_eq!(several.url(), harness.url());
    harness.stop().await;
}
