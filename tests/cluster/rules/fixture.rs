//! The node that all cells share, and the accounts of one cell.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use flotilla_api::FileList;
use flotilla_local_cluster::{LocalNode, tls_client_config};
use flotilla_model::Right;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::net::TcpSocket;

use super::access_methods::Way;
use super::clients::public_key;
use super::table::Source;
use crate::as2_client::{BOB, identity_request};
use crate::common::{PASSWORD, Scene};

/// [`PASSWORD`] hashed at the lowest Argon2 cost, because there are hundreds of accounts.
const PASSWORD_HASH: &str =
    "$argon2id$v=19$m=8,t=1,p=1$dGFibGUtb2YtcnVsZXM$yG4YBvIn16W+ou6vPqfhKAzzozRK9Klr3sU4hNz+Z9A";
/// The scanner is down, so it releases nothing.
pub(super) const SCANNER: &str = "scanner";
/// An account that shares a large file and a small one with the cells that test running transfers.
pub(super) const LIBRARY: &str = "library";
const LARGE_BYTES: usize = 6 << 20;
/// The folder that an owner shares. Members see it as `box`.
pub(super) const SHARED_FOLDER: &str = "out/orders";
/// The contents of the cells' files repeat this word.
pub(super) const CONTENTS: &str = "confidential";
pub(super) const FILE_BYTES: usize = 1237;
/// The body of a WebDAV request for an exclusive lock.
pub(super) const LOCK: &str =
    r#"<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>"#;

pub(super) fn contents(length: usize) -> Vec<u8> {
    CONTENTS.repeat(length / CONTENTS.len() + 1).as_bytes()[..length].to_vec()
}

pub(super) struct Server {
    scene: Scene,
    /// Does not follow redirects.
    pub(super) http: reqwest::Client,
    pub(super) tls: Arc<rustls::ClientConfig>,
    token: String,
    /// Reserves the scanner's port without listening.
    _scanner: TcpSocket,
}

impl Server {
    pub(super) async fn start() -> Result<Self> {
        let scene = Scene::start(1).await?;
        let node = &scene.cluster.nodes[0];
        let tls = tls_client_config(&[node.authority_file()])?;
        #[expect(clippy::disallowed_methods, reason = "a client for tests")]
        let http = reqwest::Client::builder().tls_backend_preconfigured(tls.clone()).no_proxy();
        let http = http.redirect(reqwest::redirect::Policy::none()).build()?;
        let token = std::fs::read_to_string(node.dir.join("admin.token"))?.trim().to_owned();
        let scanner = TcpSocket::new_v4()?;
        scanner.bind("127.0.0.1:0".parse()?)?;
        scene.run(&format!("integration set scanner {SCANNER} --server clamd://{}", scanner.local_addr()?)).await?;
        let server = Self { scene, http, tls: Arc::new(tls), token, _scanner: scanner };
        server.set(&format!("integrations/{BOB}"), identity_request()?).await?;
        server.add_account(LIBRARY, &[]).await?;
        // Use random bytes, so that a ZIP download cannot compress the file.
        let mut large = vec![0; LARGE_BYTES];
        ensure!(ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut large).is_ok());
        server.put(LIBRARY, &format!("{SHARED_FOLDER}/large"), large).await?;
        server.put(LIBRARY, &format!("{SHARED_FOLDER}/small"), contents(FILE_BYTES)).await?;
        Ok(server)
    }

    pub(super) fn node(&self) -> &LocalNode {
        &self.scene.cluster.nodes[0]
    }

    /// Sends a request as an administrator. `Value::Null` sends no body.
    pub(super) async fn administer(&self, method: Method, resource: &str, body: Value) -> Result<Value> {
        let url = format!("{}/api/v2.0/{resource}", self.node().admin_url());
        let request = self.http.request(method, url).bearer_auth(&self.token);
        let response = if body.is_null() { request } else { request.json(&body) }.send().await?;
        let (status, text) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{resource} with {body}: {status} {text}");
        Ok(if text.is_empty() { Value::Null } else { serde_json::from_str(&text)? })
    }

    /// Creates or changes an account or a group.
    pub(super) async fn set(&self, resource: &str, settings: Value) -> Result<()> {
        self.administer(Method::PUT, resource, settings).await.map(drop)
    }

    async fn add_account(&self, name: &str, groups: &[&str]) -> Result<()> {
        self.set(&format!("accounts/{name}"), json!({"password_hash": PASSWORD_HASH, "groups": groups})).await
    }

    /// Sends a request as a partner, to prepare a cell.
    pub(super) async fn prepare(
        &self,
        account: &str,
        method: &str,
        path: &str,
        complete: impl FnOnce(reqwest::RequestBuilder) -> reqwest::RequestBuilder,
    ) -> Result<reqwest::Response> {
        let request = self.http.request(method.parse()?, self.scene.file_url(0, path));
        let response = complete(request.basic_auth(account, Some(PASSWORD))).send().await?;
        ensure!(response.status().is_success(), "{method} {path}: {}", response.text().await?);
        Ok(response)
    }

    /// Locks a file and returns the lock token.
    pub(super) async fn lock(&self, account: &str, path: &str) -> Result<String> {
        let response = self.prepare(account, "LOCK", path, |request| request.body(LOCK)).await?;
        Ok(response.headers().get("lock-token").context("the lock has no token")?.to_str()?.to_owned())
    }

    pub(super) async fn put(&self, account: &str, path: &str, bytes: Vec<u8>) -> Result<()> {
        self.prepare(account, "PUT", path, |request| request.body(bytes)).await?.bytes().await?;
        Ok(())
    }
}

/// An account in its own group of the same name.
pub(super) struct Fixture<'a> {
    pub(super) server: &'a Server,
    pub(super) account: String,
    /// The name with which the cell logs in.
    pub(super) login: String,
    /// The account that shares the folder `box`, or `None` if the folder is the account's own.
    pub(super) owner: Option<String>,
    /// Whether SFTP logs in with a key instead of the password.
    pub(super) uses_key: bool,
    /// The folders for which the account has an AS2 partner.
    pub(super) as2_folders: tokio::sync::Mutex<Vec<String>>,
}

impl<'a> Fixture<'a> {
    pub(super) async fn new(
        server: &'a Server,
        account: String,
        owner: Option<String>,
        source: Source,
        way: Way,
    ) -> Result<Self> {
        let login = if source.has_further_login() { format!("erp@{account}") } else { account.clone() };
        let fixture =
            Self { server, account, login, owner, uses_key: false, as2_folders: tokio::sync::Mutex::default() };
        let mut group = json!({});
        if let Some(owner) = &fixture.owner {
            if owner != LIBRARY {
                server.add_account(owner, &[]).await?;
            }
            group = fixture.share(&Right::ALL);
        }
        if way == Way::Ftp {
            group["protocols"] = json!(["https", "ftp"]);
        }
        fixture.set(Source::Group, group).await?;
        server.add_account(&fixture.account, &[&fixture.account]).await?;
        if source.has_further_login() {
            fixture.set(Source::Login, json!({"kind": "program", "password_hash": PASSWORD_HASH})).await?;
        }
        Ok(fixture)
    }

    /// Gives the account a login that no cell uses, and returns its name.
    pub(super) async fn add_colleague(&self) -> Result<String> {
        let login = format!("clerk@{}", self.account);
        let settings = json!({"kind": "person", "password_hash": PASSWORD_HASH});
        self.server.set(&format!("accounts/{}/logins/{login}", self.account), settings).await?;
        Ok(login)
    }

    /// Gives the account an SSH key, and returns its resource.
    pub(super) async fn use_key(&mut self) -> Result<String> {
        self.uses_key = true;
        let keys = format!("accounts/{}/ssh-keys", self.login);
        self.server.administer(Method::POST, &keys, json!({"public_keys": public_key()?})).await?;
        let listed = self.server.administer(Method::GET, &keys, Value::Null).await?;
        let id = &listed.get("items").unwrap_or(&listed)[0]["id"];
        Ok(format!("{keys}/{}", id.as_str().map_or_else(|| id.to_string(), str::to_owned)))
    }

    fn share(&self, rights: &[Right]) -> Value {
        json!({"shared_folders": [{"name": "box", "account": self.owner, "folder": SHARED_FOLDER, "rights": rights}]})
    }

    pub(super) async fn set(&self, source: Source, settings: Value) -> Result<()> {
        let resource = match (source, &self.owner) {
            (Source::Login, _) => format!("accounts/{}/logins/{}", self.account, self.login),
            (Source::Account | Source::Member | Source::AboveLogin, _) => format!("accounts/{}", self.account),
            (Source::Group, _) => format!("groups/{}", self.account),
            (Source::Share, owner) => format!("accounts/{}", owner.as_deref().unwrap_or_default()),
        };
        self.server.set(&resource, settings).await
    }

    /// An empty `folders` grants all rights. A share has rights only for `box` as a whole.
    pub(super) async fn set_rights(&self, source: Source, folders: &[(String, Vec<Right>)]) -> Result<()> {
        if source == Source::Share {
            ensure!(folders.iter().all(|(folder, _)| folder == "box"), "a share has no rights for {folders:?}");
            return self
                .set(Source::Group, self.share(folders.first().map_or(&Right::ALL, |(_, rights)| rights)))
                .await;
        }
        let rows: Vec<_> = folders.iter().map(|(folder, rights)| json!({"folder": folder, "rights": rights})).collect();
        self.set(source, json!({"rights": rows})).await
    }

    /// Path, checksum and time of each file of the account and of the owner, as an administrator sees them.
    pub(super) async fn files(&self) -> Result<Vec<String>> {
        let mut files = Vec::new();
        for account in self.owner.iter().chain([&self.account]) {
            let list = format!("files?account={account}&limit=1000");
            let list: FileList =
                serde_json::from_value(self.server.administer(Method::GET, &list, Value::Null).await?)?;
            ensure!(list.next_cursor.is_none(), "the files of {account} need more than one page");
            files
                .extend(list.items.iter().map(|file| format!("{} {:.8} {}", file.path, file.sha256, file.modified_at)));
        }
        Ok(files)
    }
}
