//! moto as an S3 server with one bucket. botocore checks signed requests; unsigned ones pass, for a test's own use.

use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tempfile::TempDir;
use tokio::process::{Child, Command};

const PROGRAM: &str = r#"
import hashlib, io, sys
from urllib.parse import quote
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from moto.moto_server.werkzeug_app import create_backend_app
from moto.s3.models import s3_backends
from werkzeug import Request, Response
from werkzeug.serving import run_simple
s3_backends["123456789012"]["aws"].create_bucket(sys.argv[2], "us-east-1")
moto = create_backend_app("s3")

def is_signed_correctly(request, body):
    fields = dict(field.strip().split("=") for field in request.headers["authorization"].split(","))
    headers = {name: request.headers[name] for name in fields["SignedHeaders"].split(";")}
    headers["x-amz-content-sha256"] = hashlib.sha256(body).hexdigest()
    url = f"http://{request.host}{quote(request.path)}?{request.query_string.decode()}"
    copy = AWSRequest(request.method, url, headers)
    copy.context["timestamp"] = headers["x-amz-date"]
    signer = S3SigV4Auth(Credentials("any", sys.argv[3]), "s3", "us-east-1")
    return signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy) == fields["Signature"]

@Request.application
def checked(request):
    body = request.get_data()
    request.environ["wsgi.input"] = io.BytesIO(body)
    if "authorization" in request.headers and not is_signed_correctly(request, body):
        return Response("<Error><Code>SignatureDoesNotMatch</Code></Error>", 403)
    return moto

run_simple("127.0.0.1", int(sys.argv[1]), checked, threaded=True)
"#;

pub(crate) struct Moto {
    pub port: u16,
    _process: Child,
    _folder: TempDir,
    _reservation: TcpListener,
}

impl Moto {
    pub(crate) const BUCKET: &str = "files";
    /// The secret of every access key.
    pub(crate) const SECRET: &str = "correct-horse";

    pub(crate) async fn start() -> Result<Self> {
        let (folder, (port, _reservation)) = (tempfile::tempdir()?, reserve_port()?);
        let python = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
            .ancestors()
            .map(|folder| folder.join("target/tools/services/bin/python"))
            .find(|python| python.exists())
            .context("moto is not installed in target/tools/services; run `cargo xtask test`")?;
        let mut command = Command::new(python);
        command.args(["-c", PROGRAM, &port.to_string(), Self::BUCKET, Self::SECRET]);
        command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").env("HOME", folder.path());
        let _process = launch(&mut command, port, folder.path().join("log")).await?;
        Ok(Self { port, _process, _folder: folder, _reservation })
    }
}

/// Reserves a port below the ephemeral range by listening on the next one.
fn reserve_port() -> Result<(u16, TcpListener)> {
    let bind = |port| TcpListener::bind(("127.0.0.1", port)).ok();
    (0..100)
        .map(|step| 17_600 + ((std::process::id() + step) % 100) as u16 * 2)
        .find_map(|port| bind(port + 1).filter(|_| bind(port).is_some()).map(|mark| (port, mark)))
        .context("no free port")
}

/// Starts the server and waits until it listens.
async fn launch(command: &mut Command, port: u16, log: PathBuf) -> Result<Child> {
    let output = std::fs::File::create(&log)?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).kill_on_drop(true);
    let mut child = command.spawn().context("cannot start moto")?;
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
    bail!("moto does not listen: {}", std::fs::read_to_string(log)?)
}
