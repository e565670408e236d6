//! Wraps and opens the local key with Vault's transit engine: `POST /v1/MOUNT/encrypt/KEY` and `POST /v1/MOUNT/decrypt/KEY`.

use std::error::Error;

use flotilla_config::VaultTransit;
use flotilla_http_client::HttpPeer;
use flotilla_pki::{LocalKeys, TrustStore, WrappedKeys, system_client_config, trusting_client_config};
use reqwest::StatusCode;
use reqwest::header::HeaderValue;
use rustls::ClientConfig;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::node_user::NodeUser;
use super::{PATIENCE, RootKeyError, key_file, wait_for};

/// A response has a few hundred bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
const CIPHERTEXT_BYTES_MAX: usize = 4096;

/// A key in Vault, with the credentials to use it.
pub(super) struct Transit {
    settings: VaultTransit,
    token: HeaderValue,
    tls: ClientConfig,
}

/// Why Vault, although it works, does not convert a value with this key.
#[derive(Debug, thiserror::Error)]
pub(super) enum VaultRefusal {
    #[error("{0}")]
    BadRequest(String),
    #[error("the result is no key")]
    NoKey,
}

impl Transit {
    /// Reads the token and the CAs. Vault is not contacted yet.
    pub(super) fn new(settings: &VaultTransit, user: NodeUser) -> Result<Self, RootKeyError> {
        let failed = |reason| RootKeyError::Vault { url: settings.url.clone(), reason };
        let unusable = |reason: String| failed(format!("the token {:?} is unusable: {reason}", settings.token_file));
        let text = key_file::read_private(&settings.token_file, user).map_err(|error| unusable(error.to_string()))?;
        let token = HeaderValue::from_bytes(text.trim_ascii()).ok().filter(|token| !token.is_empty());
        let mut token = token.ok_or_else(|| unusable("the file must contain one line".to_owned()))?;
        token.set_sensitive(true);
        let tls = tls(settings).map_err(|error| match &settings.ca_file {
            Some(file) => failed(format!("the CA {file:?} is unusable: {error}")),
            None => failed(error.to_string()),
        })?;
        Ok(Self { settings: settings.clone(), token, tls })
    }

    pub(super) fn wrap(&self, keys: &LocalKeys) -> Result<WrappedKeys, RootKeyError> {
        let body = json!({ "plaintext": keys.to_base64().as_str() });
        let ciphertext = self.call("encrypt", &body, "ciphertext")?;
        let ciphertext = ciphertext.map_err(|reason| self.failed(format!("it refuses to encrypt: {reason}")))?;
        if ciphertext.len() > CIPHERTEXT_BYTES_MAX || !ciphertext.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(self.failed("its ciphertext has an unknown form".to_owned()));
        }
        Ok(WrappedKeys::ByVault { ciphertext: ciphertext.as_str().to_owned() })
    }

    /// The inner error is Vault's reason why this key does not open this ciphertext.
    pub(super) fn open(&self, ciphertext: &str) -> Result<Result<LocalKeys, VaultRefusal>, RootKeyError> {
        let plain = self.call("decrypt", &json!({ "ciphertext": ciphertext }), "plaintext")?;
        Ok(plain.and_then(|plain| LocalKeys::from_base64(&plain).ok_or(VaultRefusal::NoKey)))
    }

    fn failed(&self, reason: String) -> RootKeyError {
        RootKeyError::Vault { url: self.settings.url.clone(), reason }
    }

    /// Returns one field of the response's data, or Vault's reason for the status 400.
    fn call(
        &self,
        verb: &str,
        body: &Value,
        field: &str,
    ) -> Result<Result<Zeroizing<String>, VaultRefusal>, RootKeyError> {
        let path = format!("{}/{verb}/{}", self.settings.mount, self.settings.key);
        let sent = wait_for(self.send(&path, body)).unwrap_or_else(|error| Err(error.into()));
        let (status, bytes) =
            sent.map_err(|error| self.failed(format!("the request failed: {:#}", anyhow::Error::from_boxed(error))))?;
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let said = complaint(&answer);
        let reason = match (status.as_u16(), answer["data"][field].as_str()) {
            (200, Some(text)) => return Ok(Ok(Zeroizing::new(text.to_owned()))),
            (200, None) => format!("its response has no {field}; check that the URL is that of Vault"),
            (400, _) => return Ok(Err(VaultRefusal::BadRequest(said))),
            (403, _) => {
                format!("{said}; check that the token is valid, that it may update {path}, and that the key exists")
            }
            (404, _) => format!("{said}; check the mount and the namespace"),
            (503, _) => format!("{said}; unseal Vault, or wait until it is available"),
            (300..400, _) => "it redirects the request; name the active server or its load balancer".to_owned(),
            _ => format!("{status}: {said}"),
        };
        Err(self.failed(reason))
    }

    async fn send(&self, path: &str, body: &Value) -> Result<(StatusCode, Zeroizing<Vec<u8>>), BoxedError> {
        let peer = if self.settings.is_loopback() { HttpPeer::LocalVault } else { HttpPeer::Service };
        // Commands such as `init` and `restore` reach Vault without starting a node.
        if peer == HttpPeer::Service {
            flotilla_http_client::check_proxy_variables()?;
        }
        let builder = flotilla_http_client::builder(peer, self.tls.clone());
        let request = builder.timeout(PATIENCE).build()?.post(format!("{}/v1/{path}", self.settings.url));
        // Vault's agent and proxy can be set to require the second header.
        let mut request = request.header("X-Vault-Token", self.token.clone()).header("X-Vault-Request", "true");
        if let Some(namespace) = &self.settings.namespace {
            request = request.header("X-Vault-Namespace", namespace);
        }
        let mut response = request.json(body).send().await?;
        let mut bytes = Zeroizing::new(Vec::with_capacity(RESPONSE_BYTES_MAX));
        while let Some(chunk) = response.chunk().await? {
            if bytes.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(format!("the response has more than {RESPONSE_BYTES_MAX} bytes").into());
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok((response.status(), bytes))
    }
}

type BoxedError = Box<dyn Error + Send + Sync>;

fn tls(settings: &VaultTransit) -> Result<ClientConfig, BoxedError> {
    let Some(file) = &settings.ca_file else { return Ok(system_client_config()?) };
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > flotilla_pki::CERTIFICATES_MAX_BYTES as u64 {
        return Err("it is not a file with certificates".into());
    }
    let mut trust = TrustStore::new();
    trust.add_file(&std::fs::read(file)?)?;
    Ok(trusting_client_config(&trust)?)
}

/// Vault's error messages, on one line of limited length.
fn complaint(answer: &Value) -> String {
    let errors = answer["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let words: Vec<&str> = errors.flat_map(str::split_whitespace).collect();
    if words.is_empty() { "no reason is given".to_owned() } else { words.join(" ").chars().take(300).collect() }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    /// Returns the request that a server on loopback received, and the error that its response caused.
    fn exchange(head: &str, body: &str) -> (String, String) {
        let folder = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let token_file = folder.path().join("token");
        flotilla_pki::write_private(&token_file, b"hvs.secret\n").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let key = "k".to_owned();
        let mount = "transit".to_owned();
        let namespace = Some("bank/cards".to_owned());
        let settings = VaultTransit { url, key, token_file, ca_file: None, mount, namespace };
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let server = std::thread::spawn(move || {
            let mut stream = listener.accept().unwrap().0;
            let mut request = String::new();
            let mut byte = [0];
            while !request.ends_with('}') {
                stream.read_exact(&mut byte).unwrap();
                request.push(byte[0].into());
            }
            // The client closes the connection in the middle of a response that is too long.
            let _ = stream.write_all(response.as_bytes());
            request
        });
        let error = Transit::new(&settings, NodeUser::THIS).unwrap().open("vault:v1:AAAA").unwrap_err();
        (server.join().unwrap(), error.to_string())
    }

    /// Namespaces exist only in Vault's commercial edition.
    #[test]
    fn the_namespace_is_sent_and_strange_responses_are_refused() {
        for (head, body, expected) in [
            ("307 Elsewhere\r\nlocation: /elsewhere", "", "it redirects the request"),
            ("200 OK", "<html>", "its response has no plaintext"),
            ("200 OK", &"x".repeat(RESPONSE_BYTES_MAX + 1), "more than 65536 bytes"),
        ] {
            let (request, error) = exchange(head, body);
            assert!(request.starts_with("POST /v1/transit/decrypt/k "), "{request}");
            assert!(request.contains("x-vault-namespace: bank/cards\r\n"), "{request}");
            assert!(error.contains(expected) && !error.contains("hvs.secret"), "{error}");
        }
    }
}
