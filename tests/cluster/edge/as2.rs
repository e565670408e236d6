//! An AS2 partner that is reached through Edges. The cluster plays both sides, and nginx offers its `/as2` over plain HTTP.

use anyhow::{Result, ensure};
use flotilla_test_servers::nginx::Nginx;
use serde_json::json;

use crate::as2_client::{ALICE, BOB, identity_request, partner_request};
use crate::common::Scene;

/// The name under which routes send to the partner.
pub(super) const AS2_PARTNER: &str = "retailer";
/// The account that gets the partner's files.
pub(super) const AS2_ACCOUNT: &str = "shop";
const HTTP_PORT: u16 = 8080;

/// Starts nginx on `address`, which the Edges know as `name`.
pub(super) async fn add_as2_partner(scene: &Scene, address: &str, name: &str) -> Result<Nginx> {
    let node = &scene.cluster.nodes[0];
    let location = format!("location /as2 {{ auth_basic off; proxy_pass {}; }}", node.transfer_url());
    let nginx = Nginx::start(&format!("listen {address}:{HTTP_PORT}; {location}")).await?;
    scene.partner(AS2_ACCOUNT, &[]).await?;
    let identity = identity_request()?;
    let mut sending =
        partner_request(ALICE, AS2_ACCOUNT, json!({"edges": ["edge0", "edge1"], "recognises_repeats": true}))?;
    sending["urls"] = json!([format!("http://{name}:{HTTP_PORT}/as2")]);
    let mut receiving = partner_request(BOB, AS2_ACCOUNT, json!({}))?;
    receiving["service"]["as2-partner"]["our_name"] = json!(ALICE);
    for request in [&mut sending, &mut receiving] {
        request["service"]["as2-partner"]["certificates"] = identity["service"]["as2-identity"]["certificate"].clone();
    }
    let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
    for (name, body) in [(BOB, identity), (AS2_PARTNER, sending), ("supplier", receiving)] {
        let request = scene.cluster.client().put(format!("{}/api/v2.0/integrations/{name}", node.admin_url()));
        let response = request.bearer_auth(token.trim()).json(&body).send().await?;
        ensure!(response.status().is_success(), "{name}: {}", response.text().await?);
    }
    Ok(nginx)
}
