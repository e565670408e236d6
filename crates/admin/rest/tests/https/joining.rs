//! Joining the cluster with a token.

use flotilla_api::join_token::{JoinToken, TokenSecret, open_secret};
use flotilla_api::{BASE_PATH, JoinRequest, JoinTokenRequest};
use flotilla_client::{Client, ClientError, Login};
use flotilla_model::{AdmitMember, Command, CreateJoinToken, MemberRole, NodeId, RotateSecret, Sealed, SessionId};

use crate::harness::{Harness, NOW_MS, admit, authority, code, started};

fn request(token: &JoinToken, name: &str, authority: &flotilla_pki::Authority) -> JoinRequest {
    JoinRequest {
        secret: token.secret.to_text(),
        name: name.to_owned(),
        role: MemberRole::Full,
        mesh_address: format!("{name}:44431"),
        admin_url: format!("https://{name}:8444"),
        transfer_url: format!("https://{name}:8443"),
        authority_pem: authority.certificate_pem(),
        secret_fingerprint: None,
        zone: None,
    }
}

async fn token(harness: &Harness) -> JoinToken {
    let answer = harness.local().create_join_token(&JoinTokenRequest::default()).await.unwrap();
    assert_eq!(answer.url, "https://node-1:8444");
    let token: JoinToken = answer.token.parse().unwrap();
    assert_eq!((token.secret.id(), token.expires_at), (answer.id, answer.expires_at));
    token
}

/// A client for a new node that has only the token.
fn newcomer(harness: &Harness, token: &JoinToken) -> Client {
    let tls = flotilla_pki::pinned_client_config(token.authority).unwrap();
    Client::new(&harness.url(), tls, Login::None).unwrap()
}

#[actix_web::test]
async fn a_token_admits_one_node_and_delivers_the_secret() {
    let harness = Harness::start().await;
    let token = token(&harness).await;
    assert!(harness.log.state().members.join_tokens().get(&token.secret.hash()).is_some(), "only the hash is kept");
    let client = newcomer(&harness, &token);
    let ca = authority("node-3");
    let answer = client.join(&request(&token, "node-3", &ca)).await.unwrap();
    assert_eq!((answer.node, answer.again), (NodeId(3), false));
    assert_eq!(answer.cluster_id, format!("{:032x}", 0xabc));
    assert_eq!(open_secret(&token.secret, &answer.sealed_secret), Ok(harness.secret.clone()));
    assert!(answer.authorities_pem.contains(&ca.certificate_pem()));
    let names: Vec<&str> = answer.members.iter().map(|member| member.name.as_str()).collect();
    assert_eq!(names, ["node-1", "node-2", "node-3"]);

    let again = client.join(&request(&token, "node-3", &ca)).await.unwrap();
    assert_eq!((again.node, again.again), (NodeId(3), true), "an answer that got lost can be asked for again");
    assert_eq!(code(client.join(&request(&token, "node-4", &ca)).await), "join-token-refused");
    assert_eq!(code(client.join(&request(&token, "node-3", &authority("node-3"))).await), "join-token-refused");
    assert_eq!(harness.log.state().members.len(), 3);
    harness.stop().await;
}

#[actix_web::test]
async fn an_earlier_release_can_join_only_until_the_upgrade_is_finished() {
    for (harness, status, members) in [(Harness::start().await, 200, 3), (crate::scenes::upgraded().await, 409, 2)] {
        let body = request(&token(&harness).await, "node-3", &authority("node-3"));
        let post = || harness.raw().post(format!("{}{BASE_PATH}/cluster/join", harness.url())).json(&body);
        for request in [post(), post().header("user-agent", "flotilla/0.10.1")] {
            assert_eq!(request.send().await.unwrap().status().as_u16(), status);
        }
        assert_eq!(harness.log.state().members.len(), members);
        harness.stop().await;
    }
}

#[actix_web::test]
async fn a_full_member_needs_a_zone_once_all_others_have_one() {
    let harness = crate::scenes::upgraded().await;
    for (node, zone) in [(1, "east"), (2, "west")] {
        crate::member_zone::set(&harness, node, Some(zone)).await.unwrap();
    }
    let first = token(&harness).await;
    let second = token(&harness).await;
    let client = newcomer(&harness, &first);
    let plain = request(&first, "node-3", &authority("node-3"));
    let in_zone = |zone: &str| JoinRequest { zone: Some(zone.to_owned()), ..plain.clone() };
    let refusal = client.join(&plain).await.unwrap_err().to_string();
    assert!(refusal.contains("--zone") && refusal.contains("east, west"), "{refusal}");
    assert!(client.join(&in_zone("East")).await.unwrap_err().to_string().contains("lower-case"));
    assert_eq!(harness.log.state().members.len(), 2);

    assert!(!client.join(&in_zone("east")).await.unwrap().again);
    assert!(client.join(&in_zone("east")).await.unwrap().again);
    let refusal = client.join(&in_zone("west")).await.unwrap_err().to_string();
    assert!(refusal.contains("already admitted as node 3, with --zone east"), "{refusal}");

    let witness = JoinRequest { role: MemberRole::Witness, ..request(&second, "node-4", &authority("node-4")) };
    client.join(&witness).await.unwrap();
    assert!(harness.log.state().members.spans_zones());
    let warnings = crate::member_zone::set(&harness, 4, Some("east")).await.unwrap().warnings;
    assert!(warnings.concat().contains("The witness, node 4, shares zone east"), "{warnings:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_used_token_is_valid_only_until_its_node_has_started() {
    let harness = Harness::start().await;
    let token = token(&harness).await;
    let client = newcomer(&harness, &token);
    let ca = authority("node-3");
    let request = request(&token, "node-3", &ca);
    client.join(&request).await.unwrap();
    assert!(client.join(&request).await.unwrap().again);
    harness.log.apply(started(3, SessionId(3)));
    // The node's name and CA are not secret, so anyone who finds the token could present them.
    assert_eq!(code(client.join(&request).await), "join-token-refused");
    harness.stop().await;
}

#[actix_web::test]
async fn join_permissions_stay_valid_when_the_log_time_is_ahead() {
    let harness = Harness::start().await;
    let ahead_ms = flotilla_api::to_ms(jiff::Timestamp::now()) + 30 * 86_400_000;
    harness.log.apply(Command::Tick { now_ms: ahead_ms });
    let plain = token(&harness).await;
    harness.local().invite_server("node-4", None).await.unwrap();
    let by_hand = JoinToken { secret: TokenSecret::by_hand(&harness.secret, "node-4"), ..plain.clone() };
    for (token, name) in [(&plain, "node-3"), (&by_hand, "node-4")] {
        newcomer(&harness, token).join(&request(token, name, &authority(name))).await.expect(name);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_used_token_still_expires() {
    let harness = Harness::start().await;
    let good = token(&harness).await;
    let old = JoinToken::generate(good.expires_at, good.authority).unwrap();
    harness.log.apply(made(&old.secret, NOW_MS + 1_000, NOW_MS));
    let ca = authority("node-3");
    let mut admission = admit(Some(old.secret.hash()), "node-3");
    let Command::Members(AdmitMember(AdmitMember { authority, .. })) = &mut admission else { unreachable!() };
    authority.fingerprint = ca.fingerprint().to_string();
    harness.log.apply(admission);
    let answer = newcomer(&harness, &good).join(&request(&old, "node-3", &ca)).await;
    assert_eq!(code(answer), "join-token-refused");
    harness.stop().await;
}

#[actix_web::test]
async fn a_permission_from_the_previous_secret_does_not_reveal_the_new_one() {
    let harness = Harness::start().await;
    let now_ms = flotilla_api::to_ms(jiff::Timestamp::now());
    let plain = token(&harness).await;
    let by_hand = JoinToken { secret: TokenSecret::by_hand(&harness.secret, "node-4"), ..plain.clone() };
    harness.local().invite_server("node-4", None).await.unwrap();
    harness.log.apply(Command::Tick { now_ms: now_ms + 10_000 });
    harness.log.apply(Command::Trust(RotateSecret {
        fingerprint: "new".to_owned(),
        previous: harness.secret.fingerprint(),
        sealed: Sealed(vec![1]),
        now_ms: now_ms + 10_000,
    }));
    let client = newcomer(&harness, &plain);
    for (token, name) in [(&plain, "node-3"), (&by_hand, "node-4")] {
        assert_eq!(code(client.join(&request(token, name, &authority(name))).await), "join-token-refused", "{name}");
    }
    assert_eq!(harness.log.state().members.len(), 2);
    // This node does not have the new secret yet, so it would derive the permission from the old one.
    assert_eq!(code(harness.local().invite_server("node-4", None).await), "unavailable");
    harness.stop().await;
}

fn made(secret: &TokenSecret, expires_ms: u64, now_ms: u64) -> Command {
    Command::Members(CreateJoinToken {
        secret_hash: secret.hash(),
        expires_ms,
        created_by: "test".to_owned(),
        now_ms,
        host: None,
    })
}

#[actix_web::test]
async fn unknown_and_expired_tokens_are_refused_without_a_log_entry() {
    let harness = Harness::start().await;
    let good = token(&harness).await;
    let foreign = JoinToken::generate(good.expires_at, good.authority).unwrap();
    let expired = JoinToken::generate(good.expires_at, good.authority).unwrap();
    harness.log.apply(made(&expired.secret, 1, 1));
    let client = newcomer(&harness, &good);
    let digest = harness.log.state().digest();
    let ca = authority("node-3");
    for token in [foreign, expired] {
        assert_eq!(code(client.join(&request(&token, "node-3", &ca)).await), "join-token-refused");
    }
    assert_eq!(harness.log.state().digest(), digest);
    harness.stop().await;
}

#[actix_web::test]
async fn every_field_of_a_join_request_is_validated() {
    let harness = Harness::start().await;
    let token = token(&harness).await;
    let client = newcomer(&harness, &token);
    let ca = authority("node-3");
    let good = request(&token, "node-3", &ca);
    let two = format!("{}{}", ca.certificate_pem(), authority("other").certificate_pem());
    let cases = [
        ("secret", JoinRequest { secret: "AAAA".to_owned(), ..good.clone() }),
        ("name", JoinRequest { name: "no host".to_owned(), ..good.clone() }),
        ("mesh_address", JoinRequest { mesh_address: "node-3".to_owned(), ..good.clone() }),
        ("admin_url", JoinRequest { admin_url: "http://node-3".to_owned(), ..good.clone() }),
        ("transfer_url", JoinRequest { transfer_url: "https://".to_owned(), ..good.clone() }),
        ("authority_pem", JoinRequest { authority_pem: "rubbish".to_owned(), ..good.clone() }),
        ("authority_pem", JoinRequest { authority_pem: two, ..good.clone() }),
    ];
    for (field, bad) in cases {
        let error = client.join(&bad).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some(field), "{error}");
    }
    client.join(&good).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_flood_of_guesses_is_rate_limited() {
    let harness = Harness::start().await;
    let good = token(&harness).await;
    let client = newcomer(&harness, &good);
    let guess = JoinToken::generate(good.expires_at, good.authority).unwrap();
    let body = request(&guess, "node-3", &authority("node-3"));
    let mut codes = Vec::new();
    for _ in 0..60 {
        codes.push(code(client.join(&body).await));
    }
    assert!(codes[..5].iter().all(|code| code == "join-token-refused"), "{codes:?}");
    assert!(codes.iter().any(|code| code == "too-many-requests"), "{codes:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_token_does_not_work_with_another_cluster() {
    let harness = Harness::start().await;
    let other = Harness::start().await;
    let token = token(&other).await;
    let error = newcomer(&harness, &token).join(&request(&token, "node-3", &authority("x"))).await.unwrap_err();
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error}");
    harness.stop().await;
    other.stop().await;
}

#[actix_web::test]
async fn out_of_range_lifetimes_are_refused() {
    let harness = Harness::start().await;
    for lifetime_s in [0, 59, 604_801, u64::MAX] {
        let request = JoinTokenRequest { lifetime_s: Some(lifetime_s) };
        let error = harness.local().create_join_token(&request).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some("lifetime_s"));
    }
    harness.stop().await;
}
