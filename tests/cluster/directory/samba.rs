//! Active Directory, as implemented by Samba. The domain controller has its own network namespace because it needs the standard ports.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Result;
use flotilla_local_cluster::{Namespaces, wait_until};
use reqwest::StatusCode;
use tempfile::TempDir;

use super::openldap::log_in;
use super::slapd::{succeed, text};
use crate::common::{DEADLINE, Scene};

const PASSWORD: &str = "Partner.Pw1";
const ADMINISTRATOR: &str = "Passw0rd.Test1";
const PEOPLE: &str = "CN=Users,DC=flotilla,DC=test";

struct DomainController {
    /// Declared before the network, which cannot be removed while the process runs.
    process: Child,
    folder: TempDir,
    network: Namespaces,
}

impl Drop for DomainController {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn tool(configuration: &str, arguments: &[&str]) -> Result<()> {
    succeed(Command::new("samba-tool").args(arguments).arg(format!("--configfile={configuration}")))
}

impl DomainController {
    async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let network = Namespaces::make(1, false)?;
        let host = network.address(1).to_string();
        let path = text(folder.path());
        let target = format!("--targetdir={}/domain", text(folder.path()));
        let provision = ["domain", "provision", "--realm=FLOTILLA.TEST", "--domain=FLOTILLA", "--server-role=dc"];
        let admin = format!("--adminpass={ADMINISTRATOR}");
        let names = ["--dns-backend=NONE", "--host-name=dc1", "--host-ip=127.0.0.1", &admin, &target];
        succeed(Command::new("samba-tool").args(provision).args(names))?;
        let certificate = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=dc1"];
        let names = format!("subjectAltName=IP:{host}");
        let files = ["-keyout", "key.pem", "-out", "cert.pem", "-addext", &names];
        succeed(Command::new("openssl").args(certificate).args(files).current_dir(folder.path()))?;
        succeed(Command::new("chmod").args(["600", "key.pem"]).current_dir(folder.path()))?;

        let configuration = format!("{path}/domain/etc/smb.conf");
        let global = format!(
            "[global]\nserver services = ldap\ntls keyfile = {path}/key.pem\ntls certfile = {path}/cert.pem\n\
             tls cafile = {path}/cert.pem\ndcerpc endpoint servers = -winreg -srvsvc\n"
        );
        let former = std::fs::read_to_string(&configuration)?;
        let former: String =
            former.lines().filter(|line| !line.contains("server services")).map(|line| format!("{line}\n")).collect();
        std::fs::write(&configuration, former.replacen("[global]\n", &global, 1))?;
        for name in ["alice", "bob", "carol", "o'brien"] {
            tool(&configuration, &["user", "create", name, PASSWORD])?;
        }
        for (group, member) in
            [("ft-partners", "alice,bob,o'brien"), ("ft-all", "ft-partners"), ("staff", "Domain Users")]
        {
            tool(&configuration, &["group", "add", group])?;
            tool(&configuration, &["group", "addmembers", group, member])?;
        }
        let mut samba = network.command(1, Path::new("samba"));
        samba.args(["-i", "-M", "single", &format!("--configfile={configuration}")]);
        let process = samba.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let controller = Self { process, folder, network };
        wait_until("the domain controller listens", DEADLINE, async || {
            Ok(std::net::TcpStream::connect((host.as_str(), 636)).is_ok().then_some(()))
        })
        .await?;
        Ok(controller)
    }

    fn tool(&self, arguments: &[&str]) -> Result<()> {
        tool(&format!("{}/domain/etc/smb.conf", text(self.folder.path())), arguments)
    }
}

#[tokio::test]
async fn active_directory_users_can_log_in() -> Result<()> {
    let controller = DomainController::start().await?;
    let scene = Scene::start(1).await?;
    scene.cluster.command(0, &["param", "set", "Directories.refreshInterval", "10"]).await?;
    let server = format!("ldaps://{}", controller.network.address(1));
    let ca = text(&controller.folder.path().join("cert.pem"));
    let arguments = [
        "integration",
        "set-directory",
        "corp",
        "--kind",
        "ad",
        "--server",
        &server,
        "--bind-dn",
        &format!("CN=Administrator,{PEOPLE}"),
        "--password-stdin",
        "--base-dn",
        PEOPLE,
        "--server-ca",
        &ca,
        "--partners",
        &format!("cn=ft-all, {PEOPLE}"),
        "--role",
        &format!("auditor => CN=staff,{PEOPLE}"),
    ];
    scene.cluster.command_with_input(0, &arguments, &format!("{ADMINISTRATOR}\n")).await?;
    let checks = scene.cluster.command(0, &["integration", "test", "corp"]).await?.to_string();
    assert!(checks.contains("a search for this account's groups found"), "{checks}");

    for (name, password, expected) in [
        ("alice", PASSWORD, StatusCode::OK),
        ("bob@flotilla.test", PASSWORD, StatusCode::OK),
        ("alice", "Partner.Pw2", StatusCode::UNAUTHORIZED),
        ("alice", "", StatusCode::UNAUTHORIZED),
        // Carol is not in any partner group.
        ("carol", PASSWORD, StatusCode::UNAUTHORIZED),
    ] {
        assert_eq!(log_in(&scene, 0, name, password).await?, expected, "{name} {password}");
    }
    let accounts = scene.cluster.command(0, &["account", "list"]).await?;
    let names: Vec<_> = accounts.as_array().into_iter().flatten().map(|row| row["name"].to_string()).collect();
    assert_eq!(names, [r#""alice""#, r#""bob""#]);

    // Flotilla does not allow an apostrophe in a name. Carol is in `staff` only through her primary group.
    for (password, expected) in [(PASSWORD, StatusCode::OK), ("Partner.Pw2", StatusCode::UNAUTHORIZED)] {
        assert_eq!(log_in(&scene, 0, "O'Brien", password).await?, expected);
        for name in ["carol", "o'brien@flotilla.test"] {
            let url = format!("{}/api/v2.0/accounts", scene.cluster.nodes[0].admin_url());
            let answer = scene.cluster.client().get(url).basic_auth(name, Some(password)).send().await?;
            assert_eq!(answer.status(), expected, "{name}");
        }
    }

    // While Alice is disabled, she has no access.
    controller.tool(&["user", "disable", "alice"])?;
    wait_until("the user loses access", DEADLINE, async || {
        Ok((log_in(&scene, 0, "alice", PASSWORD).await? == StatusCode::UNAUTHORIZED).then_some(()))
    })
    .await?;
    controller.tool(&["user", "enable", "alice"])?;
    wait_until("the user can log in again", DEADLINE, async || {
        Ok((log_in(&scene, 0, "alice", PASSWORD).await? == StatusCode::OK).then_some(()))
    })
    .await
}
