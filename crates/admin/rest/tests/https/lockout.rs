//! Lockout after repeated password guesses.

use flotilla_api::{AuditQuery, to_ms};
use flotilla_client::Login;
use flotilla_model::{AccountName, Command, State};

use crate::harness::{Harness, PASSWORD, code, wait_until};

/// Starts a server whose log time matches the clock, so that locks expire on time.
async fn start() -> Harness {
    let harness = Harness::start().await;
    harness.log.apply(Command::Tick { now_ms: to_ms(jiff::Timestamp::now()) });
    harness
}

fn is_locked(state: &State, name: &str) -> bool {
    state.administrators.locked_until(&AccountName::parse(name).unwrap(), 0).is_some()
}

/// Attempts a login with a wrong password, and returns the error code.
async fn guess(harness: &Harness, name: &str) -> String {
    code(harness.with_password(name, "wrong password").cluster().await)
}

#[actix_web::test]
async fn repeated_failures_lock_a_name_without_revealing_the_lock() {
    let harness = start().await;
    let local = harness.local();
    local.set_parameter("Access.maxLoginFailures", Some("3"), None).await.unwrap();
    for _ in 0..3 {
        assert_eq!(guess(&harness, "root").await, "bad-credentials");
        assert_eq!(guess(&harness, "nobody").await, "bad-credentials");
    }
    wait_until("root is locked", || is_locked(&harness.log.state(), "root")).await;
    let root = harness.with_password("root", PASSWORD);
    let refused = root.cluster().await.unwrap_err();
    let unknown = harness.with_password("nobody", PASSWORD).cluster().await.unwrap_err();
    assert_eq!(refused.problem(), unknown.problem(), "the right password is refused like that of nobody");
    harness.with_password("auditor", PASSWORD).cluster().await.unwrap();
    let row = local.audit_log(&AuditQuery::default()).await.unwrap().items.remove(0);
    assert_eq!((row.operation.as_str(), row.subject.as_str()), ("administrator.lock", "root"));
    assert_eq!((row.who.as_str(), row.remote.as_str()), ("system", "127.0.0.1"));

    let auditor = harness.with_password("auditor", PASSWORD);
    assert_eq!(code(auditor.unlock_administrator("root").await), "forbidden");
    assert_eq!(code(local.unlock_administrator("nobody").await), "not-found");
    local.unlock_administrator("root").await.unwrap();
    root.cluster().await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn api_tokens_and_the_local_token_work_while_a_name_is_locked() {
    let harness = start().await;
    let root = harness.with_password("root", PASSWORD);
    let request = flotilla_api::ApiTokenRequest {
        name: "x".to_owned(),
        role: flotilla_model::AdministratorRole::Auditor,
        lifetime_s: None,
        description: None,
        owner: None,
    };
    let token = root.create_api_token(&request).await.unwrap().token;
    root.set_parameter("Access.maxLoginFailures", Some("1"), None).await.unwrap();
    guess(&harness, "root").await;
    wait_until("root is locked", || is_locked(&harness.log.state(), "root")).await;
    assert_eq!(code(root.cluster().await), "bad-credentials");
    harness.client(Login::Token(token.into())).cluster().await.unwrap();
    harness.local().cluster().await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_node_rate_limits_a_name_before_checking_its_password() {
    let harness = Harness::start().await;
    let mut refused = 0;
    // The number of attempts allowed beyond the first 30 depends on how long they take.
    let answer = loop {
        match guess(&harness, "nobody").await {
            answer if answer == "bad-credentials" && refused < 60 => refused += 1,
            answer => break answer,
        }
    };
    assert!(refused >= 30 && answer == "too-many-requests", "{refused}, then {answer}");
    harness.with_password("root", PASSWORD).cluster().await.unwrap();
    let metrics = harness.local().metrics().await.unwrap();
    let value = |name: &str| {
        let line = metrics.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_else(|| panic!("no {name}"));
        line.trim().parse::<f64>().unwrap()
    };
    assert!(value("flotilla_admin_logins_refused_total") >= 30.0);
    assert!(value("flotilla_admin_logins_limited_total") >= 1.0);
    assert_eq!(value("flotilla_administrators_locked"), 0.0);
    assert!(
        harness.log.state().administrators.login_failures().is_empty(),
        "names that nobody has are not counted in the log"
    );
    harness.stop().await;
}

#[actix_web::test]
async fn failures_are_batched_before_they_enter_the_log() {
    let harness = Harness::start().await;
    let before = harness.log.index();
    for _ in 0..9 {
        guess(&harness, "root").await;
    }
    let name = AccountName::parse("root").unwrap();
    wait_until("all failures are counted", || {
        harness.log.state().administrators.login_failures().get(&name).is_some_and(|row| row.count == 9)
    })
    .await;
    let entries = harness.log.index() - before;
    assert!(entries < 9, "{entries} entries for 9 failures");
    harness.stop().await;
}
