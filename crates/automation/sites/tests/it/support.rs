//! Files to send, configurations, and a relay that cuts connections.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use anyhow::{Context, Result};
use bytes::Bytes;
use flotilla_config::SiteSettings;
use flotilla_sites::{
    BlobHash, Chunks, Delivery, FurtherSecrets, RemoteFile, Session, Site, SiteConfig, Source, TransferOptions,
};
use flotilla_test_servers::habits::HabitServer;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use ring::digest::{SHA256, digest};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};

pub(crate) struct TestFile {
    pub bytes: Bytes,
    pub delivery: Delivery,
    pub advances: AtomicU64,
}

impl TestFile {
    pub(crate) fn new(path: &str, length: usize) -> Self {
        let pattern: Vec<u8> = (0..251).collect();
        let bytes = Bytes::from(pattern.repeat(length / 251 + 1)).slice(..length);
        let hash = BlobHash(digest(&SHA256, &bytes).as_ref().try_into().expect("32 bytes"));
        let delivery = Delivery {
            path: path.into(),
            id: format!("event/{length}"),
            generation: 0,
            length: length as u64,
            hash,
            replaces: false,
            options: TransferOptions::default(),
        };
        Self { bytes, delivery, advances: AtomicU64::new(0) }
    }

    pub(crate) async fn send(&self, session: &Session) -> Result<RemoteFile> {
        let path = &self.delivery.path;
        let staged = session.stage(&self.delivery, self).await.context(format!("staging {path}"))?;
        let verified = session.commit(staged, self).await.context(format!("committing {path}"))?;
        assert!(verified.starts_with("size"), "{verified}");
        session.stat(path).await?.context(format!("{path} has not arrived"))
    }
}

impl Source for TestFile {
    fn read_from(&self, offset: u64) -> BoxFuture<'_, io::Result<Chunks>> {
        Box::pin(async move {
            let chunks = self.bytes[offset as usize..].chunks(100_000).map(|chunk| Ok(self.bytes.slice_ref(chunk)));
            Ok(stream::iter(chunks.collect::<Vec<_>>()).boxed())
        })
    }

    fn advanced(&self) {
        self.advances.fetch_add(1, SeqCst);
    }
}

pub(crate) async fn read(session: &Session, file: &RemoteFile, range: Range<u64>) -> io::Result<Vec<u8>> {
    Ok(session.read(file, range).try_collect::<Vec<_>>().await?.concat())
}

pub(crate) fn tls(roots: rustls::RootCertStore) -> rustls::ClientConfig {
    rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_root_certificates(roots)
        .with_no_client_auth()
}

pub(crate) fn tls12(roots: rustls::RootCertStore) -> rustls::ClientConfig {
    let builder = rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into());
    let builder = builder.with_protocol_versions(&[&rustls::version::TLS12]).expect("ring has this version");
    builder.with_root_certificates(roots).with_no_client_auth()
}

pub(crate) fn config(url: String, user: &str, secret: &str) -> SiteConfig {
    let settings = SiteSettings { user: Some(user.into()), ..SiteSettings::default() };
    let tls = tls(rustls::RootCertStore::empty());
    SiteConfig {
        urls: vec![url],
        settings,
        secret: secret.to_owned().into(),
        further_secrets: FurtherSecrets::default(),
        tls,
        tls12: tls12(rustls::RootCertStore::empty()),
        local_roots: Vec::new(),
        edge_dialler: None,
    }
}

pub(crate) fn config_of(server: &HabitServer) -> SiteConfig {
    let mut site = config(server.url(), HabitServer::USER, HabitServer::PASSWORD);
    let settings = &mut site.settings;
    (settings.host_keys, settings.certificates) = (server.host_keys(), server.certificates());
    settings.endpoint = server.endpoint();
    site
}

pub(crate) fn changed(mut config: SiteConfig, change: impl FnOnce(&mut SiteConfig)) -> SiteConfig {
    change(&mut config);
    config
}

pub(crate) async fn connect(config: SiteConfig) -> Result<Session> {
    // Spawning shows that the future is `Send`.
    Ok(tokio::spawn(async move { Site::new(config)?.connect().await }).await??)
}

pub(crate) async fn test(config: SiteConfig) -> Result<String> {
    let url = config.urls[0].clone();
    Ok(Site::new(config)?.test(&url).await?)
}

#[track_caller]
pub(crate) fn fails<T, E: std::fmt::Display>(result: Result<T, E>, expected: &str) {
    let text = result.map_or_else(|error| format!("{error:#}"), |_| "success".into());
    assert!(text.contains(expected), "expected {expected:?}, got {text:?}");
}

#[derive(Default)]
pub(crate) struct Direction {
    pub bytes: AtomicU64,
    cut_at: AtomicU64,
}

impl Direction {
    pub(crate) fn cut_after(&self, bytes: u64) {
        self.bytes.store(0, SeqCst);
        self.cut_at.store(bytes, SeqCst);
    }

    pub(crate) fn has_cut(&self) -> bool {
        self.cut_at.load(SeqCst) == 0
    }

    async fn copy(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<()> {
        let mut buffer = vec![0; 65536];
        while let count @ 1.. = from.read(&mut buffer).await? {
            let total = self.bytes.fetch_add(count as u64, SeqCst) + count as u64;
            if (1..=total).contains(&self.cut_at.load(SeqCst)) {
                self.cut_at.store(0, SeqCst);
                break;
            }
            to.write_all(&buffer[..count]).await?;
        }
        Ok(())
    }
}

/// A TCP relay to a port. It stops with the test's runtime.
pub(crate) struct CuttingRelay {
    pub port: u16,
    pub up: Direction,
    pub down: Direction,
}

impl CuttingRelay {
    pub(crate) async fn start(target: u16) -> Result<Arc<Self>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let relay = Arc::new(Self {
            port: listener.local_addr()?.port(),
            up: Direction::default(),
            down: Direction::default(),
        });
        let shared = relay.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(shared.clone().serve(client, target));
            }
        });
        Ok(relay)
    }

    async fn serve(self: Arc<Self>, mut client: TcpStream, target: u16) -> io::Result<()> {
        let mut server = TcpStream::connect(("127.0.0.1", target)).await?;
        client.set_nodelay(true).and(server.set_nodelay(true))?;
        let client = client.split();
        let server = server.split();
        tokio::select! {
            result = self.up.copy(client.0, server.1) => result,
            result = self.down.copy(server.0, client.1) => result,
        }
    }
}
