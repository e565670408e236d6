//! nginx as a WebDAV server with TLS and a password.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::Daemon;

pub struct Nginx {
    pub port: u16,
    /// The folder that is served as `/`.
    pub root: PathBuf,
    /// The self-signed certificate for 127.0.0.1.
    pub certificate: rcgen::Certificate,
    _process: Daemon,
    _folder: TempDir,
}

impl Nginx {
    pub const USER: &str = "partner";
    pub const PASSWORD: &str = "correct horse";

    /// Starts a server. `options` are extra directives for its `server` block. The log format `logins` has the user and the status.
    pub async fn start(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let root = folder.path().join("files");
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        std::fs::create_dir(&root)?;
        std::fs::write(path.join("tls.pem"), identity.cert.pem() + &identity.signing_key.serialize_pem())?;
        std::fs::write(path.join("users"), format!("{}:{{PLAIN}}{}\n", Self::USER, Self::PASSWORD))?;
        let config = format!(
            "load_module /usr/lib/nginx/modules/ngx_http_dav_ext_module.so;
             daemon off; master_process off; pid pid; error_log stderr; events {{}}
             http {{
                 log_format logins '$remote_user $status';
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
            Daemon::on_port(command.args(["-e", "stderr", "-c", "config", "-p"]).arg(path), port, &path.join("log"))
                .await?;
        Ok(Self { port, root, certificate: identity.cert, _process, _folder: folder })
    }
}
