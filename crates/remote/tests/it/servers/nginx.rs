//! nginx as a WebDAV server with TLS and a password.

use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tempfile::TempDir;
use tokio::process::{Child, Command};

pub(crate) struct Nginx {
    pub port: u16,
    /// The folder that is served as `/`.
    pub root: PathBuf,
    /// The self-signed certificate for 127.0.0.1.
    pub certificate: rcgen::Certificate,
    _process: Child,
    _folder: TempDir,
    _reservation: TcpListener,
}

impl Nginx {
    pub(crate) const USER: &str = "partner";
    pub(crate) const PASSWORD: &str = "correct horse";

    /// Starts a server; `options` are further directives of its `server` block.
    pub(crate) async fn start(options: &str) -> Result<Self> {
        let (folder, (port, _reservation)) = (tempfile::tempdir()?, reserve_port()?);
        let (path, root) = (folder.path(), folder.path().join("files"));
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        std::fs::create_dir(&root)?;
        std::fs::write(path.join("tls.pem"), identity.cert.pem() + &identity.signing_key.serialize_pem())?;
        std::fs::write(path.join("users"), format!("{}:{{PLAIN}}{}\n", Self::USER, Self::PASSWORD))?;
        let config = format!(
            "load_module /usr/lib/nginx/modules/ngx_http_dav_ext_module.so;
             daemon off; master_process off; pid pid; error_log stderr; events {{}}
             http {{
                 access_log off; client_max_body_size 0; client_body_temp_path tmp1; proxy_temp_path tmp2;
                 fastcgi_temp_path tmp3; uwsgi_temp_path tmp4; scgi_temp_path tmp5;
                 server {{
                     listen 127.0.0.1:{port} ssl; ssl_certificate tls.pem; ssl_certificate_key tls.pem;
                     root files; auth_basic files; auth_basic_user_file users;
                     dav_methods PUT DELETE MKCOL MOVE; dav_ext_methods PROPFIND OPTIONS;
                     {options}
                 }}
             }}"
        );
        std::fs::write(path.join("config"), config)?;
        let mut command = Command::new("/usr/sbin/nginx");
        let _process =
            launch(command.args(["-e", "stderr", "-c", "config", "-p"]).arg(path), port, path.join("log")).await?;
        Ok(Self { port, root, certificate: identity.cert, _process, _folder: folder, _reservation })
    }
}

/// Reserves a port below the ephemeral range by listening on the next one.
fn reserve_port() -> Result<(u16, TcpListener)> {
    let bind = |port| TcpListener::bind(("127.0.0.1", port)).ok();
    (0..100)
        .map(|step| 17_400 + ((std::process::id() + step) % 100) as u16 * 2)
        .find_map(|port| bind(port + 1).filter(|_| bind(port).is_some()).map(|mark| (port, mark)))
        .context("no free port")
}

/// Starts the server and waits until it listens.
async fn launch(command: &mut Command, port: u16, log: PathBuf) -> Result<Child> {
    let output = std::fs::File::create(&log)?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).kill_on_drop(true);
    let mut child = command.spawn().context("cannot start nginx")?;
    let mut poll = tokio::time::interval(Duration::from_millis(20));
    for _ in 0..3000 {
        poll.tick().await;
        if child.try_wait()?.is_some() {
            break;
        }
        if tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok() {
            return Ok(child);
        }
    }
    bail!("nginx does not listen: {}", std::fs::read_to_string(log)?)
}
