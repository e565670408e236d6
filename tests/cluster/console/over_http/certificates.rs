//! Creating, importing, renewing and revoking certificates and CAs.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_pki::certificates_to_pem;
use flotilla_test_admin_server::harness::authority;
use flotilla_test_admin_server::user::WebPage;

use super::logged_in;
use crate::common::{DEADLINE, Scene};

fn openssl(folder: &Path, arguments: &str) -> Result<String> {
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(folder).output()?;
    ensure!(output.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

async fn generate_shared(list: &WebPage, alias: &str) -> WebPage {
    let page = list.form("Generate").fill("Certificate name", alias).choose("Node", "shared").submit().await;
    page.is_at(&format!("/console/certificates/1/{alias}"));
    page.reads("[role=status]", "The certificate was issued");
    page
}

#[tokio::test]
async fn a_certificate_can_be_renewed() -> Result<()> {
    let scene = Scene::with_administrator(2, "administrator").await?;
    let ada = logged_in(&scene, 0).await?;
    let row_of_node_2 = async || ada.open("certificates").await.part("tbody").parts("tr").into_iter().nth(1);
    let fingerprint = |row: &WebPage| row.parts("td")[2].text();
    let before = wait_until("the page lists node 2", DEADLINE, async || Ok(row_of_node_2().await)).await?;
    before.form("Renew").confirm("of node 2").await.reads("[role=status]", "The certificate was renewed");
    wait_until("the page shows another certificate", DEADLINE, async || {
        Ok(row_of_node_2().await.filter(|row| fingerprint(row) != fingerprint(&before)))
    })
    .await?;
    scene.settled().await.map(drop)
}

#[tokio::test]
async fn a_certificate_is_created_on_one_node_and_imported_on_another() -> Result<()> {
    const PASSWORD: &str = "correct horse battery";
    let scene = Scene::with_administrator(2, "administrator").await?;
    let ada = logged_in(&scene, 0).await?;
    let list = ada.open("certificates").await;
    ensure!(list.has(".timeline svg .ok"), "no expiry is drawn");
    let form = generate_shared(&list, "mesh-b").await.form("Export");
    let exported = form.fill("Password for the file", PASSWORD).fill("Password again", PASSWORD).submit().await;
    let file = exported.download("mesh-b.p12");
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("mesh-b.p12"), &file)?;
    std::fs::write(folder.path().join("password"), PASSWORD)?;
    let shown = openssl(folder.path(), "pkcs12 -in mesh-b.p12 -passin file:password -nokeys")?;
    assert!(shown.contains("BEGIN CERTIFICATE"), "{shown}");

    let import = async |password: &str| {
        let form = list.form("Import").attach("File", &file).choose("Node", "2");
        form.fill("File password, optional", password).submit().await
    };
    let refused = import("a wrong one").await;
    ensure!(refused.has("[data-code=wrong-password]"), "{refused}");
    import(PASSWORD).await.is_at("/console/certificates/2/mesh-b");
    // Now that all nodes have the certificate, they may present it to each other.
    scene.run("param set Cluster.Crypto.Alias mesh-b").await?;
    let page = wait_until("node 2 uses the new certificate", DEADLINE, async || {
        let page = ada.open("certificates/2/mesh-b").await;
        Ok(page.has("h1 .lead").then_some(page))
    })
    .await?;
    // The certificate in use cannot be deleted, and cannot be revoked by mistake.
    ensure!(!page.has_button("Delete"), "the certificate in use may be deleted");
    let refused = page.form("Revoke").confirm("Revoke mesh-b of node 2?").await;
    ensure!(refused.has("[data-code=certificate-in-use]"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn a_certificate_can_be_revoked_and_deleted() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let ada = logged_in(&scene, 0).await?;
    let issued = generate_shared(&ada.open("certificates").await, "spare").await;
    let revoked = issued.form("Revoke").fill("Reason", "the key was copied").confirm("All nodes will refuse it").await;
    revoked.reads("[role=status]", "The certificate was revoked");
    // The node reissues the certificate immediately. Only the certificate that the page showed can be deleted.
    let serial = issued.reads(".facts div", "Serial number").text();
    let page = wait_until("the page shows the new certificate", DEADLINE, async || {
        let page = ada.open("certificates/1/spare").await;
        Ok((page.has_button("Revoke") && !page.text().contains(&serial)).then_some(page))
    })
    .await?;
    let list = page.form("Delete").confirm("Delete spare and its key").await;
    list.is_at("/console/certificates");
    list.reads("main", "the key was copied");
    let rows = scene.run("cert list").await?;
    assert!(!rows.to_string().contains("spare"), "{rows}");
    Ok(())
}

#[tokio::test]
async fn an_external_ca_can_be_trusted_and_removed() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let pem = certificates_to_pem(std::slice::from_ref(authority("elsewhere").certificate()));
    let form = logged_in(&scene, 0).await?.open("certificates").await.form("Trust");
    let list = form.attach("File (PEM)", pem.as_bytes()).confirm("can join as a node").await;
    list.reads("[role=status]", "All nodes trust the CAs");
    let all = String::from_utf8(list.follow("Download all CAs").await.download("authorities.pem"))?;
    assert_eq!(all.matches("BEGIN CERTIFICATE").count(), 2, "{all}");
    list.form("Remove").confirm("elsewhere CA").await.reads("[role=status]", "The CA was removed");
    let rows = scene.run("ca list").await?;
    assert_eq!(rows.as_array().map(Vec::len), Some(1), "{rows}");
    Ok(())
}

#[tokio::test]
async fn a_request_is_signed_by_an_external_ca_and_the_reply_is_imported() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout company.key";
    openssl(folder, &format!("req -x509 {key} -out company.pem -subj /CN=company -days 30"))?;
    scene.cluster.command(0, &["ca", "import", &folder.join("company.pem").display().to_string()]).await?;
    let form = logged_in(&scene, 0).await?.open("certificates/requests").await.form("Create request");
    let requests = form.fill("Certificate name", "asked").submit().await;
    requests.reads("[role=status]", "send it to the CA");
    let request = requests.follow("Download the request").await.download("asked.csr");

    std::fs::write(folder.join("asked.csr"), request)?;
    let extensions = "subjectAltName=DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n";
    std::fs::write(folder.join("extensions"), extensions)?;
    let issuer = "-CA company.pem -CAkey company.key -CAcreateserial";
    let reply = openssl(folder, &format!("x509 -req -in asked.csr {issuer} -days 20 -extfile extensions"))?;
    let page = requests.form("Import the reply").attach("Reply from the CA", reply.as_bytes()).submit().await;
    page.is_at("/console/certificates/1/asked");
    page.reads("main", "CN=company");
    Ok(())
}
