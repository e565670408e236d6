//! Changing individual settings or parts of a secret leaves the rest unchanged.

use serde_json::{Value, json};

use crate::harness::code;
use crate::partner_settings::document;
use crate::scenes::upgraded;

fn site(settings: Value) -> Value {
    json!({"urls": ["sftp://127.0.0.1:1"], "password": "hush-site", "service": {"site": settings}})
}

#[actix_web::test]
async fn a_patch_keeps_the_other_settings_and_secrets() {
    let harness = upgraded().await;
    let client = harness.local();
    let stored = site(json!({"user": "acme", "timeout": "5s", "proxy": "http://127.0.0.1:1"}));
    client.put_integration("bank", &document(stored)).await.unwrap();
    let patch = async |patch: Value| client.patch_integration("bank", &document(patch)).await;
    let login = json!({"service": {"site": {"proxy_user": "gate"}}, "secrets": {"proxy_password": "hush-proxy"}});
    let (first, second) =
        futures::join!(patch(login), patch(json!({"service": {"site": {"skip_checksum": true, "timeout": null}}})));
    first.and(second).unwrap();
    let view = client.integration("bank").await.unwrap();
    let expected = json!({"user": "acme", "proxy": "http://127.0.0.1:1", "proxy_user": "gate", "skip_checksum": true});
    assert_eq!(view.service, Some(document(json!({"site": expected}))));
    assert_eq!(view.secret_parts, ["password", "proxy_password"]);
    let audit = client.audit_log(&Default::default()).await.unwrap();
    assert!(!format!("{}{}", json!(view), json!(audit)).contains("hush"));

    for (wrong, field) in [
        (json!({"service": {"site": {"skip_cheksum": true}}}), "service.site.skip_cheksum"),
        (json!({"service": {"site": {"timeout": "soon"}}}), "service.site.timeout"),
        (json!({"service": {"site": {"user": null}}}), "user"),
        (json!({"service": {"mail": {"from": "a@example.org"}}}), "service.mail"),
        (json!({"directory": {"base_dn": "dc=a"}}), "directory"),
        (json!({"secrets": {"private_key": "no key"}}), "secrets.private_key"),
    ] {
        let refusal = patch(wrong).await.unwrap_err();
        assert_eq!(refusal.problem().unwrap().field.as_deref(), Some(field), "{refusal}");
    }
    assert_eq!(client.integration("bank").await.unwrap(), view);
    assert_eq!(code(client.patch_integration("none", &document(json!({}))).await), "not-found");

    let directory =
        json!({"bind_dn": "cn=a", "base_dn": "dc=b", "key_attribute": "key", "partners": [{"members_of": "cn=p"}]});
    let request = json!({"urls": ["ldaps://127.0.0.1:1"], "password": "p", "directory": directory});
    client.put_integration("corp", &document(request)).await.unwrap();
    client.patch_integration("corp", &document(json!({"directory": {"base_dn": "dc=c"}}))).await.unwrap();
    let expected =
        json!({"bind_dn": "cn=a", "base_dn": "dc=c", "key_attribute": "key", "partners": [{"members_of": "cn=p"}]});
    assert_eq!(client.integration("corp").await.unwrap().directory, Some(document(expected)));
    let removal = document(json!({"secrets": {"password": null}}));
    assert_eq!(code(client.patch_integration("corp", &removal).await), "invalid-value");
    harness.stop().await;
}
