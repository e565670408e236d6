//! *AS2*, as used by a browser without scripts.

use reqwest::StatusCode;

use crate::forms::{Console, quoted, value};
use crate::scenes::{scene, upgraded};

const ALICE: &str = include_str!("../../../../security/as2/tests/keys/alice.crt");
const BOB: &str = include_str!("../../../../security/as2/tests/keys/bob.crt");
const BOBS_KEY: &str = include_str!("../../../../security/as2/tests/keys/bob.key");
const CAROL: &str = include_str!("../../../../security/as2/tests/keys/carol.crt");

#[actix_web::test]
async fn one_form_adds_a_partner_and_changes_its_certificates() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let import = [("name", "ours"), ("file", BOBS_KEY), ("certificate", BOB)];
    let page = root.upload("/console/as2/new-identity/import", &import).await.text().await.unwrap();
    assert!(page.contains("CN=bob") && !page.contains(BOBS_KEY.lines().nth(9).unwrap()), "{page}");
    let save = async |more: &[(&str, &str)]| {
        let fields = [("name", "shop"), ("their_name", "SHOP"), ("our_name", "ACME"), ("identities", "ours")];
        root.upload("/console/as2", &[&fields[..], more].concat()).await.text().await.unwrap()
    };
    let refused = save(&[("version", "0"), ("file", "junk"), ("max_inflation", "much")]).await;
    assert_eq!(quoted(&refused, "data-field=\""), ["file", "max_inflation"], "{refused}");

    let page = save(&[("version", "0"), ("account", ""), ("file", ALICE), ("oaep_only", "true")]).await;
    assert!(page.contains("name=\"oaep_only\" value=\"true\" checked") && value(&page, "account") == "shop", "{page}");
    let version = value(&page, "version");
    let old = value(&page, "removed");
    let page = save(&[("version", version.as_str()), ("account", "shop"), ("certificates", CAROL)]).await;
    assert!(page.contains("CN=alice") && page.contains("CN=carol"), "{page}");
    let version = value(&page, "version");
    let page = save(&[("version", version.as_str()), ("account", "shop"), ("removed", old.as_str())]).await;
    assert!(!page.contains("CN=alice") && page.contains("CN=carol"), "{page}");

    let version = value(&page, "version");
    let proxy = [("proxy", "http://127.0.0.1:1"), ("proxy_user", "gate"), ("proxy_password", "hush")];
    let others = [("version", version.as_str()), ("account", "shop"), ("cipher", "aes-128-gcm"), ("receipt", "none")];
    let changed = save(&[&others[..], &proxy[..], &[("urls", "https://127.0.0.1:1/as2")]].concat()).await;
    assert!(changed.contains("Remove the proxy password") && !changed.contains("hush"), "{changed}");
    assert!(value(&changed, "proxy_user") == "gate" && changed.contains("without decrypting it"), "{changed}");

    assert!(root.read("/console/as2").await.contains("SHOP to ACME"));
    let form = root.read("/console/as2/new-partner").await;
    let place = |name: &str| form.find(&format!("name=\"{name}\"")).unwrap();
    assert!(place("folder") < place("cipher"), "the folder is not among the settings for receiving");
    assert!(root.read("/console/as2/sheets/shop").await.contains("CN=bob"));
    assert!(root.read("/console/as2/sheets/shop/text").await.ends_with(BOB));
    let link = format!("/console/as2/certificates/shop/{}", value(&page, "removed"));
    assert_eq!(root.read(&link).await, CAROL);
    harness.stop().await;
}

#[actix_web::test]
async fn delegates_see_no_partner_and_operators_add_none() {
    let (harness, _) = scene().await;
    let dora = Console::of(&harness, "dora").await;
    let operator = Console::of(&harness, "operator").await;
    for path in ["/console/as2", "/console/as2/sheets/shop", "/console/as2/certificates/shop/0"] {
        assert_eq!(dora.open(path).await.status(), StatusCode::FORBIDDEN, "{path}");
    }
    assert_eq!(operator.upload("/console/as2", &[("name", "shop")]).await.status(), StatusCode::FORBIDDEN);
    harness.stop().await;
}
