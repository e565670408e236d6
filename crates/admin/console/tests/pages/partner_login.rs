//! The page of one login, as used by a browser without scripts.

use flotilla_api::PartnerLoginChange;
use flotilla_model::{LoginKind, Release};

use crate::forms::{Console, value};
use crate::harness::NOW_MS;
use crate::scenes::scene;

const PAGE: &str = "/console/accounts/ann/logins/erp@ann";

#[actix_web::test]
async fn an_administrator_limits_a_login_and_a_delegate_sets_only_its_credentials() {
    let (harness, _) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let client = harness.local();
    let new = PartnerLoginChange { kind: Some(LoginKind::Program), ..Default::default() };
    client.put_partner_login("ann", "erp@ann", &new, None).await.unwrap();
    let root = Console::of(&harness, "root").await;
    let dora = Console::of(&harness, "dora").await;
    let send = async |console: &Console, fields: &[(&str, &str)]| {
        let version = value(&console.read(PAGE).await, "version");
        console.send(PAGE, &[fields, &[("version", version.as_str())]].concat()).await.status()
    };
    let limits = [
        ("kind", "person"),
        ("contact", ""),
        ("notes", ""),
        ("networks", "192.0.2.7"),
        ("code_for", ""),
        ("rights", "/=none"),
    ];
    assert_eq!([send(&dora, &limits).await, send(&root, &limits).await], [403, 200]);
    assert_eq!(send(&dora, &[("password", "violet tractor marmalade")]).await, 200);
    assert_eq!(send(&root, &[("is_enabled", "false")]).await, 200);
    let login = client.partner_login("ann", "erp@ann").await.unwrap();
    assert_eq!((login.kind, login.has_password, login.is_enabled), (Some(LoginKind::Person), true, false));
    assert_eq!((login.networks, login.rights.len()), (vec!["192.0.2.7".to_owned()], 1));
    assert!(!dora.read(PAGE).await.contains("id=\"limits\""));
    assert!(root.read("/console/accounts/ann/logins/ann").await.contains("first login"));
    assert_eq!(root.send(&format!("{PAGE}/remove"), &[]).await.url().path(), "/console/accounts/ann");
    assert_eq!(root.open(PAGE).await.status(), 404);
    harness.stop().await;
}
