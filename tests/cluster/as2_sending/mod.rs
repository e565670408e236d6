//! AS2 messages that the cluster sends, and exchanges with other implementations. Alice always sends, and Bob receives.
//!
//! | file | subject |
//! |---|---|
//! | `endpoint` | a partner's URL at which the test answers each request |
//! | `clusters` | two clusters as partners; memory; killed nodes |
//! | `receipts` | early, late, forged and negative receipts |
//! | `doubt` | interim responses, and messages that only an operator repeats |
//! | `proxies` | the partner's proxy, and that of the environment |
//! | `counterparts` | pyas2lib, Bouncy Castle and `openssl cms` |

mod clusters;
mod counterparts;
mod doubt;
mod endpoint;
mod proxies;
mod receipts;

use anyhow::{Result, ensure};
use flotilla_api::TransferView;
use flotilla_as2::{Document, Heading, Mic, Problem, ReceiptDraft, SignatureScheme};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::as2_client::{ALICE, BOB, identity, key_file, receipt_in};
use crate::common::{DEADLINE, Scene};

/// The account whose route sends to Bob.
const SENDER: &str = "orders";
/// The account that gets Alice's files.
const RECIPIENT: &str = "shop";

pub(crate) async fn put_integration(scene: &Scene, name: &str, body: &Value) -> Result<()> {
    let node = &scene.cluster.nodes[0];
    let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
    let request = scene.cluster.client().put(format!("{}/api/v2.0/integrations/{name}", node.admin_url()));
    let response = request.bearer_auth(token.trim()).json(body).send().await?;
    ensure!(response.status().is_success(), "{name}: {}", response.text().await?);
    Ok(())
}

/// Creates the account, and the identity with which the cluster plays `ours`.
async fn add_role(scene: &Scene, ours: &str) -> Result<()> {
    scene.partner(if ours == ALICE { SENDER } else { RECIPIENT }, &[]).await?;
    let service = json!({"as2-identity": {"certificate": key_file(ours, "crt")?}});
    put_integration(scene, &format!("our-{ours}"), &json!({"password": key_file(ours, "key")?, "service": service}))
        .await
}

/// Creates or replaces the partner `theirs`. The cluster trusts the HTTPS ports of `trusted`.
async fn set_partner(scene: &Scene, theirs: &str, urls: &[String], trusted: &Scene, mut settings: Value) -> Result<()> {
    let (ours, account) = if theirs == BOB { (ALICE, SENDER) } else { (BOB, RECIPIENT) };
    settings["account"] = json!(account);
    settings["their_name"] = json!(theirs);
    settings["our_name"] = json!(ours);
    settings["identities"] = json!([format!("our-{ours}")]);
    if settings.get("recognises_repeats").is_none() {
        settings["recognises_repeats"] = json!(true);
    }
    if settings.get("certificates").is_none() {
        settings["certificates"] = json!(key_file(theirs, "crt")?);
    }
    let authorities = trusted.cluster.nodes.iter().map(|node| std::fs::read_to_string(node.authority_file()));
    let authorities = authorities.collect::<Result<String, _>>()?;
    let body = json!({"urls": urls, "authorities_pem": authorities, "service": {"as2-partner": settings}});
    put_integration(scene, theirs, &body).await
}

/// Makes the cluster send the files of [`SENDER`] to Bob at this address.
async fn play_alice(scene: &Scene, url: &str, trusted: &Scene, settings: Value) -> Result<()> {
    add_role(scene, ALICE).await?;
    set_partner(scene, BOB, &[url.to_owned()], trusted, settings).await?;
    scene.run("param set EventQueue.retryDelayInterval 1").await?;
    scene.run(&format!("route set {SENDER} --step 'send site={BOB}'")).await?;
    Ok(())
}

async fn play_bob(scene: &Scene, trusted: &Scene, settings: Value) -> Result<()> {
    add_role(scene, BOB).await?;
    set_partner(scene, ALICE, &[], trusted, settings).await
}

fn as2_url(scene: &Scene, node: usize) -> String {
    format!("{}/as2", scene.cluster.nodes[node].transfer_url())
}

/// Posts a message or a receipt to a node.
async fn post_to(scene: &Scene, node: usize, document: &Document) -> Result<(StatusCode, Document)> {
    let headers = document.headers.iter().filter(|(name, _)| endpoint::is_end_to_end(name));
    let request = scene.cluster.client().post(as2_url(scene, node)).timeout(DEADLINE);
    let request = headers.fold(request, |request, (name, value)| request.header(name, value));
    let response = request.body(document.body.clone()).send().await?;
    Ok((response.status(), receipt_in(response).await?))
}

/// A receipt for the message, signed with the key of `signer`.
fn receipt_for(message: &Document, result: Result<&Mic, Problem>, signer: Option<&str>) -> Result<Document> {
    let heading = Heading::read(&message.headers)?;
    let identity = signer.map(identity).transpose()?;
    let scheme = SignatureScheme::Pkcs1;
    let now_ms = flotilla_clock::now_ms();
    Ok(ReceiptDraft { heading: &heading, result, identity: identity.as_ref(), scheme, now_ms }.build()?)
}

/// Waits until the transfer has this state, and its last report or its failure contains `text`.
async fn reaches(scene: &Scene, node: usize, transfer: u64, state: &str, text: &str) -> Result<TransferView> {
    wait_until(&format!("transfer {transfer} is {state}: {text}"), DEADLINE, async || {
        let view = scene.transfer(node, transfer).await?;
        let words = view.failure.as_deref().or(view.steps.last().map(|step| step.detail.as_str())).unwrap_or_default();
        ensure!(view.state == state && words.contains(text), "it is {}: {words}", view.state);
        Ok(Some(view))
    })
    .await
}

async fn confirmed(scene: &Scene, node: usize, transfer: u64) -> Result<TransferView> {
    reaches(scene, node, transfer, "Processed", "confirmed by a receipt").await
}
