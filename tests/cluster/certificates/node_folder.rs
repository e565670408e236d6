//! Managing the certificates and CAs in a node's folder, without a cluster.

use std::path::Path;
use std::process::Output;

use anyhow::{Context, Result};
use flotilla_api::{AuthorityView, CertificateView};

use super::{CertificateFiles, done, flotilla};

#[tokio::test]
async fn a_node_folder_can_be_prepared_manually() -> Result<()> {
    let files = CertificateFiles::new()?;
    let dir = files.text("node");
    let path = |name: &str| files.text(name);
    let said = |output: Output| String::from_utf8_lossy(&output.stderr).into_owned();
    let unnamed = said(flotilla(&["ca", "generate", "--dir", &dir])?);
    assert!(unnamed.contains("--common-name"), "{unnamed}");
    done(flotilla(&["ca", "generate", "--dir", &dir, "--common-name", "a CA by hand", "--key", "ed25519"])?)?;
    let pem = path("ca.pem");
    let file = path("shared.p12");
    let password = path("password");
    done(flotilla(&["ca", "export", "--dir", &dir, "--out", &pem])?)?;
    assert!(files.openssl("x509 -in ca.pem -noout -subject")?.contains("a CA by hand"));
    let unbound = said(flotilla(&["cert", "generate", "--dir", &dir, "--alias", "mesh"])?);
    assert!(unbound.contains("--shared"), "{unbound}");
    let generate = [
        "cert",
        "generate",
        "--dir",
        &dir,
        "--alias",
        "mesh",
        "--shared",
        "--common-name",
        "mesh",
        "--san",
        "a.example",
    ];
    done(flotilla(&generate)?)?;
    done(flotilla(&[
        "cert",
        "export",
        "--dir",
        &dir,
        "--alias",
        "mesh",
        "--out",
        &file,
        "--file-password",
        &password,
    ])?)?;
    let other = path("other");
    let import = ["cert", "import", "--dir", &other, "--file-password", &password, &file];
    done(flotilla(&["ca", "import", "--dir", &other, &pem])?)?;
    done(flotilla(&import)?)?;
    let taken = said(flotilla(&import)?);
    assert!(taken.contains("the alias mesh already exists"), "{taken}");
    let listed = flotilla(&["cert", "list", "--dir", &other, "--json"])?;
    let rows: Vec<CertificateView> = serde_json::from_slice(&listed.stdout)?;
    assert_eq!((rows.len(), rows[0].alias.as_str(), rows[0].refusal.as_deref()), (1, "mesh", None));
    let fingerprint = rows[0].authority.clone().context("its CA is known")?;
    let held = said(flotilla(&["ca", "remove", "--dir", &other, &fingerprint])?);
    assert!(held.contains("mesh") && held.contains("--force"), "{held}");
    done(flotilla(&["ca", "remove", "--dir", &other, &fingerprint, "--force"])?)?;
    done(flotilla(&["cert", "delete", "--dir", &other, "--alias", "mesh"])?)?;
    done(flotilla(&["ca", "renew", "--dir", &dir])?)?;
    let listed = flotilla(&["ca", "list", "--dir", &dir, "--json"])?;
    let rows: Vec<AuthorityView> = serde_json::from_slice(&listed.stdout)?;
    assert!(rows.len() == 2 && rows[0].is_current && rows[1].name.starts_with("ca-old-"), "{rows:?}");
    assert!(Path::new(&dir).join("pki/ca.key").exists());
    Ok(())
}
